//! When the pods of a failed node may be marked. Pure.

use std::time::{Duration, Instant};

use ferrolb_api::views::SilentNode;

use super::marks::{DetourCoverage, Priority};

/// What the reports about a failed node ask of its marks.
#[derive(Debug, Clone, Copy)]
pub struct Grace {
    /// None if the speakers have already waited for the grace time.
    ends: Option<Instant>,
    pub detours: DetourCoverage,
}

impl Grace {
    /// After a boot, no mark can be false, and the proxies' substitutes are about to end.
    pub const AFTER_BOOT: Self = Self {
        ends: None,
        detours: DetourCoverage::Lacking,
    };

    /// The grace time begins with the verdict.
    #[must_use]
    pub fn begin(failed: &SilentNode, now: Instant) -> Self {
        Self {
            ends: failed
                .grace_seconds
                .map(|seconds| now + Duration::from_secs(seconds)),
            detours: if failed.pods_lack_detours {
                DetourCoverage::Lacking
            } else {
                DetourCoverage::Everywhere
            },
        }
    }

    /// Until when the pods of a priority wait for their marks.
    #[must_use]
    pub fn wait_of(self, priority: Priority) -> Option<Instant> {
        self.ends.filter(|_| priority == Priority::AfterGrace)
    }

    pub(crate) fn is_over(self, now: Instant) -> bool {
        self.ends.is_some_and(|end| end <= now)
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_api::views::Verdict;

    use super::*;

    fn begin(grace_seconds: Option<u64>, now: Instant) -> Grace {
        let failed = SilentNode {
            node: "b".to_owned(),
            verdict: Verdict::Failed,
            reported_by: Vec::new(),
            grace_seconds,
            pods_lack_detours: false,
        };
        Grace::begin(&failed, now)
    }

    #[test]
    fn only_pods_that_did_not_ask_for_quick_marks_wait_for_the_end_of_the_grace_time() {
        let start = Instant::now();
        let end = start + Duration::from_secs(5);
        let grace = begin(Some(5), start);
        assert_eq!(grace.wait_of(Priority::AfterGrace), Some(end));
        assert_eq!(grace.wait_of(Priority::Served), None);
        assert!(!grace.is_over(end - Duration::from_millis(1)));
        assert!(grace.is_over(end));
    }

    #[test]
    fn no_mark_waits_if_the_reports_name_no_grace_time() {
        let grace = begin(None, Instant::now());
        assert_eq!(grace.wait_of(Priority::AfterGrace), None);
    }
}
