//! Chooses the node for each port of a `Local` Service that shares its address with other pods. The owner may have no pod
//! of that Service, and then passes the port's packets on with the client's address. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_cluster::backends::{NodeId, TrafficPolicy};
use ferrolb_core::forwarding::{PassedPort, Protocol, ServicePort};
use ferrolb_core::key::{NodeName, ObjectKey};

use super::endpoint_index::{EndpointIndex, endpoints};
use super::proxy_lag::PATIENCE;
use crate::layer2::election::rank;

/// kube-proxy drops the packets for a new pod until its next sync.
const PROXY_LAG: Duration = Duration::from_secs(1);

/// Whether a node can take packets, from the worst to the best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Reach {
    Absent,
    /// The node shuts down or has just booted, so its pods may not serve.
    Doubtful,
    Present,
}

#[derive(Debug, Default)]
pub(crate) struct SharedPorts {
    /// The Services with the annotation, and the version of the Services in which we found them.
    services: (Option<u64>, Vec<ObjectKey>),
    /// The index's count of changes at the last plan.
    planned: u64,
    /// Since when each node has had a pod for each port.
    arrivals: BTreeMap<(ServicePort, NodeName), Instant>,
    /// The addresses with a port whose pod has come to this node so recently that a busy kube-proxy may lack it.
    pub(super) with_new_pod: BTreeSet<IpAddr>,
    /// The Service and the node of each port, even if that is this node.
    chosen: BTreeMap<ServicePort, (ObjectKey, NodeName)>,
    /// For each address, a hash of all that any node's choice depends on.
    pub(super) candidates: BTreeMap<IpAddr, u64>,
    /// The addresses whose ports have changed, until the reports take them.
    pub(crate) unreported: BTreeSet<IpAddr>,
}

impl SharedPorts {
    pub(super) fn is_stale(&self, index: &EndpointIndex) -> bool {
        self.services.0 != index.services_version()
            || (!self.services.1.is_empty() && self.planned != index.changes())
    }

    /// Plans for node `me`, and returns the addresses whose ports have changed. `nodes` has the nodes that can serve the
    /// packets to an address.
    pub(super) fn plan<'a>(
        &mut self,
        me: &str,
        index: &EndpointIndex,
        nodes: impl Fn(IpAddr) -> Vec<(&'a NodeName, Reach)>,
        now: Instant,
    ) -> BTreeSet<IpAddr> {
        self.follow(index);
        let (before, arrivals) = (
            std::mem::take(&mut self.chosen),
            std::mem::take(&mut self.arrivals),
        );
        let mut hashers = BTreeMap::<IpAddr, DefaultHasher>::new();
        for service in self.services.1.iter().filter_map(|key| index.service(key)) {
            let slices = index.slices_of(&service.key);
            for (port, named) in index.ports(service) {
                let serving =
                    endpoints(slices.iter().copied(), port, &named.name).map(|(_, pod)| pod);
                let serving = Vec::from_iter(
                    serving.filter(|pod| pod.is_ready || (pod.is_serving && pod.is_terminating)),
                );
                // Sessions keep their pod only if every owner chooses the same node, and goes on doing so.
                let has_sessions = port.protocol == Protocol::Udp || service.is_sticky;
                let former = before.get(&port).map(|(_, node)| node.as_str());
                let favourite = if has_sessions { former } else { Some(me) };
                let (ip, mut best) = (port.address.ip(), None);
                for (node, reach) in nodes(ip) {
                    let id = NodeId::new(Some(node));
                    let pods = serving.iter().filter(|pod| pod.node == id);
                    let Some(is_ready) = pods.map(|pod| pod.is_ready).max() else {
                        continue;
                    };
                    let since = *arrivals.get(&(port, node.clone())).unwrap_or(&now);
                    self.arrivals.insert((port, node.clone()), since);
                    let health = (reach, now >= since + PROXY_LAG, is_ready);
                    (port.address, node, health).hash(hashers.entry(ip).or_default());
                    best = best.max(Some((
                        health,
                        favourite == Some(node),
                        rank(ip, node),
                        node,
                    )));
                }
                self.chosen
                    .extend(best.map(|(.., node)| (port, (service.key.clone(), node.clone()))));
            }
        }
        let here = (self.arrivals.iter())
            .filter(|((_, node), since)| node == me && now < **since + PATIENCE);
        self.with_new_pod = here.map(|((port, _), _)| port.address.ip()).collect();
        let hashes = hashers
            .into_iter()
            .map(|(ip, hasher)| (ip, hasher.finish()));
        self.changes(&before, hashes.collect())
    }

    fn changes(
        &mut self,
        before: &BTreeMap<ServicePort, (ObjectKey, NodeName)>,
        candidates: BTreeMap<IpAddr, u64>,
    ) -> BTreeSet<IpAddr> {
        let ports = before.keys().chain(self.chosen.keys());
        let changed = ports.filter(|port| before.get(port) != self.chosen.get(port));
        let mut changed = BTreeSet::from_iter(changed.map(|port| port.address.ip()));
        self.unreported.extend(&changed);
        let others = candidates
            .iter()
            .filter(|(ip, hash)| self.candidates.get(ip) != Some(hash));
        changed.extend(others.map(|(ip, _)| ip));
        self.candidates = candidates;
        changed
    }

    fn follow(&mut self, index: &EndpointIndex) {
        if self.services.0 != index.services_version() {
            let sharing = index
                .services()
                .filter(|service| service.policy == TrafficPolicy::LocalShared);
            self.services = (
                index.services_version(),
                sharing.map(|service| service.key.clone()).collect(),
            );
        }
        self.planned = index.changes();
    }

    /// The addresses that have such ports.
    pub(super) fn ips(&self) -> impl Iterator<Item = IpAddr> {
        self.chosen.keys().map(|port| port.address.ip())
    }

    /// The ports of an address that node `me` passes on.
    pub(super) fn passed(&self, ip: IpAddr, me: &str) -> Vec<PassedPort> {
        let elsewhere = self.of(ip).filter(|(_, (_, node))| node != me);
        elsewhere
            .map(|(&port, (_, node))| PassedPort {
                port,
                node: node.clone(),
            })
            .collect()
    }

    /// Whether a Service's packets find a node with its pod.
    pub(crate) fn leads_to(&self, service: &ObjectKey, ip: IpAddr) -> bool {
        self.of(ip).any(|(_, (key, _))| key == service)
    }

    fn of(&self, ip: IpAddr) -> impl Iterator<Item = (&ServicePort, &(ObjectKey, NodeName))> {
        let first = ServicePort {
            address: (ip, 0).into(),
            protocol: Protocol::Tcp,
        };
        self.chosen
            .range(first..)
            .take_while(move |(port, _)| port.address.ip() == ip)
    }
}

#[cfg(test)]
mod tests;
