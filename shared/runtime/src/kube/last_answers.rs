//! When the API server last answered each watch, as a metric and as a condition of
//! readiness: a watch that hangs looks like one without changes otherwise.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tokio::sync::watch;

use crate::metrics::{IntGaugeVec, Metrics, MetricsError};
use crate::ready::Readiness;

/// The metric, with a series for each watch.
#[derive(Debug, Clone)]
pub struct LastAnswers {
    gauges: IntGaugeVec,
    /// When any watch was last answered.
    latest: Arc<Mutex<Instant>>,
    /// Whether a request has failed since then.
    fails: watch::Sender<bool>,
    readiness: Readiness,
}

impl LastAnswers {
    /// Registers it under the program's name. A program whose watches are not answered is
    /// not ready.
    ///
    /// # Errors
    /// When the name is taken.
    pub fn register(
        program: &str,
        metrics: &Metrics,
        readiness: &Readiness,
    ) -> Result<Self, MetricsError> {
        let program = program.replace('-', "_");
        let name = format!("{program}_watch_last_answer_timestamp_seconds");
        let help = "When the API server last answered each watch, in seconds since 1970; \
                    a watch is stale after two minutes";
        Ok(Self {
            gauges: metrics.gauges(&name, help, &["watch"])?,
            latest: Arc::new(Mutex::new(Instant::now())),
            fails: watch::Sender::new(false),
            readiness: readiness.clone(),
        })
    }

    /// For how long the API server has answered no watch.
    #[must_use]
    pub fn silence(&self) -> Duration {
        let latest = self.latest.lock();
        latest.unwrap_or_else(PoisonError::into_inner).elapsed()
    }

    /// Whether requests of any watch fail, and none has been answered since. That shows at once that
    /// an API server is down, but not that it hangs.
    #[must_use]
    pub fn failures(&self) -> watch::Receiver<bool> {
        self.fails.subscribe()
    }

    /// The series of a watch; it is removed when the result is dropped.
    #[must_use]
    pub fn of(&self, watch: &'static str) -> LastAnswer {
        LastAnswer {
            all: self.clone(),
            watch,
        }
    }
}

/// When one watch was last answered.
#[derive(Debug)]
pub struct LastAnswer {
    all: LastAnswers,
    watch: &'static str,
}

impl LastAnswer {
    /// The name of the watch.
    pub(super) const fn name(&self) -> &'static str {
        self.watch
    }

    pub(super) fn record_response(&self) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let seconds = now.unwrap_or_default().as_secs();
        let gauge = self.all.gauges.with_label_values(&[self.watch]);
        gauge.set(i64::try_from(seconds).unwrap_or(i64::MAX));
        let latest = self.all.latest.lock();
        *latest.unwrap_or_else(PoisonError::into_inner) = Instant::now();
        self.all.fails.send_if_modified(std::mem::take);
        self.all.readiness.confirm(self.watch);
    }

    /// A request got no answer.
    pub(super) fn record_failure(&self) {
        let fails = &self.all.fails;
        fails.send_if_modified(|fails| !std::mem::replace(fails, true));
    }

    /// The API server refuses this watch or no longer serves the kind, so that its answers are no
    /// condition of readiness until there is one again.
    ///
    /// After a rollback the rights of the newer release are gone: if all its
    /// pods became unready, they would be replaced at once.
    pub(super) fn record_refusal(&self) {
        self.all.readiness.forget(self.watch);
    }
}

impl Drop for LastAnswer {
    fn drop(&mut self) {
        // There is none if the API server never answered.
        let _ = self.all.gauges.remove_label_values(&[self.watch]);
        self.all.readiness.forget(self.watch);
    }
}
