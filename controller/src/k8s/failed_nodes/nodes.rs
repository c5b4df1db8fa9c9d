//! Watches the Nodes, so that a probe needs no request to the API server.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::change::Change;
use ferrolb_core::key::NodeName;
use ferrolb_core::range::address;
use ferrolb_runtime::kube::objects::Node;
use ferrolb_runtime::kube::{self as runtime, LastAnswers, Selection};
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;

/// The most addresses of one node that are probed.
const MAX_ADDRESSES: usize = 4;

/// All nodes by name.
pub(super) type Hosts = BTreeMap<NodeName, Host>;

/// What the probe and the spreading of replicas need of a Node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Host {
    /// The InternalIPs. An ExternalIP may belong to a NAT router, which replies for a dead node too.
    pub(super) addresses: Vec<IpAddr>,
    pub(super) is_ready: bool,
    /// The keys of the taints that keep pods away.
    pub(super) taints: BTreeSet<String>,
}

/// Keeps `hosts` up to date until dropped.
pub(super) async fn watch(client: Client, answers: &LastAnswers, hosts: watch::Sender<Hosts>) {
    let view = |node: Node| Some((node.name_any(), host(node)));
    let store = |change: Change<(NodeName, Host)>| {
        hosts.send_if_modified(|hosts| match change.by_name() {
            Change::Apply((name, host)) => hosts.insert(name, host.clone()) != Some(host),
            Change::Delete(name) => hosts.remove(&name).is_some(),
            Change::Reset(all) => std::mem::replace(hosts, all.into_iter().collect()) != *hosts,
        });
        std::future::ready(())
    };
    let answer = answers.of("node addresses");
    runtime::watch(Api::all(client), Selection::all(), answer, view, store).await;
}

fn host(node: Node) -> Host {
    let addresses = node.status.addresses.iter().flatten();
    let internal = addresses.filter(|entry| entry.type_ == "InternalIP");
    let internal = internal.filter_map(|entry| address(&entry.address).ok());
    let mut conditions = node.status.conditions.iter().flatten();
    let taints = node.spec.taints.into_iter().flatten();
    let taints = taints.filter(|taint| taint.effect != "PreferNoSchedule");
    Host {
        addresses: internal.take(MAX_ADDRESSES).collect(),
        is_ready: conditions
            .any(|condition| condition.type_ == "Ready" && condition.status == "True"),
        taints: taints.map(|taint| taint.key).collect(),
    }
}
