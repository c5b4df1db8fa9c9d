//! Finds the reports that their speakers have left behind. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrolb_core::deadlines::Deadlines;

/// How long an object may be outdated before it is considered left behind by its
/// speaker. A live speaker updates its objects in seconds.
pub(in crate::reconcile) const ORPHAN_TIMEOUT: Duration = Duration::from_secs(30);

/// When each outdated object is considered left behind.
#[derive(Debug, Default)]
pub(in crate::reconcile) struct Orphans {
    outdated: BTreeSet<String>,
    due: Deadlines<String, Duration>,
}

impl Orphans {
    /// Notes whether an object is outdated now.
    pub(in crate::reconcile) fn set(&mut self, name: &str, outdated: bool, now: Duration) {
        if !outdated {
            self.outdated.remove(name);
            self.due.remove(name);
        } else if self.outdated.insert(name.to_owned()) {
            self.due.set(name.to_owned(), now + ORPHAN_TIMEOUT);
        }
    }

    /// Returns each orphaned report once, until [`Orphans::done`].
    pub(in crate::reconcile) fn take_due(&mut self, now: Duration) -> Vec<String> {
        self.due.take_due(now)
    }

    /// Ends the attempt to delete a report. A report that still exists becomes due again.
    pub(in crate::reconcile) fn done(&mut self, name: &str, now: Duration) {
        if self.outdated.contains(name) {
            self.due.set(name.to_owned(), now + ORPHAN_TIMEOUT);
        }
    }

    pub(in crate::reconcile) fn next_timeout(&self) -> Option<Duration> {
        self.due.next_timeout()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{ORPHAN_TIMEOUT, Orphans};

    #[test]
    fn only_an_object_that_stays_outdated_is_left_behind_and_named_again_later() {
        let mut orphans = Orphans::default();
        orphans.set("a", true, Duration::ZERO);
        orphans.set("b", true, Duration::ZERO);
        orphans.set("a", true, ORPHAN_TIMEOUT / 2);
        orphans.set("b", false, ORPHAN_TIMEOUT / 2);
        assert_eq!(orphans.next_timeout(), Some(ORPHAN_TIMEOUT));
        assert_eq!(orphans.take_due(ORPHAN_TIMEOUT), ["a"]);
        assert_eq!(orphans.take_due(ORPHAN_TIMEOUT * 9), [""; 0], "not twice");
        orphans.done("a", ORPHAN_TIMEOUT * 9);
        assert_eq!(orphans.next_timeout(), Some(ORPHAN_TIMEOUT * 10));
        assert_eq!(orphans.take_due(ORPHAN_TIMEOUT * 10), ["a"]);
        orphans.set("a", false, ORPHAN_TIMEOUT * 10);
        orphans.done("a", ORPHAN_TIMEOUT * 10);
        assert_eq!(orphans.next_timeout(), None);
    }
}
