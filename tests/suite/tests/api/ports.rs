//! Tests what users may do to the traffic between speakers.

use k8s_openapi::api::core::v1::Service;
use kube::api::{Patch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::authors::refused;
use crate::cluster::Cluster;
use crate::{Outcome, wait};

const REASON: &str = "is for the speakers";

/// What kube-proxy sends to the Service.
fn spec(port: u16) -> Value {
    json!({"externalIPs": ["192.0.2.11"], "ports": [{"port": port}]})
}

fn service(port: u16) -> Result<Service, serde_json::Error> {
    let name = format!("with-{port}");
    serde_json::from_value(json!({"metadata": {"name": name}, "spec": spec(port)}))
}

pub(crate) async fn no_service_takes_the_port_of_speakers_with_the_addresses_of_nodes(
    cluster: &mut Cluster,
) -> Outcome {
    let (services, create) = (cluster.services(), PostParams::default());
    let (gossip, other) = (service(9618)?, service(80)?);
    // The API server takes a moment to enforce a policy that was just installed.
    wait::until("the policy", async || {
        let created = services.create(&create, &gossip).await;
        refused(created, REASON).map_err(|error| format!("{error:?}"))
    })
    .await?;
    services.create(&create, &other).await?;
    let patch = Patch::Merge(json!({"spec": spec(9618)}));
    let params = PatchParams::default();
    let patched = services.patch("with-80", &params, &patch).await;
    refused(patched, REASON)
}
