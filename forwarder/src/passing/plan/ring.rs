//! The ring of all nodes on a link, which a packet follows if no node on its trail knows its connection.
//! Pure.
//!
//! A node that was away has missed moves, and has taken the other nodes for absent. So its trails differ
//! from theirs. The ring depends on no history, and finds a connection on any node.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::forwarding::Lan;
use ferrolb_core::range::Family;

use super::Element;

/// The TTL with which a packet starts around the ring.
pub(crate) const RING_TTL: u8 = 12;
/// The TTL with which a packet returns to the owner, which ends the connection. Another node may have
/// no pod, and would drop the packet. What is left of the TTL reaches a pod behind a router.
pub(crate) const LAST_TTL: u8 = 5;
/// A link with more nodes has no ring.
const MAX_NODES: usize = (RING_TTL - LAST_TTL + 1) as usize;

/// On each link, the next node by name, once for each hop that a packet needs to visit all other nodes.
pub(super) fn elements(lan: &Lan) -> BTreeSet<Element> {
    let mut elements = BTreeSet::new();
    for (&link, networks) in &lan.links {
        for family in Family::ALL {
            let is_near = |address: &&IpAddr| {
                Family::of(**address) == family && networks.iter().any(|net| net.contains(*address))
            };
            let peers = lan.peers.iter();
            let peers = peers.filter_map(|(node, all)| Some((node, *all.iter().find(is_near)?)));
            let peers: Vec<_> = peers.collect();
            let next = peers.iter().find(|(node, _)| **node > lan.me);
            if let Some(&(_, via)) = next.or(peers.first()).filter(|_| peers.len() < MAX_NODES) {
                let ttls = (0..=RING_TTL).rev().take(peers.len());
                elements.extend(ttls.map(|ttl| Element::Ring { link, ttl, via }));
            }
        }
    }
    elements
}
