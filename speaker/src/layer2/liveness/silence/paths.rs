//! Where a kernel is probed. Pure.
//!
//! The network of a node's own address leads to its pods and to the API server. If we share that network with a node, only
//! a reply there counts: a second NIC can answer while the node is cut off from its cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use ferrolb_core::key::NodeName;

use crate::layer2::election::pair_rank;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::targets::{Adjacency, WATCHERS, adjacencies};
use crate::layer2::peers::Peers;

#[derive(Debug, Default)]
pub(super) struct Paths {
    pub(super) adjacencies: Vec<Adjacency>,
    pub(super) ports: BTreeSet<SocketAddr>,
    /// Whether we share further networks with the node, on which its replies do not count.
    pub(super) has_others: bool,
    /// With further networks: a live peer whose reply shows that our own port on the cluster's network works.
    pub(super) witness: Option<(NodeName, SocketAddr)>,
    /// Whether we are among the highest ranked live nodes that share a link with the kernel.
    pub(super) is_watched: bool,
}

impl Paths {
    /// The paths to `node`, if `me` shares one of its `links` with that node.
    pub(super) fn new(
        me: &NodeName,
        node: &NodeName,
        peers: &Peers,
        links: &[LanLink],
    ) -> Option<Self> {
        let (peer, members) = (peers.get(node)?, &peers.view().members);
        let gossip = members.get(node)?.addr;
        let mut own = adjacencies(links, &peer.links);
        let shared = own.len();
        let home = |adjacency: &Adjacency| {
            links
                .iter()
                .find(|link| link.index == adjacency.link && link.is_on_subnet_of(gossip.ip()))
        };
        let link = own.iter().find_map(home);
        own.retain(|adjacency| link.is_none() || home(adjacency).is_some());
        own.first()?;
        let running = || peers.members().running().map(|(other, _)| other);
        let higher = running().filter(|other| pair_rank(node, other) > pair_rank(node, me));
        let higher = higher.filter_map(|other| peers.get(other));
        let mut higher = higher.filter(|other| !adjacencies(&other.links, &peer.links).is_empty());
        let has_others = own.len() < shared;
        let mut witnesses = running()
            .filter(|other| has_others && *other != node)
            .filter_map(|other| Some((other.clone(), members.get(other)?.addr)));
        let on_links = own.iter().filter_map(|adjacency| adjacency.address);
        Some(Self {
            ports: on_links
                .map(|ip| SocketAddr::new(ip, gossip.port()))
                .chain([gossip])
                .collect(),
            witness: witnesses
                .find(|(_, address)| link.is_some_and(|link| link.is_on_subnet_of(address.ip()))),
            is_watched: higher.nth(WATCHERS - 1).is_none(),
            adjacencies: own,
            has_others,
        })
    }

    pub(super) fn is_on(&self, link: u32) -> bool {
        self.adjacencies
            .iter()
            .any(|adjacency| adjacency.link == link)
    }
}
