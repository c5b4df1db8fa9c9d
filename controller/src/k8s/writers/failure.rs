//! Why writes failed, and which of the failures are logged. If the API server fails, thousands of
//! writes do: of each cause, a few have a line. Pure.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::text::Chain;

/// So many failures with one cause are logged in each period.
const LINES: u32 = 10;
const PERIOD: Duration = Duration::from_secs(60);

/// The most causes in a period: the text of an error may have anything in it.
const CAUSES: usize = 16;

/// Why a write failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Failure {
    /// Equal for all writes that fail for one reason, regardless of the object.
    pub(super) cause: String,
    pub(super) error: String,
}

impl From<kube::Error> for Failure {
    fn from(error: kube::Error) -> Self {
        let text = Chain(&error).to_string();
        let cause = match error {
            // The error's message names the object, so only the code counts.
            kube::Error::Api(status) => status.code.to_string(),
            _ => text.clone(),
        };
        Self { cause, error: text }
    }
}

impl From<&str> for Failure {
    fn from(error: &str) -> Self {
        Self {
            cause: error.to_owned(),
            error: error.to_owned(),
        }
    }
}

/// Limits the log lines about failed writes. Writes to different objects fail independently, so one
/// success does not end an outage, and causes can alternate. Only time allows more lines.
#[derive(Debug, Default)]
pub(super) struct FailureLog {
    /// Since when there have been failures with each cause, and how many.
    recent: BTreeMap<String, (Instant, u32)>,
}

impl FailureLog {
    /// Counts a failure; whether it is to be logged.
    pub(super) fn allows(&mut self, cause: &str, now: Instant) -> bool {
        self.recent.retain(|_, (since, _)| now < *since + PERIOD);
        if self.recent.len() >= CAUSES && !self.recent.contains_key(cause) {
            return false;
        }
        let recent = self.recent.entry(cause.to_owned());
        let (_, failures) = recent.or_insert((now, 0));
        *failures += 1;
        *failures <= LINES
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use kube::core::Status;

    use super::{CAUSES, Failure, FailureLog, LINES, PERIOD};

    #[test]
    fn writes_that_are_refused_alike_fail_for_one_cause() {
        let refused = |service: &str, code| {
            let status = Status::failure(service, "Forbidden").with_code(code);
            Failure::from(kube::Error::Api(status.boxed()))
        };
        let (web, dns) = (refused("web", 403), refused("dns", 403));
        assert_ne!(web.error, dns.error);
        assert_eq!(web.cause, dns.cause);
        assert_ne!(web.cause, refused("web", 500).cause);
    }

    #[test]
    fn causes_that_take_turns_have_a_few_lines_each_and_again_later() {
        let (mut log, start) = (FailureLog::default(), Instant::now());
        for now in [start, start + PERIOD] {
            let causes = ["refused", "reset"].into_iter().cycle().take(10_000);
            let lines = causes.filter(|cause| log.allows(cause, now)).count();
            assert_eq!(lines, 2 * LINES as usize);
        }
    }

    #[test]
    fn errors_that_all_differ_neither_fill_the_log_nor_the_memory() {
        let (mut log, now) = (FailureLog::default(), Instant::now());
        let causes = (0..10_000).map(|number| format!("cannot read field {number}"));
        let lines = causes.filter(|cause| log.allows(cause, now)).count();
        assert_eq!(lines, CAUSES);
        assert_eq!(log.recent.len(), CAUSES);
        assert!(log.allows("refused", now + PERIOD));
    }
}
