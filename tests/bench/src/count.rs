//! What the speakers have done so far, by their counters.

use std::ops::Sub;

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
