//! The objects of a LAN of speakers without kubelets. Pure.

use ferrolb_lab::plan::{self, Network};
use serde_json::{Value, json};

/// FerroLB's namespace.
pub(crate) const SYSTEM: &str = "ferrolb-system";

/// The pool of the Services.
pub(crate) const MANY: &str = "10.200.0.0/16";

/// The name of a member, counted from 1.
pub(crate) fn name(member: u8) -> String {
    format!("member-{member}")
}

/// The MAC address of a member.
pub(crate) fn mac(member: u8) -> String {
    Network::Lan.mac(plan::node_host(member + 1))
}

pub(crate) fn namespace() -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM}})
}

/// The configuration. The first pool is on no node's subnet, so any node may announce its
/// addresses; the lab's sample Services keep theirs in the second.
pub(crate) fn configuration() -> Value {
    let pools = format!(
        "pools:\n\
        - {{name: many, addresses: [{MANY}]}}\n\
        - {{name: lan, addresses: [10.77.0.240-10.77.0.250, fd77::f0-fd77::ff]}}\n"
    );
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "ferrolb", "namespace": SYSTEM},
        "data": {"config.yaml": pools},
    })
}

/// The status of each member's Node and pod.
pub(crate) fn statuses(count: u8) -> Value {
    list((1..=count).flat_map(|member| {
        let kinds = [("Node", node_status(member)), ("Pod", pod_status(member))];
        kinds.map(|(kind, status)| {
            let metadata = json!({"name": name(member), "namespace": SYSTEM});
            json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "status": status["status"]})
        })
    }))
}

/// The status of a member's Node, with the address at which the controller probes it.
pub(crate) fn node_status(member: u8) -> Value {
    let address = Network::Lan.v4(plan::node_host(member + 1));
    json!({"status": {"addresses": [{"type": "InternalIP", "address": address}]}})
}

/// A Node for each member, so that it may announce.
pub(crate) fn nodes(count: u8) -> Value {
    list((1..=count).map(|member| {
        json!({
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name(member)},
        })
    }))
}

/// A pod for each member, so that the others find it. The gate keeps it from being
/// scheduled.
pub(crate) fn pods(count: u8) -> Value {
    list((1..=count).map(|member| {
        json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name(member), "namespace": SYSTEM, "labels": {
                "app.kubernetes.io/name": "ferrolb",
                "app.kubernetes.io/component": "speaker",
            }},
            "spec": {
                "schedulingGates": [{"name": "ferrolb.local/runs-elsewhere"}],
                "containers": [{"name": "speaker", "image": "ferrolb.local/none"}],
            },
        })
    }))
}

/// The address in a member's pod.
pub(crate) fn pod_status(member: u8) -> Value {
    let ip = Network::Lan.v4(plan::node_host(member + 1));
    json!({"status": {"podIP": ip, "podIPs": [{"ip": ip}]}})
}

fn list(items: impl Iterator<Item = Value>) -> Value {
    json!({"apiVersion": "v1", "kind": "List", "items": items.collect::<Vec<_>>()})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_begin_behind_the_one_node_of_the_lab() {
        assert_eq!(pod_status(1)["status"]["podIP"], "10.77.0.12");
    }
}
