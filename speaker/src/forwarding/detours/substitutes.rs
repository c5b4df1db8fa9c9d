//! Chooses substitutes for the lost endpoints to which a proxy connects directly. Pure.
//!
//! We do not know which Service the proxy means. So a substitute must be a ready endpoint of every Service
//! that lists the lost endpoint. A Service for one member, a canary or an invented slice can only narrow
//! the choice.
//!
//! A substitute lasts only while the lost pod's node cannot start a pod. Our watch may lag behind the proxy's, so it
//! cannot tell us in time that another application has the address. For the same reason, a substitute begins only when an
//! API server has confirmed our view after the node's failure.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ferrolb_cluster::backends::{Backend, NodeId};
use ferrolb_core::forwarding::{Detour, ServicePort, SpreadBy};
use ferrolb_core::key::ObjectKey;

use super::listings::Listing;
use super::outage::{AbsentNode, Outage};
use super::planner::Planner;
use crate::forwarding::endpoint_index::{EndpointIndex, Entries, Entry, endpoints};
use crate::layer2::election::rank;

/// A node that goes away so soon after the API server has gone with it, as in a shutdown of the only server.
const FAILED_TOGETHER: Duration = Duration::from_secs(5);

/// The pods of node `me` get no substitutes, because on a bridge the proxy could not resolve their addresses.
pub(super) fn plan(
    me: NodeId,
    entries: &Entries<'_>,
    index: &EndpointIndex,
    planner: &mut Planner<'_>,
) -> Vec<Detour> {
    let outage = planner.outage;
    // If all API servers have failed, none can confirm our view, but none can have told the proxy more.
    let api_servers = entries.get(&ObjectKey::new("default", "kubernetes"));
    let lacks_api =
        api_servers.is_some_and(|api| api.backends().all(|server| outage.is_lost(server)));
    let is_known = |node: &AbsentNode| {
        let is_recent = |stale| node.since <= stale + FAILED_TOGETHER;
        index.current_at >= Some(node.since)
            || (lacks_api && index.stale_since.is_none_or(is_recent))
    };
    let mut detours = Vec::new();
    for (_, lost) in outage.addresses.lost() {
        let is_safe =
            |node: &AbsentNode| node.keeps_unused(lost) && node.is_long_lost() && is_known(node);
        if lost.node == me || !outage.node(lost.node).is_some_and(is_safe) {
            continue;
        }
        let moves_sessions = lost.is_dead() || lost.is_stopping();
        let ports = lost.listings.0.iter();
        detours.extend(ports.filter_map(|(port, listings)| {
            substitute(*port, moves_sessions, listings, entries, index, planner)
        }));
    }
    detours
}

/// The proxies' pods on a node. If the Services of a pod disagree, the pod is no proxy.
pub(super) fn proxies(entries: &Entries<'_>, node: NodeId) -> BTreeSet<IpAddr> {
    let pods_where = |is_proxy| -> BTreeSet<IpAddr> {
        entries
            .values()
            .filter(|entry| entry.service.is_proxy == Some(is_proxy))
            .flat_map(pods)
            .filter(|pod| pod.node == node)
            .map(|pod| pod.ip)
            .collect()
    };
    &pods_where(true) - &pods_where(false)
}

/// The pods that a Service selects.
fn pods<'a>(entry: &Entry<'a>) -> impl Iterator<Item = &'a Backend> {
    let slices = entry
        .slices
        .iter()
        .filter(|slice| entry.service.selects(slice));
    slices.flat_map(|slice| &slice.all)
}

/// The live endpoints that a proxy would accept in place of a lost pod; none if there is no such endpoint.
pub(super) fn equivalents(
    lost: ServicePort,
    listings: &BTreeSet<Listing>,
    entries: &Entries<'_>,
    outage: &Outage,
) -> Option<BTreeSet<SocketAddr>> {
    let mut common: Option<BTreeSet<SocketAddr>> = None;
    for listing in listings {
        let entry = entries
            .get(&listing.service)
            .filter(|entry| entry.service.avoids_silent_nodes())?;
        let live = endpoints(entry.slices.iter().copied(), lost, &listing.port_name)
            .filter(|(_, backend)| outage.is_live(backend))
            .map(|(address, _)| address)
            .filter(|address| {
                common
                    .as_ref()
                    .is_none_or(|so_far| so_far.contains(address))
            });
        common = Some(live.collect());
    }
    common.filter(|live| !live.is_empty() && listings.iter().any(|listing| listing.is_selected))
}

fn substitute(
    lost: ServicePort,
    moves_sessions: bool,
    listings: &BTreeSet<Listing>,
    entries: &Entries<'_>,
    index: &EndpointIndex,
    planner: &mut Planner<'_>,
) -> Option<Detour> {
    let mut services = listings
        .iter()
        .filter_map(|listing| entries.get(&listing.service));
    let affected = services.clone().find(|entry| planner.needs_detour(entry))?;
    let mut live = Vec::from_iter(equivalents(lost, listings, entries, planner.outage)?);
    if services.any(|entry| index.is_sticky_behind_proxy(entry.service)) {
        // A session waits for its own pod during the grace time. Then all nodes choose the same successor.
        let successor = live
            .into_iter()
            .max_by_key(|address| rank(lost.address.ip(), &address.ip().to_string()));
        live = vec![successor.filter(|_| moves_sessions)?];
    }
    planner
        .reserve(&affected.service.key, live.len())
        .then(|| in_place_of(lost, live))
}

fn in_place_of(lost: ServicePort, live: Vec<SocketAddr>) -> Detour {
    Detour {
        port: lost,
        by: SpreadBy::Flow,
        source_ranges: None,
        is_local: false,
        live,
        lost: vec![lost.address],
    }
}
