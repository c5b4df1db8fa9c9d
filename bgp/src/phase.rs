//! When the engine may configure BIRD and publish its state. The routers may still have the routes of
//! the previous process, so the start avoids partial results. Pure.

use std::time::{Duration, Instant};

/// The longest that each phase of the start waits.
const TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Copy)]
pub(crate) enum Phase {
    Listing,
    /// The first file waits for the health checks, at most until this time.
    Checking(Instant),
    /// The first report waits for the sessions, at most until this time.
    Connecting(Instant),
    Running,
}

impl Phase {
    /// The phase after an update of the plan.
    pub(crate) fn planned(self, is_checked: bool, now: Instant) -> Self {
        match self {
            Self::Listing if !is_checked => Self::Checking(now + TIMEOUT),
            Self::Checking(until) if !is_checked && now < until => self,
            Self::Listing | Self::Checking(_) => Self::Connecting(now + TIMEOUT),
            Self::Connecting(_) | Self::Running => self,
        }
    }

    pub(crate) fn configures(self) -> bool {
        matches!(self, Self::Connecting(_) | Self::Running)
    }

    pub(crate) fn publishes(self, are_sessions_up: bool, has_changed: bool, now: Instant) -> bool {
        match self {
            Self::Listing | Self::Checking(_) => false,
            Self::Connecting(until) => are_sessions_up || now >= until,
            Self::Running => has_changed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Instant, Phase, TIMEOUT};

    #[test]
    fn only_the_first_file_waits_for_health_checks() {
        let start = Instant::now();
        let waiting = Phase::Listing.planned(false, start);
        let waiting = waiting.planned(false, start + TIMEOUT / 2);
        assert!(!waiting.configures() && !waiting.publishes(true, true, start));
        assert!(waiting.planned(false, start + TIMEOUT).configures());
        let passed = waiting.planned(true, start + TIMEOUT / 2);
        assert!(passed.configures());
        assert!(passed.planned(false, start + TIMEOUT / 2).configures());
    }

    #[test]
    fn only_the_first_report_waits_for_sessions() {
        let start = Instant::now();
        let connecting = Phase::Listing.planned(true, start);
        assert!(!connecting.publishes(false, true, start));
        assert!(connecting.publishes(true, false, start));
        assert!(connecting.publishes(false, false, start + TIMEOUT));
        assert!(Phase::Running.publishes(false, true, start));
        assert!(!Phase::Running.publishes(true, false, start));
    }
}
