//! The verdict about each node for one IP of one Service. Pure.

use std::collections::BTreeMap;

use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::{NodeName, ObjectKey};

use super::{Endpoint, NodeFilter, NodeView, ServiceView};

/// Whether one node may serve the IP.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeEligibility {
    /// Why the node may not serve the IP; none if it may.
    pub ineligible: Option<Ineligible>,
    /// The policy is `Local`, and all endpoints on the node are terminating.
    pub is_terminating: bool,
    /// The node has no ready endpoint that it may use, whatever else keeps it from serving.
    pub lacks_endpoint: bool,
}

/// Judges nodes for one IP of one Service.
#[derive(Debug)]
pub struct Verdicts<'a> {
    nodes: &'a BTreeMap<NodeName, NodeView>,
    filter: &'a NodeFilter,
    service: ObjectKey,
    policy: Policy,
}

/// The endpoints, as far as `externalTrafficPolicy` makes them matter.
#[derive(Debug)]
enum Policy {
    /// The best endpoint anywhere.
    Cluster(Served),
    /// The best endpoint on each Node, by the Node's hash.
    Local(BTreeMap<Endpoint, Served>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Served {
    No,
    Terminating,
    Yes,
}

impl<'a> Verdicts<'a> {
    pub(super) fn new<'e>(
        nodes: &'a BTreeMap<NodeName, NodeView>,
        filter: &'a NodeFilter,
        service: &ServiceView,
        mut endpoints: impl Iterator<Item = &'e Endpoint>,
    ) -> Self {
        let policy = if service.is_served_by_cilium() {
            Policy::Cluster(Served::Yes)
        } else if service.local {
            Policy::Local(by_node(nodes, endpoints))
        } else {
            Policy::Cluster(endpoints.next().map_or(Served::No, |_| Served::Yes))
        };
        Self {
            nodes,
            filter,
            service: service.key.clone(),
            policy,
        }
    }

    /// The verdict about the node with this name.
    #[must_use]
    pub fn of(&self, name: &str) -> NodeEligibility {
        let served = match &self.policy {
            Policy::Cluster(served) => Some(served),
            Policy::Local(by_node) => by_node.get(&Endpoint::new(Some(name), false)),
        };
        let served = served.copied().unwrap_or(Served::No);
        let node = self.nodes.get(name);
        let check = |node| self.filter.check_for(node, Some(&self.service));
        let ineligible = match node.map_or(Some(Ineligible::NoNode), check) {
            // A node that is about to go can bridge the time only if it has an endpoint to use.
            None | Some(Ineligible::Draining { .. } | Ineligible::ShuttingDown)
                if served == Served::No =>
            {
                Some(Ineligible::NoEndpoint)
            }
            of_node => of_node,
        };
        NodeEligibility {
            ineligible,
            is_terminating: served == Served::Terminating,
            lacks_endpoint: served != Served::Yes,
        }
    }
}

/// A tenant can write a million endpoints on nodes that do not exist, so only Nodes get an entry.
fn by_node<'e>(
    nodes: &BTreeMap<NodeName, NodeView>,
    endpoints: impl Iterator<Item = &'e Endpoint>,
) -> BTreeMap<Endpoint, Served> {
    let hashes = nodes.keys().map(|name| Endpoint::new(Some(name), false));
    let mut by_node: BTreeMap<Endpoint, Served> =
        hashes.map(|endpoint| (endpoint, Served::No)).collect();
    for endpoint in endpoints {
        if let Some(best) = by_node.get_mut(&endpoint.ready()) {
            *best = (*best).max(if endpoint.is_terminating() {
                Served::Terminating
            } else {
                Served::Yes
            });
        }
    }
    by_node
}
