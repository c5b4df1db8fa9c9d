//! Readiness by named conditions. A program is ready when each condition has been met, and each
//! condition that can lapse was confirmed recently. `/readyz` lists the missing conditions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a confirmation counts, on the monotonic clock.
const CONFIRMED: Duration = Duration::from_secs(120);

/// What a program is waiting for.
#[derive(Debug, Clone, Default)]
pub struct Readiness(Arc<Mutex<Conditions>>);

#[derive(Debug, Default)]
struct Conditions {
    pending: BTreeSet<&'static str>,
    /// When each condition that can lapse was last confirmed.
    confirmed: BTreeMap<&'static str, Instant>,
}

impl Readiness {
    /// Adds a condition. It delays readiness until the guard is dropped.
    #[must_use = "dropping the guard marks the condition as met"]
    pub fn expect(&self, condition: &'static str) -> Guard {
        self.conditions().pending.insert(condition);
        Guard {
            readiness: self.clone(),
            condition,
        }
    }

    /// A condition is met now, and has to be confirmed again within two minutes.
    pub fn confirm(&self, condition: &'static str) {
        let mut conditions = self.conditions();
        conditions.confirmed.insert(condition, Instant::now());
    }

    /// A condition does not have to be confirmed any more.
    pub fn forget(&self, condition: &'static str) {
        self.conditions().confirmed.remove(condition);
    }

    /// The conditions not met, in alphabetical order; empty means ready.
    #[must_use]
    pub fn pending(&self) -> Vec<&'static str> {
        self.pending_at(Instant::now())
    }

    /// The same at another time.
    pub(crate) fn pending_at(&self, now: Instant) -> Vec<&'static str> {
        let conditions = self.conditions();
        let lost = conditions.confirmed.iter();
        let lost = lost.filter(|(_, at)| now.saturating_duration_since(**at) > CONFIRMED);
        let mut pending = conditions.pending.clone();
        pending.extend(lost.map(|(condition, _)| *condition));
        pending.into_iter().collect()
    }

    fn conditions(&self) -> MutexGuard<'_, Conditions> {
        // The conditions are valid after every operation, so a poisoned lock is harmless.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Delays readiness until dropped.
#[derive(Debug)]
pub struct Guard {
    readiness: Readiness,
    condition: &'static str,
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.readiness.conditions().pending.remove(self.condition);
        tracing::debug!(condition = self.condition, "readiness condition met");
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{CONFIRMED, Readiness};

    #[test]
    fn is_ready_only_when_every_guard_is_dropped() {
        let readiness = Readiness::default();
        let lists = readiness.expect("lists");
        let gossip = readiness.expect("gossip");
        assert_eq!(readiness.pending(), ["gossip", "lists"]);
        drop(gossip);
        assert_eq!(readiness.pending(), ["lists"]);
        drop(lists);
        assert!(readiness.pending().is_empty());
    }

    #[test]
    fn readiness_is_lost_when_a_condition_is_no_longer_confirmed() {
        let readiness = Readiness::default();
        readiness.confirm("nodes");
        let later = Instant::now() + CONFIRMED + Duration::from_secs(1);
        assert!(readiness.pending().is_empty());
        assert_eq!(readiness.pending_at(later), ["nodes"]);
        readiness.forget("nodes");
        assert!(readiness.pending_at(later).is_empty());
    }
}
