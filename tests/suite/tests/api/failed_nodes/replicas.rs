//! The test of two controllers on one node.

use ferrolb_core::names::{CONTROLLER, NAMESPACE};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::DeleteParams;
use serde_json::json;

use super::{REPLIES, apply, set_node};
use crate::authors::refused;
use crate::cluster::Cluster;
use crate::{Outcome, wait};

pub(crate) async fn the_controller_deletes_a_standby_on_its_node_and_may_delete_no_speaker(
    cluster: &mut Cluster,
) -> Outcome {
    let (pods, names) = (cluster.in_system::<Pod>(), ["controller", "standby"]);
    for name in names {
        let labels = json!({"app.kubernetes.io/name": "ferrolb", "app.kubernetes.io/component": "controller"});
        let containers = json!([{"name": "controller", "image": "ferrolb"}]);
        let spec =
            json!({"nodeName": "a", "serviceAccountName": CONTROLLER, "containers": containers});
        apply(
            &pods,
            json!({"metadata": {"name": name, "labels": labels}, "spec": spec}),
        )
        .await?;
    }
    for node in ["a", "b"] {
        set_node(cluster, node, REPLIES).await?;
    }
    let _controller = cluster.controller().await?;
    wait::until("the deletion of the standby", async || {
        let standby = pods
            .get("standby")
            .await
            .map_err(|error| error.to_string())?;
        standby
            .metadata
            .deletion_timestamp
            .map(drop)
            .ok_or("it still runs".to_owned())
    })
    .await?;
    assert_eq!(
        pods.get("controller").await?.metadata.deletion_timestamp,
        None
    );
    let at_once = DeleteParams::default().grace_period(0);
    for name in names {
        pods.delete(name, &at_once).await?;
    }
    cluster.speaker("a").await?;
    let restricted: Api<Pod> = Api::namespaced(cluster.restricted().await?, NAMESPACE);
    refused(
        restricted.delete("speaker-a", &at_once).await,
        "may only delete",
    )
}
