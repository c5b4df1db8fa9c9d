//! Tells a member that beats from one whose last heartbeat is only relayed late. Pure.
//!
//! A digest also names dead members, and after a partition with a heartbeat that is new to us. So a
//! member counts as alive only after a second heartbeat that follows soon.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::interval::{AT_REST, Interval};
use super::roster::{Incarnation, Observation};

/// Two heartbeats belong together within this many intervals, and within this time in any case.
const SOON: (u32, Duration) = (5, AT_REST.saturating_mul(2));

/// The last heartbeat of each incarnation.
#[derive(Debug, Default)]
pub struct Pulses(BTreeMap<Incarnation, Pulse>);

#[derive(Debug)]
struct Pulse {
    heartbeat: u64,
    at: Instant,
    followed_soon: bool,
}

impl Pulses {
    /// Sets [`Observation::beats`] of each observation.
    pub fn judge(&mut self, observations: &mut [Observation], interval: Interval, now: Instant) {
        if self.0.len() > observations.len() {
            self.0
                .retain(|id, _| observations.iter().any(|seen| seen.id == *id));
        }
        let soon = SOON.1.max(interval.of(observations.len()) * SOON.0);
        for seen in observations {
            let heartbeat = seen.heartbeat;
            let Some(last) = self.0.get_mut(&seen.id) else {
                self.0.insert(
                    seen.id.clone(),
                    Pulse {
                        heartbeat,
                        at: now,
                        followed_soon: false,
                    },
                );
                continue;
            };
            if last.heartbeat != heartbeat {
                *last = Pulse {
                    heartbeat,
                    at: now,
                    followed_soon: now < last.at + soon,
                };
            }
            seen.beats = last.followed_soon;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_second_heartbeat_that_follows_soon_shows_a_live_member() {
        let (mut pulses, start) = (Pulses::default(), Instant::now());
        let id = Incarnation {
            node: "b".to_owned(),
            generation: 1,
            addr: ([192, 0, 2, 2], 9618).into(),
        };
        let steps = [
            (0, 7),
            (100, 7),
            (200, 8),
            (700, 9),
            (60_000, 40),
            (60_050, 40),
            (60_100, 41),
        ];
        let verdicts = steps.map(|(millis, heartbeat)| {
            let mut seen = [Observation {
                id: id.clone(),
                heartbeat,
                version: (0, 1),
                beats: false,
                complete: true,
                scheduled_for_deletion: false,
                behind: false,
                state: None,
            }];
            pulses.judge(
                &mut seen,
                Interval::BySize,
                start + Duration::from_millis(millis),
            );
            seen[0].beats
        });
        assert_eq!(verdicts, [false, false, true, true, false, false, true]);
    }
}
