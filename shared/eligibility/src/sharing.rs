//! Ranks the nodes for an address that several Services share. Layer 2, BGP and the forecast of a drain all use
//! this order. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_core::key::NodeName;

use super::{Eligibility, Endpoint, NodeView, ServiceView};

/// Which of an address's Services a node serves; the greatest is the best. Among equal counts all nodes prefer the same
/// Services, because a router cannot tell them apart.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Served {
    pub count: u16,
    each: Vec<bool>,
}

impl Eligibility {
    /// What each node serves by itself. `is_selected` says whether an advertisement of a Service selects a node.
    #[must_use]
    pub fn ranking(
        &self,
        ip: IpAddr,
        is_selected: impl Fn(&ServiceView, &NodeView) -> bool,
    ) -> BTreeMap<&NodeName, Served> {
        let mut ranking = BTreeMap::<_, Served>::new();
        for service in self.services_of(ip) {
            let verdicts = self.verdicts(service, ip);
            for (name, node) in &self.nodes {
                let serves = is_selected(service, node)
                    && verdicts
                        .of(name)
                        .ineligible
                        .is_none_or(|why| why.still_serves());
                let served = ranking.entry(name).or_default();
                served.count = served.count.saturating_add(serves.into());
                served.each.push(serves);
            }
        }
        ranking
    }

    /// Whether several Services have the address.
    #[must_use]
    pub fn is_shared(&self, ip: IpAddr) -> bool {
        self.services_of(ip).nth(1).is_some()
    }

    /// The nodes that have a serving pod of a Service; none if an endpoint is on no Node.
    #[must_use]
    pub fn nodes_with_pods(&self, service: &ServiceView, ip: IpAddr) -> Option<Vec<&NodeName>> {
        let nodes = self
            .nodes
            .keys()
            .map(|name| (Endpoint::new(Some(name), false), name));
        let nodes = BTreeMap::from_iter(nodes);
        let endpoints = self.endpoints(service, ip);
        endpoints
            .map(|endpoint| nodes.get(&endpoint.ready()).copied())
            .collect()
    }
}
