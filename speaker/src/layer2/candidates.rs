//! Combines the policy with the links of all live nodes: which nodes can announce each desired IP, and
//! on which links this node can. Updated one IP at a time. Pure.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::NodeName;
use ferrolb_core::special_use::{SpecialUse, special_use};
use ferrolb_eligibility::Fitness;
use ipnet::IpNet;

use crate::layer2::election::{Candidates, Preference, Touched};
use crate::layer2::links::{Lan, LanLink, Reserved, links_for};
use crate::layer2::policy::{DesiredIp, Ineligible, NodeEligibility};

/// The links on which this node answers for each IP, in order. Most IPs have the same, and share
/// their memory.
pub type AnsweredOn = BTreeMap<IpAddr, Arc<[u32]>>;

/// A few entries are enough, because most IPs have the same candidates.
const CACHE_SIZE: usize = 8;

/// The desired IPs and their candidates.
#[derive(Debug, Default)]
pub struct CandidateTable {
    me: NodeName,
    desired: BTreeMap<IpAddr, Arc<DesiredIp>>,
    candidates: BTreeMap<IpAddr, Arc<Candidates>>,
    links: AnsweredOn,
    preferring: BTreeSet<IpAddr>,
    without_candidate: BTreeSet<IpAddr>,
    unserved: BTreeSet<IpAddr>,
    lan: LiveLan,
    /// The networks of all these links, each once.
    subnets: Vec<IpNet>,
    /// The most recently used entry comes first.
    cache: VecDeque<CacheEntry>,
}

/// The links of the live nodes.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LiveLan {
    /// By node, this one included.
    pub links: Lan,
    /// This node's links that are delayed: their subnets are part of the LAN, but nothing
    /// is announced on them.
    pub delayed: BTreeSet<u32>,
    /// Addresses that no node may announce, and why.
    pub reserved: Reserved,
}

impl LiveLan {
    /// Whether the same nodes have links that are used for the same IPs.
    fn has_links_like(&self, other: &Self) -> bool {
        let alike = |links: &[LanLink], others: &[LanLink]| {
            let mut pairs = links.iter().zip(others);
            links.len() == others.len() && pairs.all(|(link, other)| link.is_like(other))
        };
        let mut pairs = self.links.values().zip(other.links.values());
        self.delayed == other.delayed
            && self.links.keys().eq(other.links.keys())
            && pairs.all(|(links, others)| alike(links, others))
    }
}

/// The candidates that IPs on the same subnets with the same eligible nodes share.
#[derive(Debug)]
struct CacheEntry {
    desired: Arc<DesiredIp>,
    /// For each subnet of the LAN, whether the IP is on it.
    on_subnet: Vec<bool>,
    candidates: Arc<Candidates>,
    /// The usable links of each candidate, including this node.
    links: BTreeMap<NodeName, Arc<[u32]>>,
    own_links: Option<Arc<[u32]>>,
    /// This node could announce the IPs if there were an endpoint anywhere.
    unserved: bool,
}

impl CandidateTable {
    /// For node `me`; there are no desired IPs yet.
    #[must_use]
    pub fn new(me: NodeName) -> Self {
        Self {
            me,
            ..Self::default()
        }
    }

    /// Adds, changes or removes a desired IP. `answering` is what this node answers for.
    pub fn set(&mut self, ip: IpAddr, desired: Option<Arc<DesiredIp>>, answering: &AnsweredOn) {
        match desired {
            Some(desired) => {
                self.desired.insert(ip, Arc::clone(&desired));
                self.update_ip(ip, &desired, answering);
            }
            None => {
                self.desired.remove(&ip);
                self.candidates.remove(&ip);
                self.links.remove(&ip);
                self.preferring.remove(&ip);
                self.without_candidate.remove(&ip);
                self.unserved.remove(&ip);
            }
        }
    }

    /// Stores the links of the live nodes. The change touches all IPs, unless the nodes have only got
    /// other addresses on the same networks.
    pub fn set_lan(&mut self, lan: LiveLan, answering: &AnsweredOn) -> Touched {
        let before = std::mem::replace(&mut self.lan, lan);
        if self.lan.has_links_like(&before) {
            let ips = self.with_other_role(&before.reserved);
            for ip in &ips {
                if let Some(desired) = self.desired.get(ip).cloned() {
                    self.update_ip(*ip, &desired, answering);
                }
            }
            return Touched { ips, nodes: false };
        }
        let links = self.lan.links.values().flatten();
        let subnets: BTreeSet<IpNet> = links.flat_map(LanLink::networks).collect();
        self.subnets = subnets.into_iter().collect();
        self.cache.clear();
        let all = self.desired.iter();
        let all: Vec<_> = all
            .map(|(ip, desired)| (*ip, Arc::clone(desired)))
            .collect();
        for (ip, desired) in all {
            self.update_ip(ip, &desired, answering);
        }
        Touched {
            nodes: true,
            ..Touched::default()
        }
    }

    /// The desired IPs whose reservation differs from `before`.
    fn with_other_role(&self, before: &Reserved) -> BTreeSet<IpAddr> {
        let now = &self.lan.reserved;
        let all = before.keys().chain(now.keys());
        let changed = all.filter(|ip| before.get(*ip) != now.get(*ip));
        let desired = changed.filter(|ip| self.desired.contains_key(*ip));
        desired.copied().collect()
    }

    /// The links of the live nodes.
    #[must_use]
    pub fn lan(&self) -> &LiveLan {
        &self.lan
    }

    /// Why no node may announce an address, whatever the policy.
    #[must_use]
    pub fn role(&self, ip: IpAddr) -> Option<Ineligible> {
        let reserved = self.lan.reserved.get(&ip).cloned();
        reserved.or_else(|| {
            let mut networks = self.subnets.iter().filter(|_| ip.is_ipv6());
            let is_router = networks.any(|net| net.network() == ip);
            let router = is_router.then_some(SpecialUse::SubnetRouter);
            let what = special_use(ip).or(router)?;
            Some(Ineligible::Special { what })
        })
    }

    /// The desired IPs, as policy has them.
    #[must_use]
    pub fn desired(&self) -> &BTreeMap<IpAddr, Arc<DesiredIp>> {
        &self.desired
    }

    /// The nodes that can announce each desired IP, dead or alive.
    #[must_use]
    pub fn candidates(&self) -> &BTreeMap<IpAddr, Arc<Candidates>> {
        &self.candidates
    }

    /// The links on which this node can announce each IP. An IP without such a link has no entry.
    #[must_use]
    pub fn links(&self) -> &AnsweredOn {
        &self.links
    }

    /// The links of a node on which it can announce an IP.
    pub fn links_of(&mut self, node: &str, ip: IpAddr) -> Arc<[u32]> {
        let desired = self.desired.get(&ip).filter(|_| self.role(ip).is_none());
        let desired = desired.cloned();
        let links = desired.and_then(|desired| self.cached(ip, &desired).links.get(node).cloned());
        links.unwrap_or_default()
    }

    /// This node's links on which any IP can be announced.
    #[must_use]
    pub fn used_links(&self) -> BTreeSet<u32> {
        let links = self.links.values().flat_map(|links| links.iter());
        links.copied().collect()
    }

    /// The desired IPs for which some node is preferred.
    #[must_use]
    pub fn preferring(&self) -> &BTreeSet<IpAddr> {
        &self.preferring
    }

    /// The desired IPs that no node can announce.
    #[must_use]
    pub fn without_candidate(&self) -> &BTreeSet<IpAddr> {
        &self.without_candidate
    }

    /// The desired IPs that this node could announce if there were an endpoint anywhere.
    #[must_use]
    pub fn unserved(&self) -> &BTreeSet<IpAddr> {
        &self.unserved
    }

    /// Finds the candidates and our links for one IP, and updates the indices.
    fn update_ip(&mut self, ip: IpAddr, desired: &Arc<DesiredIp>, answering: &AnsweredOn) {
        let (candidates, links, unserved) = if self.role(ip).is_some() {
            (Arc::default(), Some(Arc::default()), false)
        } else {
            let entry = self.cached(ip, desired);
            let links = entry.own_links.clone();
            (Arc::clone(&entry.candidates), links, entry.unserved)
        };
        let links = links.unwrap_or_else(|| self.still_answered_on(ip, answering));
        if links.is_empty() {
            self.links.remove(&ip);
        } else {
            self.links.insert(ip, links);
        }
        let prefers = candidates
            .values()
            .any(|preference| *preference > Preference::NEUTRAL);
        set_membership(&mut self.preferring, ip, prefers);
        set_membership(&mut self.without_candidate, ip, candidates.is_empty());
        set_membership(&mut self.unserved, ip, unserved);
        self.candidates.insert(ip, candidates);
    }

    /// The cache entry for an IP, computed if it is missing. The entry moves to the front.
    fn cached(&mut self, ip: IpAddr, desired: &Arc<DesiredIp>) -> &CacheEntry {
        let on_subnet: Vec<bool> = self.subnets.iter().map(|net| net.contains(&ip)).collect();
        let matches = |entry: &CacheEntry| {
            let same = Arc::ptr_eq(&entry.desired, desired) || entry.desired.nodes == desired.nodes;
            entry.on_subnet == on_subnet && same
        };
        let place = self.cache.iter().position(matches);
        let entry = place.and_then(|place| self.cache.remove(place));
        let entry = entry.unwrap_or_else(|| self.compute(ip, desired, on_subnet));
        self.cache.truncate(CACHE_SIZE - 1);
        self.cache.push_front(entry);
        &self.cache[0]
    }

    fn compute(&self, ip: IpAddr, desired: &Arc<DesiredIp>, on_subnet: Vec<bool>) -> CacheEntry {
        let mut links = links_for(ip, &desired.nodes, &self.lan.links);
        if let Some(own) = links.get_mut(&self.me) {
            own.retain(|index| !self.lan.delayed.contains(index));
            if own.is_empty() {
                links.remove(&self.me);
            }
        }
        let links = links.into_iter();
        let links: BTreeMap<NodeName, Arc<[u32]>> = links
            .map(|(node, indices)| (node.clone(), indices.into_iter().collect()))
            .collect();
        let own_links = links.get(&self.me).cloned();
        CacheEntry {
            on_subnet,
            candidates: Arc::new(candidates(desired, |node| links.contains_key(node))),
            unserved: own_links.is_some() && desired.lacks_only_endpoints(&self.me),
            links,
            own_links,
            desired: Arc::clone(desired),
        }
    }

    /// A node that is no longer a candidate goes on answering on the links that still have
    /// carrier until its successor answers: make before break.
    fn still_answered_on(&self, ip: IpAddr, answering: &AnsweredOn) -> Arc<[u32]> {
        let own = self.lan.links.get(&self.me).into_iter().flatten();
        let in_use = own.map(|link| link.index);
        let in_use = in_use.filter(|index| !self.lan.delayed.contains(index));
        let before = answering.get(&ip);
        let answered = |index: &u32| before.is_some_and(|links| links.contains(index));
        let links: BTreeSet<u32> = in_use.filter(answered).collect();
        links.into_iter().collect()
    }
}

/// The nodes with a link for the IP that may announce it, each with its preference.
fn candidates(desired: &DesiredIp, has_link: impl Fn(&NodeName) -> bool) -> Candidates {
    let able = desired
        .nodes
        .iter()
        .filter(|(node, state)| has_link(node) && state.can_serve());
    let fit = able
        .clone()
        .map(|(_, state)| state)
        .filter(|state| !matches!(state.fitness, Fitness::Unfit(_)));
    let most = fit
        .clone()
        .map(|state| state.services)
        .max()
        .unwrap_or_default();
    // If no candidate can use the gateway, none is worse than another.
    let needs_gateway = fit.clone().any(|state| !state.lacks_gateway);
    able.map(|(node, state)| (node.clone(), preference(state, most, needs_gateway)))
        .collect()
}

/// A node that is about to leave is in reserve: while that node is up, it is better than no owner. The best candidate
/// serves the `most` Services.
fn preference(node: &NodeEligibility, most: u16, needs_gateway: bool) -> Preference {
    let own = match node.fitness {
        Fitness::Unfit(_) => return Preference::Unfit,
        _ if node.reserve || node.ineligible.is_some() || (needs_gateway && node.lacks_gateway) => {
            Preference::Reserve
        }
        Fitness::Fit if !node.drains_sessions => Preference::Score(node.score),
        Fitness::Fit | Fitness::Degraded(_) => Preference::Last,
    };
    match most.saturating_sub(node.services) {
        0 => own,
        missing => Preference::Partial {
            missing: Reverse(missing),
            is_healthy: own > Preference::Reserve,
        },
    }
}

fn set_membership(ips: &mut BTreeSet<IpAddr>, ip: IpAddr, belongs: bool) {
    if belongs {
        ips.insert(ip)
    } else {
        ips.remove(&ip)
    };
}

#[cfg(test)]
mod special_tests;
#[cfg(test)]
mod tests;
