//! A proxy and a site, with one address of each traffic policy.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use anyhow::Result;
use ferrolb_lab::demo::ingress::example;
use ferrolb_lab::files;
use ferrolb_lab::lab::Lab;

use crate::ingress::site::{self, Balancer, CHAT_MANIFEST};
use crate::requests::clients::announce_from;
use crate::requests::workloads::announced_by_metallb;

const POLICIES: [&str; 2] = ["Cluster", "Local"];
/// For each policy, FerroLB's address, and the last byte of the first address that MetalLB may get.
const OURS: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 77, 0, 100), Ipv4Addr::new(10, 77, 0, 101)];
const THEIRS: [u8; 2] = [128, 144];

/// One of the addresses that clients use.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entrance {
    pub(super) balancer: Balancer,
    pub(super) policy: &'static str,
    pub(super) ip: Ipv4Addr,
}

/// Deploys the Ingress bench's proxy and chat, with Deployments in place of their DaemonSets.
pub(super) fn deploy(lab: &Lab, balancer: Balancer) -> Result<()> {
    let manifests = [
        &proxy()?,
        &without_pods(CHAT_MANIFEST),
        include_str!("site.yaml"),
    ]
    .join("---\n");
    balancer.deploy(lab, &["traefik", "visitors"], || {
        site::apply(lab, &manifests)
    })?;
    super::pods::wait_for_deployments(lab)
}

/// The manifest of Traefik, without a Service.
pub(crate) fn proxy() -> Result<String> {
    let rights = without_pods(&files::read(&example("proxy.yaml"))?);
    Ok(format!("{rights}---\n{}", include_str!("proxy.yaml")))
}

fn without_pods(manifest: &str) -> String {
    let objects = manifest
        .split("---\n")
        .filter(|text| !text.contains("kind: DaemonSet") && !text.contains("type: LoadBalancer"));
    Vec::from_iter(objects).join("---\n")
}

/// For each node, an address of each policy. MetalLB's hash must prefer the node to all others.
pub(super) struct Addresses(Balancer, BTreeMap<u8, [Ipv4Addr; 2]>);

impl Addresses {
    pub(super) fn find(lab: &Lab, balancer: Balancer) -> Result<Self> {
        let search = |node, policy: usize| match balancer {
            Balancer::FerroLB => Ok(OURS[policy]),
            Balancer::MetalLB => announced_by_metallb(lab, node, |number| {
                let ip = Ipv4Addr::new(10, 77, 0, THEIRS[policy] + number);
                balancer.expose(lab, POLICIES[0], POLICIES[0], Some(ip))
            }),
        };
        let both = |node| Ok((node, [search(node, 0)?, search(node, 1)?]));
        Ok(Self(
            balancer,
            (1..=lab.nodes()).map(both).collect::<Result<_>>()?,
        ))
    }

    /// Makes a node that has a pod of the proxy announce both Services.
    pub(super) fn announce_from(&self, lab: &Lab, node: u8) -> Result<Vec<Entrance>> {
        let (balancer, ips) = (self.0, self.1[&node]);
        let mut entrances = Vec::new();
        for (policy, ip) in POLICIES.into_iter().zip(ips) {
            balancer.expose(lab, policy, policy, Some(ip))?;
            entrances.push(Entrance {
                balancer,
                policy,
                ip,
            });
        }
        announce_from(lab, node, &ips)?;
        Ok(entrances)
    }
}
