//! Tests of marks while some of the controller's requests hang.

use ferrolb_core::names::NAMESPACE;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::client::Body;
use libtest_mimic::Failed;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::endpoints::withdrawn;
use super::{
    REPLIES, SILENT, let_the_controller_act, marked, report, service, set_node, shows, speakers,
};
use crate::Outcome;
use crate::cluster::Cluster;
use crate::controller::Controller;
use crate::reporting::Speaker;

/// Holds back the requests for some paths.
#[derive(Clone, Default)]
struct Gate {
    reached: CancellationToken,
    open: CancellationToken,
}

impl Gate {
    async fn controller(
        &self,
        cluster: &Cluster,
        path_ends: &'static str,
    ) -> Result<Controller, Failed> {
        let (gate, client) = (self.clone(), cluster.restricted().await?);
        let send = move |request: hyper::Request<Body>| {
            let (gate, client) = (gate.clone(), client.clone());
            async move {
                if request.uri().path().ends_with(path_ends) {
                    gate.reached.cancel();
                    gate.open.cancelled().await;
                }
                client.send(request).await
            }
        };
        Controller::start(Client::new(tower::service_fn(send), NAMESPACE), 6)
    }

    async fn holds_a_request(&self) -> Outcome {
        let check = async || {
            self.reached
                .is_cancelled()
                .then_some(())
                .ok_or("none has come")
        };
        crate::wait::until("a request at the gate", check).await
    }
}

pub(crate) async fn no_namespace_waits_for_another(cluster: &mut Cluster) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    service(cluster, "web", json!({}), &["a", "c"]).await?;
    let ready =
        Patch::Merge(json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}}));
    let system = cluster.in_system::<Pod>();
    system
        .patch_status("speaker-c", &PatchParams::default(), &ready)
        .await?;
    let gate = Gate::default();
    let _controller = gate.controller(cluster, "/ferrolb-system/services").await?;
    report(&speakers, &["c"]);
    gate.holds_a_request().await?;
    withdrawn(cluster, &["web-c"]).await?;
    speakers.into_iter().for_each(Speaker::kill);
    system
        .delete("speaker-c", &DeleteParams::default().grace_period(0))
        .await?;
    Ok(())
}

pub(crate) async fn a_delayed_write_marks_no_node_that_is_back(cluster: &mut Cluster) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    let _kubelets = super::healthy_kubelets()?;
    service(cluster, "web", json!({}), &["a", "c"]).await?;
    let gate = Gate::default();
    let controller = gate.controller(cluster, "/pods/web-c/status").await?;
    report(&speakers, &["c"]);
    gate.holds_a_request().await?;
    set_node(cluster, "c", REPLIES).await?;
    shows(&controller, "reachable", &["a", "b"]).await?;
    gate.open.cancel();
    let_the_controller_act().await;
    speakers.into_iter().for_each(Speaker::kill);
    marked(cluster, &[]).await?;
    withdrawn(cluster, &[]).await
}
