//! A proxy and a site for each load balancer, with one address of each traffic policy.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use anyhow::Result;
use ferrolb_core::names::MARK_PODS;
use ferrolb_lab::demo::ingress::example;
use ferrolb_lab::files;
use ferrolb_lab::lab::Lab;
use serde_json::json;

use super::pods::PROXY;
use crate::client::apply;
use crate::ingress::site::{self, CHAT_MANIFEST, NAMESPACES};
use crate::requests::clients::announce_from;
use crate::requests::workloads::{METALLB_CLASS, announced_by_metallb, service};
use crate::testbed::DEMO;

const POLICIES: [&str; 2] = ["Cluster", "Local"];
/// For each policy, FerroLB's address, and the last byte of the first address that MetalLB may get.
const OURS: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 77, 0, 100), Ipv4Addr::new(10, 77, 0, 101)];
const THEIRS: [u8; 2] = [128, 144];

/// One of the addresses that clients use.
#[derive(Debug, Clone, Copy)]
pub(super) struct Entrance {
    pub(super) balancer: &'static str,
    pub(super) policy: &'static str,
    pub(super) ip: Ipv4Addr,
}

/// Deploys the Ingress bench's proxy and chat, with Deployments in place of their DaemonSets.
pub(super) fn deploy(lab: &Lab) -> Result<()> {
    lab.kubectl(["-n", DEMO, "delete", "daemonsets,services", "--all"])?;
    site::load(lab, &["traefik", "visitors"])?;
    let manifest = format!(
        "{}---\n{}---\n{}",
        proxy()?,
        without_pods(CHAT_MANIFEST),
        include_str!("site.yaml")
    );
    for namespace in NAMESPACES {
        lab.kubectl(["create", "namespace", namespace])?;
        site::apply_in(lab, namespace, &manifest)?;
    }
    site::opt_out(lab)?;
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

/// For each node, two addresses for which MetalLB's hash prefers it to all others.
pub(super) struct Addresses(BTreeMap<u8, [Ipv4Addr; 2]>);

impl Addresses {
    pub(super) fn find(lab: &Lab) -> Result<Self> {
        let search = |node, first: u8| {
            announced_by_metallb(lab, node, |number| {
                let ip = Ipv4Addr::new(10, 77, 0, first + number);
                expose(lab, NAMESPACES[1], POLICIES[0], ip).map(|()| ip)
            })
        };
        let both = |node| Ok((node, [search(node, THEIRS[0])?, search(node, THEIRS[1])?]));
        Ok(Self((1..=lab.nodes()).map(both).collect::<Result<_>>()?))
    }

    /// Makes a node that has a pod of both proxies announce all four Services.
    pub(super) fn announce_from(&self, lab: &Lab, node: u8) -> Result<Vec<Entrance>> {
        let ips = [OURS, self.0[&node]];
        let mut entrances = Vec::new();
        for (copy, balancer) in ["FerroLB", "MetalLB"].into_iter().enumerate() {
            for (policy, ip) in POLICIES.into_iter().zip(ips[copy]) {
                expose(lab, NAMESPACES[copy], policy, ip)?;
                entrances.push(Entrance {
                    balancer,
                    policy,
                    ip,
                });
            }
        }
        announce_from(lab, node, ips.as_flattened())?;
        Ok(entrances)
    }
}

fn expose(lab: &Lab, namespace: &str, policy: &str, ip: Ipv4Addr) -> Result<()> {
    let mut service = service(namespace, &policy.to_lowercase(), PROXY);
    service["spec"]["externalTrafficPolicy"] = json!(policy);
    service["spec"]["loadBalancerIP"] = json!(ip);
    if namespace == NAMESPACES[0] {
        service["metadata"]["labels"] = json!({"app.kubernetes.io/name": PROXY});
    } else {
        service["metadata"]["annotations"] = json!({MARK_PODS: "false"});
        service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
    }
    apply(lab, &service)
}
