//! Which members this node asks on the LAN whether they are alive, and how. Pure.
//!
//! Each owner is watched by a few members, chosen by rendezvous hash among those that
//! share a link with it, so that the cost does not grow with the square of the cluster.
//! They publish whom they found to have failed; the others then ask for themselves.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use ipnet::IpNet;

use crate::gossip::LEAST_SILENCE;
use crate::layer2::election::pair_rank;
use crate::layer2::links::{Lan, LanLink};
use crate::layer2::peers::Peers;

/// How many members watch each owner.
const WATCHERS: usize = 3;
/// The most members that are asked.
const TARGETS: usize = 32;
/// How long a member that others already found silent may leave questions unanswered.
const CONFIRMATION: Duration = Duration::from_millis(30);

/// One of this node's links, and the member's hardware address and own address there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Way {
    /// Kernel index of this node's link.
    pub link: u32,
    /// The member's hardware address.
    pub mac: Mac,
    /// The member's own address on the link.
    pub address: Option<IpAddr>,
}

/// Why a member is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// It owns IPs, and this node watches it.
    Watched,
    /// Another member reports that it has failed.
    Reported,
    /// Gossip considers it dead.
    Dead,
    /// Its speaker is being restarted; only the answers of the next one are of interest.
    Restarting,
    /// To see whether this node's own link works.
    Reference,
}

impl Reason {
    /// Whether a speaker is expected to answer, so that its silence says something.
    #[must_use]
    pub const fn is_expected(self) -> bool {
        !matches!(self, Self::Dead | Self::Restarting)
    }
}

/// A member to ask.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// Where it can be asked; never empty.
    pub ways: Vec<Way>,
    /// Why it is asked.
    pub reason: Reason,
    /// How long it may be silent before it has failed. Longer than it may answer after a
    /// stall, so that a taken IP has one owner.
    pub patience: Duration,
    /// The same once it has answered, so that whoever said it was dead was wrong.
    pub usual: Duration,
}

/// The members to ask, by name.
pub type Targets = BTreeMap<NodeName, Target>;

/// Chooses whom node `me` asks on `own_links`; `lan` has the links of the live nodes.
#[must_use]
pub fn choose_targets(me: &NodeName, peers: &Peers, own_links: &[LanLink], lan: &Lan) -> Targets {
    let reported: BTreeSet<&NodeName> = peers.reported_failures().collect();
    let mut targets: Vec<(NodeName, Target)> = Vec::new();
    for (node, peer) in peers.iter() {
        let ways = ways(own_links, &peer.links);
        if ways.is_empty() {
            continue;
        }
        let reason = reason(me, node, peers, lan, &reported);
        let usual = peer.mute_after * 5 / 4;
        let patience = match reason {
            Reason::Watched | Reason::Restarting | Reason::Reference => usual,
            Reason::Dead if usual > LEAST_SILENCE => usual,
            Reason::Reported | Reason::Dead => CONFIRMATION,
        };
        let target = Target {
            ways,
            reason,
            patience,
            usual,
        };
        targets.push((node.clone(), target));
    }
    targets.sort_by_cached_key(|(node, target)| {
        let owns_none = peers.members().held(node) == 0;
        // One with a dead port has lost its IPs, and must not seem well because nobody asks it.
        let urgency = (target.reason, !reported.contains(node), owns_none);
        (urgency, Reverse(pair_rank(node, me)))
    });
    targets.truncate(TARGETS);
    targets.into_iter().collect()
}

fn reason(
    me: &NodeName,
    node: &NodeName,
    peers: &Peers,
    lan: &Lan,
    reported: &BTreeSet<&NodeName>,
) -> Reason {
    let members = peers.members();
    if !members.get(node).is_some_and(|member| member.alive) {
        return Reason::Dead;
    }
    if peers.restarting().contains(node) {
        return Reason::Restarting;
    }
    if members.held(node) == 0 {
        return Reason::Reference;
    }
    if is_watcher(me, node, peers, lan) {
        return Reason::Watched;
    }
    match reported.contains(node) {
        true => Reason::Reported,
        false => Reason::Reference,
    }
}

/// Whether `me` is among the members that watch `node`. Those whose speaker is being restarted
/// cannot.
fn is_watcher(me: &NodeName, node: &NodeName, peers: &Peers, lan: &Lan) -> bool {
    let mine = pair_rank(node, me);
    let others = neighbours(node, lan).filter(|other| *other != me);
    let others = others.filter(|other| !peers.restarting().contains(*other));
    let first = others.filter(|other| pair_rank(node, other) > mine);
    // In a large cluster most need not be looked at.
    first.take(WATCHERS).count() < WATCHERS
}

/// The one of the nodes on a link with `node` that answers for its IPs while its speaker is
/// being restarted, of those that are `able` to: the first of those that watch it.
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
    others.filter(move |other| !ways(links_of(other), theirs).is_empty())
}

/// From each of `own` links to each of `theirs` on the same network. Links without any
/// address can be on any network.
pub fn ways(own: &[LanLink], theirs: &[LanLink]) -> Vec<Way> {
    let pairs = own
        .iter()
        .flat_map(|own| theirs.iter().map(move |it| (own, it)));
    let near = pairs.filter_map(|(own, other)| {
        let address = other.subnets.iter().find(|subnet| is_near(own, subnet));
        let unknown = !has_network(own) && !has_network(other);
        (address.is_some() || unknown).then(|| Way {
            link: own.index,
            mac: other.mac,
            address: address.map(IpNet::addr),
        })
    });
    near.collect()
}

/// Link-local networks are the same on every link and prove nothing.
fn is_network(subnet: &IpNet) -> bool {
    !matches!(subnet.addr(), IpAddr::V6(ip) if ip.is_unicast_link_local())
}

fn has_network(link: &LanLink) -> bool {
    link.subnets.iter().any(is_network)
}

fn is_near(link: &LanLink, subnet: &IpNet) -> bool {
    let mut own = link.subnets.iter();
    is_network(subnet) && own.any(|own| own.contains(&subnet.addr()))
}

#[cfg(test)]
mod tests;
