//! The task that owns the reconciler: feeds it with what the watches, the election
//! and the writers report, and carries out its actions.

mod inputs;
mod outputs;
mod retries;

use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_api::views::ControllerState;
use ferrolb_core::key::ObjectKey;
use ferrolb_runtime::ready::Guard;
use ferrolb_runtime::state_page::StateRequest;
use k8s_openapi::jiff::Timestamp;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use self::retries::Retries;
use crate::k8s::input::Input;
use crate::k8s::leadership::Leadership;
use crate::k8s::watches::{Sources, WatchEnded, Watches};
use crate::k8s::writers::background::BackgroundWriter;
use crate::k8s::writers::events::EventSender;
use crate::k8s::writers::status::StatusWriter;
use crate::metrics::ControllerMetrics;
use ferrolb_allocation::reconcile::{
    BackgroundWrite, ConfigState, Reconciler, StatusWrite, WriteOutcome,
};

/// How long status writes in flight may take at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Everything the engine works with.
pub struct Engine {
    pub sources: Sources,
    pub reconciler: Reconciler,
    pub leadership: watch::Receiver<Leadership>,
    /// Writes statuses of Services.
    pub writer: StatusWriter,
    /// Writes what is less urgent.
    pub background: BackgroundWriter,
    pub events: EventSender,
    /// Since when no status write has been in flight; Events wait for that.
    pub idle_since: watch::Sender<Option<tokio::time::Instant>>,
    pub metrics: Arc<ControllerMetrics>,
    /// Dropped once the first lists have arrived.
    pub unlisted: Option<Guard>,
    pub state_requests: mpsc::Receiver<StateRequest<ControllerState>>,
}

impl Engine {
    /// Runs until cancelled; then cancels `quiet` when no write is in flight any more.
    ///
    /// # Errors
    /// When a watch ends, which none does by itself.
    pub async fn run(
        self,
        cancel: CancellationToken,
        quiet: CancellationToken,
    ) -> Result<(), WatchEnded> {
        let watches = Watches::start(&self.sources, None, &self.metrics.ignored_reports);
        let mut running = Running {
            engine: self,
            watches,
            term: None,
            retries: Retries::default(),
            config: None,
            usage_shown: None,
            start: Instant::now(),
        };
        let result = running.run(&cancel).await;
        let writer = &mut running.engine.writer;
        let finished = tokio::time::timeout(SHUTDOWN_TIMEOUT, writer.finish()).await;
        if finished.is_err() {
            writer.abort();
        }
        quiet.cancel();
        result
    }
}

struct Running {
    engine: Engine,
    watches: Watches,
    /// The term in which this replica leads.
    term: Option<u64>,
    retries: Retries,
    /// The configuration last logged, in this term or an earlier one.
    config: Option<ConfigState>,
    /// The revision of the pools' usage that the metrics show.
    usage_shown: Option<u64>,
    /// Where the reconciler's time begins.
    start: Instant,
}

/// What the loop wakes up for.
enum Wakeup {
    Cancelled,
    Election,
    Verdicts,
    Input(Input),
    WriteOutcome(StatusWrite, WriteOutcome),
    BackgroundEnded(BackgroundWrite, bool),
    StateRequest(StateRequest<ControllerState>),
    Retry(ObjectKey),
    Timeout,
}

impl Running {
    async fn run(&mut self, cancel: &CancellationToken) -> Result<(), WatchEnded> {
        loop {
            let wakeup = self.wakeup(cancel).await?;
            let reconciler = &mut self.engine.reconciler;
            reconciler.set_time(Timestamp::now().as_second());
            reconciler.tick(self.start.elapsed());
            match wakeup {
                Wakeup::Cancelled => return Ok(()),
                Wakeup::Election => self.leadership_changed(),
                Wakeup::Verdicts => self.verdicts_changed(),
                Wakeup::Input(input) => self.inputs(input),
                Wakeup::WriteOutcome(write, outcome) => self.written(&write, outcome),
                Wakeup::BackgroundEnded(write, done) => reconciler.background_ended(&write, done),
                Wakeup::StateRequest(StateRequest { only, reply }) => {
                    let state = ControllerState {
                        silent_nodes: self.engine.sources.verdicts.borrow().clone(),
                        ..reconciler.state(only.as_ref())
                    };
                    // A client that has gone away needs no reply.
                    let _gone = reply.send(state);
                }
                Wakeup::Retry(key) => reconciler.reconcile(&key),
                Wakeup::Timeout => {}
            }
            self.engine.reconciler.settle();
            self.outputs();
        }
    }

    async fn wakeup(&mut self, cancel: &CancellationToken) -> Result<Wakeup, WatchEnded> {
        let timeout = self.engine.reconciler.next_timeout();
        let timeout = timeout.map(|timeout| self.start + timeout);
        let timeout = async {
            match timeout {
                Some(timeout) => tokio::time::sleep_until(timeout.into()).await,
                None => std::future::pending().await,
            }
        };
        Ok(tokio::select! {
            () = cancel.cancelled() => Wakeup::Cancelled,
            Ok(()) = self.engine.leadership.changed() => Wakeup::Election,
            Ok(()) = self.engine.sources.verdicts.changed() => Wakeup::Verdicts,
            input = self.watches.next() => Wakeup::Input(input?),
            (write, outcome) = self.engine.writer.next() => Wakeup::WriteOutcome(write, outcome),
            (write, done) = self.engine.background.next() => Wakeup::BackgroundEnded(write, done),
            Some(reply) = self.engine.state_requests.recv() => Wakeup::StateRequest(reply),
            key = self.retries.next() => Wakeup::Retry(key),
            () = timeout => Wakeup::Timeout,
        })
    }

    /// A new term starts with new lists; the end of one aborts all writes.
    fn leadership_changed(&mut self) {
        let leadership = *self.engine.leadership.borrow_and_update();
        let term = leadership.until.map(|_| leadership.term);
        if term == self.term {
            return;
        }
        self.term = term;
        self.engine.writer.abort();
        self.engine.background.abort();
        self.retries.clear();
        let leads = term.is_some();
        self.engine.reconciler.set_leading(leads);
        self.verdicts_changed();
        self.usage_shown = None;
        self.engine.metrics.leader.set(i64::from(leads));
        let leadership = leads.then(|| self.engine.leadership.clone());
        let ignored = &self.engine.metrics.ignored_reports;
        self.watches = Watches::start(&self.engine.sources, leadership, ignored);
    }
}
