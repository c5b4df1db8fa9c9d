//! Chooses the peers that we probe on the LAN, and the role of each. Pure.
//!
//! A few watchers probe each owner at full rate. They are chosen by rendezvous hash among the nodes
//! that share a link with the owner, so the cost grows linearly with the cluster. A watcher publishes
//! a failure in gossip, and the other nodes then confirm it with probes of their own.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use ipnet::IpNet;

use super::timers::{self, CONFIRM_TIME, HELLO_INTERVAL, SLOW_INTERVAL, SPARE_INTERVAL};
use crate::gossip::LEAST_SILENCE;
use crate::layer2::election::pair_rank;
use crate::layer2::links::{Lan, LanLink};
use crate::layer2::peers::{Evidence, Peers};

/// The number of watchers per owner.
pub(super) const WATCHERS: usize = 3;
/// The most peers that we probe.
const TARGETS: usize = 32;
/// The witnesses that we probe every second, and at once when a peer is late. With the peers that we
/// watch, these are all peers of a cluster of ten.
const PRIME_WITNESSES: usize = 6;

/// One of our links, and a peer's addresses on that link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Adjacency {
    /// Kernel index of our link.
    pub link: u32,
    pub mac: Mac,
    /// The peer's own IP address.
    pub address: Option<IpAddr>,
}

/// Why we probe a peer; in order of priority.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// The peer owns IPs or forwards, or some node would detour around it; and we are one of its watchers.
    Watched,
    /// We have found the peer's speaker late, and wait for its next reply.
    Late,
    /// A watcher reports that the peer has failed.
    Reported,
    /// The peer is dead in gossip.
    GossipDead,
    /// The peer's speaker is restarting; only the next speaker will reply.
    Restarting,
    /// The peer's replies show that our own link works.
    Witness,
}

impl Role {
    /// Whether a speaker should be running, so that silence says something about our link.
    pub(super) const fn expects_reply(self) -> bool {
        !matches!(self, Self::Late | Self::GossipDead | Self::Restarting)
    }

    /// Whether we probe the peer often enough to declare it down.
    #[must_use]
    pub const fn is_judged(self) -> bool {
        !matches!(self, Self::Restarting | Self::Witness)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// Where we can reach the peer; never empty.
    pub adjacencies: Vec<Adjacency>,
    /// Why we probe the peer.
    pub role: Role,
    /// How long the peer may be silent. A stalled peer mutes itself sooner than that, so an IP that
    /// we take over has one owner.
    pub detect_time: Duration,
    /// The detect time until the peer first replies in this role. It is short if gossip or a
    /// watcher has already waited.
    pub first_detect_time: Duration,
    /// A witness beyond the prime ones. We need its reply only after a stall of our own.
    pub is_spare: bool,
}

impl Target {
    pub(super) fn is_on(&self, link: u32) -> bool {
        self.adjacencies
            .iter()
            .any(|adjacency| adjacency.link == link)
    }

    /// Whether the peer's silence casts doubt on our own link. A spare witness shares each of its
    /// links with prime witnesses, which would be silent too.
    pub(super) const fn tests_link(&self) -> bool {
        self.role.expects_reply() && !self.is_spare
    }

    /// Raises the detect times to at least `least`. A watcher's report has already waited that long.
    pub(super) fn raise_detect_time(&mut self, least: Duration) {
        self.detect_time = self.detect_time.max(least);
        if self.role != Role::Reported {
            self.first_detect_time = self.first_detect_time.max(least);
        }
    }

    /// The interval between hellos while the peer replies. A short detect time needs more hellos.
    pub(super) fn hello_interval(&self) -> Duration {
        match self.role {
            Role::Witness if self.is_spare => SPARE_INTERVAL,
            Role::Witness => SLOW_INTERVAL,
            _ => HELLO_INTERVAL.min(self.detect_time * 2 / 5),
        }
    }
}

/// The peers to probe, by node name.
pub type Targets = BTreeMap<NodeName, Target>;

/// Chooses the targets of node `me` on `own_links`; `lan` has the links of the live nodes.
#[must_use]
pub fn choose_targets(me: &NodeName, peers: &Peers, own_links: &[LanLink], lan: &Lan) -> Targets {
    let reported: BTreeSet<&NodeName> = peers.reported_failures().collect();
    let live = peers
        .members()
        .live()
        .filter_map(|(node, _)| peers.get(node));
    let has_detours = live.chain([&peers.own]).any(|peer| peer.detours);
    let mut targets: Vec<(NodeName, Target)> = Vec::new();
    for (node, peer) in peers.iter() {
        let adjacencies = adjacencies(own_links, &peer.links);
        if adjacencies.is_empty() {
            continue;
        }
        let is_needed = has_detours || peer.forwarder.is_some() || peers.members().owned(node) > 0;
        let role = match role(me, node, peers, lan, &reported) {
            Role::Watched | Role::Reported if !is_needed => Role::Witness,
            role => role,
        };
        let detect_time = timers::detect_time(peer.mute_after);
        let first_detect_time = match role {
            Role::Watched | Role::Late | Role::Restarting | Role::Witness => detect_time,
            Role::GossipDead if detect_time > LEAST_SILENCE => detect_time,
            Role::Reported | Role::GossipDead => CONFIRM_TIME,
        };
        let target = Target {
            adjacencies,
            role,
            first_detect_time,
            detect_time,
            is_spare: false,
        };
        targets.push((node.clone(), target));
    }
    targets.sort_by_cached_key(|(node, target)| {
        let owns_none = peers.members().owned(node) == 0;
        // A peer with a dead port has lost its IPs, but only further probes keep that peer down.
        let urgency = (target.role, !reported.contains(node), owns_none);
        (urgency, Reverse(pair_rank(node, me)))
    });
    targets.truncate(TARGETS);
    mark_spare_witnesses(&mut targets);
    targets.into_iter().collect()
}

/// Each link keeps its prime witnesses. Otherwise one late reply would cause a probe to every peer, and
/// so more late replies on a host that is short of CPU.
fn mark_spare_witnesses(targets: &mut [(NodeName, Target)]) {
    let mut prime: BTreeMap<u32, usize> = BTreeMap::new();
    for (_, target) in targets
        .iter_mut()
        .filter(|(_, target)| target.role == Role::Witness)
    {
        target.is_spare = true;
        for adjacency in &target.adjacencies {
            let count = prime.entry(adjacency.link).or_default();
            target.is_spare &= *count >= PRIME_WITNESSES;
            *count += 1;
        }
    }
}

fn role(
    me: &NodeName,
    node: &NodeName,
    peers: &Peers,
    lan: &Lan,
    reported: &BTreeSet<&NodeName>,
) -> Role {
    let members = peers.members();
    if !members.get(node).is_some_and(|member| member.alive) {
        return Role::GossipDead;
    }
    match peers.late.get(node) {
        Some(Evidence::Own) => return Role::Late,
        None if peers.restarting().contains(node) => return Role::Restarting,
        Some(Evidence::Reported) | None => {}
    }
    if is_watcher(me, node, peers, lan) {
        return Role::Watched;
    }
    if reported.contains(node) {
        Role::Reported
    } else {
        Role::Witness
    }
}

/// Whether `me` is a watcher of `node`. A node whose speaker is restarting cannot watch.
fn is_watcher(me: &NodeName, node: &NodeName, peers: &Peers, lan: &Lan) -> bool {
    let mine = pair_rank(node, me);
    let others = neighbours(node, lan).filter(|other| *other != me);
    let others = others.filter(|other| !peers.restarting().contains(*other));
    let first = others.filter(|other| pair_rank(node, other) > mine);
    // Stops early, which matters in a large cluster.
    first.take(WATCHERS).count() < WATCHERS
}

/// The helper of `node`, which answers for the node's IPs during a restart: the highest ranked
/// watcher that is `able` to.
pub fn helper_of<'a>(
    node: &NodeName,
    lan: &'a Lan,
    able: impl Fn(&NodeName) -> bool,
) -> Option<&'a NodeName> {
    let able = neighbours(node, lan).filter(|other| able(other));
    able.max_by_key(|other| pair_rank(node, other))
}

/// The other nodes that share a link with `node`.
fn neighbours<'a>(node: &NodeName, lan: &'a Lan) -> impl Iterator<Item = &'a NodeName> {
    let links_of = |node: &NodeName| lan.get(node).map(Vec::as_slice).unwrap_or_default();
    let theirs = links_of(node);
    let others = lan.keys().filter(move |other| *other != node);
    others.filter(move |other| !adjacencies(links_of(other), theirs).is_empty())
}

/// Pairs each of our `own` links with each of `theirs` on the same network. Two links without
/// addresses may be on the same network.
pub fn adjacencies(own: &[LanLink], theirs: &[LanLink]) -> Vec<Adjacency> {
    let pairs = own
        .iter()
        .flat_map(|own| theirs.iter().map(move |other| (own, other)));
    let near = pairs.filter_map(|(own, other)| {
        let address = other.subnets.iter().find(|subnet| is_near(own, subnet));
        let unknown = !has_network(own) && !has_network(other);
        (address.is_some() || unknown).then(|| Adjacency {
            link: own.index,
            mac: other.mac,
            address: address.map(IpNet::addr),
        })
    });
    near.collect()
}

/// Link-local networks are the same on every link and prove nothing.
#[must_use]
pub fn is_network(subnet: &IpNet) -> bool {
    !matches!(subnet.addr(), IpAddr::V6(ip) if ip.is_unicast_link_local())
}

/// Whether a link has an address that is not link-local.
#[must_use]
pub fn has_network(link: &LanLink) -> bool {
    link.subnets.iter().any(is_network)
}

fn is_near(link: &LanLink, subnet: &IpNet) -> bool {
    let mut own = link.subnets.iter();
    is_network(subnet) && own.any(|own| own.contains(&subnet.addr()))
}

#[cfg(test)]
mod tests;
