//! Tests of the pods of a failed node: which the controller marks, on whose word, and what else
//! its right allows. No kubelet runs here, so the tests write what kubelets would.

pub(crate) mod delays;
pub(crate) mod endpoints;
pub(crate) mod evidence;
pub(crate) mod pauses;
pub(crate) mod replicas;
pub(crate) mod spared;

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use ferrolb_api::settings::Settings;
use ferrolb_core::names::MARK_PODS;
use ferrolb_speaker::report::l2_status::{Report, of_node, of_silent_nodes};
use k8s_openapi::api::core::v1::{Node, Pod, ServiceAccount};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::rbac::v1::ClusterRoleBinding;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use libtest_mimic::Failed;
use serde_json::{Value, json};

use self::endpoints::{restore, withdrawn};
use crate::authors::refused;
use crate::cluster::Cluster;
use crate::controller::Controller;
use crate::reporting::Speaker;
use crate::{Outcome, resources, wait};

const REASON: &str = "FerroLBNodeSilent";
/// The kernel refuses a TCP connection to this address.
const REPLIES: &str = "127.0.0.1";
/// A TCP connection to a multicast address fails without sending a packet.
pub(crate) const SILENT: &str = "224.0.0.9";

fn pods(cluster: &Cluster) -> Api<Pod> {
    Api::default_namespaced(cluster.admin.clone())
}

fn force() -> PatchParams {
    PatchParams::apply("tests").force()
}

/// Creates or changes the object that `value` names.
pub(crate) async fn apply<K>(api: &Api<K>, mut value: Value) -> Result<K, Failed>
where
    K: kube::Resource<DynamicType = ()> + Clone + serde::de::DeserializeOwned + std::fmt::Debug,
{
    (value["apiVersion"], value["kind"]) = (K::api_version(&()).into(), K::kind(&()).into());
    let name = value["metadata"]["name"].as_str().ok_or("no name")?;
    Ok(api.patch(name, &force(), &Patch::Apply(&value)).await?)
}

async fn json_patch<K>(api: Api<K>, name: &str, operations: &[Value]) -> kube::Result<()>
where
    K: Clone + serde::de::DeserializeOwned + std::fmt::Debug + kube::Resource,
{
    let operations = serde_json::from_value(operations.into()).map_err(kube::Error::SerdeError)?;
    let patch = Patch::Json::<()>(operations);
    api.patch(name, &PatchParams::apply("tests"), &patch)
        .await
        .map(drop)
}

/// The address of the nodes a and b: a loopback address that no other test process has.
fn healthy_address() -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 0).to_bits() + std::process::id())
}

/// Until this is dropped, the nodes a and b accept the controller's probes. Otherwise they refuse them.
fn healthy_kubelets() -> std::io::Result<TcpListener> {
    TcpListener::bind((healthy_address(), 10250))
}

/// Creates or changes a Ready node.
async fn set_node(cluster: &Cluster, node: &str, address: &str) -> Outcome {
    let nodes = Api::<Node>::all(cluster.admin.clone());
    apply(&nodes, json!({"metadata": {"name": node}})).await?;
    let status = Patch::Merge(json!({"status": {
        "addresses": [{"type": "InternalIP", "address": address}],
        "conditions": [{"type": "Ready", "status": "True"}],
    }}));
    (nodes.patch_status(node, &PatchParams::default(), &status)).await?;
    Ok(())
}

/// The nodes a, b and c with their speakers. Node c has this address.
pub(crate) async fn speakers(
    cluster: &Cluster,
    address_of_c: &str,
) -> Result<Vec<Speaker>, Failed> {
    resources::install(cluster).await?;
    let (healthy, mut speakers) = (healthy_address().to_string(), Vec::new());
    for (node, address) in [("a", &*healthy), ("b", &*healthy), ("c", address_of_c)] {
        set_node(cluster, node, address).await?;
        let own = of_node(node, ["10.9.0.1/24".parse()?].into(), &Settings::default());
        speakers.push(Speaker::start(cluster, node, own).await?);
    }
    crate::reporting::reported(cluster, 3).await?;
    Ok(speakers)
}

/// The speakers of a and b report these nodes.
pub(crate) fn report(speakers: &[Speaker], silent: &[&str]) {
    report_with_grace(speakers, silent, None);
}

fn report_with_grace(speakers: &[Speaker], silent: &[&str], grace_seconds: Option<u64>) {
    for (speaker, node) in speakers.iter().zip(["a", "b"]) {
        let report = Report {
            silent_nodes: silent.iter().map(ToString::to_string).collect(),
            grace_seconds,
            ..Report::default()
        };
        speaker.set(of_silent_nodes(node, report));
    }
}

async fn set_ready(cluster: &Cluster, pod: &str) -> Outcome {
    let conditions =
        ["Ready", "ContainersReady"].map(|kind| json!({"type": kind, "status": "True"}));
    let status = json!({"status": {"phase": "Running", "conditions": conditions}});
    let params = PatchParams::default();
    (pods(cluster).patch_status(pod, &params, &Patch::Merge(status))).await?;
    Ok(())
}

/// A Service with one ready pod, named SERVICE-NODE, on each of these nodes.
async fn service(cluster: &Cluster, name: &str, more: Value, nodes: &[&str]) -> Outcome {
    let accounts = Api::<ServiceAccount>::default_namespaced(cluster.admin.clone());
    apply(&accounts, json!({"metadata": {"name": "default"}})).await?;
    cluster.create(name, more).await?;
    let mut endpoints = Vec::new();
    for node in nodes {
        let pod = format!("{name}-{node}");
        let spec = json!({"nodeName": node, "containers": [{"name": "web", "image": "web"}]});
        let object = json!({"metadata": {"name": pod}, "spec": spec});
        let uid = apply(&pods(cluster), object).await?.uid();
        set_ready(cluster, &pod).await?;
        let target = json!({"kind": "Pod", "name": pod, "uid": uid});
        endpoints.push(json!({"addresses": ["10.8.0.1"], "nodeName": node, "targetRef": target}));
    }
    let labels = json!({
        "kubernetes.io/service-name": name,
        "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
    });
    let slice = json!({
        "metadata": {"name": name, "labels": labels},
        "addressType": "IPv4", "endpoints": endpoints,
    });
    let slices = Api::<EndpointSlice>::default_namespaced(cluster.admin.clone());
    apply(&slices, slice).await.map(drop)
}

/// Removes the pods and EndpointSlices of these tests.
pub(crate) async fn clear(cluster: &Cluster) -> Outcome {
    let (at_once, all) = (
        DeleteParams::default().grace_period(0),
        ListParams::default(),
    );
    pods(cluster).delete_collection(&at_once, &all).await?;
    let slices = Api::<EndpointSlice>::default_namespaced(cluster.admin.clone());
    let ours = all.fields("metadata.name!=kubernetes");
    slices.delete_collection(&at_once, &ours).await?;
    Ok(())
}

/// Waits until exactly these pods are marked.
async fn marked(cluster: &Cluster, expected: &[&str]) -> Outcome {
    wait::until(&format!("marks on {expected:?}"), async || {
        let all = pods(cluster).list(&ListParams::default()).await;
        let all = all.map_err(|error| error.to_string())?;
        let is_marked = |pod: &&Pod| json!(pod.status).to_string().contains(REASON);
        let found: Vec<String> = all.iter().filter(is_marked).map(Pod::name_any).collect();
        (found == expected)
            .then_some(())
            .ok_or(format!("{found:?}"))
    })
    .await
}

/// Waits until `/state` shows this verdict about c, reported by these nodes.
async fn shows(controller: &Controller, verdict: &str, by: &[&str]) -> Outcome {
    let expected = match by {
        [] => json!([]),
        _ => json!([{"node": "c", "verdict": verdict, "reportedBy": by}]),
    };
    wait::until(&expected.to_string(), async || {
        let state = controller
            .state()
            .await
            .map_err(|error| format!("{error:?}"))?;
        let shown = &state["silentNodes"];
        (*shown == expected).then_some(()).ok_or(shown.to_string())
    })
    .await
}

/// Longer than two probes of the controller, each of which could lead to a write.
async fn let_the_controller_act() {
    tokio::time::sleep(Duration::from_millis(2_500)).await;
}

pub(crate) async fn a_failed_nodes_pods_are_marked_once_and_without_the_lease(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    let internal = json!({"type": "ClusterIP"});
    let annotated = |value| json!({"annotations": {MARK_PODS: value}});
    for (name, more, nodes) in [
        ("web", json!({}), &["a", "c"][..]),
        ("single", json!({}), &["c"]),
        ("out", json!({"metadata": annotated("false")}), &["a", "c"]),
        ("internal", json!({"spec": internal}), &["a", "c"]),
        (
            "in",
            json!({"metadata": annotated("true"), "spec": internal}),
            &["a", "c"],
        ),
    ] {
        service(cluster, name, more, nodes).await?;
    }
    let leader = cluster.controller_with_long_lease().await?;
    leader.metric("ferrolb_controller_leader", 1).await?;
    leader.kill();
    let standby = cluster.controller_with_long_lease().await?;
    report(&speakers, &["c"]);
    marked(cluster, &["in-c", "web-c"]).await?;
    withdrawn(cluster, &["in-c", "web-c"]).await?;
    cluster.event("web-c", REASON, &["node c"]).await?;
    shows(&standby, "failed", &["a", "b"]).await?;
    standby.metric("ferrolb_controller_failed_nodes", 1).await?;
    standby.metric("ferrolb_controller_leader", 0).await?;

    restore(cluster, "web").await?;
    let_the_controller_act().await;
    marked(cluster, &["in-c"]).await?;
    withdrawn(cluster, &["in-c"]).await?;

    report(&speakers, &[]);
    standby.metric("ferrolb_controller_failed_nodes", 0).await?;
    report(&speakers, &["c"]);
    marked(cluster, &["in-c", "web-c"]).await?;
    speakers.into_iter().for_each(Speaker::kill);
    Ok(())
}

pub(crate) async fn no_pod_is_marked_on_one_report_or_while_the_node_replies(
    cluster: &mut Cluster,
) -> Outcome {
    service(cluster, "web", json!({}), &["a", "c"]).await?;
    let controller = cluster.controller().await?;
    let _kubelets = healthy_kubelets()?;
    for (address, reporters, verdict) in [
        (SILENT, &["a"][..], "unconfirmed"),
        (REPLIES, &["a", "b"], "reachable"),
    ] {
        let speakers = speakers(cluster, address).await?;
        report(&speakers[..reporters.len()], &["c"]);
        shows(&controller, verdict, reporters).await?;
        let_the_controller_act().await;
        shows(&controller, verdict, reporters).await?;
        marked(cluster, &[]).await?;
        for speaker in speakers {
            speaker.leave().await?;
        }
        shows(&controller, "", &[]).await?;
    }
    Ok(())
}

pub(crate) async fn a_refusal_that_healthy_nodes_give_too_acquits_no_node(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, REPLIES).await?;
    let controller = cluster.controller().await?;
    report(&speakers, &["c"]);
    shows(&controller, "failed", &["a", "b"]).await?;
    speakers.into_iter().for_each(Speaker::kill);
    Ok(())
}

pub(crate) async fn without_the_right_to_mark_pods_all_else_works(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    service(cluster, "web", json!({}), &["a", "c"]).await?;
    let controller = cluster.controller().await?;
    report(&speakers, &["c"]);
    withdrawn(cluster, &["web-c"]).await?;
    report(&speakers, &[]);
    shows(&controller, "", &[]).await?;
    restore(cluster, "web").await?;
    cluster.audit.check()?;

    let bindings = Api::<ClusterRoleBinding>::all(cluster.admin.clone());
    (bindings.delete("ferrolb-failed-nodes", &DeleteParams::default())).await?;
    let outcome = async {
        report(&speakers, &["c"]);
        shows(&controller, "failed", &["a", "b"]).await?;
        cluster.event("c", "NodeSilent", &["a, b"]).await?;
        let pools = "pools: [{name: lan, addresses: [10.77.0.240/32]}]";
        cluster.configure(pools).await?;
        cluster.shows("web", &["10.77.0.240"]).await?;
        let_the_controller_act().await;
        controller.ready().await?;
        marked(cluster, &[]).await
    };
    let outcome = outcome.await;
    cluster.apply("-k", "config/rbac")?;
    speakers.into_iter().for_each(Speaker::kill);
    outcome
}

pub(crate) async fn the_controller_may_change_nothing_of_a_pod_but_the_mark(
    cluster: &mut Cluster,
) -> Outcome {
    service(cluster, "web", json!({}), &["c"]).await?;
    let api: Api<Pod> = Api::default_namespaced(cluster.restricted().await?);
    let patch = async |change: &Value, params: &PatchParams| {
        let change = Patch::Strategic(change);
        api.patch_status("web-c", params, &change).await
    };
    let (dry_run, for_real) = (PatchParams::default().dry_run(), PatchParams::default());
    let mark = json!({"type": "Ready", "status": "False", "reason": REASON});
    let only = |condition: &Value| json!({"status": {"conditions": [condition]}});
    let other_reason = only(&json!({"type": "Ready", "status": "False"}));
    // The API server takes a moment to enforce a policy that was just installed.
    wait::until("the policy", async || {
        let outcome = patch(&other_reason, &dry_run).await;
        refused(outcome, "may only change Ready").map_err(|error| format!("{error:?}"))
    })
    .await?;
    let beside = |kind| json!([mark, {"type": kind, "status": "False"}]);
    let metadata = |change| json!({"metadata": change, "status": {"conditions": [mark]}});
    for (change, reason) in [
        (
            json!({"status": {"conditions": beside("ContainersReady")}}),
            "other conditions",
        ),
        (
            json!({"status": {"conditions": beside("example.com/New")}}),
            "other conditions",
        ),
        (
            json!({"status": {"conditions": [mark], "podIP": "10.8.0.9"}}),
            "other fields",
        ),
        (
            json!({"status": {"conditions": [mark], "phase": "Failed"}}),
            "other fields",
        ),
        (metadata(json!({"labels": {"app": "bank"}})), "the metadata"),
        (
            metadata(json!({"finalizers": ["example.com/stay"]})),
            "the metadata",
        ),
    ] {
        refused(patch(&change, &for_real).await, reason)?;
    }
    patch(&only(&mark), &for_real).await?;
    let ready = only(&json!({"type": "Ready", "status": "True"}));
    refused(patch(&ready, &for_real).await, "may only change Ready")
}
