//! Tests that verdicts and marks follow the evidence while a node stays silent.

use k8s_openapi::api::core::v1::Node;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::endpoints::{set, slices, withdrawn};
use super::{SILENT, healthy_kubelets, json_patch, marked, report, service, shows, speakers};
use crate::Outcome;
use crate::cluster::Cluster;
use crate::reporting::Speaker;

pub(crate) async fn a_spared_pod_is_marked_once_another_endpoint_is_ready(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    for name in ["other", "web"] {
        service(cluster, name, json!({}), &["a", "c"]).await?;
    }
    let set_ready = async |cluster: &Cluster, ready: bool| {
        let change = [set("/endpoints/0/conditions", json!({"ready": ready}))];
        json_patch(slices(cluster), "web", &change).await
    };
    set_ready(cluster, false).await?;
    let _controller = cluster.controller().await?;
    report(&speakers, &["c"]);
    withdrawn(cluster, &["other-c"]).await?;
    marked(cluster, &["other-c"]).await?;
    set_ready(cluster, true).await?;
    marked(cluster, &["other-c", "web-c"]).await?;
    withdrawn(cluster, &["other-c", "web-c"]).await?;
    speakers.into_iter().for_each(Speaker::kill);
    Ok(())
}

pub(crate) async fn the_report_of_a_node_that_is_not_ready_does_not_count(
    cluster: &mut Cluster,
) -> Outcome {
    let (speakers, _kubelets) = (speakers(cluster, SILENT).await?, healthy_kubelets()?);
    let controller = cluster.controller().await?;
    report(&speakers[..1], &["c"]);
    shows(&controller, "unconfirmed", &["a"]).await?;
    let unknown = json!({"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}});
    Api::<Node>::all(cluster.admin.clone())
        .patch_status("a", &PatchParams::default(), &Patch::Merge(unknown))
        .await?;
    shows(&controller, "", &[]).await?;
    report(&speakers, &["c"]);
    shows(&controller, "unconfirmed", &["b"]).await?;
    speakers.into_iter().for_each(Speaker::kill);
    Ok(())
}
