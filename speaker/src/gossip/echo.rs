//! Whether others hear this speaker: their digests name the last of its beats that has arrived. Pure.

use std::time::Duration;

use super::interval::Interval;

/// A speaker is not heard if no newer beat of it was named for this time, and for so many intervals.
const UNHEARD: (Duration, u32) = (Duration::from_secs(1), 10);

/// One member, by its own digests. Time alone proves nothing: in a large cluster two members seldom
/// exchange any.
#[derive(Debug, Default)]
pub(super) struct Hearing {
    echo: Echo,
    /// For how much longer it counts as one that does not hear this speaker.
    deaf_for: Duration,
}

impl Hearing {
    /// Its digest has named this beat, in a cluster of so many members.
    pub(super) fn named(&mut self, beat: u64, interval: Interval, members: usize) {
        self.echo.named(beat);
        // Who hears nobody contacts four members in each interval. This is twice the time for all.
        let turns = interval.of(members) * u32::try_from(members / 2).unwrap_or(1);
        self.deaf_for = match self.echo.is_old(interval, members) {
            true => turns.max(UNHEARD.0),
            false => Duration::ZERO,
        };
    }

    /// So much more time has passed in which this speaker ran.
    pub(super) fn pass(&mut self, time: Duration) {
        self.echo.pass(time);
        self.deaf_for = self.deaf_for.saturating_sub(time);
    }

    /// Whether its last digest named an old beat, not long ago.
    pub(super) const fn is_deaf(&self) -> bool {
        !self.deaf_for.is_zero()
    }
}

/// The newest own beat that was named, by one member or by any, and for how long it has been that one.
#[derive(Debug, Default)]
pub(super) struct Echo(Option<(u64, Duration)>);

impl Echo {
    /// A digest has named this beat.
    pub(super) fn named(&mut self, beat: u64) {
        if self.0.is_none_or(|(newest, _)| beat > newest) {
            self.0 = Some((beat, Duration::ZERO));
        }
    }

    /// So much more time has passed in which this speaker ran.
    pub(super) fn pass(&mut self, time: Duration) {
        if let Some((_, age)) = &mut self.0 {
            *age += time;
        }
    }

    /// Whether a newer beat should have been named by now, in a cluster of so many members.
    pub(super) fn is_old(&self, interval: Interval, members: usize) -> bool {
        let limit = UNHEARD.0.max(interval.of(members) * UNHEARD.1);
        self.0.is_some_and(|(_, age)| age >= limit)
    }
}
