//! One copy of `deploy/examples/ingress` for each load balancer. For each request, the shop asks CoreDNS
//! for the wiki's ClusterIP, and calls the wiki. The wiki's own visitors get a sticky cookie.

use std::net::Ipv4Addr;

use anyhow::Result;
use ferrolb_core::names::{MARK_PODS, STICKY_COOKIE};
use ferrolb_lab::demo::ingress::{NAMESPACE, example, load_image};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{Need, Tools};
use ferrolb_lab::{files, observe, run};
use serde_json::json;

use crate::client::apply;
use crate::requests::workloads::{METALLB_CLASS, announced_by_metallb, install_metallb, service};

/// FerroLB's copy, and MetalLB's.
pub(super) const NAMESPACES: [&str; 2] = ["ours", "theirs"];

/// MetalLB's copy opts out of detours and marks, so that FerroLB does not help it.
pub(super) fn deploy(lab: &Lab) -> Result<()> {
    for (need, program) in [(Need::Traefik, "traefik"), (Need::CoreDns, "coredns")] {
        Tools::standard().ensure(need, &Stderr::new())?;
        load_image(lab, program)?;
    }
    install_metallb(lab)?;
    NAMESPACES
        .into_iter()
        .try_for_each(|namespace| copy(lab, namespace))?;
    let opt_out = format!(
        "-n {} annotate services --all {MARK_PODS}=false",
        NAMESPACES[1]
    );
    lab.kubectl(opt_out.split(' '))?;
    wait_until_ready(lab)
}

pub(super) fn wait_until_ready(lab: &Lab) -> Result<()> {
    for namespace in NAMESPACES {
        lab.kubectl([
            "-n",
            namespace,
            "rollout",
            "status",
            "daemonsets",
            "--timeout=180s",
        ])?;
    }
    Ok(())
}

/// FerroLB's address, and an address that MetalLB announces from `node`.
pub(super) fn addresses(lab: &Lab, node: u8) -> Result<[Ipv4Addr; 2]> {
    let [ours, theirs] = NAMESPACES;
    let of_metallb = announced_by_metallb(lab, node, |number| {
        let name = format!("metallb-{number}");
        let mut service = service(theirs, &name, "traefik");
        service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
        apply(lab, &service)?;
        Ok(observe::wait_for_ip(lab, theirs, &name)?)
    })?;
    Ok([observe::wait_for_ip(lab, ours, "traefik")?, of_metallb])
}

fn copy(lab: &Lab, namespace: &str) -> Result<()> {
    let kubectl = |words: &str| lab.kubectl(["-n", namespace].into_iter().chain(words.split(' ')));
    for manifest in [
        &files::read(&example("sites.yaml"))?,
        &files::read(&example("proxy.yaml"))?,
        include_str!("dns.yaml"),
    ] {
        run::with_input(
            lab.kubectl_command().args(["apply", "-f-"]),
            &manifest.replace(NAMESPACE, namespace),
        )?;
    }
    let upstream = format!("wiki.{namespace}.svc.cluster.local:80");
    let pod = json!({
        "dnsPolicy": "None",
        "dnsConfig": {"nameservers": [kubectl("get service dns -ojsonpath={.spec.clusterIP}")?]},
        "containers": [{"name": "site", "env": [{"name": "ECHO_UPSTREAM", "value": upstream}]}],
    });
    let all_at_once = json!({"rollingUpdate": {"maxUnavailable": "100%"}});
    let patch = json!({"spec": {"template": {"spec": pod}, "updateStrategy": all_at_once}});
    kubectl(&format!("patch daemonset shop --patch {patch}"))?;
    kubectl(&format!("annotate service wiki {STICKY_COOKIE}=true"))?;
    Ok(())
}
