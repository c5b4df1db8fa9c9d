//! Carries out low-priority writes, a few at a time beside the status writes so
//! that no address waits behind them: pool statuses, and deletions of orphaned
//! objects. Nothing is sent after the Lease ends.

use std::time::{Duration, Instant};

use ferrolb_api::report::ReportKind;
use ferrolb_core::names::CONTROLLER;
use futures::FutureExt;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::core::DynamicObject;
use kube::{Api, Client};
use serde_json::json;
use tokio::sync::watch;

use super::failure::{Failure, FailureLog};
use super::queue::Queue;
use crate::k8s::leadership::{Leadership, NoAnswer, while_leading};
use crate::k8s::status_objects::address_pools;
use ferrolb_allocation::config::Namespaces;
use ferrolb_allocation::reconcile::BackgroundWrite;

/// Writes in flight at once.
const LIMIT: usize = 4;

/// The longest wait for one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// A finished write, and whether the write took effect.
type Ended = (BackgroundWrite, Result<bool, Failure>);

/// Background writes, queued and in flight.
pub struct BackgroundWriter {
    queue: Queue<BackgroundWrite, Ended>,
    failures: FailureLog,
}

impl BackgroundWriter {
    #[must_use]
    pub fn new(
        client: Client,
        leadership: watch::Receiver<Leadership>,
        namespaces: Namespaces,
    ) -> Self {
        let start = move |write: BackgroundWrite| {
            let client = client.clone();
            let namespaces = namespaces.clone();
            let leadership = leadership.clone();
            let attempt = async move {
                let done = attempt(client, &namespaces, &leadership, &write).await;
                (write, done)
            };
            attempt.boxed()
        };
        Self {
            queue: Queue::new(LIMIT, start),
            failures: FailureLog::default(),
        }
    }

    pub fn push(&mut self, write: BackgroundWrite) {
        self.queue.push(write);
    }

    /// The next write that ended, and whether it succeeded; pending while none is
    /// in flight.
    pub async fn next(&mut self) -> (BackgroundWrite, bool) {
        let (write, result) = self.queue.next().await;
        let done = match result {
            Ok(done) => done,
            Err(Failure { cause, error }) => {
                if self.failures.allows(&cause, Instant::now()) {
                    tracing::warn!(?write, error, "background write failed; retrying later");
                }
                false
            }
        };
        (write, done)
    }

    pub fn abort(&mut self) {
        self.queue.abort();
    }
}

async fn attempt(
    client: Client,
    namespaces: &Namespaces,
    leadership: &watch::Receiver<Leadership>,
    write: &BackgroundWrite,
) -> Result<bool, Failure> {
    let request = carry_out(client, namespaces, write);
    let done = while_leading(leadership, REQUEST_TIMEOUT, request).await;
    match done {
        Ok(Ok(())) => Ok(true),
        // The object has changed or is gone; the watch will report that.
        Ok(Err(kube::Error::Api(status))) if matches!(status.code, 404 | 409) => Ok(false),
        Ok(Err(error)) => Err(error.into()),
        Err(NoAnswer::NotLeading) => Ok(false),
        Err(NoAnswer::TimedOut) => Err("no answer in time".into()),
    }
}

async fn carry_out(
    client: Client,
    namespaces: &Namespaces,
    write: &BackgroundWrite,
) -> kube::Result<()> {
    match write {
        BackgroundWrite::PoolStatus { name, uid, counts } => {
            let pools: Api<DynamicObject> =
                Api::namespaced_with(client, &namespaces.metallb, &address_pools());
            let body = json!({"metadata": {"uid": uid}, "status": counts});
            let params = PatchParams {
                field_manager: Some(CONTROLLER.to_owned()),
                ..PatchParams::default()
            };
            let body = Patch::Merge(body);
            let request = pools.patch_status(name, &params, &body);
            request.await.map(drop)
        }
        BackgroundWrite::DeleteOrphan { name, uid, version } => {
            let (kind, name) = ReportKind::split(name);
            let statuses: Api<DynamicObject> =
                Api::namespaced_with(client, &namespaces.own, &kind.resource());
            let params = DeleteParams::default().preconditions(Preconditions {
                uid: Some(uid.clone()),
                resource_version: Some(version.clone()),
            });
            statuses.delete(name, &params).await.map(drop)
        }
    }
}
