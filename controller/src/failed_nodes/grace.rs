//! When the pods of a failed node may be marked. Pure.

use std::time::{Duration, Instant};

use ferrolb_api::views::SilentNode;

use super::marks::{Detours, Priority};

/// The end of a failed node's grace time, if its reports name a grace time.
#[derive(Debug, Clone, Copy)]
pub struct Grace(Option<Instant>);

impl Grace {
    /// The grace time begins with the verdict.
    #[must_use]
    pub fn begin(failed: &SilentNode, now: Instant) -> Self {
        Self(
            failed
                .grace_seconds
                .map(|seconds| now + Duration::from_secs(seconds)),
        )
    }

    /// The speakers name a grace time only while all nodes take detours.
    #[must_use]
    pub fn detours(self) -> Detours {
        self.0.map_or(Detours::Lacking, |_| Detours::Everywhere)
    }

    /// Until when the pods of a priority wait for their marks.
    #[must_use]
    pub fn wait_of(self, priority: Priority) -> Option<Instant> {
        self.0.filter(|_| priority == Priority::AfterGrace)
    }

    pub(crate) fn is_over(self, now: Instant) -> bool {
        self.0.is_some_and(|end| end <= now)
    }
}
