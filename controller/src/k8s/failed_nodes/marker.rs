//! Takes a failed node's pods out of their Services: first the marks, then the EndpointSlices that have
//! not followed. It lists only that node's pods, and the Services and slices of their namespaces.
//!
//! Each namespace has its own requests and retries. Each pod is marked at most once for each verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Once};
use std::time::Duration;

use ferrolb_api::objects::Service;
use ferrolb_api::views::{SilentNode, Verdict};
use ferrolb_core::class::Installation;
use ferrolb_core::names::MARK_PODS;
use ferrolb_runtime::kube::{ReadError, Selection, list};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use kube::{Api, Client, ResourceExt};
use tokio::sync::{Mutex, Semaphore, watch};
use tokio::time::{Instant, sleep, sleep_until};

use super::pods;
use super::retries::{Retries, is_outdated, warn_about_slices};
use super::slices;
use crate::failed_nodes::grace::Grace;
use crate::failed_nodes::marks::{
    self, Choice, DetourCoverage, NodePod, Priority, Scope, Slice, lagging, markable, sort, spared,
};
use crate::failed_nodes::rollouts::outdated;
use crate::failed_nodes::steps::Step;
use crate::k8s::leadership::Leadership;
use crate::k8s::writers::events::EventSender;
use crate::metrics::{ControllerMetrics, WriteResult};
use ferrolb_allocation::decide::is_ours;
use ferrolb_allocation::view;

/// The most namespaces that have requests in flight, and the most writes in flight in each.
const PARALLEL: usize = 8;
/// The time that the EndpointSlice controller gets to follow the marks.
const SLICE_LAG: Duration = Duration::from_millis(50);
/// The time between two lists of EndpointSlices for spared pods, over all namespaces and nodes.
const SPARED_INTERVAL: Duration = Duration::from_secs(1);
/// The Event about a mark waits this long, so that it does not compete with the other marks.
const EVENT_DELAY: Duration = Duration::from_secs(3);

/// Marks pods and their endpoints.
pub struct Marker {
    pub client: Client,
    /// Whose pods are marked.
    pub scope: Scope,
    /// Which Services FerroLB serves.
    pub installation: Installation,
    pub events: EventSender,
    pub metrics: Arc<ControllerMetrics>,
    /// Whether this replica holds the Lease. Marking does not wait for that.
    pub leadership: watch::Receiver<Leadership>,
    /// The warning about a missing right to pods.
    pub pods_warning: Once,
    /// The warning about a missing right to EndpointSlices.
    pub slices_warning: Once,
    /// A fair queue in which the namespaces with spared pods wait for their next list.
    pub spared_turn: Mutex<()>,
}

impl Marker {
    /// Marks the pods of a failed node, and retries until none is left or the marks are forbidden.
    pub(super) async fn mark_node(
        &self,
        node: &str,
        grace: Grace,
        verdicts: &watch::Receiver<Vec<SilentNode>>,
    ) {
        let mut retries = Retries::new(&self.pods_warning, node);
        let all = loop {
            let api = Api::all(self.client.clone());
            let on_node = pods::on_node(node).cached();
            match list(api, on_node, pods::view).await {
                Ok(all) => break all,
                Err(error) if retries.pause_after(&error).await => {}
                Err(_) => return,
            }
        };
        let mut by_namespace: BTreeMap<String, Vec<NodePod>> = BTreeMap::new();
        for pod in all {
            let namespace = pod.namespace.clone();
            by_namespace.entry(namespace).or_default().push(pod);
        }
        let turns = Semaphore::new(PARALLEL);
        let namespaces = self.in_own_order(by_namespace.into_iter().map(|(name, pods)| {
            let namespace = Namespace {
                marker: self,
                node,
                verdicts,
                grace,
                name,
                pods: Some(pods),
                done: BTreeSet::new(),
                services: Vec::new(),
                spared: Vec::new(),
            };
            namespace.run(&turns)
        }));
        join_all(namespaces).await;
    }

    /// The two replicas start at opposite ends of a list, so that they share the work.
    fn in_own_order<T>(&self, items: impl Iterator<Item = T>) -> Vec<T> {
        let mut items: Vec<T> = items.collect();
        if self.leadership.borrow().until.is_none() {
            items.reverse();
        }
        items
    }

    fn service(&self, object: &Service) -> marks::Service {
        let choice = Choice::read(object.annotations().get(MARK_PODS).map(String::as_str));
        let namespace = object.namespace();
        let name = object.name_any();
        let ignored = |problem: String| {
            tracing::warn!(namespace, service = name, problem, "ignoring an annotation");
            Choice::Unset
        };
        let publishes = object
            .spec
            .as_ref()
            .and_then(|spec| spec.publish_not_ready_addresses);
        marks::Service {
            is_served: is_ours(&view::service(object), &self.installation),
            publishes_not_ready: publishes == Some(true),
            choice: choice.unwrap_or_else(ignored),
            name,
        }
    }
}

/// The work in one namespace for one verdict.
struct Namespace<'a> {
    marker: &'a Marker,
    node: &'a str,
    verdicts: &'a watch::Receiver<Vec<SilentNode>>,
    grace: Grace,
    name: String,
    /// The node's pods for the first pass. Later passes list them again.
    pods: Option<Vec<NodePod>>,
    /// The uids of the pods that either replica has marked.
    done: BTreeSet<String>,
    /// The Services, and the uids of the spared pods, as of the latest pass.
    services: Vec<marks::Service>,
    spared: Vec<String>,
}

impl Namespace<'_> {
    /// `turns` is a fair queue, so every namespace's first pass starts before any pass of a lower priority.
    async fn run(mut self, turns: &Semaphore) {
        let mut retries = Retries::new(&self.marker.pods_warning, self.node);
        let mut step = Step::MarkServed;
        loop {
            step = match self.take_step(step, turns).await {
                Ok(Some(left)) => Step::for_pods(left),
                Ok(None) => break,
                Err(error) => {
                    if !retries.pause_after(&error).await {
                        break;
                    }
                    let is_grace_over = self.grace.is_over(Instant::now().into_std());
                    if is_outdated(&error) {
                        step
                    } else {
                        step.after_failure(is_grace_over)
                    }
                }
            };
        }
    }

    /// Returns the priority of the pods that are left.
    async fn take_step(
        &mut self,
        step: Step,
        turns: &Semaphore,
    ) -> Result<Option<Priority>, ReadError> {
        let priority = match step {
            Step::AwaitSurvivor => return self.wait_for_survivor().await,
            Step::MarkServed => Priority::Served,
            Step::MarkOthers => Priority::Other,
            Step::MarkAfterGrace => Priority::AfterGrace,
        };
        if let Some(end) = self.grace.wait_of(priority) {
            sleep_until(end.into()).await;
        }
        let _turn = turns.acquire().await;
        self.pass(priority).await
    }

    /// Waits until other pods are spared than in the latest pass. The passes then start over.
    async fn wait_for_survivor(&self) -> Result<Option<Priority>, ReadError> {
        loop {
            let turn = self.marker.spared_turn.lock().await;
            sleep(SPARED_INTERVAL).await;
            // A list that hangs must not delay the other namespaces.
            drop(turn);
            if spared(&self.markable(&self.slices().await?)) != self.spared {
                return Ok(Some(Priority::Served));
            }
        }
    }

    /// Handles the pods down to `priority`, and returns the priority of the pods that are left.
    async fn pass(&mut self, priority: Priority) -> Result<Option<Priority>, ReadError> {
        let pods = match self.pods.take() {
            Some(pods) => pods,
            None => list(self.api(), pods::on_node(self.node), pods::view).await?,
        };
        let service = |object: Service| Some(self.marker.service(&object));
        let services = list(self.api(), Selection::all().cached(), service);
        let daemons = async {
            if !pods.iter().any(|pod| pod.is_daemon) {
                return Ok(Vec::new());
            }
            let selection = pods::of_daemon_sets().cached();
            list(self.api(), selection, pods::daemon_view).await
        };
        let (services, slices, daemons) = tokio::try_join!(services, self.slices(), daemons)?;
        self.services = services;
        let mut wanted = self.markable(&slices);
        self.spared = spared(&wanted);
        for uid in outdated(&daemons) {
            wanted.remove(uid);
        }
        let (due, mut marked, left) = sort(&pods, &wanted, priority, &self.done);
        let marks = self
            .marker
            .in_own_order(due.into_iter().map(|pod| self.mark(pod)));
        let (written, outcome) = write_all(marks).await;
        if !written.is_empty() {
            tracing::info!(node = self.node, namespace = %self.name, pods = written.len(), "marked pods of the failed node not ready");
        }
        marked.extend(written.into_iter().map(|pod| &*pod.uid));
        self.done.extend(marked.iter().map(|&uid| uid.to_owned()));
        if !marked.is_empty() {
            sleep(SLICE_LAG).await;
            self.withdraw_lagging(marked).await?;
        }
        outcome.map(|()| left)
    }

    async fn mark<'p>(&self, pod: &'p NodePod) -> Result<&'p NodePod, ReadError> {
        let written = pods::mark(self.api(), self.node, pod).await;
        let metrics = &self.marker.metrics.failed_nodes;
        metrics.mark_ended(result(&written));
        written?;
        let events = self.marker.events.clone();
        let event = pods::event(self.node, pod);
        tokio::spawn(async move {
            sleep(EVENT_DELAY).await;
            events.send(event);
        });
        Ok(pod)
    }

    /// Writes the slices that still show `marked` pods as ready. The safeguards are checked again.
    async fn withdraw_lagging(&self, mut marked: BTreeSet<&str>) -> Result<(), ReadError> {
        let slices = self.slices().await?;
        let wanted = self.markable(&slices);
        marked.retain(|uid| !matches!(wanted.get(uid), None | Some(Priority::Spared)));
        let mut writes = Vec::new();
        let metrics = &self.marker.metrics.failed_nodes;
        for (slice, indices) in lagging(&self.services, &slices, &marked) {
            writes.push(async move {
                let written = slices::withdraw(self.api(), slice, &indices).await;
                metrics.slice_write_ended(result(&written));
                written
            });
        }
        match write_all(writes).await.1 {
            Err(error) if error.code() == Some(403) => {
                self.marker
                    .slices_warning
                    .call_once(|| warn_about_slices(&error));
                Ok(())
            }
            outcome => outcome,
        }
    }

    /// The endpoints on any other reported node may be lost too, unless that node replies.
    fn markable<'s>(&self, slices: &'s [Slice]) -> BTreeMap<&'s str, Priority> {
        // An installation that serves only its own class leaves other Services alone.
        let serves_all = self.marker.installation.classes.includes_unset();
        let detours = if serves_all {
            self.grace.detours
        } else {
            DetourCoverage::Everywhere
        };
        let verdicts = self.verdicts.borrow();
        let lost = verdicts
            .iter()
            .filter(|silent| silent.verdict != Verdict::Reachable);
        let lost = lost.map(|silent| &*silent.node).chain([self.node]);
        let lost = lost.map(str::to_owned).collect();
        markable(self.marker.scope, detours, &self.services, slices, &lost)
    }

    async fn slices(&self) -> Result<Vec<Slice>, ReadError> {
        list(self.api(), Selection::all().cached(), slices::view).await
    }

    fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.marker.client.clone(), &self.name)
    }
}

/// Returns the results of the writes that succeeded, and the last error. No write starts after an
/// outdated object, because another writer has got there.
async fn write_all<T>(
    writes: Vec<impl Future<Output = Result<T, ReadError>>>,
) -> (Vec<T>, Result<(), ReadError>) {
    let mut waiting = writes.into_iter();
    let mut running = FuturesUnordered::new();
    let mut written = Vec::new();
    let mut outcome = Ok(());
    loop {
        let room = PARALLEL - running.len();
        running.extend(waiting.by_ref().take(room));
        match running.next().await {
            Some(Ok(object)) => written.push(object),
            Some(Err(error)) => {
                if is_outdated(&error) {
                    waiting = Vec::new().into_iter();
                }
                outcome = Err(error);
            }
            None => return (written, outcome),
        }
    }
}

fn result(written: &Result<(), ReadError>) -> WriteResult {
    match written {
        Ok(()) => WriteResult::Done,
        Err(error) if is_outdated(error) => WriteResult::Outdated,
        Err(_) => WriteResult::Failed,
    }
}
