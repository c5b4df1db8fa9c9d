//! Where the pods behind one IP run. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_core::key::NodeName;
use ferrolb_core::stay::Stay;

use super::{Eligibility, Endpoint, NodeView, PodSet, Pods, ServiceView, Transport};

/// The owner's state about clients that forwarding cannot keep in a move, from the least to the most.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sessions {
    #[default]
    None,
    /// The pod that kube-proxy has chosen for each client.
    Affinity,
    /// The pod of each UDP or SCTP session, and the source address that the pod sees.
    Udp,
}

/// The pods of all Services on one IP.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Placement {
    /// Sorted: the Nodes with ready pods, each with its number of Services that have one.
    ready: Box<[(Endpoint, u16)]>,
    /// The node of all serving pods, if they share one.
    only_node: Option<Endpoint>,
    pub pods: Pods,
    pub sessions: Sessions,
    /// One of several Services has no serving pod, as in the middle of its rollout.
    pub is_incomplete: bool,
    /// Why the IP does not follow these pods.
    pub exemption: Option<Stay>,
}

impl Placement {
    /// The number of Services that have a ready pod on `node`.
    #[must_use]
    pub fn services_on(&self, node: &str) -> u16 {
        let wanted = Endpoint::new(Some(node), false);
        let found = self.ready.binary_search_by_key(&wanted, |(node, _)| *node);
        found.map_or(0, |index| self.ready[index].1)
    }

    #[must_use]
    pub fn has_ready_pod(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Whether pods serve on `node`, and nowhere else.
    #[must_use]
    pub fn is_only_on(&self, node: &str) -> bool {
        self.only_node == Some(Endpoint::new(Some(node), false))
    }
}

impl Eligibility {
    /// None if no node serves the IP better than another eligible node does: the IP is spread, or no Service on it
    /// has policy `Cluster` and pods of its own.
    #[must_use]
    pub fn placement(&self, ip: IpAddr) -> Option<Placement> {
        let services = || self.services_of(ip);
        if services().all(|service| service.local)
            || services().any(|service| service.spread || service.is_served_by_cilium())
        {
            return None;
        }
        let mut placement = Placement::default();
        // A tenant can write endpoints on nodes that do not exist. Each Node has its count, and the last Service in it.
        let nodes = self
            .nodes
            .keys()
            .map(|name| Endpoint::new(Some(name), false));
        let mut counts = BTreeMap::from_iter(nodes.map(|node| (node, (0_u16, None))));
        for (index, service) in services().enumerate() {
            placement.sessions = placement.sessions.max(match service.transport {
                Transport::Tcp if service.affinity => Sessions::Affinity,
                Transport::Tcp => Sessions::None,
                Transport::Udp | Transport::Mixed => Sessions::Udp,
            });
            let pods = self.slices(service, ip).map(|slice| slice.pods);
            let pods = pods.fold(Pods::default(), Pods::union);
            placement.pods = placement.pods.union(pods);
            placement.is_incomplete |= pods.serving == PodSet::Empty && self.is_shared(ip);
            placement.exemption = placement.exemption.or(service.exemption(pods, &self.nodes));
            for endpoint in self.endpoints(service, ip) {
                if let Some((count, last)) = counts.get_mut(endpoint)
                    && last.replace(index) != Some(index)
                {
                    *count = count.saturating_add(1);
                }
            }
        }
        let counts = counts.into_iter().map(|(node, (count, _))| (node, count));
        placement.ready = counts.filter(|(_, count)| *count > 0).collect();
        let endpoints = services().flat_map(|service| self.endpoints(service, ip));
        let mut nodes = endpoints.map(|endpoint| endpoint.ready());
        placement.only_node = nodes
            .next()
            .filter(|first| nodes.all(|node| node == *first));
        Some(placement)
    }
}

impl ServiceView {
    /// On its own node, a pod on the host network meets the client's address, which a host firewall may refuse.
    fn exemption(&self, pods: Pods, nodes: &BTreeMap<NodeName, NodeView>) -> Option<Stay> {
        let is_of_node = |ip| nodes.values().any(|node| node.addresses.contains(&ip));
        match self.follows_pods {
            Some(follows) => (!follows).then_some(Stay::OptedOut),
            None => pods
                .address
                .is_some_and(is_of_node)
                .then_some(Stay::HostNetwork),
        }
    }
}
