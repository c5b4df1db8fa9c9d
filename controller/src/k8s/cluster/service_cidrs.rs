//! Watches the ranges that Services have inside the cluster, where the API
//! server serves ServiceCIDRs.

use std::time::Duration;

use ferrolb_allocation::view::nodes::ranges;
use ferrolb_runtime::kube::{Discovery, Selection, watch};
use k8s_openapi::api::networking::v1::ServiceCIDR;
use kube::core::ApiResource;
use kube::{Api, Client, ResourceExt};

use crate::k8s::input::{Input, Sinks};
use ferrolb_allocation::reconcile::{ClusterChange, ServiceCidrView};

/// Interval between requests whether the kind is served, while it is not.
const DISCOVERY: Duration = Duration::from_secs(60);

/// Watches from the moment the kind is served.
pub(in crate::k8s) async fn service_cidrs(client: Client, sinks: Sinks) {
    let kind = ApiResource::erase::<ServiceCIDR>(&());
    let mut discovery = Discovery::new(client.clone(), [((), kind)], DISCOVERY);
    while discovery.next().await.is_empty() {}
    let api = Api::all(client);
    let view = |object| Some(service_cidr(object));
    let answers = sinks.answers.of("ServiceCIDRs");
    watch(api, Selection::all(), answers, view, |change| {
        let change = ClusterChange::ServiceCidrs(change.by_name());
        sinks.input(Input::Cluster(change))
    })
    .await;
}

fn service_cidr(object: ServiceCIDR) -> ServiceCidrView {
    let name = object.name_any();
    ServiceCidrView {
        name,
        ranges: ranges(object.spec.and_then(|spec| spec.cidrs)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::service_cidr;

    #[test]
    fn a_service_cidr_reserves_its_ranges() {
        let object = json!({"metadata": {"name": "k"}, "spec": {"cidrs": ["10.96.0.0/12"]}});
        let view = service_cidr(serde_json::from_value(object).unwrap());
        assert_eq!(view.ranges, ["10.96.0.0/12".parse().unwrap()]);
    }
}
