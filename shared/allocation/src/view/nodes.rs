//! Reads the addresses that a Node uses.

use ferrolb_api::objects::Node;
use ferrolb_core::announcement::MAX_NETWORKS;
use ferrolb_core::range::{IpRange, address};
use kube::ResourceExt;

use crate::reconcile::NodeView;

/// The ranges of a list; what cannot be read reserves nothing.
#[must_use]
pub fn ranges(texts: Option<Vec<String>>) -> Vec<IpRange> {
    let texts = texts.into_iter().flatten();
    texts.filter_map(|text| text.parse().ok()).collect()
}

/// Reads a Node. An address that cannot be read reserves nothing.
#[must_use]
pub fn node(object: Node) -> NodeView {
    let addresses = |types: &[&str]| {
        let all = object.status.addresses.iter().flatten();
        let chosen = all.filter(|entry| types.contains(&&*entry.type_));
        let ips = chosen.filter_map(|entry| address(&entry.address).ok());
        // No node can withhold whole pools.
        ips.take(MAX_NETWORKS).collect()
    };
    let mut conditions = object.status.conditions.iter().flatten();
    let taints = object.spec.taints.iter().flatten();
    let taints = taints.filter(|taint| taint.effect != "PreferNoSchedule");
    NodeView {
        name: object.name_any(),
        // `Unknown` once the node controller has lost contact with the kubelet.
        ready: conditions.any(|one| one.type_ == "Ready" && one.status == "True"),
        addresses: addresses(&["InternalIP", "ExternalIP"]),
        internal_ips: addresses(&["InternalIP"]),
        taints: taints.map(|taint| taint.key.clone()).collect(),
        pod_ranges: ranges(object.spec.pod_cidrs),
        boot: object.status.node_info.boot_id,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::node;

    #[test]
    fn only_a_condition_ready_that_is_true_makes_a_node_ready() {
        let ready = |status: &str| {
            let conditions = json!([
                {"type": "DiskPressure", "status": "True"},
                {"type": "Ready", "status": status},
            ]);
            let object = json!({"metadata": {"name": "n"}, "status": {"conditions": conditions}});
            node(serde_json::from_value(object).unwrap()).ready
        };
        assert!(ready("True"));
        assert!(!ready("False"));
        assert!(!ready("Unknown"));
        let fresh = json!({"metadata": {"name": "n"}});
        assert!(!node(serde_json::from_value(fresh).unwrap()).ready);
    }

    #[test]
    fn a_node_reserves_its_addresses_and_those_of_its_pods() {
        let object = json!({
            "metadata": {"name": "n"},
            "spec": {"podCIDRs": ["10.244.1.0/24", "fd01::/64"]},
            "status": {"addresses": [
                {"type": "InternalIP", "address": "10.0.0.5"},
                {"type": "ExternalIP", "address": "192.0.2.5"},
                {"type": "Hostname", "address": "10.0.0.9"},
                {"type": "InternalIP", "address": "nonsense"},
            ]},
        });
        let view = node(serde_json::from_value(object).unwrap());
        let addresses: Vec<_> = view.addresses.iter().map(ToString::to_string).collect();
        assert_eq!(addresses, ["10.0.0.5", "192.0.2.5"]);
        let pods: Vec<_> = view.pod_ranges.iter().map(ToString::to_string).collect();
        assert_eq!(pods, ["10.244.1.0/24", "fd01::/64"]);
    }

    #[test]
    fn a_node_cannot_withhold_a_pool_by_naming_all_its_addresses() {
        let named = |last| json!({"type": "InternalIP", "address": format!("10.0.0.{last}")});
        let all: Vec<_> = (0..=255).map(named).collect();
        let object = json!({"metadata": {"name": "n"}, "status": {"addresses": all}});
        let view = node(serde_json::from_value(object).unwrap());
        assert_eq!(view.addresses.len(), super::MAX_NETWORKS);
    }
}
