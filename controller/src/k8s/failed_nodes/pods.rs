//! Reads a failed node's pods, and sets `Ready=False` in their status. The kubelet undoes the mark when
//! it reaches the API server, so this module never sets `Ready=True`.

use ferrolb_api::objects::Pod;
use ferrolb_core::names::CONTROLLER;
use ferrolb_runtime::kube::events::{EventNote, reference};
use ferrolb_runtime::kube::{ReadError, Selection};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use crate::failed_nodes::marks::NodePod;
use crate::failed_nodes::rollouts::DaemonPod;

/// The reason of the condition and of the Event.
const REASON: &str = "FerroLBNodeSilent";
/// The labels that Kubernetes gives each pod of a DaemonSet.
const GENERATION: &str = "pod-template-generation";
const REVISION: &str = "controller-revision-hash";
/// The length of the random end of a generated name.
const NAME_SUFFIX: usize = 5;

pub(super) fn on_node(node: &str) -> Selection {
    Selection::all().fields(&format!("spec.nodeName={node}"))
}

pub(super) fn view(pod: Pod) -> Option<NodePod> {
    let mut conditions = pod.status.conditions.iter().flatten();
    let ready = conditions.find(|condition| condition.kind == "Ready")?;
    let is_marked = match (&*ready.status, ready.reason.as_deref()) {
        ("True", _) => false,
        (_, Some(REASON)) => true,
        _ => return None,
    };
    Some(NodePod {
        is_daemon: pod.labels().contains_key(GENERATION),
        namespace: pod.metadata.namespace?,
        uid: pod.metadata.uid?,
        is_marked,
        name: pod.metadata.name?,
        version: pod.metadata.resource_version?,
    })
}

pub(super) fn of_daemon_sets() -> Selection {
    Selection::all().labels(GENERATION)
}

pub(super) fn daemon_view(pod: Pod) -> Option<DaemonPod> {
    let labels = pod.metadata.labels?;
    let name = pod.metadata.name?;
    Some(DaemonPod {
        uid: pod.metadata.uid?,
        daemon_set: name.get(..name.len().checked_sub(NAME_SUFFIX)?)?.to_owned(),
        revision: labels.get(REVISION)?.clone(),
        generation: labels.get(GENERATION)?.parse().ok()?,
    })
}

/// The write carries the pod's resource version, so only one replica's write succeeds.
pub(super) async fn mark(api: Api<Pod>, node: &str, pod: &NodePod) -> Result<(), ReadError> {
    let patch = Patch::Strategic(json!({
        "metadata": {"resourceVersion": pod.version},
        "status": {"conditions": [{
            "type": "Ready", "status": "False", "reason": REASON, "message": message(node),
            "lastTransitionTime": format!("{:.0}", Timestamp::now()),
        }]},
    }));
    api.patch_status(&pod.name, &PatchParams::apply(CONTROLLER), &patch)
        .await?;
    Ok(())
}

fn message(node: &str) -> String {
    format!("FerroLB marked the pod not ready, because node {node} was unreachable")
}

pub(super) fn event(node: &str, pod: &NodePod) -> EventNote {
    EventNote {
        regarding: reference("v1", "Pod", Some(&pod.namespace), &pod.name, &pod.uid),
        warning: true,
        reason: REASON,
        action: "MarkNotReady",
        note: message(node),
    }
}
