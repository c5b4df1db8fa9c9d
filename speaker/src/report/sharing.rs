//! Finds the Services that get no answer although their shared address is announced. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_eligibility::{Eligibility, ServiceView};

/// Says whether this node passes a Service's ports on an address to a node with its pod.
pub type Passes<'a> = &'a dyn Fn(&ServiceView, IpAddr) -> bool;

/// What the owner of an address knows.
pub struct Owner<'a> {
    pub node: &'a str,
    pub eligibility: &'a Eligibility,
    pub is_dead: &'a dyn Fn(&str) -> bool,
    pub passes: Passes<'a>,
}

impl Owner<'_> {
    /// Why the Service gets no answer at a shared address. The reason is the same as on an address of its own, if possible.
    #[must_use]
    pub fn leaves_out(&self, service: &ServiceView, ip: IpAddr) -> Option<Unannounced> {
        if !self.eligibility.is_shared(ip) || service.is_served_by_cilium() {
            return None;
        }
        let nodes = self.eligibility.nodes_with_pods(service, ip)?;
        let here = |why| [(self.node.to_owned(), why)].into();
        let why: BTreeMap<_, _> = if nodes.is_empty() {
            here(Ineligible::NoEndpoint)
        } else if nodes.iter().all(|node| (self.is_dead)(node)) {
            nodes
                .into_iter()
                .map(|node| (node.clone(), Ineligible::NoSpeaker))
                .collect()
        } else if service.local
            && nodes.iter().all(|node| *node != self.node)
            && !(self.passes)(service, ip)
        {
            here(Ineligible::NoCommonNode)
        } else {
            return None;
        };
        Some(Unannounced::new(&why))
    }
}
