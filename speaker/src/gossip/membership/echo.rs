//! Detects one-way loss: a peer's digest echoes the last heartbeat that it has received from us.
//! Pure.

use std::time::Duration;

use super::interval::Interval;

/// An echo is stale if it has not advanced for this time, nor for [`STALE_INTERVALS`].
const STALE_AFTER: Duration = Duration::from_secs(1);
const STALE_INTERVALS: u32 = 10;

/// Whether one peer hears us. Only a digest with a stale echo counts as evidence, because two members
/// of a large cluster rarely exchange digests.
#[derive(Debug, Default)]
pub(in crate::gossip) struct Hearing {
    echo: Echo,
    /// How much longer the peer counts as deaf.
    deaf_for: Duration,
}

impl Hearing {
    /// Records the heartbeat that the peer's digest has echoed.
    pub(in crate::gossip) fn record(&mut self, heartbeat: u64, interval: Interval, members: usize) {
        self.echo.record(heartbeat);
        // An isolated peer contacts four members per interval; allow two full cycles.
        let two_cycles = interval.of(members) * u32::try_from(members / 2).unwrap_or(1);
        self.deaf_for = if self.echo.is_stale(interval, members) {
            two_cycles.max(STALE_AFTER)
        } else {
            Duration::ZERO
        };
    }

    /// Advances the timers by the time that this speaker has run.
    pub(in crate::gossip) fn advance(&mut self, time: Duration) {
        self.echo.advance(time);
        self.deaf_for = self.deaf_for.saturating_sub(time);
    }

    /// Whether the peer has recently sent a stale echo.
    pub(in crate::gossip) const fn is_deaf(&self) -> bool {
        !self.deaf_for.is_zero()
    }
}

/// Our latest echoed heartbeat, and the age of that echo.
#[derive(Debug, Default)]
pub(in crate::gossip) struct Echo(Option<(u64, Duration)>);

impl Echo {
    pub(in crate::gossip) fn record(&mut self, heartbeat: u64) {
        if self.0.is_none_or(|(newest, _)| heartbeat > newest) {
            self.0 = Some((heartbeat, Duration::ZERO));
        }
    }

    /// Ages the echo by the time that this speaker has run.
    pub(in crate::gossip) fn advance(&mut self, time: Duration) {
        if let Some((_, age)) = &mut self.0 {
            *age += time;
        }
    }

    /// Whether a newer echo is overdue.
    pub(in crate::gossip) fn is_stale(&self, interval: Interval, members: usize) -> bool {
        let limit = STALE_AFTER.max(interval.of(members) * STALE_INTERVALS);
        self.0.is_some_and(|(_, age)| age >= limit)
    }
}
