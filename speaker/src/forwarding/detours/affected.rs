//! The Services whose clients may still be sent to an absent node. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_cluster::backends::NodeId;
use ferrolb_core::key::{NodeName, ObjectKey};

use super::outage::{AbsentNode, Outage};
use crate::forwarding::endpoint_index::{Entries, Entry};

/// How long a detour lasts after the EndpointSlices have dropped a silent node's endpoints. kube-proxy
/// needs up to 45 s to notice that its own API server has died.
pub(super) const PROXY_SYNC_TIME: Duration = Duration::from_secs(60);

/// How long after a node's failure a Service without a live endpoint still gets a detour for its next pod.
/// That detour deletes the unanswered flows to the former pod. Kubernetes replaces a pod after six minutes.
const REPLACEMENT: Duration = Duration::from_secs(15 * 60);

/// Until when the clients of each Service may be sent to each silent node.
#[derive(Debug, Default)]
pub(super) struct Affected(BTreeMap<NodeId, BTreeMap<ObjectKey, Instant>>);

impl Affected {
    /// An endpoint that is not ready counts too, because the marks can be faster than our verdict.
    pub(super) fn update(&mut self, entries: &Entries<'_>, outage: &Outage, now: Instant) {
        for (key, entry) in entries
            .iter()
            .filter(|(_, entry)| entry.service.avoids_silent_nodes())
        {
            for backend in entry.backends() {
                let may_move = |node: &&AbsentNode| node.is_long_lost() || !entry.service.is_sticky;
                let Some(node) = outage.node_of_lost(backend).filter(may_move) else {
                    continue;
                };
                let until = if backend.is_ready { now } else { node.since } + PROXY_SYNC_TIME;
                let services = self.0.entry(NodeId::new(Some(&node.name))).or_default();
                let known = services.entry((*key).clone()).or_insert(until);
                *known = until.max(*known);
            }
        }
        // kube-proxy may not know of a recent departure, and unanswered SYNs keep their former endpoint.
        for (_, pod) in outage.addresses.iter() {
            if let Some(node) = outage.node(pod.node).filter(|node| node.is_long_lost()) {
                let services = self.0.entry(pod.node).or_default();
                for key in pod
                    .former
                    .services()
                    .filter(|_| now < pod.left.min(node.since) + PROXY_SYNC_TIME)
                {
                    services
                        .entry(key.clone())
                        .or_insert(pod.left + PROXY_SYNC_TIME);
                }
            }
        }
        self.0.retain(|node, services| {
            let Some(node) = outage.node(*node) else {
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

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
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
        let names = nodes.filter_map(|(node, _)| Some(outage.node(*node)?.name.clone()));
        BTreeSet::from_iter(names).into_iter().collect()
    }
}
