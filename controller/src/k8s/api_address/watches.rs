//! Watches what the endpoints of the API server's address depend on.

use std::collections::BTreeMap;
use std::future::{Ready, ready};
use std::net::IpAddr;

use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;
use ferrolb_core::names::API_SERVICE;
use ferrolb_runtime::kube::{self as runtime, LastAnswers, Selection};
use k8s_openapi::api::core::v1::Service;
use kube::{Api, Client};
use tokio::sync::watch;

use super::objects::{Advertised, Slice};
use crate::k8s::nodes;
use crate::reconcile::NodeView;

/// The objects as last seen.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) service: Option<Service>,
    pub(super) advertised: Option<Advertised>,
    /// None before the first list.
    pub(super) slice: Option<Slice>,
    /// The addresses of each node; empty before the first list.
    pub(super) nodes: BTreeMap<NodeName, Vec<IpAddr>>,
}

/// Keeps `seen` up to date until dropped.
pub(super) async fn run(
    client: &Client,
    namespace: &str,
    answers: &LastAnswers,
    seen: watch::Sender<Seen>,
) {
    let named = |name: &str| Selection::all().fields(&format!("metadata.name={name}"));
    tokio::join!(
        runtime::watch(
            Api::namespaced(client.clone(), namespace),
            named(API_SERVICE),
            answers.of("API address Service"),
            Some,
            |change| update(&seen, |seen| seen.service = change.single()),
        ),
        runtime::watch(
            Api::namespaced(client.clone(), namespace),
            named(API_SERVICE),
            answers.of("API address endpoints"),
            |slice| Some(Slice::read(slice)),
            |change| update(&seen, |seen| seen.slice_changed(change)),
        ),
        runtime::watch(
            Api::namespaced(client.clone(), "default"),
            named("kubernetes"),
            answers.of("API servers"),
            Advertised::read,
            |change| update(&seen, |seen| seen.advertised = change.single()),
        ),
        runtime::watch(
            Api::all(client.clone()),
            Selection::all(),
            answers.of("API server nodes"),
            |node| Some(nodes::node(node)),
            |change| update(&seen, |seen| seen.nodes_changed(change)),
        ),
    );
}

fn update(seen: &watch::Sender<Seen>, change: impl FnOnce(&mut Seen)) -> Ready<()> {
    seen.send_modify(change);
    ready(())
}

impl Seen {
    fn slice_changed(&mut self, change: Change<Slice>) {
        self.slice = Some(change.single().unwrap_or_default());
    }

    fn nodes_changed(&mut self, change: Change<NodeView>) {
        let entry = |node: NodeView| (node.name, node.addresses);
        match change.by_name() {
            Change::Apply(node) => self.nodes.extend([entry(node)]),
            Change::Delete(name) => drop(self.nodes.remove(&name)),
            Change::Reset(all) => self.nodes = all.into_iter().map(entry).collect(),
        }
    }
}
