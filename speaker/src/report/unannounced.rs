//! Why each node is ineligible for an IP, and which unannounced IPs this speaker reports. Pure.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_core::key::NodeName;

use crate::layer2::agent::AgentState;
use crate::layer2::candidates::CandidateTable;
use crate::layer2::election::rank;
use crate::layer2::gossip_keys;
use crate::layer2::links::{Lan, LanLink, link_reason};
use crate::layer2::peers::Peers;
use crate::layer2::policy::DesiredIp;

/// An IP is reported once it has had no eligible node for this long: a fresh
/// Service waits for its endpoints, and a restarted speaker for its peers.
const REPORT_DELAY: Duration = Duration::from_secs(3);

/// What a node's reasons are derived from.
#[derive(Debug)]
pub struct ReasonSources<'a> {
    pub node: &'a str,
    /// The Nodes that the API server has.
    pub nodes: BTreeSet<&'a NodeName>,
    pub peers: &'a Peers,
    /// The candidates for each IP.
    pub candidates: &'a CandidateTable,
    /// This node is leaving, and reports nothing any more.
    pub leaving: bool,
    /// The links of each member that are down or have no carrier.
    pub links_down: Lan,
    /// Knows which IPs wait for an unreachable node.
    pub agent: Option<AgentState<'a>>,
}

impl<'a> ReasonSources<'a> {
    /// For this node, with these of its links down.
    #[must_use]
    pub fn new(
        node: &'a str,
        nodes: impl Iterator<Item = &'a NodeName>,
        peers: &'a Peers,
        candidates: &'a CandidateTable,
        leaving: bool,
        own_links_down: Vec<LanLink>,
    ) -> Self {
        let members = peers.view().members.iter();
        let others = members.filter(|(name, _)| *name != node);
        let links_down = others.map(|(name, member)| {
            let links = gossip_keys::read_links_down(&member.state);
            (name.clone(), links)
        });
        let own = (node.to_owned(), own_links_down);
        Self {
            node,
            nodes: nodes.collect(),
            peers,
            candidates,
            leaving,
            links_down: links_down.chain([own]).collect(),
            agent: None,
        }
    }

    /// Whether there is no node that may announce an IP.
    #[must_use]
    pub fn has_no_candidate(&self, ip: IpAddr) -> bool {
        self.candidates.without_candidate().contains(&ip) || self.awaited_node(ip).is_some()
    }

    fn awaited_node(&self, ip: IpAddr) -> Option<&NodeName> {
        self.agent.as_ref()?.awaited_node(ip)
    }

    /// The nodes that may not announce an IP, or only while no other can, because they are being
    /// drained or in trouble; each with its reason.
    #[must_use]
    pub fn ineligible(&self, ip: IpAddr, desired: &DesiredIp) -> BTreeMap<NodeName, Ineligible> {
        let candidates = self.candidates.candidates().get(&ip);
        let candidates = candidates.filter(|_| self.awaited_node(ip).is_none());
        let is_candidate =
            |node: &NodeName| candidates.is_some_and(|nodes| nodes.contains_key(node));
        let policy = |node: &NodeName| desired.nodes.get(node)?.reason();
        let members = self.peers.members().iter().map(|(node, _)| node);
        let nodes = self.nodes.iter().copied().chain(members);
        nodes
            .filter(|node| !is_candidate(node) || policy(node).is_some())
            .map(|node| (node.clone(), self.reason(ip, node, desired)))
            .collect()
    }

    /// Policy first, then liveness, then links.
    fn reason(&self, ip: IpAddr, node: &NodeName, desired: &DesiredIp) -> Ineligible {
        if !self.nodes.contains(node) {
            return Ineligible::NoNode;
        }
        if let Some(role) = self.candidates.role(ip) {
            return role;
        }
        let Some(policy) = desired.nodes.get(node) else {
            return Ineligible::NotSelected;
        };
        if let Some(reason) = &policy.ineligible {
            return reason.clone();
        }
        let awaited = self.awaited_node(ip);
        if !self.is_alive(node) || awaited == Some(node) {
            return Ineligible::NoSpeaker;
        }
        if awaited.is_some() {
            return Ineligible::NoEndpoint;
        }
        let candidates = self.candidates.candidates().get(&ip);
        if let Some(trouble) = policy.fitness.trouble()
            && candidates.is_some_and(|nodes| nodes.contains_key(node))
        {
            return trouble.into();
        }
        let links = |lan: &'a Lan| lan.get(node).map_or(&[][..], Vec::as_slice);
        let down = self.links_down.get(node).map_or(&[][..], Vec::as_slice);
        let lan = &self.candidates.lan().links;
        link_reason(ip, &policy.interfaces, links(lan), down)
    }

    fn is_alive(&self, node: &NodeName) -> bool {
        let other = self.peers.members().get(node);
        *node == self.node || other.is_some_and(|other| other.alive)
    }

    /// The members that can report: their speakers run, and are neither starting nor leaving.
    fn reporters(&self) -> BTreeSet<NodeName> {
        let others = self.peers.members().running();
        let ready = others.filter(|(_, member)| !member.starting && !member.draining);
        let own = (!self.leaving).then(|| self.node.to_owned());
        ready.map(|(node, _)| node.clone()).chain(own).collect()
    }
}

/// The IPs that no node may announce.
#[derive(Debug, Default)]
pub struct UnannouncedIps {
    /// Since when each IP has had no candidate.
    since: BTreeMap<IpAddr, Instant>,
    /// The deadlines of the IPs, in order.
    waiting: VecDeque<(Instant, IpAddr)>,
    reporters: Reporters,
}

impl UnannouncedIps {
    /// Assigns the reporters again after a change of members.
    pub fn members_changed(&mut self, sources: &ReasonSources<'_>) {
        self.reporters.set_members(sources.reporters());
    }

    /// Why no node may announce an IP, if this speaker is the IP's reporter. The reporter is the
    /// live member with the highest rank for the IP, eligible or not.
    pub fn look(
        &mut self,
        ip: IpAddr,
        sources: &ReasonSources<'_>,
        now: Instant,
    ) -> Option<Unannounced> {
        let desired = sources.candidates.desired().get(&ip);
        let Some(desired) = desired.filter(|_| sources.has_no_candidate(ip)) else {
            self.since.remove(&ip);
            self.reporters.forget(ip);
            return None;
        };
        let since = *self.since.entry(ip).or_insert_with(|| {
            self.waiting.push_back((now + REPORT_DELAY, ip));
            now
        });
        if now < since + REPORT_DELAY || self.reporters.first_for(ip) != Some(sources.node) {
            return None;
        }
        // Only the node that has the address can serve it, so only that node's endpoints matter.
        if let Some(Ineligible::NodeAddress { of }) = sources.candidates.role(ip)
            && desired
                .nodes
                .get(&of)
                .is_some_and(|node| node.ineligible == Some(Ineligible::NoEndpoint))
        {
            return Some(Unannounced::new(&[(of, Ineligible::NoEndpoint)].into()));
        }
        let reasons = sources.ineligible(ip, desired);
        Some(Unannounced::new(&reasons))
    }

    /// The IPs that had no candidate when they were looked at.
    pub fn known(&self) -> impl Iterator<Item = IpAddr> {
        self.since.keys().copied()
    }

    /// The IPs whose delay is over; each once.
    pub fn take_due(&mut self, now: Instant) -> Vec<IpAddr> {
        let due = self.waiting.partition_point(|(at, _)| *at <= now);
        self.waiting.drain(..due).map(|(_, ip)| ip).collect()
    }
}

/// The member that reports each IP. When members come and go, only what they
/// change is computed again.
#[derive(Debug, Default)]
struct Reporters {
    members: BTreeSet<NodeName>,
    first: BTreeMap<IpAddr, (u64, NodeName)>,
}

impl Reporters {
    fn set_members(&mut self, members: BTreeSet<NodeName>) {
        if members == self.members {
            return;
        }
        self.first.retain(|_, (_, node)| members.contains(node));
        for (ip, first) in &mut self.first {
            let joined = members.difference(&self.members);
            let best = joined.map(|node| (rank(*ip, node), node.clone())).max();
            if let Some(best) = best.filter(|best| best > first) {
                *first = best;
            }
        }
        self.members = members;
    }

    fn first_for(&mut self, ip: IpAddr) -> Option<&str> {
        if !self.first.contains_key(&ip) {
            let ranked = self.members.iter().map(|node| (rank(ip, node), node));
            let (rank, node) = ranked.max()?;
            self.first.insert(ip, (rank, node.clone()));
        }
        self.first.get(&ip).map(|(_, node)| node.as_str())
    }

    fn forget(&mut self, ip: IpAddr) {
        self.first.remove(&ip);
    }
}

#[cfg(test)]
mod tests;
