//! Chooses the frames with which we probe a peer. Pure.
//!
//! 1. A **hello** is a sealed Ethernet frame. Only a running speaker can reply to it.
//! 2. Some switches and hypervisors drop the hello's EtherType. A **hello in ARP** passes wherever
//!    two owners could compete for an IP, and still needs a running speaker.
//! 3. An ARP or NDP **request** is the last resort. A switch's cache or any host can reply to it.
//!
//! We also send requests before we declare a peer down that is alive in gossip, so that a newly
//! installed filter causes no failover. All probes but plain hellos come from one small budget.

use std::time::{Duration, Instant};

use super::timers::{
    ARP_HELLO_CREDIT, ARP_HELLO_TRIES, DETECT_MULT, FALLBACK_DETECT_MULT, FILTER_DETECT_TIME,
    RECHECK_INTERVAL, REQUEST_INTERVAL, WITNESS_REQUEST_INTERVAL,
};
use crate::layer2::wire::hello::HelloForm;
use crate::layer2::wire::rate::Used;

/// One frame to send to a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerProbe {
    /// A hello in this form, with this nonce.
    Hello(HelloForm, u64),
    /// A request for one of the peer's IPs, or for the node's own address if the peer owns none.
    Request,
    /// A request for the node's own address, which its kernel answers.
    KernelRequest,
}

/// The best kind of probe to which a peer replies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Method {
    /// The peer has replied to nothing yet.
    #[default]
    Unknown,
    /// Plain hellos.
    Hello,
    /// Hellos in ARP frames.
    ArpHello {
        /// After this many more replies to requests instead, we fall back to requests.
        credit: u8,
    },
    /// ARP or NDP requests.
    Request,
}

impl Method {
    /// The name in `/state`.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Hello => "hello",
            Self::ArpHello { .. } => "arp_hello",
            Self::Request => "request",
        }
    }
}

/// The method for one peer, and the history that decides when to change it.
#[derive(Debug, Default, Clone, Copy)]
pub struct Fallback {
    pub(super) method: Method,
    /// When the peer last replied to a plain hello.
    pub(super) last_hello_reply: Option<Instant>,
    /// While alive in gossip, the peer replied to other probes but not to plain hellos.
    pub(super) is_filtered: bool,
    /// The next probe is to include a hello in ARP.
    pub(super) is_trial_due: bool,
    trials: Used,
}

impl Fallback {
    pub(super) fn uses_hellos(&self) -> bool {
        self.method == Method::Hello
    }

    pub(super) const fn uses_arp_hellos(&self) -> bool {
        matches!(self.method, Method::ArpHello { .. })
    }

    /// Whether the network drops plain hellos to a running speaker. Replies to requests alone do not show that,
    /// because they go on after a speaker has exited.
    #[must_use]
    pub const fn is_behind_filter(&self) -> bool {
        self.is_filtered || self.uses_arp_hellos()
    }

    /// The missed probes that make the peer suspect.
    pub(super) fn detect_mult(&self) -> u32 {
        if self.uses_hellos() {
            DETECT_MULT
        } else {
            FALLBACK_DETECT_MULT
        }
    }

    /// What to remember while we do not probe the peer. A peer that is dead in gossip cannot prove
    /// again that it is behind a filter.
    pub(super) fn remembered(self) -> Option<Self> {
        self.is_filtered.then_some(Self {
            last_hello_reply: None,
            ..self
        })
    }

    /// Schedules a hello in ARP if the rate limit allows it, and returns whether one is scheduled.
    pub(super) fn schedule_trial(&mut self, now: Instant) -> bool {
        if !self.is_trial_due && !self.uses_arp_hellos() {
            self.is_trial_due = self.trials.take(ARP_HELLO_TRIES, now);
        }
        self.is_trial_due
    }

    pub(super) const fn hello_replied(&mut self, now: Instant) {
        self.method = Method::Hello;
        self.last_hello_reply = Some(now);
        self.is_filtered = false;
        self.is_trial_due = false;
    }

    pub(super) const fn arp_hello_replied(&mut self) {
        self.method = Method::ArpHello {
            credit: ARP_HELLO_CREDIT,
        };
        self.is_trial_due = false;
    }

    /// A peer that is alive in gossip replied to a request, but not to the hello in ARP.
    pub(super) const fn spend_credit(&mut self) {
        self.method = match self.method {
            Method::ArpHello { credit: ..=1 } => Method::Request,
            Method::ArpHello { credit } => Method::ArpHello { credit: credit - 1 },
            other => other,
        };
    }

    /// The peer replied to a probe other than a plain hello. Returns whether plain hellos worked
    /// until recently; `is_expected` says whether its speaker should be running.
    pub(super) fn fall_back(&mut self, is_expected: bool, now: Instant) -> bool {
        let last = self.last_hello_reply;
        let is_recent = last.is_some_and(|at| now < at + FILTER_DETECT_TIME);
        if !self.uses_arp_hellos() {
            self.method = Method::Request;
        }
        if is_expected {
            self.is_filtered = !is_recent;
        }
        is_recent
    }
}

/// How many probes by ARP or NDP a silence includes, and how fast they follow each other.
#[derive(Debug, Clone, Copy)]
pub(super) struct ArpPace {
    /// A verdict rests on this many probes.
    pub(super) burst: u32,
    /// The interval within the burst.
    pub(super) gap: Duration,
    /// The interval after the burst.
    pub(super) slow_gap: Duration,
}

/// The probes by ARP or NDP that were sent since the last reply.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct ArpProbes {
    pub(super) count: u32,
    last: Option<Instant>,
}

impl ArpProbes {
    pub(super) const fn sent(&mut self, now: Instant) {
        self.count = self.count.saturating_add(1);
        self.last = Some(now);
    }

    /// When the next probe may follow; none means at once.
    pub(super) fn next(&self, pace: ArpPace) -> Option<Instant> {
        let gap = if self.count < pace.burst {
            pace.gap
        } else {
            pace.slow_gap
        };
        self.last.map(|last| last + gap)
    }

    /// Whether the whole burst was sent, and its last probe has had time for a reply.
    pub(super) fn is_burst_missed(&self, pace: ArpPace, now: Instant) -> bool {
        let is_awaited = self.last.is_some_and(|last| now < last + pace.gap);
        self.count - u32::from(is_awaited) >= pace.burst
    }
}

/// The peers that take turns with each other.
#[derive(Debug, Clone, Copy)]
pub(super) enum Turn {
    /// The peers that replied to hellos until recently.
    Recheck,
    Owner,
    Witness,
}

/// Spreads requests over time, so that their rate does not grow with the number of peers. Each
/// field has the latest request that is scheduled for its group.
#[derive(Debug, Default)]
pub(super) struct RequestTurns {
    rechecks: Option<Instant>,
    owners: Option<Instant>,
    witnesses: Option<Instant>,
}

impl RequestTurns {
    /// Books the next request to one of at most `peers` peers, and returns the time until then.
    pub(super) fn book(&mut self, turn: Turn, peers: usize, now: Instant) -> Duration {
        let (last, interval) = match turn {
            Turn::Recheck => (&mut self.rechecks, RECHECK_INTERVAL),
            Turn::Owner => (&mut self.owners, REQUEST_INTERVAL),
            Turn::Witness => (&mut self.witnesses, WITNESS_REQUEST_INTERVAL),
        };
        // Peers that were probed out of turn must not push the schedule ever further out.
        let latest = now + interval * u32::try_from(peers).unwrap_or(1).max(1);
        let next = (last.map_or(now, |last| last.max(now)) + interval).min(latest);
        *last = Some(next);
        next - now
    }
}
