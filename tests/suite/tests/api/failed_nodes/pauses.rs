//! Tests of the marks that would do harm if the node has only paused.

use std::time::{Duration, Instant};

use ferrolb_core::names::MARK_PODS;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::endpoints::restore;
use super::{
    REPLIES, SILENT, healthy_address, healthy_kubelets, let_the_controller_act, marked, pods,
    report, report_with_grace, service, set_node, shows, speakers,
};
use crate::Outcome;
use crate::cluster::Cluster;

const GRACE: Duration = Duration::from_secs(3);

/// The pod `proxy-on-c` is the last good pod of a DaemonSet whose rollout is stuck.
pub(crate) async fn marks_wait_for_the_grace_time_and_spare_a_daemon_sets_old_pod(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    let quick = json!({"metadata": {"annotations": {MARK_PODS: "true"}}});
    for (name, more) in [
        ("web", json!({})),
        ("quick", quick.clone()),
        ("proxy-on", quick),
    ] {
        service(cluster, name, more, &["a", "c"]).await?;
    }
    for (pod, generation) in [("proxy-on-a", "2"), ("proxy-on-c", "1")] {
        let labels =
            json!({"pod-template-generation": generation, "controller-revision-hash": generation});
        let patch = Patch::Merge(json!({"metadata": {"labels": labels}}));
        pods(cluster)
            .patch(pod, &PatchParams::default(), &patch)
            .await?;
    }
    let controller = cluster.controller_with_long_lease().await?;
    controller.metric("ferrolb_controller_leader", 1).await?;
    let start = Instant::now();
    report_with_grace(&speakers, &["c"], Some(GRACE.as_secs()));
    marked(cluster, &["quick-c"]).await?;
    marked(cluster, &["quick-c", "web-c"]).await?;
    let waited = start.elapsed();
    for speaker in speakers {
        speaker.leave().await?;
    }
    match waited {
        waited if waited < GRACE => Err(format!("the mark came after {waited:?}").into()),
        _ => Ok(()),
    }
}

/// The control is a node that returns with its kubelet, as after a pause.
pub(crate) async fn a_node_that_returns_without_a_kubelet_loses_the_pods_of_all_services(
    cluster: &mut Cluster,
) -> Outcome {
    let mut speakers = speakers(cluster, SILENT).await?;
    let internal = json!({"spec": {"type": "ClusterIP"}});
    service(cluster, "site", internal.clone(), &["a", "c"]).await?;
    service(cluster, "single", internal, &["c"]).await?;
    let _kubelets = healthy_kubelets()?;
    let controller = cluster.controller().await?;
    let with_kubelet = healthy_address().to_string();
    for (address, expected) in [(&*with_kubelet, &[][..]), (REPLIES, &["site-c"])] {
        set_node(cluster, "c", SILENT).await?;
        report(&speakers, &["c"]);
        shows(&controller, "failed", &["a", "b"]).await?;
        set_node(cluster, "c", address).await?;
        report(&speakers, &[]);
        shows(&controller, "", &[]).await?;
        let_the_controller_act().await;
        marked(cluster, expected).await?;
    }
    restore(cluster, "site").await?;
    marked(cluster, &[]).await?;

    // In a shutdown, the speaker deletes its reports.
    set_node(cluster, "c", SILENT).await?;
    speakers.pop().ok_or("no speaker")?.leave().await?;
    report(&speakers, &["c"]);
    shows(&controller, "failed", &["a", "b"]).await?;
    set_node(cluster, "c", REPLIES).await?;
    report(&speakers, &[]);
    marked(cluster, &["site-c"]).await?;
    for speaker in speakers {
        speaker.leave().await?;
    }
    Ok(())
}
