//! Keeps this node's objects of one kind up to date, in a task of its own
//! that nothing waits for. Only the latest content counts: while the API server
//! is slow or unreachable, what lies between is never written. Not pure.

use std::time::Duration;

use ferrolb_api::report::ReportKind;
use ferrolb_core::announcement::NODE_LABEL;
use ferrolb_core::names::SPEAKER;
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{Discovery, LastAnswers, Recovery, Selection, watch};
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::retry::Backoff;
use futures::StreamExt;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::core::DynamicObject;
use kube::{Api, Client, ResourceExt};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::object::{self, ReportWriter};
use super::plan::{ObjectChange, Objects, Step};
use crate::report::l2_status::mailbox::ChangeReceiver;
use crate::report::l2_status::{Report, label};

/// Steps under way at once, and steps before the latest content is read again.
const PARALLEL: usize = 8;
const BATCH: usize = 64;

/// The longest one step is waited for.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Pauses between passes that fail: doubled from the first to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);

/// Pause while the API server does not serve the kind.
const NOT_SERVED_PAUSE: Duration = Duration::from_secs(30);

/// How often the objects are listed, in case a user has edited one. A deletion is noticed at once.
const RESYNC: Duration = Duration::from_secs(600);

pub(super) struct Writer {
    kind: ReportKind,
    client: Client,
    recovery: Recovery,
    api: Api<DynamicObject>,
    author: ReportWriter,
    answers: LastAnswers,
}

/// Why a pass did not succeed.
#[derive(Debug, Error)]
enum WriteError {
    #[error("the API server does not serve this kind; install the CRDs")]
    NotServed,
    #[error("request failed")]
    Request(#[source] kube::Error),
    #[error("no answer within {} s", REQUEST_TIMEOUT.as_secs())]
    TimedOut,
}

impl Writer {
    /// A writer of objects in this namespace.
    pub(super) fn new(
        kind: ReportKind,
        client: Client,
        recovery: Recovery,
        namespace: &str,
        author: ReportWriter,
        answers: LastAnswers,
    ) -> Self {
        Self {
            api: Api::namespaced_with(client.clone(), namespace, &kind.resource()),
            kind,
            client,
            recovery,
            author,
            answers,
        }
    }

    /// Follows the changes until cancelled, then once more. If that is cut short, the objects that
    /// are left go with the pod.
    pub(super) async fn run(self, mut changes: ChangeReceiver, cancel: CancellationToken) {
        let mut objects = Objects::default();
        let (sender, seen) = mpsc::channel(BATCH);
        tokio::select! {
            () = cancel.cancelled() => {}
            () = self.watch(sender) => {}
            () = self.reconcile(&mut objects, &mut changes, seen) => {}
        }
        if let Err(error) = self.pass(&mut objects, &mut changes).await {
            tracing::debug!(error = %Chain(&error), "cannot delete all status objects");
        }
    }

    /// Watches this node's objects, once the API server serves the kind.
    async fn watch(&self, seen: mpsc::Sender<ObjectChange>) {
        let client = self.client.clone();
        let mut discovery = Discovery::new(client, [((), self.kind.resource())], NOT_SERVED_PAUSE);
        while discovery.next().await.is_empty() {
            warn(self.kind, &WriteError::NotServed.to_string());
        }
        let own = format!("{NODE_LABEL}={}", label(&self.author.node));
        loop {
            let read = |object: DynamicObject| {
                Some((object.name_any(), object::read(object, &self.author)))
            };
            let watching = watch(
                self.api.clone(),
                Selection::all().labels(&own),
                self.answers.of(self.kind.watch_name()),
                read,
                async |change| {
                    // The receiver lives as long as this watch.
                    let _gone = seen.send(change.by_name()).await;
                },
            );
            let _over = tokio::time::timeout(RESYNC, watching).await;
        }
    }

    /// Makes the objects as wanted whenever something has changed.
    async fn reconcile(
        &self,
        objects: &mut Objects,
        changes: &mut ChangeReceiver,
        mut seen: mpsc::Receiver<ObjectChange>,
    ) {
        // Until the first list, nothing is known of what an earlier speaker has left.
        objects.seen(seen.recv().await);
        let mut history = History::new(self.kind);
        loop {
            // After a failure, another change is not a reason to retry earlier.
            if let Some(pause) = history.record(self.pass(objects, changes).await) {
                tokio::time::sleep(pause).await;
                continue;
            }
            tokio::select! {
                () = changes.arrived() => {}
                change = seen.recv() => objects.seen(change),
            }
        }
    }

    /// Makes the objects as wanted.
    async fn pass(
        &self,
        objects: &mut Objects,
        changes: &mut ChangeReceiver,
    ) -> Result<(), WriteError> {
        loop {
            objects.change(changes.take());
            let steps = objects.next_steps(BATCH);
            if steps.is_empty() {
                return Ok(());
            }
            let taken = futures::stream::iter(steps).map(|step| async {
                let outcome = tokio::time::timeout(REQUEST_TIMEOUT, self.carry_out(&step)).await;
                (step, outcome.unwrap_or(Err(WriteError::TimedOut)))
            });
            let taken: Vec<_> = taken.buffer_unordered(PARALLEL).collect().await;
            let mut all = Ok(());
            for (step, outcome) in taken {
                match outcome {
                    Ok(()) => objects.done(step),
                    Err(error) => all = Err(error),
                }
            }
            all?;
        }
    }

    async fn carry_out(&self, step: &Step) -> Result<(), WriteError> {
        match step {
            Step::Write {
                name,
                content,
                status,
            } => {
                if !content.silent_nodes.is_empty() {
                    self.recovery.start();
                }
                self.write(name, content, *status).await
            }
            Step::Delete { name } => self.delete(name).await,
        }
    }

    async fn write(&self, name: &str, content: &Report, status: bool) -> Result<(), WriteError> {
        let params = PatchParams::apply(SPEAKER).force();
        if self.kind == ReportKind::Speaker {
            let apply = async |fields: &Report| {
                let report = object::speaker_report(name, content, fields, &self.author);
                self.api.patch(name, &params, &Patch::Apply(report)).await
            };
            match apply(content).await {
                // The CRD of format 2 lacks the fields (500), or a list is too long (422).
                Err(kube::Error::Api(status)) if matches!(status.code, 422 | 500) => {
                    apply(&Report::default()).await?
                }
                written => written?,
            };
            return Ok(());
        }
        let whole = Patch::Apply(object::object(name, content, &self.author));
        let written = self.api.patch(name, &params, &whole).await?;
        // If the object was deleted meanwhile, its status is gone too.
        if status || written.data.get("status").is_none() {
            let status = Patch::Apply(object::status(name, content, &self.author));
            self.api.patch_status(name, &params, &status).await?;
        }
        Ok(())
    }

    async fn delete(&self, name: &str) -> Result<(), WriteError> {
        match self.api.delete(name, &DeleteParams::default()).await {
            Err(error) if !is_not_found(&error) => Err(error.into()),
            Ok(_) | Err(_) => Ok(()),
        }
    }
}

fn warn(kind: ReportKind, error: &str) {
    let kind = kind.resource().kind;
    tracing::warn!(error, "cannot write {kind} objects; retrying");
}

fn is_not_found(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == 404)
}

impl From<kube::Error> for WriteError {
    fn from(error: kube::Error) -> Self {
        if is_not_found(&error) {
            return Self::NotServed;
        }
        Self::Request(error)
    }
}

/// How the latest passes ended: logs each cause of failure once, and chooses the
/// pause before the next pass.
#[derive(Debug)]
struct History {
    kind: ReportKind,
    outage: Outage<String>,
    backoff: Backoff,
}

impl History {
    fn new(kind: ReportKind) -> Self {
        Self {
            kind,
            outage: Outage::default(),
            backoff: Backoff::new(FIRST_PAUSE, LONGEST_PAUSE),
        }
    }

    /// Returns the pause after a failed pass, and `None` after a successful pass.
    fn record(&mut self, passed: Result<(), WriteError>) -> Option<Duration> {
        let Err(error) = passed else {
            self.backoff.reset();
            if self.outage.recovered() {
                tracing::info!("{} objects are up to date again", self.kind.resource().kind);
            }
            return None;
        };
        let cause = Chain(&error).to_string();
        if self.outage.failed(cause.clone()) {
            warn(self.kind, &cause);
        }
        Some(match error {
            WriteError::NotServed => NOT_SERVED_PAUSE,
            WriteError::Request(_) | WriteError::TimedOut => self.backoff.next_pause(),
        })
    }
}
