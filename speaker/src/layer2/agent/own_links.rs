//! Finds the peers that have failed on the cluster's network, but still reply on another. Pure.
//!
//! The addresses on that link fail over sooner than gossip and the probes of the kernel can show whether the node's
//! pods are still reachable. An address whose pods are all on that node must wait for that verdict.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::layer2::election::{FailedOn, LanState};
use crate::layer2::liveness::table::Neighbours;
use crate::layer2::peers::Peers;

/// The verdict takes about a second. If none comes, the node's traffic has found another way.
const VERDICT_TIME: Duration = Duration::from_secs(2);

/// Since when each peer has been down on the link with its gossip address.
pub(super) fn failed(
    failed_on: &FailedOn,
    before: &LanState,
    table: &Neighbours,
    peers: &Peers,
    now: Instant,
) -> BTreeMap<NodeName, Instant> {
    let since = failed_on.iter().filter_map(|(node, links)| {
        let own = peers.view().members.get(node)?.addr.ip();
        let mut adjacencies = table.session(node)?.target.adjacencies.iter();
        adjacencies.find(|to| to.address == Some(own) && links.contains(&to.link))?;
        let since = before.own_link_failed.get(node).copied().unwrap_or(now);
        Some((node.clone(), since))
    });
    since.collect()
}

pub(super) fn in_doubt(
    failed: &BTreeMap<NodeName, Instant>,
    now: Instant,
) -> impl Iterator<Item = &NodeName> {
    let recent = failed
        .iter()
        .filter(move |(_, since)| now < **since + VERDICT_TIME);
    recent.map(|(node, _)| node)
}
