//! The input of the election, as values.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::members::Members;

use ferrolb_core::key::NodeName;

/// How much a node is preferred for an IP, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Preference {
    /// The node probably cannot forward, and is only better than no owner.
    Unfit,
    /// The node serves so many fewer of a shared IP's Services than the best node does.
    Partial {
        missing: Reverse<u16>,
        is_healthy: bool,
    },
    /// The node announces an IP only while no node of a higher tier can.
    Reserve,
    /// The node keeps its IPs, but is the last successor.
    Last,
    /// The sum of the weights of the advertisements' `preferredNodeSelectors` that match the node.
    Score(u32),
}

impl Preference {
    /// A healthy node that no advertisement prefers.
    pub const NEUTRAL: Self = Self::Score(0);

    /// An owner hands an IP over as soon as a node of a higher tier is available. `Last` and all
    /// scores form the highest tier.
    pub(super) fn tier(self) -> Self {
        self.min(Self::Last)
    }

    /// The number that `/state` shows. The numbers have the same order as the preferences.
    #[must_use]
    pub fn number(self) -> i64 {
        match self {
            Self::Unfit => i32::MIN.into(),
            Self::Partial {
                missing,
                is_healthy,
            } => i64::from(is_healthy) - 2 * i64::from(missing.0) - 2,
            Self::Reserve => -2,
            Self::Last => -1,
            Self::Score(score) => score.into(),
        }
    }
}

/// The nodes that may announce an IP. IPs with the same candidates share one map.
pub type Candidates = BTreeMap<NodeName, Preference>;

/// Whether a peer replies on the LAN, in the terms of neighbour unreachability detection (RFC 4861
/// §7.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Reachability {
    /// We do not probe the peer.
    #[default]
    Unknown,
    Reachable,
    /// The peer missed recent probes, or has not replied yet.
    Probing,
    Failed,
}

/// Peers, each with the kernel indices of our links on which it is down.
pub type FailedOn = BTreeMap<NodeName, BTreeSet<u32>>;

/// How long gossip may take to show a returning peer and its claims.
pub(super) const GOSSIP_RETURN_TIME: Duration = Duration::from_millis(700);

/// What our own probes show about the LAN.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LanState {
    /// The probed peers that are dead in gossip, and the live peers that are down. Other states of
    /// a live peer affect no IP.
    pub reachability: BTreeMap<NodeName, Reachability>,
    /// For each peer that is dead in gossip and has recovered on the LAN: when it recovered.
    pub returned: BTreeMap<NodeName, Instant>,
    /// The peers whose pods are unreachable or may be, and the peers that have only just returned.
    pub paused: BTreeSet<NodeName>,
    /// No peer replies to us.
    pub isolated: bool,
    /// We have lost the cluster's network, but still reach peers on another network.
    pub cut_off: bool,
    /// The peers that are down on only some links.
    pub failed_on: FailedOn,
    /// Since when those peers have been down on the link with their own address.
    pub own_link_failed: BTreeMap<NodeName, Instant>,
    /// Our links on which our own port is dead, while other links work.
    pub isolated_on: BTreeSet<u32>,
}

/// The state of the LAN for one IP. A peer counts as down if it is down on all links of that IP.
#[derive(Debug, Clone, Copy)]
pub(super) struct LanOfIp<'a> {
    lan: &'a LanState,
    /// Our links for the IP; none if no path has failed.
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

    /// The reachability of each peer in [`LanState::reachability`].
    pub(super) fn all(self) -> impl Iterator<Item = Reachability> {
        self.lan.reachability.keys().map(move |node| self.of(node))
    }

    /// Whether we are isolated on the links of the IP.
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

    /// Whether a peer that is dead in gossip may be about to return there, because it is or
    /// recently was cut off from the LAN too.
    pub(super) fn may_return(&self, node: &str, now: Instant) -> bool {
        let returned = self.returned.get(node);
        let is_back = returned.is_some_and(|at| now < *at + GOSSIP_RETURN_TIME);
        is_back || self.of(node) != Reachability::Reachable || self.failed_on.contains_key(node)
    }
}

/// Everything that the election decides on, at one moment.
#[derive(Debug, Clone, Copy)]
pub struct ElectionInput<'a> {
    pub members: &'a Members,
    /// For each desired IP: all nodes that may announce it, dead or alive, with their preferences.
    pub candidates: &'a BTreeMap<IpAddr, Arc<Candidates>>,
    /// For each desired IP that we can announce: our links with carrier.
    pub links: &'a BTreeMap<IpAddr, Arc<[u32]>>,
    /// The desired IPs for which some node is preferred.
    pub preferring: &'a BTreeSet<IpAddr>,
    /// The desired IPs for which we lack only an endpoint.
    pub unserved: &'a BTreeSet<IpAddr>,
    /// Since when we have seen every change on the API server; the current time during an outage.
    pub informed_since: Instant,
    /// When we requested the latest lists that have arrived. The candidates are at least that new.
    pub listed_at: Option<Instant>,
    /// What our probes show about the LAN.
    pub lan: &'a LanState,
    pub draining: bool,
    /// We yield our IPs, because we cannot reach the API server.
    pub outdated: bool,
}

impl<'a> ElectionInput<'a> {
    /// The state of the LAN on the links of an IP.
    pub(super) fn lan_of(&self, ip: IpAddr) -> LanOfIp<'a> {
        let lan = self.lan;
        // Skip the lookup if possible: a node failure calls this for thousands of IPs.
        let links = if lan.failed_on.is_empty() && lan.isolated_on.is_empty() {
            None
        } else {
            self.links.get(&ip).map(|links| &**links)
        };
        LanOfIp { lan, links }
    }
}

/// What has changed in the input since the last step.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Touched {
    /// The IPs whose claims or candidates have changed.
    pub ips: BTreeSet<IpAddr>,
    /// The set of available nodes has changed, which affects all IPs.
    pub nodes: bool,
}

impl Touched {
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
    /// How long an owner must report isolation before we replace it. Nodes notice the beginning and
    /// the end of a LAN outage at different times.
    pub isolation: Duration,
    /// The wait before we probe again after another speaker replied.
    pub retry_delay: Duration,
    /// The wait before we probe again after a foreign host replied. Also the shortest interval
    /// between two defences of an owned IP (RFC 5227 §2.4).
    pub conflict_retry_delay: Duration,
    /// The most IPs that are probed at once; others wait.
    pub probes_at_once: usize,
    /// The shortest time between the starts of two probes.
    pub probe_gap: Duration,
    /// A forced takeover within this time of the previous one counts as a flap. After [`FLAP_LIMIT`]
    /// flaps, the IP stays with its owner for `suppress_time`. On a partitioned LAN with working gossip,
    /// the IP would otherwise flap indefinitely.
    pub flap_window: Duration,
    /// How long flap damping keeps an IP in place.
    pub suppress_time: Duration,
    /// For how long the members must be unchanged before this node preempts an owner.
    pub stabilization_window: Duration,
    /// The gap between two preemptions.
    pub rebalance_interval: Duration,
    /// Whether IPs are taken from nodes that own more than their share. Without forwarding each move
    /// breaks connections, so this is off by default.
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
            probe_gap: Duration::ZERO,
            conflict_retry_delay: Duration::from_secs(10),
            flap_window: Duration::from_secs(5),
            suppress_time: Duration::from_secs(600),
            stabilization_window: Duration::from_secs(30),
            rebalance_interval: Duration::from_secs(1),
            rebalance: false,
        }
    }
}
