//! The order in which the marker works through one namespace, and what it tries after a failure. Pure.

use super::marks::Priority;

/// What the marker does next. Each pass also covers the pods of the earlier steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Marks the pods behind the Services that FerroLB serves.
    MarkServed,
    /// Marks the pods behind other Services.
    MarkOthers,
    /// Waits for the end of the grace time, then marks the pods that have detours.
    MarkAfterGrace,
    /// Waits until a spared pod's Service has another ready endpoint.
    AwaitSurvivor,
}

impl Step {
    /// The step that handles the pods of a priority.
    pub(crate) const fn for_pods(priority: Priority) -> Self {
        match priority {
            Priority::Served => Self::MarkServed,
            Priority::Other => Self::MarkOthers,
            Priority::AfterGrace => Self::MarkAfterGrace,
            Priority::Spared => Self::AwaitSurvivor,
        }
    }

    /// The retry after a failed request. It covers all pods that are due, so that a pod that cannot be
    /// marked does not delay the pods of a lower priority.
    pub(crate) const fn after_failure(self, is_grace_over: bool) -> Self {
        match self {
            Self::AwaitSurvivor => self,
            _ if is_grace_over => Self::MarkAfterGrace,
            _ => Self::MarkOthers,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Step::{AwaitSurvivor, MarkAfterGrace, MarkOthers, MarkServed};

    #[test]
    fn a_retry_covers_all_pods_that_are_due() {
        for step in [MarkServed, MarkOthers, MarkAfterGrace] {
            assert_eq!(step.after_failure(false), MarkOthers);
            assert_eq!(step.after_failure(true), MarkAfterGrace);
        }
    }

    #[test]
    fn the_wait_for_a_survivor_goes_on_after_a_failure() {
        for is_grace_over in [false, true] {
            assert_eq!(AwaitSurvivor.after_failure(is_grace_over), AwaitSurvivor);
        }
    }
}
