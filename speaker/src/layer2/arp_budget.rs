//! The budgets for unasked ARP frames. A switch with ARP inspection shuts a port that sends too many
//! in a second, usually 15. Pure.
//!
//! The probes of peers always stay below that number. With `--arp-limit`, the probes and announcements
//! of IPs are paced to fit a share too, and a fifth of the limit is left for replies and for the kernel.
//! Without that flag, only the first probe of an IP and the first announcement of an urgent move are sent at once.
//! The repeats and the unicast announcements get what all other frames leave.
//! A budget covers all links, because VLANs share a port.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::layer2::clients::LATEST;
use crate::layer2::election::Timing;
use crate::layer2::wire::rate::{Rate, Used};

/// Longer than the switch's second, because frames are not equally delayed on their way.
const WINDOW: Duration = Duration::from_millis(1050);

/// The first unicast announcement of a window may fill it up to this many frames.
const UNICAST_CAP: usize = 12;

/// Further ones stop sooner, because replies and the kernel's requests can follow, and nobody can foresee those.
const CROWD_CAP: usize = 10;

/// The probes of a kernel that follow when its node has failed on only some of its links.
const KERNEL_PROBES: usize = 3;

/// The repeats of probes and announcements stop much sooner. Phones are told first, and a failover also needs room for the
/// probes of the failed node.
const REPEAT_CAP: usize = 6;

/// A reminder often follows the first announcement within a moment, when the former owner's claim ends. The announcements
/// of planned moves have the same cap, because a drain moves many IPs at once.
const REMINDER_CAP: usize = 9;

/// The first frames alone of more IPs exceed a switch's limit, so waiting for room would only delay their repeats.
pub const MAX_PACED: usize = 32;

/// The kernel often resolves a client as soon as that client follows. So the announcements are spread over the
/// window, and those requests count in time. Thirty clients take less than five seconds.
const UNICAST_PACE: Rate = Rate {
    gap: Duration::from_millis(150),
    burst: LATEST as u32,
};

/// What limits the ARP frames that can wait: the repeats, and the frames that tell single clients of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnicastArp {
    /// The switch's limit is unknown, so these frames stay below the usual one.
    Capped,
    /// Only the rate of all announcements.
    AnnounceRate,
}

/// Why an IP is announced or probed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    /// Clients still send to a node that has failed or is leaving.
    Move,
    /// Clients may send to a former owner that still runs, or the IP has had no owner for a while.
    Reminder,
    Repeat,
}

impl Urgency {
    /// The number of such frames that may use the port's [`room`](Leftover::room).
    #[must_use]
    pub const fn share(self, room: usize) -> usize {
        match self {
            Self::Move => usize::MAX,
            Self::Reminder => room,
            Self::Repeat => room.saturating_sub(REMINDER_CAP - REPEAT_CAP),
        }
    }
}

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

/// The latest ARP frames of this node's port, whatever their purpose.
#[derive(Debug, Default)]
pub struct Leftover {
    sent: VecDeque<Instant>,
    pace: Used,
    last_unicast: Option<Instant>,
    /// The peers that have failed on some of their links.
    partly_failed: usize,
}

impl Leftover {
    pub fn count(&mut self, frames: usize, now: Instant) {
        self.sent
            .extend(std::iter::repeat_n(now, frames.min(UNICAST_CAP)));
        self.sent
            .drain(..self.sent.len().saturating_sub(UNICAST_CAP));
    }

    /// Keeps room for the probes of a kernel if a further peer has failed on some of its links.
    pub fn follow_failures(&mut self, partly_failed: usize, now: Instant) {
        if std::mem::replace(&mut self.partly_failed, partly_failed) < partly_failed {
            self.count(KERNEL_PROBES, now);
        }
    }

    /// Whether a unicast announcement of so many `frames` may be sent.
    pub fn allows(&mut self, frames: usize, is_repeat: bool, now: Instant) -> bool {
        let cap = match self.last_unicast {
            _ if is_repeat => REPEAT_CAP,
            Some(at) if at + WINDOW > now => CROWD_CAP,
            _ => UNICAST_CAP,
        };
        let is_allowed = self.in_window(now) + frames <= cap && self.pace.take(UNICAST_PACE, now);
        self.last_unicast = self.last_unicast.max(is_allowed.then_some(now));
        is_allowed
    }

    /// The number of reminders that may be sent.
    #[must_use]
    pub fn room(&self, now: Instant) -> usize {
        REMINDER_CAP.saturating_sub(self.in_window(now))
    }

    fn in_window(&self, now: Instant) -> usize {
        self.sent.iter().filter(|at| **at + WINDOW > now).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The clients that are told at once after so many other frames.
    fn told(leftover: &mut Leftover, sent: usize, now: Instant) -> usize {
        leftover.count(sent, now);
        let mut frames = 0;
        while leftover.allows(1, false, now) {
            leftover.count(1, now);
            frames += 1;
        }
        frames
    }

    #[test]
    fn the_latest_client_is_told_on_a_crowded_port_but_further_clients_leave_room() {
        let told = [2, 8, 11, 12].map(|sent| told(&mut Leftover::default(), sent, Instant::now()));
        assert_eq!(told, [3, 2, 1, 0]);
    }

    #[test]
    fn a_failed_port_of_a_peer_takes_room_only_in_its_first_second() {
        let (mut leftover, start) = (Leftover::default(), Instant::now());
        let told = [0, 2].map(|seconds| {
            let now = start + Duration::from_secs(seconds);
            leftover.follow_failures(1, now);
            told(&mut leftover, 6, now)
        });
        assert_eq!(told, [1, 3]);
    }
}
