//! Which objects of the speakers were left behind. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrolb_core::deadlines::Deadlines;

/// How long an object may be outdated before it is considered left behind by its
/// speaker. A live speaker updates its objects in seconds.
pub(super) const LEFT_BEHIND: Duration = Duration::from_secs(30);

/// When each outdated object is considered left behind.
#[derive(Debug, Default)]
pub(super) struct Orphans {
    outdated: BTreeSet<String>,
    due: Deadlines<String, Duration>,
}

impl Orphans {
    /// Notes whether an object is outdated now.
    pub(super) fn set(&mut self, name: &str, outdated: bool, now: Duration) {
        if !outdated {
            self.outdated.remove(name);
            self.due.remove(name);
        } else if self.outdated.insert(name.to_owned()) {
            self.due.set(name.to_owned(), now + LEFT_BEHIND);
        }
    }

    /// Returns each orphaned report once, until [`Orphans::done`].
    pub(super) fn take_due(&mut self, now: Duration) -> Vec<String> {
        self.due.take_due(now)
    }

    /// Ends the attempt to delete a report. A report that still exists becomes due again.
    pub(super) fn done(&mut self, name: &str, now: Duration) {
        if self.outdated.contains(name) {
            self.due.set(name.to_owned(), now + LEFT_BEHIND);
        }
    }

    pub(super) fn next_timeout(&self) -> Option<Duration> {
        self.due.next_timeout()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{LEFT_BEHIND, Orphans};

    #[test]
    fn only_an_object_that_stays_outdated_is_left_behind_and_named_again_later() {
        let mut orphans = Orphans::default();
        orphans.set("a", true, Duration::ZERO);
        orphans.set("b", true, Duration::ZERO);
        orphans.set("a", true, LEFT_BEHIND / 2);
        orphans.set("b", false, LEFT_BEHIND / 2);
        assert_eq!(orphans.next_timeout(), Some(LEFT_BEHIND));
        assert_eq!(orphans.take_due(LEFT_BEHIND), ["a"]);
        assert_eq!(orphans.take_due(LEFT_BEHIND * 9), [""; 0], "not twice");
        orphans.done("a", LEFT_BEHIND * 9);
        assert_eq!(orphans.next_timeout(), Some(LEFT_BEHIND * 10));
        assert_eq!(orphans.take_due(LEFT_BEHIND * 10), ["a"]);
        orphans.set("a", false, LEFT_BEHIND * 10);
        orphans.done("a", LEFT_BEHIND * 10);
        assert_eq!(orphans.next_timeout(), None);
    }
}
