//! What the speakers have done so far, by their counters.

use std::ops::{Add, Sub};

use crate::scrape::Metrics;

/// The sums over some speakers. Silences are normal on a busy or lossy LAN, and a
/// stalled speaker must be mute; while nothing fails, the failovers should be 0.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Count {
    /// IPs taken over from owners that were thought to have failed.
    pub(crate) failovers: f64,
    /// IPs taken over for other reasons.
    pub(crate) others: f64,
    /// IPs no longer answered for.
    pub(crate) withdrawals: f64,
    /// Times a live member did not answer on the LAN.
    pub(crate) silences: f64,
    /// Times a process did not run for too long.
    pub(crate) stalls: f64,
    /// Seconds without answers.
    pub(crate) mute: f64,
}

impl Count {
    /// The sums over these speakers.
    pub(crate) fn of(all: &[Metrics]) -> Self {
        let sum = |name: &str, labels: &str| {
            let each = all.iter().map(|one| one.sum(name, labels));
            each.sum::<f64>()
        };
        let takeovers = "ferrolb_speaker_takeovers_total";
        let failovers = sum(takeovers, "cause=\"failover\"");
        Self {
            failovers,
            others: sum(takeovers, "") - failovers,
            withdrawals: sum("ferrolb_speaker_withdrawals_total", ""),
            silences: sum("ferrolb_speaker_silent_members_total", ""),
            stalls: sum("ferrolb_speaker_stalls_total", ""),
            mute: sum("ferrolb_speaker_mute_seconds_total", ""),
        }
    }
}

impl Count {
    /// What was added since `before`. A speaker that was started again meanwhile counts from
    /// zero.
    pub(crate) fn since(self, before: Self) -> Self {
        let more = self - before;
        let all = [
            more.failovers,
            more.others,
            more.withdrawals,
            more.silences,
            more.stalls,
            more.mute,
        ];
        if all.iter().any(|count| *count < 0.0) {
            self
        } else {
            more
        }
    }
}

impl Add for Count {
    type Output = Self;

    fn add(self, more: Self) -> Self {
        Self {
            failovers: self.failovers + more.failovers,
            others: self.others + more.others,
            withdrawals: self.withdrawals + more.withdrawals,
            silences: self.silences + more.silences,
            stalls: self.stalls + more.stalls,
            mute: self.mute + more.mute,
        }
    }
}

impl Sub for Count {
    type Output = Self;

    fn sub(self, before: Self) -> Self {
        Self {
            failovers: self.failovers - before.failovers,
            others: self.others - before.others,
            withdrawals: self.withdrawals - before.withdrawals,
            silences: self.silences - before.silences,
            stalls: self.stalls - before.stalls,
            mute: self.mute - before.mute,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Count;

    #[test]
    fn a_speaker_that_was_started_again_counts_from_zero() {
        let count = |failovers, stalls| Count {
            failovers,
            stalls,
            ..Count::default()
        };
        assert_eq!(count(5.0, 2.0).since(count(3.0, 2.0)), count(2.0, 0.0));
        assert_eq!(count(1.0, 4.0).since(count(3.0, 2.0)), count(1.0, 4.0));
    }
}
