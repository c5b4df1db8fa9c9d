//! The two ways to give the API server an address.

use serde_json::json;

use crate::chart::{refusal, rendered};
use crate::objects::Objects;
use crate::tools::kustomize;

#[test]
fn overlay_and_chart_render_the_same_objects() {
    let overlay = Objects::of(&kustomize("deploy/overlays/api-address"));
    let chart = rendered(&json!({"apiServer": {"address": "192.168.1.239", "extraPorts": null}}));
    assert_eq!(chart.difference(&overlay.like_the_chart()), [""; 0]);
}

#[test]
fn the_service_follows_family_ports_and_class() {
    let api = json!({"address": "fd00::99", "extraPorts": [9345]});
    let chart = rendered(&json!({"apiServer": api, "loadBalancerClass": "example.com/lan"}));
    let spec = &chart.get("Service ferrolb-system/ferrolb-api")["spec"];
    assert_eq!(
        json!([
            spec["ipFamilies"],
            spec["ports"][1]["port"],
            spec["loadBalancerClass"]
        ]),
        json!([["IPv6"], 9345, "example.com/lan"])
    );
}

#[test]
fn only_an_address_turns_the_option_on() {
    assert_eq!(rendered(&json!({"apiServer": null})), rendered(&json!({})));
    let refusal = refusal("apiServer.address=192.168.1.239/24");
    assert!(refusal.contains("address"), "{refusal}");
}

/// The first agent joins through the address, so the controller must run on the servers.
#[test]
fn the_controller_tolerates_the_taints_of_dedicated_servers() {
    let objects = Objects::of(&kustomize("deploy"));
    let controller = objects.get("Deployment ferrolb-system/ferrolb-controller");
    let tolerations = controller["spec"]["template"]["spec"]["tolerations"].as_array();
    for key in ["CriticalAddonsOnly", "node-role.kubernetes.io/etcd"] {
        let toleration = json!({"key": key, "operator": "Exists"});
        assert!(
            tolerations.expect("tolerations").contains(&toleration),
            "{key}"
        );
    }
}
