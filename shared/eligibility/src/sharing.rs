//! `Local` Services that share an address although they select different pods. Pure.

use std::net::IpAddr;

use super::{Eligibility, Endpoint, ServiceView};

impl Eligibility {
    /// Whether such a Service has pods, but none on `node`, so that its clients get no answer there.
    #[must_use]
    pub fn is_left_out(&self, service: &ServiceView, ip: IpAddr, node: &str) -> bool {
        let wanted = Endpoint::new(Some(node), false);
        let mut endpoints = self.endpoints(service, ip).peekable();
        service.local
            && service.shares_with_other_pods
            && endpoints.peek().is_some()
            && endpoints.all(|endpoint| endpoint.ready() != wanted)
    }

    /// Whether `node` leaves out as few Services of an IP as any node. Among equals, all nodes choose the same
    /// Services, because a router cannot tell them apart.
    #[must_use]
    pub fn is_common_node(&self, ip: IpAddr, node: &str) -> bool {
        let left_out = |node: &str| {
            let services = self.services_of(ip);
            let each = Vec::from_iter(services.map(|service| self.is_left_out(service, ip, node)));
            (
                each.iter().filter(|is_left_out| **is_left_out).count(),
                each,
            )
        };
        let own = left_out(node);
        own.0 == 0 || self.nodes.keys().all(|other| own <= left_out(other))
    }
}
