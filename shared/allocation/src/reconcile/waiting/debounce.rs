//! Delays a report about a Service until the fault has lasted for a while. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::key::ObjectKey;

/// How long an address must be unannounced before the condition reports it: a
/// fresh one is not announced yet, and a new owner may report a moment after the
/// last one stopped.
pub(in crate::reconcile) const DEBOUNCE_TIME: Duration = Duration::from_secs(10);

/// One period for each Service with a fault, such as an address that is not announced.
#[derive(Debug)]
pub(in crate::reconcile) struct Debounce {
    length: Duration,
    periods: BTreeMap<ObjectKey, Period>,
    /// The deadlines of running periods.
    due: Deadlines<ObjectKey, Duration>,
}

/// The period of one Service.
#[derive(Debug)]
struct Period {
    ips: Vec<IpAddr>,
    since: Duration,
    length: Duration,
}

impl Default for Debounce {
    fn default() -> Self {
        Self::new(DEBOUNCE_TIME)
    }
}

impl Debounce {
    /// `length` is the default length of a period.
    pub(in crate::reconcile) fn new(length: Duration) -> Self {
        Self {
            length,
            periods: BTreeMap::new(),
            due: Deadlines::default(),
        }
    }

    /// Starts or continues the period, and returns whether the period is over. A change of
    /// addresses restarts the period.
    pub(in crate::reconcile) fn has_expired(
        &mut self,
        key: &ObjectKey,
        ips: &[IpAddr],
        now: Duration,
    ) -> bool {
        self.has_lasted(self.length, key, ips, now)
    }

    /// Like [`Self::has_expired`], with another length. A running period keeps its start.
    pub(in crate::reconcile) fn has_lasted(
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

    /// Cancels the Service's period.
    pub(in crate::reconcile) fn end(&mut self, key: &ObjectKey) {
        self.periods.remove(key);
        self.due.remove(key);
    }

    /// The Services whose period has ended, each once.
    pub(in crate::reconcile) fn take_due(&mut self, now: Duration) -> Vec<ObjectKey> {
        self.due.take_due(now)
    }

    pub(in crate::reconcile) fn next_timeout(&self) -> Option<Duration> {
        self.due.next_timeout()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{DEBOUNCE_TIME, Debounce};
    use crate::tests::{ips, key};

    #[test]
    fn each_end_is_named_once_and_stays() {
        let mut debounce = Debounce::default();
        let (web, lan) = (key("web"), ips(&["10.0.0.1"]));
        assert!(!debounce.has_expired(&web, &lan, Duration::ZERO));
        assert!(!debounce.has_expired(&web, &lan, DEBOUNCE_TIME / 2));
        assert_eq!(debounce.next_timeout(), Some(DEBOUNCE_TIME));
        assert_eq!(debounce.take_due(DEBOUNCE_TIME), [key("web")]);
        assert_eq!(debounce.take_due(DEBOUNCE_TIME), []);
        assert!(debounce.has_expired(&web, &lan, DEBOUNCE_TIME));
    }

    #[test]
    fn other_addresses_or_an_announcement_begin_a_new_period() {
        let mut debounce = Debounce::default();
        let (web, lan) = (key("web"), ips(&["10.0.0.1"]));
        debounce.has_expired(&web, &lan, Duration::ZERO);
        assert!(!debounce.has_expired(&web, &ips(&["10.0.0.2"]), DEBOUNCE_TIME));
        assert_eq!(debounce.next_timeout(), Some(DEBOUNCE_TIME * 2));
        debounce.end(&web);
        assert_eq!(debounce.next_timeout(), None);
    }

    #[test]
    fn a_period_that_changes_its_length_still_counts_from_its_beginning() {
        let mut debounce = Debounce::default();
        let (web, lan) = (key("web"), ips(&["10.0.0.1"]));
        assert!(!debounce.has_lasted(DEBOUNCE_TIME * 30, &web, &lan, Duration::ZERO));
        assert_eq!(debounce.next_timeout(), Some(DEBOUNCE_TIME * 30));
        assert!(!debounce.has_expired(&web, &lan, DEBOUNCE_TIME / 2));
        assert_eq!(debounce.next_timeout(), Some(DEBOUNCE_TIME));
        assert!(!debounce.has_lasted(DEBOUNCE_TIME * 30, &web, &lan, DEBOUNCE_TIME / 2));
        assert!(debounce.has_expired(&web, &lan, DEBOUNCE_TIME * 2));
        assert_eq!(debounce.next_timeout(), None, "it has ended");
    }
}
