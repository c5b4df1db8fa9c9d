//! `deploy/examples/ingress` behind one load balancer. For each request, the shop asks CoreDNS
//! for the wiki's ClusterIP, and calls the wiki.
//! A third site, the chat, serves the clients that keep their connections.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use ferrolb_core::names::MARK_PODS;
use ferrolb_lab::demo::ingress::{NAMESPACE, example, load_image};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{Need, Tools};
use ferrolb_lab::{files, observe, plan, run, wait};
use serde_json::json;

use crate::client;
use crate::requests::workloads::{METALLB_CLASS, install_metallb, service};
use crate::testbed::DEMO;

pub(crate) const CHAT: &str = "chat.example.test";
pub(crate) const CHAT_MANIFEST: &str = include_str!("chat.yaml");
pub(crate) const BOOT_TIMEOUT: Duration = Duration::from_secs(300);
/// Each kubectl takes CPU time from the cluster that is being measured.
const POLL_PAUSE: Duration = Duration::from_secs(1);

/// Each gets a lab of its own, because two copies of a site saturate a small machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Balancer {
    FerroLB,
    MetalLB,
}

impl Balancer {
    pub(crate) const BOTH: [Self; 2] = [Self::FerroLB, Self::MetalLB];

    /// MetalLB's site opts out of detours and marks, so that FerroLB does not help it.
    pub(crate) fn deploy(
        self,
        lab: &Lab,
        programs: &[&str],
        apply: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        lab.kubectl(["-n", DEMO, "delete", "daemonsets,services", "--all"])?;
        programs
            .iter()
            .try_for_each(|program| load_image(lab, program))?;
        lab.kubectl(["create", "namespace", NAMESPACE])?;
        apply()?;
        if self == Self::MetalLB {
            install_metallb(lab)?;
            kubectl(lab, &format!("annotate services --all {MARK_PODS}=false"))?;
        }
        // The nodes' disks have the images. Each boot would import half a gigabyte again before its kubelet starts.
        Ok(files::remove_dir(&lab.dirs().file("images"))?)
    }

    /// Gives Traefik an external address.
    pub(crate) fn expose(
        self,
        lab: &Lab,
        name: &str,
        policy: &str,
        ip: Option<Ipv4Addr>,
    ) -> Result<Ipv4Addr> {
        let name = name.to_lowercase();
        let mut service = service(NAMESPACE, &name, "traefik");
        service["spec"]["externalTrafficPolicy"] = json!(policy);
        service["spec"]["loadBalancerIP"] = json!(ip);
        if self == Self::MetalLB {
            service["metadata"]["annotations"] = json!({MARK_PODS: "false"});
            service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
        }
        client::apply(lab, &service)?;
        Ok(ip.map_or_else(|| observe::wait_for_ip(lab, NAMESPACE, &name), Ok)?)
    }
}

pub(crate) fn build_programs() -> Result<()> {
    for need in [Need::Traefik, Need::CoreDns, Need::Visitors, Need::MetalLb] {
        Tools::standard().ensure(need, &Stderr::new())?;
    }
    Ok(())
}

pub(crate) fn apply(lab: &Lab, manifest: &str) -> Result<()> {
    run::with_input(lab.kubectl_command().args(["apply", "-f-"]), manifest)?;
    Ok(())
}

pub(crate) fn kubectl(lab: &Lab, words: &str) -> Result<String> {
    Ok(lab.kubectl(["-n", NAMESPACE].into_iter().chain(words.split(' ')))?)
}

/// The ids of the containers in the sites' ready pods on a node.
pub(super) fn ready_containers(lab: &Lab, node: u8) -> Result<BTreeSet<String>> {
    let on_node = format!("--field-selector=spec.nodeName={}", plan::node_name(node));
    let path = r#"-ojsonpath={range .items[*]}{.metadata.namespace} {.status.conditions[?(@.type=="Ready")].status} {.status.containerStatuses[0].containerID}{"\n"}{end}"#;
    let pods = lab.kubectl(["get", "pods", "-A", "--request-timeout=10s", &on_node, path])?;
    let ready = pods.lines().filter_map(|pod| pod.split_once(" True "));
    Ok(ready
        .filter(|(namespace, _)| *namespace == NAMESPACE)
        .map(|(_, id)| id.to_owned())
        .collect())
}

/// Waits until a node's pods are ready with new containers. After a short power cut, the old ones still look ready.
pub(super) fn wait_until_replaced(lab: &Lab, node: u8, old: &BTreeSet<String>) -> Result<()> {
    Ok(wait::until("the node's pods", BOOT_TIMEOUT, || {
        std::thread::sleep(POLL_PAUSE);
        let ready = ready_containers(lab, node).map_err(|error| format!("{error:#}"))?;
        let back = ready.difference(old).count();
        (back >= old.len())
            .then_some(())
            .ok_or_else(|| format!("{back} of {} are back", old.len()))
    })?)
}

pub(super) fn cluster_ip(lab: &Lab, service: &str) -> Result<Ipv4Addr> {
    Ok(kubectl(
        lab,
        &format!("get service {service} -ojsonpath={{.spec.clusterIP}}"),
    )?
    .parse()?)
}

pub(super) fn create(lab: &Lab) -> Result<()> {
    for manifest in [
        &files::read(&example("sites.yaml"))?,
        &files::read(&example("proxy.yaml"))?,
        include_str!("dns.yaml"),
        CHAT_MANIFEST,
    ] {
        apply(lab, manifest)?;
    }
    let upstream = format!("wiki.{NAMESPACE}.svc.cluster.local:80");
    let shop = json!({
        "dnsPolicy": "None",
        "dnsConfig": {"nameservers": [cluster_ip(lab, "dns")?]},
        "containers": [{"name": "site", "env": [{"name": "ECHO_UPSTREAM", "value": upstream}]}],
    });
    // Traefik does most of the work, and is the first to fall behind while a node boots on the same CPUs.
    let proxy = json!({"containers": [{
        "name": "traefik",
        "env": [{"name": "GOMAXPROCS", "value": "1"}, {"name": "GOGC", "value": "400"}],
        "resources": {"requests": {"cpu": "300m"}},
    }]});
    let all_at_once = json!({"rollingUpdate": {"maxUnavailable": "100%"}});
    for (name, pod) in [("shop", shop), ("traefik", proxy)] {
        let patch = json!({"spec": {"template": {"spec": pod}, "updateStrategy": all_at_once}});
        kubectl(lab, &format!("patch daemonset {name} --patch {patch}"))?;
    }
    Ok(())
}
