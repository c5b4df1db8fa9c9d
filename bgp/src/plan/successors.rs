//! Finds the routers that have a route from another node, so that this node may withdraw its own. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::bgp::{Obstacle, Outcome};
use ferrolb_core::config::BgpPeer;
use ferrolb_core::ineligible::Ineligible;
use ferrolb_eligibility::NodeFilter;

use super::Cluster;

/// The taint of a cordoned node.
pub(super) const CORDON: &str = "node.kubernetes.io/unschedulable";

/// The names of the peers whose router gets this address from another node that stays.
pub(super) fn served_peers(cluster: &Cluster, filter: &NodeFilter, ip: IpAddr) -> BTreeSet<String> {
    let is_fit = |name: &String| {
        let node = cluster.eligibility.nodes().get(name);
        *name != cluster.node
            && node.is_some_and(|node| node.trouble.is_none() && filter.check(node).is_none())
    };
    let reports = cluster.exports.iter().filter(|(node, _)| is_fit(node));
    let groups = reports.flat_map(|(_, groups)| groups);
    let lasting = groups.filter(|group| group.addresses.contains(&ip) && stays(&group.outcome));
    let exports = lasting.flat_map(|group| &group.outcome.exports);
    let names: BTreeSet<_> = exports.map(|export| &export.peer).collect();
    let peers = || cluster.config.iter().flat_map(|config| &config.bgp.peers);
    let served: Vec<_> = peers().filter(|peer| names.contains(&peer.name)).collect();
    // Users with a sourceAddress write one peer for each node.
    let is_served = |peer: &&BgpPeer| {
        let mut routers = served.iter().map(|other| (&other.neighbour, &other.vrf));
        routers.any(|router| router == (&peer.neighbour, &peer.vrf))
    };
    peers()
        .filter(is_served)
        .map(|peer| peer.name.clone())
        .collect()
}

/// Two nodes that are both about to withdraw must not rely on each other. A cordoned node never
/// withdraws.
fn stays(outcome: &Outcome) -> bool {
    match &outcome.obstacle {
        Some(Obstacle::Node { why }) => {
            matches!(why, Ineligible::Draining { taint } if taint == CORDON)
        }
        _ => true,
    }
}
