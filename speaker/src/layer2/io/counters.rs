//! Frame counters of the responder. Plain atomics, written by its thread and by
//! senders, read by the metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use ferrolb_core::range::Family;

#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    pub fn increment(&self) {
        self.add(1);
    }

    pub fn add(&self, count: u32) {
        self.0.fetch_add(count.into(), Ordering::Relaxed);
    }

    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Frames by protocol, and reports to the engine.
#[derive(Debug, Default)]
pub struct WireCounters {
    pub arp: FrameCounters,
    /// Neighbour discovery, for IPv6.
    pub ndp: FrameCounters,
    pub hello: HelloCounters,
    /// Foreign hosts' claims that were dropped by the rate limit before they reached the engine.
    pub claims_thinned: Counter,
    /// Reports that the engine had no room for.
    pub reports_dropped: Counter,
}

impl WireCounters {
    #[must_use]
    pub const fn of(&self, family: Family) -> &FrameCounters {
        match family {
            Family::V4 => &self.arp,
            Family::V6 => &self.ndp,
        }
    }
}

/// Frames of one family, by result.
#[derive(Debug, Default)]
pub struct FrameCounters {
    /// Requests or solicitations for an IP owned on the link they came in on.
    pub requests: Counter,
    pub answers: Counter,
    /// Probes sent, to all or to one host.
    pub probes_sent: Counter,
    /// Gratuitous ARP (requests and replies) or unsolicited advertisements sent.
    pub announcements_sent: Counter,
    /// Requests left unanswered because the watchdog had expired.
    pub dropped_mute: Counter,
    /// Frames that are malformed, or not for this family over Ethernet.
    pub malformed: Counter,
    /// Frames that could not be sent.
    pub send_errors: Counter,
    /// Frames that came faster than they were read.
    pub overflowed: Counter,
}

#[derive(Debug, Default)]
pub struct HelloCounters {
    pub requests_sent: Counter,
    /// Requests received that name this node.
    pub requests: Counter,
    pub answers_sent: Counter,
    /// Answers received, each counted once.
    pub answers: Counter,
    /// Requests left unanswered because the watchdog had expired.
    pub dropped_mute: Counter,
    /// Frames that are malformed, for another node, or not sealed with our key.
    pub refused: Counter,
    /// Answers received again, and requests beyond the limit for their sender.
    pub repeated: Counter,
    /// Frames that could not be sent.
    pub send_errors: Counter,
    /// Frames that came faster than they were read.
    pub overflowed: Counter,
}
