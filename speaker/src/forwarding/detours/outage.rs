//! The silent nodes, and the Services whose clients may still be sent to those nodes. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_cluster::backends::{self, Backend};
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_eligibility::Endpoint;

use crate::forwarding::endpoint_index::{Entries, Entry};
use crate::layer2::liveness::silence::Silence;

/// How long a detour lasts after the EndpointSlices have dropped a silent node's endpoints. kube-proxy
/// needs up to 45 s to notice that its own API server has died.
pub(super) const PROXY_SYNC_TIME: Duration = Duration::from_secs(60);

/// How long after a node's failure a Service without a live endpoint still gets a detour for its next pod.
/// That detour deletes the unanswered flows to the former pod. Kubernetes replaces a pod after six minutes.
const REPLACEMENT: Duration = Duration::from_secs(15 * 60);

/// The nodes whose kernels do not reply.
pub(crate) type Unreachable<'a> = BTreeMap<&'a NodeName, LostNode>;

#[derive(Debug)]
pub(crate) struct LostNode {
    /// The node's own addresses.
    pub(super) addresses: Vec<IpAddr>,
    pub(super) silence: Silence,
}

#[derive(Debug)]
pub(super) struct Outage {
    grace: Duration,
    nodes: BTreeMap<Endpoint, SilentNode>,
    /// What an endpoint without `nodeName` has in place of a node.
    no_node: Endpoint,
    /// With most nodes silent, the network or this node is the likelier cause.
    is_majority: bool,
}

#[derive(Debug)]
struct SilentNode {
    name: NodeName,
    addresses: Vec<IpAddr>,
    since: Instant,
    silence: Silence,
}

impl Outage {
    pub(super) fn new(grace: Duration) -> Self {
        Self {
            grace,
            nodes: BTreeMap::new(),
            no_node: backends::node(None),
            is_majority: false,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.nodes.is_empty()
    }

    pub(super) const fn is_majority(&self) -> bool {
        self.is_majority
    }

    /// Returns whether the silent nodes have changed. Gossip forgets a dead node after ten minutes, but
    /// without an API server its endpoints stay ready for longer.
    pub(super) fn update(
        &mut self,
        members: &BTreeSet<&NodeName>,
        unreachable: Unreachable<'_>,
        has_endpoints: impl Fn(&NodeName) -> bool,
        now: Instant,
    ) -> bool {
        let before = self.nodes.len();
        self.nodes.retain(|_, node| {
            unreachable.contains_key(&node.name)
                || (!members.contains(&node.name) && has_endpoints(&node.name))
        });
        let mut has_changed = self.nodes.len() != before;
        for (name, lost) in unreachable {
            let key = backends::node(Some(name));
            let known = self.nodes.get(&key);
            has_changed |= known.is_none_or(|node| node.silence != lost.silence);
            let node = SilentNode {
                name: name.clone(),
                addresses: lost.addresses,
                since: known.map_or(now, |node| node.since),
                silence: lost.silence,
            };
            self.nodes.insert(key, node);
        }
        // A node that was cut off hears its peers again one by one, and must not take the last peer for dead.
        if self.is_majority {
            self.nodes.values_mut().for_each(|node| node.since = now);
        }
        let forgotten = self
            .nodes
            .values()
            .filter(|node| !members.contains(&node.name));
        self.is_majority = self.nodes.len() * 2 > 1 + members.len() + forgotten.count();
        has_changed
    }

    pub(super) fn is_lost(&self, backend: &Backend) -> bool {
        self.node_of(backend).is_some()
    }

    /// Whether the endpoint's node has been silent for long enough to take a client from its own pod.
    pub(super) fn is_long_lost(&self, backend: &Backend) -> bool {
        self.node_of(backend)
            .is_some_and(|node| node.silence >= Silence::Long)
    }

    pub(super) fn is_live(&self, backend: &Backend) -> bool {
        backend.is_ready && !self.is_lost(backend)
    }

    /// The endpoints whose node has been silent for the whole grace time.
    pub(super) fn dead(&self, entries: &Entries<'_>, now: Instant) -> BTreeSet<IpAddr> {
        let is_dead = |backend: &&Backend| {
            self.node_of(backend)
                .is_some_and(|node| node.silence >= Silence::Long && now >= node.since + self.grace)
        };
        let backends = entries.values().flat_map(|entry| entry.backends());
        backends.filter(is_dead).map(|backend| backend.ip).collect()
    }

    /// The endpoints of `default/kubernetes` name no node, but have a node's address.
    fn node_of(&self, backend: &Backend) -> Option<&SilentNode> {
        if backend.node == self.no_node {
            self.nodes
                .values()
                .find(|node| node.addresses.contains(&backend.ip))
        } else {
            self.nodes.get(&backend.node)
        }
    }
}

/// Until when the clients of each Service may be sent to each silent node.
#[derive(Debug, Default)]
pub(super) struct Affected(BTreeMap<Endpoint, BTreeMap<ObjectKey, Instant>>);

impl Affected {
    /// An endpoint that is not ready counts too, because the marks can be faster than our verdict.
    pub(super) fn update(&mut self, entries: &Entries<'_>, outage: &Outage, now: Instant) {
        for (key, entry) in entries
            .iter()
            .filter(|(_, entry)| entry.service.avoids_silent_nodes)
        {
            for backend in entry.backends() {
                let may_move =
                    |node: &&SilentNode| node.silence >= Silence::Long || !entry.service.is_sticky;
                let Some(node) = outage.node_of(backend).filter(may_move) else {
                    continue;
                };
                let until = if backend.is_ready { now } else { node.since } + PROXY_SYNC_TIME;
                let services = self.0.entry(backends::node(Some(&node.name))).or_default();
                let known = services.entry((*key).clone()).or_insert(until);
                *known = until.max(*known);
            }
        }
        self.0.retain(|node, services| {
            let Some(node) = outage.nodes.get(node) else {
                return false;
            };
            services.retain(|key, until| {
                let is_unserved =
                    |entry: &Entry<'_>| !entry.backends().any(|backend| outage.is_live(backend));
                if now < node.since + REPLACEMENT && entries.get(key).is_some_and(is_unserved) {
                    *until = now + PROXY_SYNC_TIME;
                }
                now < *until
            });
            !services.is_empty()
        });
    }

    pub(super) fn has_node(&self, name: &str) -> bool {
        self.0.contains_key(&backends::node(Some(name)))
    }

    pub(super) fn has_service(&self, key: &ObjectKey) -> bool {
        self.0.values().any(|services| services.contains_key(key))
    }

    /// The silent nodes that concern a Service, in the order of their names.
    pub(super) fn nodes_of(&self, key: &ObjectKey, outage: &Outage) -> Vec<NodeName> {
        let nodes = self
            .0
            .iter()
            .filter(|(_, services)| services.contains_key(key));
        let names = nodes.filter_map(|(node, _)| Some(outage.nodes.get(node)?.name.clone()));
        BTreeSet::from_iter(names).into_iter().collect()
    }
}
