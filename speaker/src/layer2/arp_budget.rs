//! The budget for unasked ARP frames behind a switch with ARP inspection, which shuts a port that
//! sends too many in a second. Pure.
//!
//! Probes and announcements are paced to fit their share. A frame that still exceeds its share is
//! dropped. A fifth of the limit is left for replies and for the kernel. The budget covers all links,
//! because VLANs share a port.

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

/// The times of the frames within the window, by share.
#[derive(Debug, Default)]
pub struct ArpBudget {
    limit: Option<ArpLimit>,
    sent: [VecDeque<Instant>; 3],
}

impl ArpBudget {
    /// Without a limit, every frame passes.
    #[must_use]
    pub fn new(limit: Option<ArpLimit>) -> Self {
        Self {
            limit,
            ..Self::default()
        }
    }

    /// Whether one more ARP frame may be sent; counts the frame if so.
    pub fn take(&mut self, share: Share, now: Instant) -> bool {
        let Some(limit) = self.limit else {
            return true;
        };
        let [ips, speakers, kernels] = &mut self.sent;
        let (sent, most) = match share {
            Share::Ips => (ips, limit.fifteenths(9)),
            Share::Speakers => (speakers, limit.fifteenths(2)),
            Share::Kernels => (kernels, limit.fifteenths(1)),
        };
        sent.drain(..sent.partition_point(|at| *at + WINDOW <= now));
        let has_room = sent.len() < most;
        sent.extend(has_room.then_some(now));
        has_room
    }
}
