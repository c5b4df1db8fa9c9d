//! The budgets for unasked ARP frames. A switch with ARP inspection shuts a port that sends too many
//! in a second, usually 15. Pure.
//!
//! The probes of peers always stay below that number. With `--arp-limit`, the probes and announcements
//! of IPs are paced to fit a share too, and a fifth of the limit is left for replies and for the kernel.
//! A budget covers all links, because VLANs share a port.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::layer2::election::Timing;

/// Longer than the switch's second, because frames are not equally delayed on their way.
const WINDOW: Duration = Duration::from_millis(1050);

/// The most ARP frames a second that the switch accepts from a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ArpLimit(pub u16);

impl ArpLimit {
    #[must_use]
    pub fn announce_rate(self) -> u32 {
        u32::from(self.0) * 4 / 15
    }

    /// Slows the election's probes to a fifth of the limit.
    #[must_use]
    pub fn pace(self, timing: Timing) -> Timing {
        Timing {
            probe_gap: Duration::from_secs(5) / u32::from(self.0).max(1),
            probes_at_once: self.fifteenths(1),
            ..timing
        }
    }

    fn fifteenths(self, count: usize) -> usize {
        usize::from(self.0) * count / 15
    }
}

/// What a frame is for. Each purpose has its own share, so that a takeover starves no probe of a peer.
#[derive(Debug, Clone, Copy)]
pub enum Share {
    /// Probes and announcements of IPs.
    Ips,
    /// Probes of speakers that miss hellos.
    Speakers,
    /// Probes of silent kernels.
    Kernels,
}

/// The frames of one share within the window.
#[derive(Debug)]
pub struct ArpBudget {
    most: usize,
    sent: VecDeque<Instant>,
}

impl ArpBudget {
    #[must_use]
    pub fn new(share: Share, limit: Option<ArpLimit>) -> Self {
        let (by_default, fifteenths) = match share {
            Share::Ips => (usize::MAX, 9),
            Share::Speakers => (9, 2),
            Share::Kernels => (4, 1),
        };
        Self {
            most: limit.map_or(by_default, |limit| limit.fifteenths(fifteenths)),
            sent: VecDeque::new(),
        }
    }

    /// Whether all of these `frames` may be sent; counts them if so.
    pub fn take(&mut self, frames: usize, now: Instant) -> bool {
        let expired = self.sent.partition_point(|at| *at + WINDOW <= now);
        self.sent.drain(..expired);
        let has_room = self.sent.len() + frames <= self.most;
        if has_room {
            self.sent.extend(std::iter::repeat_n(now, frames));
        }
        has_room
    }
}
