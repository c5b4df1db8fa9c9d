//! A limit on how often something happens: so many at once, then one per gap. Pure:
//! time is passed in.

use std::time::{Duration, Instant};

#[derive(Debug, Clone, Copy)]
pub struct Rate {
    /// The gap in the long run.
    pub gap: Duration,
    /// How many may happen at once after a quiet time.
    pub burst: u32,
}

/// The used part of a rate limit, stored as the time at which the whole limit is available again
/// (generic cell rate algorithm, ITU-T I.371).
#[derive(Debug, Clone, Copy, Default)]
pub struct Used(Option<Instant>);

impl Used {
    /// Counts one event if the event is within the limit, and returns whether it was.
    pub fn take(&mut self, rate: Rate, now: Instant) -> bool {
        let used = self
            .0
            .map_or(Duration::ZERO, |free| free.saturating_duration_since(now));
        let with_this = used + rate.gap;
        let within = with_this <= rate.gap.saturating_mul(rate.burst);
        if within {
            self.0 = Some(now + with_this);
        }
        within
    }

    /// Whether nothing is used up, so that this need not be remembered.
    #[must_use]
    pub fn is_unused(&self, now: Instant) -> bool {
        self.0.is_none_or(|free| free <= now)
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{Rate, Used};

    const RATE: Rate = Rate {
        gap: Duration::from_millis(10),
        burst: 5,
    };

    #[test]
    fn allows_a_burst_and_then_one_per_gap() {
        let (mut used, now) = (Used::default(), Instant::now());
        let allowed = |used: &mut Used, at| (0..100).filter(|_| used.take(RATE, at)).count();
        assert_eq!(allowed(&mut used, now), 5);
        assert_eq!(allowed(&mut used, now + RATE.gap), 1);
        assert_eq!(allowed(&mut used, now + RATE.gap * 3), 2);
        assert_eq!(allowed(&mut used, now + RATE.gap * 1000), 5);
    }

    #[test]
    fn is_unused_again_after_the_time_of_what_was_taken() {
        let (mut used, now) = (Used::default(), Instant::now());
        assert!(used.is_unused(now));
        used.take(RATE, now);
        assert!(!used.is_unused(now) && used.is_unused(now + RATE.gap));
    }
}
