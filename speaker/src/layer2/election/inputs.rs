//! The input of the election, as values.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::members::Members;

use ferrolb_core::key::NodeName;

/// How much a node is preferred for an IP: the sum of the weights of the
/// advertisements' `preferredNodeSelectors` that match it. Below zero is [`RESERVE`].
pub type Preference = i64;

/// The preference of a node that announces an IP only while no other node can.
pub const RESERVE: Preference = -1;

/// The nodes that may announce an IP. Many IPs have the same ones, and share
/// one map of them.
pub type Candidates = BTreeMap<NodeName, Preference>;

/// Whether a watched member answers on the LAN; the states of neighbour unreachability
/// detection (RFC 4861 §7.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Reachability {
    /// Not watched: there is no way to ask it.
    #[default]
    Unknown,
    /// It answers.
    Reachable,
    /// It did not answer the last questions, or was not asked often enough.
    Probing,
    /// It does not answer, although this node's link works.
    Failed,
}

/// Members, each with the kernel indices of this node's links on which it does not answer.
pub type FailedOn = BTreeMap<NodeName, BTreeSet<u32>>;

/// How long gossip may take to show a member that was cut off, and what it claims.
pub(super) const RETURN: Duration = Duration::from_millis(700);

/// What this node's own questions show of the LAN.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LanState {
    /// The watched members that are dead in gossip, and the live ones that have failed.
    /// What a live member does as long as it has not failed concerns no IP.
    pub reachability: BTreeMap<NodeName, Reachability>,
    /// Since when each of them that is dead in gossip is back on the LAN, after it had failed.
    pub returned: BTreeMap<NodeName, Instant>,
    /// No other speaker answers this node.
    pub isolated: bool,
    /// The members that have failed on some links only.
    pub failed_on: FailedOn,
    /// This node's links on which it has failed itself, while others work.
    pub isolated_on: BTreeSet<u32>,
}

/// The same for one IP: a node has failed if it has on each link of the IP.
#[derive(Debug, Clone, Copy)]
pub(super) struct LanOfIp<'a> {
    lan: &'a LanState,
    /// This node's links for the IP, if they make a difference.
    links: Option<&'a [u32]>,
}

impl LanOfIp<'_> {
    /// The reachability of a member.
    pub(super) fn of(self, node: &str) -> Reachability {
        match self.lan.failed_on.get(node) {
            Some(failed) if self.is_within(failed) => Reachability::Failed,
            _ => self.lan.of(node),
        }
    }

    /// That of each member in [`LanState::reachability`].
    pub(super) fn all(self) -> impl ExactSizeIterator<Item = Reachability> {
        self.lan.reachability.keys().map(move |node| self.of(node))
    }

    /// Whether no other speaker answers this node.
    pub(super) fn is_isolated(self) -> bool {
        self.lan.isolated || self.is_within(&self.lan.isolated_on)
    }

    fn is_within(self, failed: &BTreeSet<u32>) -> bool {
        let links = self.links;
        links.is_some_and(|links| links.iter().all(|link| failed.contains(link)))
    }
}

impl LanState {
    /// The reachability of a member.
    #[must_use]
    pub fn of(&self, node: &str) -> Reachability {
        self.reachability.get(node).copied().unwrap_or_default()
    }

    /// Whether gossip may be about to show a member that it considers dead: the member was cut off
    /// from the LAN, too, until lately, or still is.
    pub(super) fn may_return(&self, node: &str, now: Instant) -> bool {
        let returned = self.returned.get(node);
        let is_back = returned.is_some_and(|at| now < *at + RETURN);
        is_back || self.of(node) != Reachability::Reachable || self.failed_on.contains_key(node)
    }
}

/// Everything that the election decides on, at one moment.
#[derive(Debug, Clone, Copy)]
pub struct ElectionInput<'a> {
    /// The other members.
    pub members: &'a Members,
    /// For each desired IP the nodes that may announce it, dead or alive, this one
    /// included, each with its preference (0 is none).
    pub candidates: &'a BTreeMap<IpAddr, Arc<Candidates>>,
    /// This node's links with carrier on which each of them can be announced; none is no
    /// entry.
    pub links: &'a BTreeMap<IpAddr, Arc<[u32]>>,
    /// The desired IPs for which some node is preferred.
    pub preferring: &'a BTreeSet<IpAddr>,
    /// The desired IPs that this node could announce if there were an endpoint anywhere.
    pub unserved: &'a BTreeSet<IpAddr>,
    /// Since when the API server would have shown an endpoint: now, if it does not answer.
    pub informed_since: Instant,
    /// What answers on the LAN.
    pub lan: &'a LanState,
    /// This node is leaving.
    pub draining: bool,
    /// This node yields, because the API server does not answer it.
    pub outdated: bool,
}

impl<'a> ElectionInput<'a> {
    /// What answers on the links of an IP.
    pub(super) fn lan_of(&self, ip: IpAddr) -> LanOfIp<'a> {
        let lan = self.lan;
        // This is asked for thousands of IPs when a node fails.
        let links = match lan.failed_on.is_empty() && lan.isolated_on.is_empty() {
            true => None,
            false => self.links.get(&ip).map(|links| &**links),
        };
        LanOfIp { lan, links }
    }
}

/// What has changed in the input since the last step.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Touched {
    /// What is known of these IPs.
    pub ips: BTreeSet<IpAddr>,
    /// Which nodes can take IPs. That concerns all IPs.
    pub nodes: bool,
}

impl Touched {
    /// Whether anything has changed.
    #[must_use]
    pub fn any(&self) -> bool {
        self.nodes || !self.ips.is_empty()
    }
}

/// After this number of forced takeovers in quick succession an IP stays where it is.
pub const FLAP_LIMIT: u32 = 3;

/// The durations of the election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// For how long a suspect's IP is probed before it is taken over.
    pub probe_time: Duration,
    /// For how long an IP is probed that no node ever claimed; zero skips probing.
    pub initial_probe: Duration,
    /// How long the second successor waits for the first to claim; the third waits
    /// twice as long.
    pub rank_backoff: Duration,
    /// How long an owner has to be isolated before it is replaced because of that. Others may
    /// notice the same outage later, or its end.
    pub isolation: Duration,
    /// How long this node waits before it probes again, when another host answered.
    pub retry_delay: Duration,
    /// The same for an IP that a foreign host uses; also the shortest time between two
    /// defences of an owned IP (RFC 5227 §2.4).
    pub conflict_retry_delay: Duration,
    /// The most IPs that are probed at once; others wait.
    pub probes_at_once: usize,
    /// A forced takeover within this time after the previous one is in quick succession.
    /// After [`FLAP_LIMIT`] of them the IP stays where it is for `suppress_time`:
    /// on a partitioned LAN with working gossip it would otherwise flap indefinitely.
    pub flap_window: Duration,
    /// See `flap_window`.
    pub suppress_time: Duration,
    /// For how long the members must be unchanged before this node preempts an owner.
    pub stabilization_window: Duration,
    /// The gap between two preemptions.
    pub rebalance_interval: Duration,
    /// Whether IPs are taken from nodes that hold more than others. Each move breaks
    /// established connections, so it is off unless an administrator wants it.
    pub rebalance: bool,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            probe_time: Duration::from_millis(60),
            initial_probe: Duration::from_millis(300),
            rank_backoff: Duration::from_millis(400),
            isolation: Duration::from_millis(1500),
            retry_delay: Duration::from_millis(250),
            probes_at_once: 256,
            conflict_retry_delay: Duration::from_secs(10),
            flap_window: Duration::from_secs(5),
            suppress_time: Duration::from_secs(600),
            stabilization_window: Duration::from_secs(30),
            rebalance_interval: Duration::from_secs(1),
            rebalance: false,
        }
    }
}
