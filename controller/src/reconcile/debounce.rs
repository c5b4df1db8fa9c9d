//! How long the addresses of each Service have been unannounced. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::key::ObjectKey;

/// How long an address must be unannounced before the condition reports it: a
/// fresh one is not announced yet, and a new owner may report a moment after the
/// last one stopped.
pub(super) const GRACE: Duration = Duration::from_secs(10);

/// The Services with an address that is not announced.
#[derive(Debug)]
pub(super) struct GracePeriods {
    length: Duration,
    periods: BTreeMap<ObjectKey, Period>,
    /// When the grace of each ends that has not ended yet.
    due: Deadlines<ObjectKey, Duration>,
}

/// The grace of one Service.
#[derive(Debug)]
struct Period {
    ips: Vec<IpAddr>,
    since: Duration,
    length: Duration,
}

impl Default for GracePeriods {
    fn default() -> Self {
        Self::new(GRACE)
    }
}

impl GracePeriods {
    /// `length` is the default length of a period.
    pub(super) fn new(length: Duration) -> Self {
        Self {
            length,
            periods: BTreeMap::new(),
            due: Deadlines::default(),
        }
    }

    /// Starts or continues the grace period, and returns whether the period is over. A change of
    /// addresses restarts the period.
    pub(super) fn is_over(&mut self, key: &ObjectKey, ips: &[IpAddr], now: Duration) -> bool {
        self.has_lasted(self.length, key, ips, now)
    }

    /// Like [`Self::is_over`], with another length. A running period keeps its start.
    pub(super) fn has_lasted(
        &mut self,
        length: Duration,
        key: &ObjectKey,
        ips: &[IpAddr],
        now: Duration,
    ) -> bool {
        let known = self.periods.get(key).filter(|known| known.ips == ips);
        let since = known.map_or(now, |known| known.since);
        if known.is_none_or(|known| known.length != length) {
            self.end(key);
            let ips = ips.to_vec();
            let period = Period { ips, since, length };
            self.periods.insert(key.clone(), period);
            if since + length > now {
                self.due.set(key.clone(), since + length);
            }
        }
        since + length <= now
    }

    /// Cancels the Service's grace period.
    pub(super) fn end(&mut self, key: &ObjectKey) {
        self.periods.remove(key);
        self.due.remove(key);
    }

    /// The Services whose grace has ended, each once.
    pub(super) fn take_due(&mut self, now: Duration) -> Vec<ObjectKey> {
        self.due.take_due(now)
    }

    pub(super) fn next_timeout(&self) -> Option<Duration> {
        self.due.next_timeout()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{GRACE, GracePeriods};
    use crate::tests::{ips, key};

    #[test]
    fn each_end_is_named_once_and_stays() {
        let mut grace = GracePeriods::default();
        let (web, lan) = (key("web"), ips(&["10.0.0.1"]));
        assert!(!grace.is_over(&web, &lan, Duration::ZERO));
        assert!(!grace.is_over(&web, &lan, GRACE / 2));
        assert_eq!(grace.next_timeout(), Some(GRACE));
        assert_eq!(grace.take_due(GRACE), [key("web")]);
        assert_eq!(grace.take_due(GRACE), []);
        assert!(grace.is_over(&web, &lan, GRACE));
    }

    #[test]
    fn other_addresses_or_an_announcement_begin_a_new_grace() {
        let mut grace = GracePeriods::default();
        let (web, lan) = (key("web"), ips(&["10.0.0.1"]));
        grace.is_over(&web, &lan, Duration::ZERO);
        assert!(!grace.is_over(&web, &ips(&["10.0.0.2"]), GRACE));
        assert_eq!(grace.next_timeout(), Some(GRACE * 2));
        grace.end(&web);
        assert_eq!(grace.next_timeout(), None);
    }

    #[test]
    fn a_grace_that_changes_its_length_still_counts_from_its_beginning() {
        let mut grace = GracePeriods::default();
        let (web, lan) = (key("web"), ips(&["10.0.0.1"]));
        assert!(!grace.has_lasted(GRACE * 30, &web, &lan, Duration::ZERO));
        assert_eq!(grace.next_timeout(), Some(GRACE * 30));
        assert!(!grace.is_over(&web, &lan, GRACE / 2));
        assert_eq!(grace.next_timeout(), Some(GRACE));
        assert!(!grace.has_lasted(GRACE * 30, &web, &lan, GRACE / 2));
        assert!(grace.is_over(&web, &lan, GRACE * 2));
        assert_eq!(grace.next_timeout(), None, "it has ended");
    }
}
