//! Reads the endpoints that are not pods: manually entered hosts outside the cluster, and the API servers.

use ferrolb_core::range::address;
use k8s_openapi::api::discovery::v1::EndpointSlice;

use super::{MOST_ADDRESSES, key_of};
use crate::reconcile::EndpointsView;

/// Leaves out what Kubernetes makes from pods, which is nearly everything. Endpoints objects
/// written by hand come as EndpointSlices of another controller.
pub const NOT_FROM_PODS: &str =
    "endpointslice.kubernetes.io/managed-by!=endpointslice-controller.k8s.io";

/// The addresses in an EndpointSlice that belong to no pod and no node, if there are any.
#[must_use]
pub fn external_addresses(slice: EndpointSlice) -> Option<EndpointsView> {
    let addresses: Vec<_> = slice
        .endpoints
        .iter()
        .filter(|endpoint| endpoint.target_ref.is_none() && endpoint.node_name.is_none())
        .flat_map(|endpoint| &endpoint.addresses)
        .filter_map(|text| address(text).ok())
        .take(MOST_ADDRESSES)
        .collect();
    (!addresses.is_empty()).then(|| EndpointsView {
        key: key_of(&slice),
        addresses,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{MOST_ADDRESSES, external_addresses};

    fn addresses(endpoints: &Value) -> Option<Vec<String>> {
        let slice = json!({
            "metadata": {"namespace": "shop", "name": "db"},
            "addressType": "IPv4", "endpoints": endpoints,
        });
        let view = external_addresses(serde_json::from_value(slice).unwrap())?;
        assert_eq!(view.key.to_string(), "shop/db");
        Some(view.addresses.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn hosts_outside_of_the_cluster_are_read_and_neither_pods_nor_nodes() {
        let mixed = json!([
            {"addresses": ["10.0.0.5", "x"]},
            {"addresses": ["10.0.0.6"], "targetRef": {"kind": "Pod", "name": "db-0"}},
            {"addresses": ["10.0.0.7"], "nodeName": "n1"},
        ]);
        assert_eq!(addresses(&mixed), Some(vec!["10.0.0.5".to_owned()]));
        assert_eq!(addresses(&json!([{"addresses": ["db.example.com"]}])), None);
        assert_eq!(addresses(&json!(null)), None);
    }

    #[test]
    fn of_a_large_slice_a_limited_part_is_kept() {
        let many = (0..1_000).map(|number| format!("fd77::{number:x}"));
        let many = json!([{"addresses": many.collect::<Vec<_>>()}]);
        assert_eq!(
            addresses(&many).map(|kept| kept.len()),
            Some(MOST_ADDRESSES)
        );
    }
}
