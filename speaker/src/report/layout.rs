//! Host layouts in which clients may not reach an IP although this node answers for it. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::ineligible::Ineligible;

use super::serving::Obstacle;
use crate::layer2::agent::AgentState;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::targets::has_network;

/// This node's links, and the links of its peers.
#[derive(Debug)]
pub struct Layout<'a> {
    pub node: &'a str,
    pub state: AgentState<'a>,
    /// The links on which the reverse path filter drops the packets of IPv4 clients.
    pub dropping: BTreeSet<u32>,
}

impl Layout<'_> {
    /// What keeps every client from an IP that this node answers for.
    #[must_use]
    pub fn obstacle(&self, ip: IpAddr) -> Option<Obstacle> {
        let is_filtered = self.links(ip).map(|link| self.drops(link, ip)).min()?;
        is_filtered.then_some(Obstacle::Lasting(Ineligible::ReversePathFilter))
    }

    /// The reason and the text of an Event, if some clients may not reach the IP.
    #[must_use]
    pub fn warning(&self, ip: IpAddr) -> Option<(&'static str, String)> {
        let node = self.node;
        if let Some(link) = self.links(ip).find(|link| self.drops(link, ip)) {
            let name = &link.name;
            let fix = Ineligible::ReversePathFilter.next_step();
            let note = format!(
                "The reverse path filter of node {node} drops packets for {ip} that arrive on {name}. \
                 {fix}. If {name} has no clients, leave it out of `interfaces` in an L2Advertisement"
            );
            return Some(("ReversePathFilter", note));
        }
        let (other, name) = self.missing_link(ip)?;
        let note = format!(
            "No node has an address in the subnet of {ip}, and node {node} lacks the interface {name} \
             of node {other}. Name the clients' interface in `interfaces` of an L2Advertisement"
        );
        Some(("InterfacesDiffer", note))
    }

    /// A peer's link without an address, such as a VLAN, that may be the only way to the clients.
    fn missing_link(&self, ip: IpAddr) -> Option<(&str, &str)> {
        if self.links(ip).map(|link| link.is_on_subnet_of(ip)).max()? {
            return None;
        }
        let candidates = self.state.candidates;
        let mut nodes = candidates.desired().get(&ip)?.nodes.iter();
        nodes.find_map(|(node, policy)| {
            let mut links = candidates.lan().links.get(node)?.iter();
            let missing = links.find(|link| {
                let is_permitted =
                    policy.interfaces.allow(&link.name) && !policy.interfaces.name(&link.name);
                is_permitted
                    && !has_network(link)
                    && self.links(ip).all(|own| own.name != link.name)
            })?;
            (node != self.node).then_some((node.as_str(), missing.name.as_str()))
        })
    }

    fn links(&self, ip: IpAddr) -> impl Iterator<Item = &LanLink> {
        let used = self.state.answering.get(&ip);
        self.state
            .links
            .iter()
            .filter(move |link| used.is_some_and(|indices| indices.contains(&link.index)))
    }

    fn drops(&self, link: &LanLink, ip: IpAddr) -> bool {
        ip.is_ipv4() && self.dropping.contains(&link.index)
    }
}
