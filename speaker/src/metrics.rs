//! The speaker's metrics.

mod clients;

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_core::forwarding::{Action, Feature};
use ferrolb_core::ineligible::UnannouncedReason;
use ferrolb_runtime::kube::events::Outcome;
use ferrolb_runtime::metrics::{InfoGauge, Metrics, MetricsError};
use prometheus::{Counter, Gauge, Histogram, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

use self::clients::ClientMetrics;
use crate::forwarding::detours::cause::DetourCause;
use crate::layer2::election::Cause;
use crate::layer2::liveness::state::State;

/// Bounds of the failover histogram, in seconds.
const FAILOVER_BUCKETS: &[f64] = &[
    0.05, 0.1, 0.15, 0.2, 0.25, 0.3, 0.4, 0.5, 0.75, 1.0, 2.0, 5.0,
];

#[derive(Debug, Clone)]
pub struct SpeakerMetrics {
    /// IPs this node answers for.
    pub owned: IntGauge,
    /// The Services of these IPs.
    pub announced: InfoGauge,
    /// IPs that should be announced in the cluster.
    pub desired: IntGauge,
    /// IPs that this node reports because no node may announce them, by reason.
    unannounced: IntGaugeVec,
    /// Live gossip members, this node included.
    pub members: IntGauge,
    pub ownership: OwnershipMetrics,
    /// Frames in which another host claimed an IP of ours.
    pub conflicts: IntCounter,
    /// Times in which this process did not run.
    pub stalls: StallMetrics,
    pub events: IntCounterVec,
    /// How often the situation of an IP was looked at.
    pub decisions: IntCounter,
    pub peers: PeerMetrics,
    pub forwarding: ForwardingMetrics,
}

/// Whether this node forwards, and where to.
#[derive(Debug, Clone)]
pub struct ForwardingMetrics {
    active: IntGauge,
    serving: IntGaugeVec,
    detours: IntGauge,
    begun: IntCounterVec,
    abilities: IntGaugeVec,
    packets: IntCounterVec,
}

/// What the neighbour table shows about the other speakers.
#[derive(Debug, Clone)]
pub struct PeerMetrics {
    /// Transitions of peers, by new state.
    pub transitions: IntCounterVec,
    /// Live members that stopped answering on the LAN.
    pub silent: IntCounter,
    /// Restarts of other speakers during which their nodes kept their IPs.
    pub restarts: IntCounter,
    /// Services whose pods are all unready or on unreachable nodes.
    pub services_down: IntGauge,
}

/// The metrics of takeovers and withdrawals.
#[derive(Debug, Clone)]
pub struct OwnershipMetrics {
    /// IPs taken over, by cause.
    pub takeovers: IntCounterVec,
    pub withdrawals: IntCounter,
    /// IPs probed before a takeover, by result.
    pub probes: IntCounterVec,
    /// Seconds from the old owner's last sign of life to the first announcement.
    pub failover: Histogram,
    pub clients: ClientMetrics,
}

/// What the engine counts when it was not polled in time.
#[derive(Debug, Clone)]
pub struct StallMetrics {
    /// Stalls of this process after which it stopped answering.
    pub count: IntCounter,
    /// Seconds for which it did not answer because of that, probing included.
    pub mute: Counter,
    /// The stall in seconds after which this speaker stops answering, as published to the peers.
    pub mute_after: Gauge,
}

/// What a probe before a takeover found; the label `result`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeResult {
    Answered,
    /// No host answered, and the IP was taken over.
    Silent,
}

impl ProbeResult {
    const ALL: [Self; 2] = [Self::Answered, Self::Silent];

    /// The result as a metric label.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Answered => "answered",
            Self::Silent => "silent",
        }
    }
}

impl SpeakerMetrics {
    /// Registers them.
    ///
    /// # Errors
    /// When a name is taken.
    pub fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        let unannounced = metrics.gauges(
            "ferrolb_speaker_unannounced_ips",
            "IPs that no node may announce, by reason; each is counted by one speaker",
            &["reason"],
        )?;
        for reason in UnannouncedReason::ALL {
            unannounced.with_label_values(&[reason.label()]).set(0);
        }
        Ok(Self {
            owned: metrics.gauge(
                "ferrolb_speaker_owned_ips",
                "IPs that this node owns and answers for",
            )?,
            announced: metrics.info(
                "ferrolb_speaker_announced",
                "1 for each Service and IP that this node announces",
                &["ip", "node", "service"],
            )?,
            desired: metrics.gauge(
                "ferrolb_speaker_desired_ips",
                "IPs of Services that should be announced in the cluster",
            )?,
            unannounced,
            members: metrics.gauge(
                "ferrolb_speaker_gossip_members",
                "Live members of the gossip cluster, this node included",
            )?,
            ownership: OwnershipMetrics::register(metrics)?,
            conflicts: metrics.counter(
                "ferrolb_speaker_conflicts_total",
                "Frames in which a host that is not a speaker claimed an owned IP",
            )?,
            stalls: StallMetrics::register(metrics)?,
            events: metrics.counters(
                "ferrolb_speaker_events_total",
                "Kubernetes Events, by result",
                "result",
                &Outcome::ALL.map(Outcome::label),
            )?,
            decisions: metrics.counter(
                "ferrolb_speaker_decisions_total",
                "Times this speaker evaluated an IP; grows with changes, not with the number of IPs",
            )?,
            peers: PeerMetrics::register(metrics)?,
            forwarding: ForwardingMetrics::register(metrics)?,
        })
    }

    /// Counts a change of the reason for which this node reports an unannounced IP. None means that this
    /// node does not report the IP.
    pub fn unannounced_changed(
        &self,
        before: Option<UnannouncedReason>,
        now: Option<UnannouncedReason>,
    ) {
        let gauge =
            |reason: UnannouncedReason| self.unannounced.with_label_values(&[reason.label()]);
        if let Some(before) = before {
            gauge(before).dec();
        }
        if let Some(now) = now {
            gauge(now).inc();
        }
    }
}

impl ForwardingMetrics {
    fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        Ok(Self {
            active: metrics.gauge(
                "ferrolb_speaker_forwarding",
                "1 while this node's rules for forwarding between nodes are up to date",
            )?,
            serving: metrics.gauges(
                "ferrolb_speaker_spread_serving",
                "1 for each node that gets new connections to a spread IP; set by the owner",
                &["ip", "serving_node"],
            )?,
            detours: metrics.gauge(
                "ferrolb_speaker_detours",
                "Addresses of Services whose new connections this node sends around a node that is unreachable or shuts down",
            )?,
            begun: metrics.counters(
                "ferrolb_speaker_detours_started_total",
                "Times this node began to avoid a failed node, a node that shuts down, or a terminating endpoint",
                "cause",
                &DetourCause::ALL.map(DetourCause::label),
            )?,
            abilities: metrics.gauges(
                "ferrolb_speaker_forwarding_ability",
                "1 for each part of forwarding that works on this node (passing, ping, detour, reset), else 0",
                &["ability"],
            )?,
            packets: metrics.counters(
                "ferrolb_speaker_forwarding_packets_total",
                "Packets passed to another node, held for an absent node, detoured, rejected with a reset, or stray at a former owner",
                "action",
                &Action::ALL.map(Action::label),
            )?,
        })
    }

    pub fn set_abilities(&self, working: &[Feature]) {
        for feature in Feature::ALL {
            let gauge = self.abilities.with_label_values(&[feature.label()]);
            gauge.set(working.contains(&feature).into());
        }
    }

    pub fn add_packets(&self, packets: &BTreeMap<Action, u64>) {
        for (action, count) in packets {
            self.packets
                .with_label_values(&[action.label()])
                .inc_by(*count);
        }
    }

    pub(crate) fn add_detours(&self, begun: &BTreeMap<DetourCause, usize>) {
        for (cause, count) in begun {
            self.begun
                .with_label_values(&[cause.label()])
                .inc_by(u64::try_from(*count).unwrap_or(u64::MAX));
        }
    }

    /// Sets the number of addresses with a detour; a shared address counts for each of its Services.
    pub fn set_detours(&self, count: usize) {
        self.detours.set(count.try_into().unwrap_or(i64::MAX));
    }

    /// Replaces the pairs of IP and serving node in `before` by the pairs in `now`.
    pub fn set(&self, active: bool, before: &BTreeSet<[String; 2]>, now: &BTreeSet<[String; 2]>) {
        self.active.set(active.into());
        for labels in before.difference(now) {
            self.serving.remove_label_values(labels).unwrap_or_default();
        }
        for labels in now.difference(before) {
            self.serving.with_label_values(labels).set(1);
        }
    }
}

impl PeerMetrics {
    fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        Ok(Self {
            transitions: metrics.counters(
                "ferrolb_speaker_peer_transitions_total",
                "Transitions of peers in the neighbour table, by new state",
                "state",
                &State::ALL.map(State::label),
            )?,
            silent: metrics.counter(
                "ferrolb_speaker_silent_members_total",
                "Times a live member stopped answering this node on the LAN",
            )?,
            restarts: metrics.counter(
                "ferrolb_speaker_member_restarts_total",
                "Graceful restarts of peers that this speaker observed",
            )?,
            services_down: metrics.gauge(
                "ferrolb_speaker_services_down",
                "Services in the cluster whose pods are all unready or on unreachable nodes",
            )?,
        })
    }
}

impl OwnershipMetrics {
    fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        Ok(Self {
            clients: ClientMetrics::register(metrics)?,
            takeovers: metrics.counters(
                "ferrolb_speaker_takeovers_total",
                "IPs that this node took over, by cause",
                "cause",
                &Cause::ALL.map(Cause::label),
            )?,
            withdrawals: metrics.counter(
                "ferrolb_speaker_withdrawals_total",
                "IPs that this node stopped answering for",
            )?,
            probes: metrics.counters(
                "ferrolb_speaker_probe_results_total",
                "IPs probed before a takeover: answered by another host, or unanswered and taken over",
                "result",
                &ProbeResult::ALL.map(ProbeResult::label),
            )?,
            failover: metrics.histogram(
                "ferrolb_speaker_failover_duration_seconds",
                "Seconds from the last sign of life of a lost owner to the first announcement",
                FAILOVER_BUCKETS,
            )?,
        })
    }
}

impl StallMetrics {
    fn register(metrics: &Metrics) -> Result<Self, MetricsError> {
        Ok(Self {
            count: metrics.counter(
                "ferrolb_speaker_stalls_total",
                "Stalls of this process that were long enough for another node to take over",
            )?,
            mute: metrics.float_counter(
                "ferrolb_speaker_mute_seconds_total",
                "Seconds without answers after a stall or carrier loss, probing included",
            )?,
            mute_after: metrics.float_gauge(
                "ferrolb_speaker_mute_after_seconds",
                "Length of a stall after which this speaker stops answering; the detect time of the node is at least a quarter longer",
            )?,
        })
    }
}

/// Registers how many objects of tenants are ignored.
///
/// # Errors
/// When the name is taken.
pub fn ignored_objects(metrics: &Metrics) -> Result<IntGaugeVec, MetricsError> {
    let ignored = metrics.gauges(
        "ferrolb_speaker_ignored_objects",
        "Objects that this speaker ignores because they exceed its memory budget, by watch",
        &["watch"],
    )?;
    for watch in [
        "endpoint addresses",
        "endpointslices",
        "routes",
        "service ports",
        "services",
    ] {
        ignored.with_label_values(&[watch]).set(0);
    }
    Ok(ignored)
}
