//! Detects a stall: a gap between polls so long that a peer may have taken our IPs over.
//!
//! We publish the gap that mutes us, the mute time, and peers wait longer than that before a takeover. So we publish a
//! higher value before we use it, and use a lower value before we publish it.

use std::time::{Duration, Instant};

use ferrolb_api::views::DetectReason;

use crate::layer2::liveness::timers::{HELLO_INTERVAL, MuteTime};

/// The delay between publishing a higher mute time and using it. Gossip takes a few milliseconds.
const ADOPTED_AFTER: Duration = Duration::from_secs(1);
/// Two long gaps within this time mean a starved host. Its speakers are all late, so that no helper can answer.
const STARVATION: Duration = Duration::from_secs(5);

/// What the time since the last poll means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Gap {
    Short,
    /// We have not probed our peers since this time, which is too long ago to judge them.
    Long(Instant),
    /// The responder was mute for part of the gap, so a peer may have taken over.
    Stall {
        gap: Duration,
        muted_for: Duration,
    },
}

/// Measures the gaps between polls.
#[derive(Debug)]
pub(super) struct StallDetector {
    last_poll: Instant,
    configured: MuteTime,
    /// Whether every live node passes packets on, so that a move breaks no connection.
    pub(super) do_all_forward: bool,
    pub(super) published: MuteTime,
    published_at: Instant,
    /// When the last two gaps above the configured mute time ended.
    long_gaps: [Option<Instant>; 2],
}

impl StallDetector {
    pub(super) const fn new(configured: MuteTime, now: Instant) -> Self {
        Self {
            last_poll: now,
            configured,
            do_all_forward: true,
            published: configured,
            published_at: now,
            long_gaps: [None; 2],
        }
    }

    /// Records a poll, and judges the gap before it.
    pub(super) fn poll(&mut self, now: Instant) -> Gap {
        let from = self.last_poll;
        let gap = now - from;
        let muted_for = now.saturating_duration_since(self.renewed_until());
        self.last_poll = now;
        if gap > self.configured.time {
            self.long_gaps = [self.long_gaps[1], Some(now)];
        }
        let in_force = if !self.do_all_forward {
            self.configured.raised(DetectReason::NoForwarding)
        } else if self.long_gaps[0].is_some_and(|at| now < at + STARVATION) {
            self.configured.raised(DetectReason::Stalls)
        } else {
            self.configured
        };
        if std::mem::replace(&mut self.published, in_force) != in_force {
            self.published_at = now;
        }
        match muted_for {
            Duration::ZERO if gap <= self.configured.time => Gap::Short,
            Duration::ZERO => Gap::Long(from),
            muted_for => Gap::Stall { gap, muted_for },
        }
    }

    /// Until when the responder may answer without another poll.
    pub(super) fn renewed_until(&self) -> Instant {
        let is_adopted = self.last_poll >= self.published_at + ADOPTED_AFTER;
        self.last_poll
            + if is_adopted {
                self.published
            } else {
                self.configured
            }
            .time
    }

    /// When to poll at the latest, so that the responder keeps answering. Timers elsewhere in the agent
    /// rely on regular polls too. By default, the poll is that of the hellos, and costs no wake-up.
    pub(super) fn next_timeout(&self) -> Instant {
        self.last_poll + HELLO_INTERVAL.min(self.configured.time / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_millis(80);

    fn detector(reason: DetectReason, now: Instant) -> StallDetector {
        StallDetector::new(
            MuteTime {
                time: LIMIT,
                reason,
            },
            now,
        )
    }

    #[test]
    fn gap_over_the_limit_is_a_stall_and_mute_from_the_limit_on() {
        let now = Instant::now();
        let mut stall = detector(DetectReason::Default, now);
        assert_eq!(stall.poll(now + LIMIT), Gap::Short);
        let (gap, muted_for) = (LIMIT * 3, LIMIT * 2);
        assert_eq!(stall.poll(now + LIMIT + gap), Gap::Stall { gap, muted_for });
        assert_eq!(stall.renewed_until(), now + LIMIT * 5);
    }

    #[test]
    fn only_repeated_stalls_raise_the_time_and_only_for_seconds() {
        let mut now = Instant::now();
        let mut stall = detector(DetectReason::Default, now);
        let mut reason_after = |gap, polls| {
            for _ in 0..polls {
                now += gap;
                stall.poll(now);
            }
            stall.published.reason
        };
        assert_eq!(reason_after(LIMIT * 4, 1), DetectReason::Default);
        assert_eq!(reason_after(LIMIT * 4, 1), DetectReason::Stalls);
        assert_eq!(reason_after(LIMIT, 60), DetectReason::Default);
    }

    #[test]
    fn without_forwarding_a_longer_time_is_published_before_use_unless_the_user_has_chosen_one() {
        for (reason, time) in [
            (DetectReason::Bond, Duration::from_secs(4)),
            (DetectReason::Configured, LIMIT),
        ] {
            let now = Instant::now();
            let mut stall = detector(reason, now);
            stall.do_all_forward = false;
            stall.poll(now);
            assert_eq!(
                (stall.published.time, stall.renewed_until()),
                (time, now + LIMIT)
            );
            let later = now + ADOPTED_AFTER;
            stall.poll(later);
            assert_eq!(stall.renewed_until(), later + time);
            stall.do_all_forward = true;
            stall.poll(later);
            assert_eq!(
                (stall.published.time, stall.renewed_until()),
                (LIMIT, later + LIMIT)
            );
        }
    }
}
