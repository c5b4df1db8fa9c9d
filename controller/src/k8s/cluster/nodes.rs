//! The controller's only watch of Nodes. Allocation, failed nodes and the API server's address share it.

use std::collections::BTreeMap;

use ferrolb_core::announcement::MAX_NETWORKS;
use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;
use ferrolb_core::range::address;
use ferrolb_runtime::kube::objects::Node;
use ferrolb_runtime::kube::{LastAnswer, Relister, Selection, WatchOptions, watch_with};
use ferrolb_runtime::tasks::Tasks;
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::service_cidrs::ranges;
use crate::k8s::input::{Input, Sinks};
use crate::reconcile::{ClusterChange, NodeView};

/// All Nodes by name; empty before the first list.
pub type Nodes = BTreeMap<NodeName, NodeView>;

/// The Nodes as last watched.
#[derive(Debug, Clone)]
pub struct NodeStore {
    nodes: watch::Receiver<Nodes>,
    relister: Relister,
}

impl NodeStore {
    /// Starts the watch that fills the store.
    pub fn spawn(
        client: Client,
        answer: LastAnswer,
        tasks: &mut Tasks,
        cancel: &CancellationToken,
    ) -> Self {
        let (sender, nodes) = watch::channel(Nodes::new());
        let store = move |change: Change<(NodeName, NodeView)>| {
            sender.send_if_modified(|nodes| match change.by_name() {
                Change::Apply((name, node)) => nodes.insert(name, node.clone()) != Some(node),
                Change::Delete(name) => nodes.remove(&name).is_some(),
                Change::Reset(all) => std::mem::replace(nodes, Nodes::from_iter(all)) != *nodes,
            });
            std::future::ready(())
        };
        let mut relister = Relister::default();
        let options = WatchOptions {
            relists: Some(relister.subscribe()),
            ..WatchOptions::default()
        };
        let view = |object: Node| Some((object.name_any(), node(object)));
        let api = Api::all(client);
        let all = Selection::all();
        let watching = watch_with(options, api, all, answer, view, store);
        tasks.spawn_until("Nodes", cancel, watching);
        Self { nodes, relister }
    }

    /// The receiver sees a change only if a Node's view changes.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Nodes> {
        self.nodes.clone()
    }

    /// Gives a new leader's engine a fresh list, and then every change, until dropped.
    pub(in crate::k8s) async fn feed(mut self, sinks: Sinks) {
        let send = |change| sinks.input(Input::Cluster(ClusterChange::Nodes(change)));
        self.relister.relist().await;
        let mut known = self.nodes.borrow_and_update().clone();
        send(Change::Reset(known.values().cloned().collect())).await;
        while self.nodes.changed().await.is_ok() {
            let mut before = std::mem::replace(&mut known, self.nodes.borrow_and_update().clone());
            for (name, node) in &known {
                if before.remove(name).as_ref() != Some(node) {
                    send(Change::Apply(node.clone())).await;
                }
            }
            for name in before.into_keys() {
                send(Change::Delete(name)).await;
            }
        }
        // The watch ends only at shutdown, which is no error.
        std::future::pending().await
    }
}

/// Reads a Node. An address that cannot be read reserves nothing.
fn node(object: Node) -> NodeView {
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
