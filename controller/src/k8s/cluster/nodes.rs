//! The controller's only watch of Nodes. Allocation, failed nodes and the API server's address share it.

use std::collections::BTreeMap;

use ferrolb_api::objects::Node;
use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;
use ferrolb_runtime::kube::{LastAnswer, Relister, Selection, WatchOptions, watch_with};
use ferrolb_runtime::tasks::Tasks;
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::k8s::input::{Input, Sinks};
use ferrolb_allocation::reconcile::{ClusterChange, NodeView};
use ferrolb_allocation::view::nodes::node;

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
