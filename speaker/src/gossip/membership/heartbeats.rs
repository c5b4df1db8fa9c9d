//! Tells a member with regular heartbeats from a member whose last heartbeat is only relayed late. Pure.
//!
//! A digest also names dead members, and after a partition with a heartbeat that is new to us. So a
//! member counts as alive only after a second heartbeat that follows soon.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::interval::{AT_REST, Interval};
use super::roster::{Incarnation, Observation};

/// A heartbeat is regular if it follows the previous one within this many intervals.
const REGULAR_INTERVALS: u32 = 5;
/// A gap below this time is regular at any interval.
const REGULAR_GAP: Duration = AT_REST.saturating_mul(2);

/// The last heartbeat of each incarnation.
#[derive(Debug, Default)]
pub struct HeartbeatHistory(BTreeMap<Incarnation, LastHeartbeat>);

#[derive(Debug)]
struct LastHeartbeat {
    heartbeat: u64,
    at: Instant,
    is_regular: bool,
}

impl HeartbeatHistory {
    /// Sets [`Observation::is_regular`] of each observation.
    pub fn update(&mut self, observations: &mut [Observation], interval: Interval, now: Instant) {
        // Forget the incarnations that chitchat has deleted.
        if self.0.len() > observations.len() {
            self.0
                .retain(|id, _| observations.iter().any(|seen| seen.id == *id));
        }
        let longest_gap = REGULAR_GAP.max(interval.of(observations.len()) * REGULAR_INTERVALS);
        for seen in observations {
            let heartbeat = seen.heartbeat;
            let Some(last) = self.0.get_mut(&seen.id) else {
                self.0.insert(
                    seen.id.clone(),
                    LastHeartbeat {
                        heartbeat,
                        at: now,
                        is_regular: false,
                    },
                );
                continue;
            };
            if last.heartbeat != heartbeat {
                *last = LastHeartbeat {
                    heartbeat,
                    at: now,
                    is_regular: now < last.at + longest_gap,
                };
            }
            seen.is_regular = last.is_regular;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_second_heartbeat_that_follows_soon_shows_a_live_member() {
        let (mut heartbeats, start) = (HeartbeatHistory::default(), Instant::now());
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
                is_regular: false,
                complete: true,
                scheduled_for_deletion: false,
                behind: false,
                state: None,
            }];
            heartbeats.update(
                &mut seen,
                Interval::BySize,
                start + Duration::from_millis(millis),
            );
            seen[0].is_regular
        });
        assert_eq!(verdicts, [false, false, true, true, false, false, true]);
    }
}
