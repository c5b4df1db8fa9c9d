//! Watches the endpoints that are not pods: manually entered hosts outside the cluster, and the API
//! servers.

use ferrolb_runtime::kube::{Selection, watch};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Api, Client};

use crate::k8s::input::{Input, Sinks};
use ferrolb_allocation::reconcile::ClusterChange;
use ferrolb_allocation::view::endpoints::{NOT_FROM_PODS, external_addresses};

/// Watches external endpoints in all namespaces.
pub(in crate::k8s) async fn endpoints(client: Client, sinks: Sinks) {
    let api: Api<EndpointSlice> = Api::all(client);
    let only = Selection::all().labels(NOT_FROM_PODS);
    let answers = sinks.answers.of("EndpointSlices");
    watch(api, only, answers, external_addresses, |change| {
        sinks.input(Input::Cluster(ClusterChange::Endpoints(change)))
    })
    .await;
}
