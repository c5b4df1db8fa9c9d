//! The task that follows the speakers' reports about silent nodes. It runs a probe for each reported
//! node, and marks the pods of each failed node, and of each node that has booted since. At rest it only watches.

mod anti_affinity;
mod marker;
mod pods;
mod probe;
mod reports;
mod retries;
mod slices;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_api::views::{SilentNode, Verdict};
use ferrolb_core::key::NodeName;
use ferrolb_runtime::kube::Recovery;
use ferrolb_runtime::kube::events::{EventNote, reference};
use futures::{StreamExt, future, stream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

pub use self::marker::Marker;
use self::probe::Prober;
use crate::failed_nodes::grace::Grace;
use crate::failed_nodes::verdicts::{Verdicts, with_verdict};
use crate::k8s::watches::Sources;

/// Room for reports and probe results that have not been judged yet.
const BACKLOG: usize = 64;
/// The number of redundant watches of the reports. A watch on the failed node's own API server is deaf
/// for up to three seconds, and each connection may reach another API server.
const REPORT_WATCHES: usize = 3;
/// The time after an unreachable node's return in which its former pods can be marked.
const BOOT_MARK_TIME: Duration = Duration::from_secs(10);

/// What the task works with.
pub struct FailedNodes {
    /// Marks pods; the task shares its client, Events and metrics.
    pub marker: Arc<Marker>,
    /// The name of this replica's pod.
    pub pod_name: String,
    /// The namespace and the Nodes, so that a probe needs no request to the API server.
    pub sources: Sources,
    /// The verdicts, for `/state` and for the marker.
    pub verdicts: watch::Sender<Vec<SilentNode>>,
    /// Started for each reported node, which may have run an API server or etcd.
    pub recovery: Recovery,
}

/// One task for each of some nodes.
#[derive(Default)]
struct PerNode(BTreeMap<NodeName, AbortOnDropHandle<()>>);

impl PerNode {
    /// Starts a task for each new one of `nodes`, and aborts the tasks of all other nodes.
    fn reconcile<'a, F: Future<Output = ()> + Send + 'static>(
        &mut self,
        nodes: impl Iterator<Item = &'a SilentNode>,
        start: impl Fn(&SilentNode) -> F,
    ) {
        let mut running = std::mem::take(&mut self.0);
        for silent in nodes {
            let spawn = || AbortOnDropHandle::new(tokio::spawn(start(silent)));
            let task = running.remove(&silent.node).unwrap_or_else(spawn);
            self.0.insert(silent.node.clone(), task);
        }
    }
}

impl FailedNodes {
    pub async fn run(self) {
        let leadership = self.marker.leadership.clone();
        let separating = anti_affinity::run(&self.sources, &self.pod_name, leadership);
        tokio::join!(separating, self.judge_reports());
    }

    async fn judge_reports(&self) {
        let mut watches = Vec::new();
        let mut reports = stream::SelectAll::new();
        for number in 0..REPORT_WATCHES {
            let (sender, mut changes) = mpsc::channel(BACKLOG);
            watches.push(reports::watch(&self.sources, sender));
            let changes = stream::poll_fn(move |context| changes.poll_recv(context));
            reports.push(stream::repeat(number).zip(changes));
        }
        let mut watching = future::join_all(watches);
        let (results, mut probed) = mpsc::channel(BACKLOG);
        let prober = Prober {
            nodes: self.sources.nodes.subscribe(),
            verdicts: self.verdicts.subscribe(),
            results,
        };
        let mut verdicts = Verdicts::default();
        let mut all_nodes = self.sources.nodes.subscribe();
        all_nodes.mark_changed();
        let mut probes = PerNode::default();
        let mut failures = PerNode::default();
        let (mut unreachable, mut returns) = (BTreeMap::new(), JoinSet::new());
        let mut counted = BTreeSet::new();
        loop {
            tokio::select! {
                _ = &mut watching => return,
                Some((watch, change)) = reports.next() => verdicts.reports_changed(watch, change),
                Some((node, probe)) = probed.recv() => verdicts.probed(node, probe),
                Some(_) = returns.join_next() => continue,
                Ok(()) = all_nodes.changed() => {
                    let all = all_nodes.borrow_and_update();
                    let ready = all.values().filter(|node| node.ready);
                    verdicts.set_ready(ready.map(|node| node.name.clone()).collect());
                }
            }
            let nodes = verdicts.nodes();
            log_changes(&self.verdicts.send_replace(nodes.to_vec()), nodes);
            for (node, by) in std::mem::replace(&mut unreachable, verdicts.unreachable().clone()) {
                if !unreachable.contains_key(&node) {
                    let marks = mark_after_boot(Arc::clone(&self.marker), prober.clone(), node, by);
                    returns.spawn(timeout(BOOT_MARK_TIME, marks));
                }
            }
            probes.reconcile(nodes.iter(), |silent| {
                self.recovery.start();
                prober.clone().run(silent.node.clone())
            });
            let failed = nodes
                .iter()
                .filter(|silent| silent.verdict == Verdict::Failed);
            failures.reconcile(failed, |silent| self.handle_failure(silent, prober.clone()));
            // The speakers forget a dead node after ten minutes, and the alert must outlast that.
            counted.retain(|node| all_nodes.borrow().get(node).is_some_and(|node| !node.ready));
            counted.extend(failures.0.keys().cloned());
            let count = i64::try_from(counted.len()).unwrap_or(i64::MAX);
            self.marker.metrics.failed_nodes.nodes.set(count);
        }
    }

    /// Marks the node's pods. Only the active replica writes the Event about the Node, so that there
    /// is one Event.
    fn handle_failure(
        &self,
        failed: &SilentNode,
        prober: Prober,
    ) -> impl Future<Output = ()> + use<> {
        let marker = Arc::clone(&self.marker);
        let mut leadership = self.marker.leadership.clone();
        let node = failed.node.clone();
        let event = event(failed);
        let grace = Grace::begin(failed, Instant::now());
        async move {
            let report = async {
                if leadership
                    .wait_for(|leadership| leadership.until.is_some())
                    .await
                    .is_ok()
                {
                    marker.events.send(event);
                }
            };
            let mark = async {
                tokio::select! {
                    () = marker.mark_node(&node, grace, &prober.verdicts) => {}
                    () = prober.watch_for_return(&node) => {}
                }
            };
            tokio::join!(mark, report);
        }
    }
}

/// A kernel that returns without a kubelet has booted, so its pods have ended. Proxies lose their substitutes when the
/// kubelet starts, which is seconds before the kubelet reports those pods.
async fn mark_after_boot(
    marker: Arc<Marker>,
    prober: Prober,
    node: NodeName,
    reporters: BTreeSet<NodeName>,
) {
    if prober.lacks_kubelet(&node, &reporters).await {
        tracing::info!(
            node,
            "node is back without a kubelet, so its pods have ended"
        );
        tokio::select! {
            () = marker.mark_node(&node, Grace::AFTER_BOOT, &prober.verdicts) => {}
            () = prober.wait_for_kubelet(&node) => {}
        }
    }
}

fn event(failed: &SilentNode) -> EventNote {
    let node = &failed.node;
    let reporters = failed.reported_by.join(", ");
    EventNote {
        // kubectl describe looks for a Node's Events under its name in place of the uid.
        regarding: reference("v1", "Node", None, node, node),
        warning: true,
        reason: "NodeSilent",
        action: "Probe",
        note: format!(
            "The node does not reply to {reporters} or to the controller. Unless it was shut down, \
             check its power and its network. FerroLB marks its pods not ready if it stays \
             unreachable (docs/failover.md#marks)"
        ),
    }
}

fn log_changes(before: &[SilentNode], now: &[SilentNode]) {
    let gained = |from, to, verdict| &with_verdict(to, verdict) - &with_verdict(from, verdict);
    for node in gained(before, now, Verdict::Failed) {
        tracing::warn!(node, "node has failed");
    }
    for node in gained(now, before, Verdict::Failed) {
        tracing::info!(node, "node no longer counts as failed");
    }
    for node in gained(before, now, Verdict::MajoritySilent) {
        tracing::warn!(
            node,
            "not marking the pods of this node, because most nodes are unreachable; check the network"
        );
    }
}
