//! A watch reduced to three verbs on plain values: apply, delete, and reset (after a list). Errors are
//! logged once per outage and retried with backoff; consumers see only objects.
//!
//! kube-runtime's watcher does not fit: that watcher keeps three copies of a list's page in memory,
//! waits for a page without a timeout, and does not report when a quiet watch was last answered.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::Future;
use std::time::Duration;

use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::text::Chain;
use futures::TryStreamExt;
use kube::api::WatchEvent;
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::budget::MemoryBudget;
use super::connector::is_dead_host;
use super::last_answers::LastAnswer;
use super::list::{ANSWER_TIMEOUT, ReadError, read_list, within};
use super::relist::{self, RelistRequests};
use super::selection::{Selection, WATCH_SECONDS};
use crate::metrics::IntGauge;
use crate::outage::Outage;
use crate::retry::Backoff;

/// The longest a watch may be silent: the API server should have ended it before.
const SILENCE: Duration = Duration::from_secs(WATCH_SECONDS as u64 + 5);

/// The API server sends the changes that a watch has missed right after its response, but does not mark their end.
const CATCH_UP: Duration = Duration::from_millis(50);

/// A watch that ends earlier is not started again without a pause.
const SHORTEST: Duration = Duration::from_secs(1);

/// After this time without a failure, the next pause is the shortest again.
const SETTLED: Duration = Duration::from_secs(30);

/// The first pause after a failure.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// The pause doubles up to this time. Jitter adds up to as much again.
const LONGEST_PAUSE: Duration = Duration::from_secs(3);

/// While no API server runs, the pauses are this many times shorter. A request then costs the server
/// next to nothing, and we miss every change until the watch is back.
const OUTAGE_SPEEDUP: u32 = 3;

/// Namespace and name of an object; the namespace is empty for an object in none.
#[must_use]
pub fn object_key<K: Resource>(object: &K) -> ObjectKey {
    ObjectKey::new(object.namespace().unwrap_or_default(), object.name_any())
}

/// The memory budget for objects that tenants or compromised nodes can write. Beyond the budget, the
/// consumer does not see some objects of the largest owner.
#[derive(Debug, Clone)]
pub struct Limit<V> {
    /// The budget for all objects together.
    pub bytes: usize,
    /// The size of one object.
    pub size: fn(&V) -> usize,
    /// Replaces the namespace in the key of an object, where that does not tell who wrote it.
    pub owner: fn(ObjectKey) -> ObjectKey,
    /// The number of evicted objects.
    pub evicted: IntGauge,
}

impl<V> Limit<V> {
    /// Returns the evicted objects, which may include the new object.
    fn admit(&self, budget: &mut MemoryBudget, key: &ObjectKey, view: &V) -> Vec<ObjectKey> {
        budget.put(key, (self.size)(view), self.bytes)
    }
}

/// What only some watches need.
#[derive(Debug)]
pub struct WatchOptions<V> {
    /// Bounds the memory of the consumer.
    pub limit: Option<Limit<V>>,
    /// Requests for a new list.
    pub relists: Option<RelistRequests>,
}

impl<V> Default for WatchOptions<V> {
    fn default() -> Self {
        Self {
            limit: None,
            relists: None,
        }
    }
}

/// Watches until dropped and hands every change to `sink`, in order.
///
/// Each object is cut down by `view` as it comes in, so that a long list of
/// large objects is never in memory as a whole. An object without a view does
/// not exist for the consumer. `answer` names the objects in logs and metrics.
pub async fn watch<K, V, F>(
    api: Api<K>,
    selection: Selection,
    answer: LastAnswer,
    view: impl Fn(K) -> Option<V>,
    sink: impl FnMut(Change<V>) -> F,
) where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
    F: Future<Output = ()>,
{
    watch_with(WatchOptions::default(), api, selection, answer, view, sink).await;
}

pub async fn watch_with<K, V, F>(
    WatchOptions { limit, mut relists }: WatchOptions<V>,
    api: Api<K>,
    selection: Selection,
    answer: LastAnswer,
    view: impl Fn(K) -> Option<V>,
    mut sink: impl FnMut(Change<V>) -> F,
) where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
    F: Future<Output = ()>,
{
    let mut source = Source {
        api,
        selection,
        version: None,
        answer,
        outage: Outage::default(),
        limit,
        budget: MemoryBudget::default(),
        shown_evicted: 0,
        relist: None,
    };
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
    loop {
        let begun = Instant::now();
        let error = tokio::select! {
            Err(error) = source.list_and_watch(&view, &mut sink) => error,
            Some(request) = relist::next(relists.as_mut()) => {
                source.version.take_if(|_| request.needs_list);
                source.relist = Some(request.done);
                continue;
            }
        };
        source.failed(&error);
        if begun.elapsed() > SETTLED {
            backoff.reset();
        }
        let speedup = if error.is_outage() { OUTAGE_SPEEDUP } else { 1 };
        tokio::time::sleep(backoff.next_pause() / speedup).await;
    }
}

/// The objects of one watch on the API server.
struct Source<K, V> {
    api: Api<K>,
    selection: Selection,
    /// Up to where the consumer has seen all changes; none without a list.
    version: Option<String>,
    answer: LastAnswer,
    outage: Outage,
    limit: Option<Limit<V>>,
    /// What the consumer keeps; empty without a limit.
    budget: MemoryBudget,
    /// This watch's part of [`Limit::evicted`], which several watches may share.
    shown_evicted: i64,
    /// Confirms the next list, or the resumed watch, to a [`Relister`](super::Relister).
    relist: Option<oneshot::Sender<()>>,
}

impl<K, V> Source<K, V>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    /// Lists, if that is necessary, and watches from there until something fails.
    async fn list_and_watch<F: Future<Output = ()>>(
        &mut self,
        view: &impl Fn(K) -> Option<V>,
        sink: &mut impl FnMut(Change<V>) -> F,
    ) -> Result<!, ReadError> {
        loop {
            let limit = self.limit.as_ref();
            let is_free_again = limit.is_some_and(|limit| self.budget.is_free_again(limit.bytes));
            if self.version.is_none() || is_free_again {
                let (all, version) = self.list(view).await?;
                self.hand_over([Change::Reset(all)], Some(version), sink)
                    .await;
                self.confirm();
            }
            let begun = Instant::now();
            match self.watch(view, sink).await {
                // Another API server can go on from our version. If none answers, the next request
                // fails, and a list follows.
                Err(ReadError::Request(kube::Error::ReadEvents(error))) if is_dead_host(&error) => {
                    tracing::debug!(
                        watch = self.answer.name(),
                        "the API server's host is unreachable; reconnecting"
                    );
                }
                ended => ended?,
            }
            if begun.elapsed() < SHORTEST {
                return Err(ReadError::Ended);
            }
        }
    }

    /// A restart can cancel this. The consumer may then have missed a change, and gets a new list.
    async fn hand_over<F: Future<Output = ()>>(
        &mut self,
        changes: impl IntoIterator<Item = Change<V>>,
        version: Option<String>,
        sink: &mut impl FnMut(Change<V>) -> F,
    ) {
        self.version = None;
        for change in changes {
            sink(change).await;
        }
        self.version = version;
    }

    fn confirm(&mut self) {
        if let Some(request) = self.relist.take() {
            // The caller may have stopped waiting.
            request.send(()).unwrap_or_default();
        }
    }

    /// All objects that there is room for, and the version at which they were so.
    async fn list(
        &mut self,
        view: &impl Fn(K) -> Option<V>,
    ) -> Result<(Vec<V>, String), ReadError> {
        let mut all = BTreeMap::new();
        let mut budget = MemoryBudget::default();
        let limit = self.limit.as_ref();
        let each = |object: K| {
            let key = self.key_of(&object);
            if let Some(view) = view(object) {
                let evicted = limit.map(|limit| limit.admit(&mut budget, &key, &view));
                all.insert(key, view);
                for key in evicted.into_iter().flatten() {
                    all.remove(&key);
                }
            }
        };
        let version = read_list(&self.api, &self.selection, each, || {
            self.answer.record_response()
        })
        .await?;
        self.budget = budget;
        self.show_evicted();
        Ok((all.into_values().collect(), version))
    }

    /// Updates the metric of evicted objects, and logs the first eviction.
    fn show_evicted(&mut self) {
        let Some(limit) = &self.limit else {
            return;
        };
        let count = i64::try_from(self.budget.evicted()).unwrap_or(i64::MAX);
        let before = std::mem::replace(&mut self.shown_evicted, count);
        if count > 0 && before == 0 {
            let watch = self.answer.name();
            let owner = self.budget.largest();
            tracing::warn!(
                watch,
                owner,
                "memory budget exceeded; ignoring some objects of the largest namespace or node"
            );
        }
        limit.evicted.add(count - before);
    }

    /// Hands over changes until the API server ends the watch, as it does in time.
    async fn watch<F: Future<Output = ()>>(
        &mut self,
        view: &impl Fn(K) -> Option<V>,
        sink: &mut impl FnMut(Change<V>) -> F,
    ) -> Result<(), ReadError> {
        let params = self.selection.watch_params();
        let from = self.version.clone();
        let from = from.unwrap_or_default();
        let events = within(ANSWER_TIMEOUT, self.api.watch(&params, &from)).await??;
        self.answer.record_response();
        if self.outage.recovered() {
            tracing::info!(watch = self.answer.name(), "watch works again");
        }
        futures::pin_mut!(events);
        let caught_up = Instant::now() + CATCH_UP;
        loop {
            let next = within(SILENCE, events.try_next());
            let event = if self.relist.is_none() {
                next.await
            } else if let Ok(event) = timeout_at(caught_up, next).await {
                event
            } else {
                self.confirm();
                continue;
            };
            let Some(event) = event?? else {
                return Ok(());
            };
            self.answer.record_response();
            let (version, key, view) = match event {
                WatchEvent::Added(object) | WatchEvent::Modified(object) => (
                    object.resource_version(),
                    self.key_of(&object),
                    view(object),
                ),
                WatchEvent::Deleted(object) => {
                    (object.resource_version(), self.key_of(&object), None)
                }
                WatchEvent::Bookmark(bookmark) => {
                    self.version = Some(bookmark.metadata.resource_version);
                    continue;
                }
                WatchEvent::Error(status) => return Err(kube::Error::Api(status).into()),
            };
            let changes = self.changes(key, view);
            self.hand_over(changes, version, sink).await;
        }
    }

    /// The key of an object, by which it gets its room.
    fn key_of(&self, object: &K) -> ObjectKey {
        let key = object_key(object);
        match &self.limit {
            Some(limit) => (limit.owner)(key),
            None => key,
        }
    }

    /// What the consumer is told of an object that looks like this now.
    fn changes(&mut self, key: ObjectKey, view: Option<V>) -> Vec<Change<V>> {
        let evicted = match (&self.limit, &view) {
            (Some(limit), Some(view)) => limit.admit(&mut self.budget, &key, view),
            _ => {
                self.budget.remove(&key);
                Vec::new()
            }
        };
        self.show_evicted();
        let Some(view) = view else {
            return vec![Change::Delete(key)];
        };
        let is_kept = !evicted.contains(&key);
        let gone = evicted.into_iter().map(Change::Delete);
        gone.chain(is_kept.then_some(Change::Apply(view))).collect()
    }

    /// Logs the first error of an outage, not each retry, and decides how to go on.
    fn failed(&mut self, error: &ReadError) {
        let watch = self.answer.name();
        let error_text = Chain(error);
        if matches!(error.code(), Some(403 | 404)) {
            self.answer.record_refusal();
        }
        if error.code() == Some(404) {
            // The CRD was deleted, and the next CRD has other objects.
            self.version = None;
        }
        if error.is_outage() || error.code() >= Some(500) {
            // etcd may be restored from a backup during the outage. The API server would accept our
            // version, and send nothing until it reaches that version again.
            self.version = None;
        }
        if error.is_outage() {
            self.answer.record_failure();
        }
        match error.code() {
            // The API server no longer knows the changes since then.
            Some(410) => {
                tracing::debug!(watch, error = %error_text, "listing again");
                self.version = None;
            }
            Some(400) if self.selection.widen() => {
                tracing::info!(watch, error = %error_text, "the API server refused the selector; watching without it");
            }
            _ if self.outage.failed(()) => {
                tracing::warn!(watch, error = %error_text, "watch failed; retrying, using cached state");
            }
            _ => tracing::debug!(watch, error = %error_text, "watch still failing"),
        }
    }
}

#[cfg(test)]
mod tests;
