//! Tests of the marks that would do harm if the node has only paused.

use std::time::{Duration, Instant};

use ferrolb_core::names::MARK_PODS;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::{SILENT, marked, pods, report_with_grace, service, speakers};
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
