//! The external addresses of the proxy, and the nodes that announce them.

use std::net::Ipv4Addr;

use anyhow::Result;
use ferrolb_lab::lab::Lab;

use super::site::Balancer;
use crate::requests::clients::wait_for_owner;
use crate::requests::workloads::{announced_by_metallb, configure, configure_pools};

/// An address of FerroLB's second pool, which can have another node than the first.
const SECOND: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 100);

/// An address of each policy for the failing node, and an address for the healthy node.
pub(super) struct Addresses {
    pub(super) nodes: [u8; 2],
    pub(super) ips: [Ipv4Addr; 3],
}

impl Addresses {
    /// Must precede every fault, because MetalLB's choice depends on which of its speakers are present.
    pub(super) fn create(lab: &Lab, balancer: Balancer, failing: u8) -> Result<Self> {
        let healthy = failing % lab.nodes() + 1;
        let find = |name, policy, node, ip| match balancer {
            Balancer::FerroLB => balancer.expose(lab, name, policy, ip),
            Balancer::MetalLB => announced_by_metallb(lab, node, |number| {
                balancer.expose(lab, &format!("{policy}-{number}"), policy, None)
            }),
        };
        let ips = [
            find("first", "Cluster", failing, None)?,
            find("local", "Local", failing, None)?,
            find("second", "Cluster", healthy, Some(SECOND))?,
        ];
        Ok(Self {
            nodes: [failing, healthy],
            ips,
        })
    }

    pub(super) fn announce(&self, lab: &Lab) -> Result<()> {
        configure_pools(lab, self.nodes.map(Some))?;
        for (ip, index) in self.ips.into_iter().zip([0, 0, 1]) {
            wait_for_owner(lab, self.nodes[index], ip)?;
        }
        configure(lab, None)
    }
}
