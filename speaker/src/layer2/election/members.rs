//! The peers' states and claims. Updated with each difference in gossip, and never rebuilt.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::epoch;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

use super::rank::rank;

/// Counts the owners an IP has had; the claim with the highest epoch wins.
pub type Epoch = u64;

/// The epoch of a claim that loses against any owner's claim. The first owner of an IP has epoch 1.
pub(super) const YIELDING: Epoch = 0;

/// What one gossip member has published about itself. [`Members`] stores the claims by IP.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemberState {
    /// Identifies one start of the peer's speaker.
    pub generation: u64,
    /// The peer is alive in gossip.
    pub alive: bool,
    /// The peer is leaving and hands its IPs over.
    pub draining: bool,
    /// The peer has not settled yet.
    pub starting: bool,
    /// No speaker replies to the peer on the LAN.
    pub isolated: bool,
    /// The peer cannot reach the API server.
    pub api_lost: bool,
    /// The peer yields its IPs, because other nodes can reach the API server and it cannot.
    pub outdated: bool,
    /// The IPs that the peer took by force, each with its count of forced takeovers in quick
    /// succession.
    pub forced_takeovers: BTreeMap<IpAddr, u32>,
    /// The IPs that the peer found in use by foreign hosts.
    pub conflicts: BTreeSet<IpAddr>,
    /// The IPs that the peer offers to the nodes with their pods; none if the peer does not follow pods.
    pub offers: Option<BTreeSet<IpAddr>>,
    /// The MAC addresses of the peer's links, by which we recognise its frames.
    pub macs: BTreeSet<Mac>,
}

/// Everything that the other members published, as far as the election needs it.
#[derive(Debug, Clone, Default)]
pub struct Members {
    states: BTreeMap<NodeName, MemberState>,
    claims: BTreeMap<(IpAddr, NodeName), Epoch>,
    /// The number of claims of each peer that has any.
    owned: BTreeMap<NodeName, usize>,
    node_of: BTreeMap<Mac, NodeName>,
    /// The peers that report conflicts with foreign hosts.
    reporting: BTreeSet<NodeName>,
    /// The nodes whose speaker is restarting. They keep their IPs and take no new ones.
    restarting: BTreeSet<NodeName>,
    /// The members whose Node was deleted. Their silence says nothing about the network.
    pub deleted: BTreeSet<NodeName>,
}

/// One node's claim on an IP.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claim<'a> {
    pub epoch: Epoch,
    pub node: &'a NodeName,
}

/// What the other members published about one IP.
#[derive(Debug, Clone, Copy, Default)]
pub struct Claims<'a> {
    /// The highest claim of a live peer.
    pub live: Option<Claim<'a>>,
    /// The highest claim of a dead peer.
    pub dead: Option<Claim<'a>>,
    /// A live peer reports that a foreign host uses the IP.
    pub has_conflict: bool,
}

impl Claims<'_> {
    /// The highest epoch of any claim on the IP.
    pub(super) fn highest_epoch(&self) -> Epoch {
        let both = [self.live, self.dead].into_iter().flatten();
        both.map(|claim| claim.epoch).fold(0, epoch::highest)
    }
}

impl Members {
    /// The speakers of these nodes are being restarted.
    pub fn set_restarting(&mut self, nodes: BTreeSet<NodeName>) {
        self.restarting = nodes;
    }

    /// The live members whose speaker runs.
    pub fn running(&self) -> impl Iterator<Item = (&NodeName, &MemberState)> {
        self.live().filter(|(node, _)| !self.is_restarting(node))
    }

    /// Whether a node's speaker is restarting.
    #[must_use]
    pub fn is_restarting(&self, node: &str) -> bool {
        self.restarting.contains(node)
    }

    /// What a member published about itself; its claims are set by [`claim`](Self::claim).
    pub fn set(&mut self, node: &NodeName, state: MemberState) {
        self.node_of.retain(|_, owner| owner != node);
        let macs = state.macs.iter();
        self.node_of.extend(macs.map(|mac| (*mac, node.clone())));
        if state.conflicts.is_empty() {
            self.reporting.remove(node)
        } else {
            self.reporting.insert(node.clone())
        };
        self.states.insert(node.clone(), state);
    }

    /// Sets or deletes a peer's claim on an IP.
    pub fn claim(&mut self, ip: IpAddr, node: &NodeName, epoch: Option<Epoch>) {
        let key = (ip, node.clone());
        let owned = self.owned.entry(node.clone()).or_default();
        match epoch {
            Some(epoch) => *owned += usize::from(self.claims.insert(key, epoch).is_none()),
            None => *owned -= usize::from(self.claims.remove(&key).is_some()),
        }
        if *owned == 0 {
            self.owned.remove(node);
        }
    }

    pub(super) fn has_claimed(&self, ip: IpAddr, node: &NodeName) -> bool {
        self.claims.contains_key(&(ip, node.clone()))
    }

    /// Gossip has forgotten a member; its claims have been removed before.
    pub fn remove(&mut self, node: &str) {
        self.node_of.retain(|_, owner| owner != node);
        self.reporting.remove(node);
        self.states.remove(node);
    }

    pub fn iter(&self) -> impl Iterator<Item = (&NodeName, &MemberState)> {
        self.states.iter()
    }

    /// The peers that are alive in gossip.
    pub fn live(&self) -> impl Iterator<Item = (&NodeName, &MemberState)> {
        self.iter().filter(|(_, member)| member.alive)
    }

    /// The state of one peer.
    #[must_use]
    pub fn get(&self, node: &str) -> Option<&MemberState> {
        self.states.get(node)
    }

    /// The number of IPs that a peer claims. For a dead peer, the number when we last heard it.
    #[must_use]
    pub fn owned(&self, node: &str) -> usize {
        self.owned.get(node).copied().unwrap_or_default()
    }

    /// The member whose link has this hardware address.
    #[must_use]
    pub fn with_mac(&self, mac: Mac) -> Option<&NodeName> {
        self.node_of.get(&mac)
    }

    /// Whether node `me` comes first by name among the live members whose speaker runs.
    #[must_use]
    pub fn is_first(&self, me: &str) -> bool {
        !self.running().any(|(node, _)| node.as_str() < me)
    }

    /// The highest claims on an IP, and whether a live peer reports a conflict.
    #[must_use]
    pub fn claims_on(&self, ip: IpAddr) -> Claims<'_> {
        let mut claims = Claims::default();
        let from_ip = self.claims.range((ip, NodeName::new())..);
        for ((_, node), epoch) in from_ip.take_while(|((claimed, _), _)| *claimed == ip) {
            let claim = Claim {
                epoch: *epoch,
                node,
            };
            let highest = if self.get(node).is_some_and(|member| member.alive) {
                &mut claims.live
            } else {
                &mut claims.dead
            };
            if highest.is_none_or(|highest| outranks(ip, claim, highest)) {
                *highest = Some(claim);
            }
        }
        let mut reporting = self.reporting.iter().filter_map(|node| self.get(node));
        claims.has_conflict =
            reporting.any(|member| member.alive && member.conflicts.contains(&ip));
        claims
    }
}

/// The peers that are dead in gossip, each with its generation.
#[derive(Debug, Default)]
pub(super) struct DeadMembers(BTreeMap<NodeName, u64>);

impl DeadMembers {
    /// Records the dead peers, and returns true if one has come back. A restarted speaker does not
    /// count, because it owned nothing meanwhile.
    pub(super) fn update(&mut self, members: &Members) -> bool {
        let is_back = |(node, generation): (&NodeName, &u64)| {
            let member = members.get(node);
            member.is_some_and(|member| member.alive && member.generation == *generation)
        };
        let returned = self.0.iter().any(is_back);
        let dead = members.iter().filter(|(_, other)| !other.alive);
        self.0 = dead
            .map(|(node, other)| (node.clone(), other.generation))
            .collect();
        returned
    }
}

/// Whether one claim on an IP is higher than another: by epoch, then by rank. The rank costs a
/// hash, so we compute it only for equal epochs.
pub(super) fn outranks(ip: IpAddr, one: Claim<'_>, other: Claim<'_>) -> bool {
    let by_rank = || rank(ip, one.node).cmp(&rank(ip, other.node));
    epoch::compare(one.epoch, other.epoch)
        .then_with(by_rank)
        .is_gt()
}
