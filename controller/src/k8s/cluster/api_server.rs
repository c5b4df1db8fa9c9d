//! Watches the address at which clients reach the API server, from the ConfigMap that kubeadm publishes
//! for new nodes. That address is often virtual, so no Node reports it.

use ferrolb_allocation::view::api_server::{CLUSTER_INFO, of_cluster_info};
use ferrolb_runtime::kube::{Selection, watch};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};

use crate::k8s::input::{Input, Sinks};
use ferrolb_allocation::reconcile::ClusterChange;

/// Watches the published address.
pub(in crate::k8s) async fn cluster_info(client: Client, sinks: Sinks) {
    let (namespace, name) = CLUSTER_INFO;
    let api: Api<ConfigMap> = Api::namespaced(client, namespace);
    let only = Selection::all().fields(&format!("metadata.name={name}"));
    let view = |map: ConfigMap| Some(of_cluster_info(&map));
    let answers = sinks.answers.of(name);
    watch(api, only, answers, view, |change| {
        let addresses = change.single().unwrap_or_default();
        sinks.input(Input::Cluster(ClusterChange::ApiServer(name, addresses)))
    })
    .await;
}
