//! Tests of the EndpointSlices of marked pods. No controller manager runs here, so no slice follows
//! its pods.

use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::Api;
use kube::api::ListParams;
use serde_json::{Value, json};

use super::{
    SILENT, json_patch, let_the_controller_act, marked, report, service, set_ready, shows, speakers,
};
use crate::authors::refused;
use crate::cluster::Cluster;
use crate::reporting::Speaker;
use crate::{Outcome, wait};

const MANAGED_BY: &str = "/metadata/labels/endpointslice.kubernetes.io~1managed-by";

pub(super) fn slices(cluster: &Cluster) -> Api<EndpointSlice> {
    Api::default_namespaced(cluster.admin.clone())
}

pub(super) fn set(path: &str, value: impl Into<Value>) -> Value {
    json!({"op": "add", "path": path, "value": value.into()})
}

/// Waits until the endpoints of exactly these pods are neither ready nor serving.
pub(super) async fn withdrawn(cluster: &Cluster, expected: &[&str]) -> Outcome {
    wait::until(
        &format!("withdrawn endpoints of {expected:?}"),
        async || {
            let all = slices(cluster).list(&ListParams::default()).await;
            let all = all.map_err(|error| error.to_string())?;
            let endpoints = all.into_iter().flat_map(|slice| slice.endpoints);
            let not_ready = json!({"ready": false, "serving": false});
            let endpoints = endpoints.filter(|endpoint| json!(endpoint.conditions) == not_ready);
            let found: Vec<String> = endpoints
                .filter_map(|endpoint| endpoint.target_ref?.name)
                .collect();
            (found == expected)
                .then_some(())
                .ok_or(format!("{found:?}"))
        },
    )
    .await
}

/// Does what kubelet and EndpointSlice controller do when node c is back.
pub(super) async fn restore(cluster: &Cluster, service: &str) -> Outcome {
    set_ready(cluster, &format!("{service}-c")).await?;
    let ready = [set("/endpoints/1/conditions", json!({"ready": true}))];
    Ok(json_patch(slices(cluster), service, &ready).await?)
}

pub(crate) async fn endpoints_follow_the_marks_only_as_kubernetes_would_and_only_with_the_right(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    let publishing = json!({"spec": {"publishNotReadyAddresses": true}});
    for (name, more) in [
        ("by-hand", json!({})),
        ("peers", publishing),
        ("web", json!({})),
    ] {
        service(cluster, name, more, &["a", "c"]).await?;
    }
    json_patch(slices(cluster), "by-hand", &[set(MANAGED_BY, "staff")]).await?;
    let controller = cluster.controller().await?;
    let writes =
        |result| format!("ferrolb_controller_endpoint_slice_writes_total{{result=\"{result}\"}}");
    report(&speakers, &["c"]);
    withdrawn(cluster, &["web-c"]).await?;
    report(&speakers, &[]);
    shows(&controller, "", &[]).await?;
    restore(cluster, "web").await?;
    cluster.audit.check()?;

    let roles = Api::<ClusterRole>::all(cluster.admin.clone());
    let revoke = [json!({"op": "remove", "path": "/rules/2"})];
    json_patch(roles, "ferrolb-failed-nodes", &revoke).await?;
    let outcome = async {
        report(&speakers, &["c"]);
        marked(cluster, &["by-hand-c", "peers-c", "web-c"]).await?;
        let_the_controller_act().await;
        controller.metric(&writes("failed"), 1).await?;
        withdrawn(cluster, &[]).await
    };
    let outcome = outcome.await;
    cluster.apply("-k", "config/rbac")?;
    speakers.into_iter().for_each(Speaker::kill);
    outcome
}

pub(crate) async fn the_controller_may_only_set_endpoints_not_ready(
    cluster: &mut Cluster,
) -> Outcome {
    service(cluster, "web", json!({}), &["a", "c"]).await?;
    service(cluster, "by-hand", json!({}), &["c"]).await?;
    json_patch(slices(cluster), "by-hand", &[set(MANAGED_BY, "staff")]).await?;
    // A full slice must fit into the API server's budget for a policy.
    let endpoint = |host| json!({"addresses": [format!("10.8.1.{host}")], "nodeName": "a"});
    let fill: Vec<Value> = (2..100)
        .map(|host| set("/endpoints/-", endpoint(host)))
        .collect();
    json_patch(slices(cluster), "web", &fill).await?;
    let api: Api<EndpointSlice> = Api::default_namespaced(cluster.restricted().await?);
    let patch = async |change: Value| json_patch(api.clone(), "web", &[change]).await;
    // The API server takes a moment to enforce a policy that was just installed.
    wait::until("the policy", async || {
        let outcome = json_patch(api.clone(), "by-hand", &[]).await;
        refused(outcome, "derives from pods").map_err(|error| format!("{error:?}"))
    })
    .await?;
    patch(set(
        "/endpoints/1/conditions",
        json!({"ready": false, "serving": false}),
    ))
    .await?;
    for (change, reason) in [
        (set("/endpoints/1/conditions/ready", true), "to false"),
        (set("/endpoints/1/conditions/serving", true), "to false"),
        (set("/endpoints/1/conditions", json!({})), "to false"),
        (set("/endpoints/1/conditions/terminating", true), "redirect"),
        (
            set("/endpoints/1/addresses", json!(["10.8.0.9"])),
            "redirect",
        ),
        (set("/endpoints/1/nodeName", "a"), "redirect"),
        (set("/endpoints/1/targetRef/name", "bank"), "redirect"),
        (set("/endpoints/-", endpoint(200)), "redirect"),
        (json!({"op": "remove", "path": "/endpoints/0"}), "redirect"),
        (set("/ports", json!([{"port": 22}])), "other fields"),
        (
            set("/metadata/labels/kubernetes.io~1service-name", "bank"),
            "the metadata",
        ),
    ] {
        refused(patch(change).await, reason)?;
    }
    Ok(())
}
