//! Tests of the Services that Cilium writes for its Gateway and its Ingress.

use ferrolb_eligibility::Eligibility;
use serde_json::{Value, from_value, json};

use super::{Installation, node, service, slice};

fn is_announced(labels: &Value, policy: &str, endpoints: &Value) -> bool {
    let object = json!({
        "metadata": {"name": "web", "namespace": "demo", "labels": labels},
        "spec": {"type": "LoadBalancer", "externalTrafficPolicy": policy},
    });
    let view = service(&from_value(object).unwrap(), &Installation::default()).unwrap();
    let listed = json!({
        "metadata": {"name": "web", "namespace": "demo", "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": "IPv4",
        "ports": [{"port": 80}],
        "endpoints": endpoints,
    });
    let mut eligibility = Eligibility::default();
    eligibility.apply_node(node(
        &from_value(json!({"metadata": {"name": "a"}})).unwrap(),
    ));
    eligibility.apply_slice(slice(&from_value(listed).unwrap()).unwrap());
    eligibility
        .verdicts(&view, [192, 0, 2, 1].into())
        .of("a")
        .ineligible
        .is_none()
}

#[test]
fn only_a_service_of_cilium_needs_no_local_endpoint() {
    for endpoints in [json!([{"addresses": ["192.192.192.192"]}]), json!(null)] {
        for labels in [
            json!({"io.cilium.gateway/owning-gateway": "web"}),
            json!({"cilium.io/ingress": "true"}),
        ] {
            assert!(is_announced(&labels, "Local", &endpoints));
            assert!(is_announced(&labels, "Cluster", &endpoints));
        }
        let ordinary = json!({"gateway.networking.k8s.io/gateway-name": "web"});
        assert!(!is_announced(&ordinary, "Local", &endpoints));
    }
}
