//! Sets `Ready=False` in the status of a failed node's pods. It lists only that node's pods, and the
//! Services and EndpointSlices of their namespaces.
//!
//! Each pod is marked at most once for each verdict. The kubelet undoes the mark when it reaches the
//! API server, so this module never sets `Ready=True`.

use std::collections::BTreeSet;
use std::sync::{Arc, Once};
use std::time::Duration;

use ferrolb_api::views::{SilentNode, Verdict};
use ferrolb_core::class::Classes;
use ferrolb_core::key::NodeName;
use ferrolb_core::names::{CONTROLLER, MARK_PODS};
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::events::{EventNote, reference};
use ferrolb_runtime::kube::objects::{EndpointSlice, Pod, Service};
use ferrolb_runtime::kube::{ReadError, Selection, list};
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::retry::{Pauses, backoff};
use futures::stream::{self, FuturesUnordered};
use futures::{StreamExt, TryStreamExt};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::json;
use tokio::sync::watch;

use crate::decide::is_ours;
use crate::failed_nodes::marks::{self, Choice, Scope, markable};
use crate::k8s::events::EventSender;
use crate::k8s::leadership::Leadership;
use crate::k8s::view;
use crate::metrics::{ControllerMetrics, WriteResult};

/// The reason of the condition and of the Event.
const REASON: &str = "FerroLBNodeSilent";
/// The most namespaces that are listed at once, and the most writes in flight.
const PARALLEL: usize = 8;
/// The first and the longest pause after a pass that failed.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(30));

/// Marks pods.
pub struct Marker {
    /// The API server.
    pub client: Client,
    /// Whose pods are marked.
    pub scope: Scope,
    /// The class of the Services that FerroLB serves.
    pub class: Classes,
    /// Sends Events.
    pub events: EventSender,
    /// The metrics.
    pub metrics: Arc<ControllerMetrics>,
    /// Whether this replica holds the Lease. Marking does not wait for that.
    pub leadership: watch::Receiver<Leadership>,
    /// The warning about a missing right.
    pub warning: Once,
}

/// A ready pod on the failed node.
struct ReadyPod {
    namespace: String,
    name: String,
    uid: String,
    version: String,
}

/// One attempt to mark a node's pods.
struct Pass<'a> {
    marker: &'a Marker,
    node: &'a str,
    /// The nodes whose endpoints may be lost.
    silent: BTreeSet<NodeName>,
    /// The uids of the pods that earlier passes for this verdict have marked.
    done: &'a BTreeSet<String>,
}

impl Marker {
    /// Marks the pods of a failed node, and retries until that is done or forbidden.
    pub(super) async fn mark_node(&self, node: &str, verdicts: watch::Receiver<Vec<SilentNode>>) {
        let (mut done, mut outage) = (BTreeSet::new(), Outage::default());
        let mut pauses = Pauses::new(backoff(PAUSES.0, PAUSES.1));
        loop {
            let pass = Pass {
                marker: self,
                node,
                silent: unreachable(&verdicts.borrow()),
                done: &done,
            };
            let (marked, error) = match pass.choose().await {
                Ok(pods) => pass.mark_all(pods).await,
                Err(error) => (Vec::new(), Some(error)),
            };
            // Events would compete with the marks for the API server, so they come afterwards.
            for pod in marked {
                self.events.send(event(node, &pod));
                done.insert(pod.uid);
            }
            let Some(error) = error else {
                let pods = done.len();
                return tracing::info!(node, pods, "marked pods of the failed node not ready");
            };
            match error.code() {
                Some(403) => return self.warning.call_once(|| warn_about_right(&error)),
                _ if !is_outdated(&error) && outage.failed(()) => {
                    tracing::warn!(node, error = %Chain(&error), "cannot mark pods; retrying");
                }
                _ => {}
            }
            tokio::time::sleep(pauses.next_pause()).await;
        }
    }

    fn service(&self, object: &Service) -> marks::Service {
        let choice = Choice::read(object.annotations().get(MARK_PODS).map(String::as_str));
        let (namespace, name) = (object.namespace(), object.name_any());
        let ignored = |problem: String| {
            tracing::warn!(namespace, service = name, problem, "ignoring an annotation");
            Choice::Unset
        };
        marks::Service {
            is_served: is_ours(&view::service(object), &self.class),
            choice: choice.unwrap_or_else(ignored),
            name,
        }
    }

    fn api<K>(&self, namespace: &str) -> Api<K>
    where
        K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), namespace)
    }
}

impl Pass<'_> {
    /// The pods to mark, by namespace and name.
    async fn choose(&self) -> Result<Vec<ReadyPod>, ReadError> {
        let on_node = Selection::all().fields(&format!("spec.nodeName={}", self.node));
        let mut pods = list(Api::all(self.marker.client.clone()), on_node, ready_pod).await?;
        pods.retain(|pod| !self.done.contains(&pod.uid));
        let namespaces: BTreeSet<String> = pods.iter().map(|it| it.namespace.clone()).collect();
        let uids = stream::iter(namespaces).map(|namespace| self.markable_in(namespace));
        let uids: Vec<String> = uids.buffer_unordered(PARALLEL).try_concat().await?;
        pods.retain(|pod| uids.contains(&pod.uid));
        Ok(pods)
    }

    async fn markable_in(&self, namespace: String) -> Result<Vec<String>, ReadError> {
        let marker = self.marker;
        let service = |object: Service| Some(marker.service(&object));
        let (services, endpoints) = tokio::try_join!(
            list(marker.api(&namespace), Selection::all(), service),
            list(marker.api(&namespace), Selection::all(), ready_endpoints),
        )?;
        let endpoints = endpoints.concat();
        let uids = markable(marker.scope, &services, &endpoints, &self.silent);
        Ok(uids.into_iter().map(str::to_owned).collect())
    }

    /// Returns the pods that were marked, and the last error. The two replicas start at opposite ends
    /// of the list. A replica stops at an outdated pod, because the other replica has got there.
    async fn mark_all(&self, mut pods: Vec<ReadyPod>) -> (Vec<ReadyPod>, Option<ReadError>) {
        if self.marker.leadership.borrow().until.is_none() {
            pods.reverse();
        }
        let mut waiting = pods.into_iter();
        let (mut writes, mut marked, mut last_error) = (FuturesUnordered::new(), Vec::new(), None);
        loop {
            let room = PARALLEL - writes.len();
            writes.extend(waiting.by_ref().take(room).map(|pod| self.mark(pod)));
            match writes.next().await {
                Some(Ok(pod)) => marked.push(pod),
                Some(Err(error)) => {
                    if is_outdated(&error) {
                        waiting = Vec::new().into_iter();
                    }
                    last_error = Some(error);
                }
                None => return (marked, last_error),
            }
        }
    }

    /// The write carries the pod's resource version, so only one replica's write succeeds.
    async fn mark(&self, pod: ReadyPod) -> Result<ReadyPod, ReadError> {
        let patch = Patch::Strategic(json!({
            "metadata": {"resourceVersion": pod.version},
            "status": {"conditions": [{
                "type": "Ready", "status": "False", "reason": REASON, "message": message(self.node),
                "lastTransitionTime": format!("{:.0}", Timestamp::now()),
            }]},
        }));
        let params = PatchParams {
            field_manager: Some(CONTROLLER.to_owned()),
            ..PatchParams::default()
        };
        let api: Api<Pod> = self.marker.api(&pod.namespace);
        let written = api.patch_status(&pod.name, &params, &patch).await;
        let written = written.map_err(ReadError::from);
        self.marker.metrics.failed_nodes.mark_ended(match &written {
            Ok(_) => WriteResult::Done,
            Err(error) if is_outdated(error) => WriteResult::Outdated,
            Err(_) => WriteResult::Failed,
        });
        written.map(|_| pod)
    }
}

/// Whether a pod has changed or is gone since it was listed.
fn is_outdated(error: &ReadError) -> bool {
    matches!(error.code(), Some(404 | 409))
}

fn message(node: &str) -> String {
    format!("FerroLB marked the pod not ready, because node {node} does not reply on the network")
}

fn event(node: &str, pod: &ReadyPod) -> EventNote {
    EventNote {
        regarding: reference("v1", "Pod", Some(&pod.namespace), &pod.name, &pod.uid),
        warning: true,
        reason: REASON,
        action: "MarkNotReady",
        note: message(node),
    }
}

fn unreachable(nodes: &[SilentNode]) -> BTreeSet<NodeName> {
    let nodes = nodes.iter().filter(|it| it.verdict != Verdict::Reachable);
    nodes.map(|it| it.node.clone()).collect()
}

fn warn_about_right(error: &ReadError) {
    tracing::warn!(
        error = %Chain(error),
        "no right to mark pods, so a failed node's pods get traffic until Kubernetes notices; \
         apply config/rbac/failed-nodes.yaml, or set --mark-pods=none"
    );
}

fn ready_pod(pod: Pod) -> Option<ReadyPod> {
    let mut conditions = pod.status.conditions.iter().flatten();
    conditions.find(|it| it.kind == "Ready" && it.status == "True")?;
    Some(ReadyPod {
        namespace: pod.metadata.namespace?,
        name: pod.metadata.name?,
        uid: pod.metadata.uid?,
        version: pod.metadata.resource_version?,
    })
}

/// With `publishNotReadyAddresses`, `ready` is always true, and `serving` shows the pod's readiness.
fn ready_endpoints(slice: EndpointSlice) -> Option<Vec<marks::Endpoint>> {
    let service = slice.labels().get("kubernetes.io/service-name")?.clone();
    let ready = slice
        .endpoints?
        .into_iter()
        .filter(|it| it.conditions.ready != Some(false) && it.conditions.serving != Some(false));
    let endpoints = ready.map(|it| marks::Endpoint {
        service: service.clone(),
        pod: it.target_ref.and_then(|target| target.uid),
        node: it.node_name,
    });
    Some(endpoints.collect())
}
