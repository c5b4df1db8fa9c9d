//! The external addresses of both proxies, and the nodes that announce them.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use anyhow::Result;
use ferrolb_core::names::MARK_PODS;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::observe;
use serde_json::json;

use super::site::NAMESPACES;
use crate::client::apply;
use crate::requests::clients::wait_for_owner;
use crate::requests::workloads::{
    METALLB_CLASS, announced_by_metallb, configure, configure_pools, service,
};

/// An address of FerroLB's second pool, which can have another node than the first.
const SECOND: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 100);

pub(super) struct Addresses {
    ferrolb: [Ipv4Addr; 2],
    /// By the node that MetalLB's hash chooses.
    metallb: BTreeMap<u8, Ipv4Addr>,
}

impl Addresses {
    /// Must precede every fault, because MetalLB's choice depends on which of its speakers are present.
    pub(super) fn create(lab: &Lab) -> Result<Self> {
        let [ours, theirs] = NAMESPACES;
        configure(lab, None)?;
        let mut second = service(ours, "second", "traefik");
        second["spec"]["loadBalancerIP"] = json!(SECOND);
        apply(lab, &second)?;
        let expose = |number| {
            let name = format!("metallb-{number}");
            let mut service = service(theirs, &name, "traefik");
            service["metadata"]["annotations"] = json!({MARK_PODS: "false"});
            service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
            apply(lab, &service)?;
            Ok(observe::wait_for_ip(lab, theirs, &name)?)
        };
        Ok(Self {
            ferrolb: [observe::wait_for_ip(lab, ours, "traefik")?, SECOND],
            metallb: (1..=lab.nodes())
                .map(|node| Ok((node, announced_by_metallb(lab, node, expose)?)))
                .collect::<Result<_>>()?,
        })
    }

    /// Returns for each load balancer two addresses, which these two nodes announce.
    pub(super) fn announce_from(&self, lab: &Lab, nodes: [u8; 2]) -> Result<[[Ipv4Addr; 2]; 2]> {
        let all = [self.ferrolb, nodes.map(|node| self.metallb[&node])];
        configure_pools(lab, nodes.map(Some))?;
        for ips in all {
            for (ip, node) in ips.into_iter().zip(nodes) {
                wait_for_owner(lab, node, ip)?;
            }
        }
        configure(lab, None)?;
        Ok(all)
    }
}
