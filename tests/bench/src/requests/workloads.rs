//! The pods, Services and pools that the rows need.

use std::net::Ipv4Addr;

use anyhow::{Result, bail};
use ferrolb_core::names::MARK_PODS;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{metallb, observe, plan};
use serde_json::{Value, json};

use super::TIMEOUT;
use crate::client::apply;
use crate::testbed::{DEMO, SYSTEM};

pub(crate) const BASELINES: &str = "baselines";
pub(crate) const METALLB_CLASS: &str = "example.com/metallb";
/// The size of MetalLB's pool.
const METALLB_ADDRESSES: u8 = 32;

/// Sets FerroLB's pools. With `only`, no other node may announce.
pub(crate) fn configure(lab: &Lab, only: Option<u8>) -> Result<()> {
    configure_pools(lab, [only; 2])
}

/// Like [`configure`], with a choice for each of the two pools.
pub(crate) fn configure_pools(lab: &Lab, [lan, tenants]: [Option<u8>; 2]) -> Result<()> {
    let advertise = |pool: &str, only: Option<u8>| {
        let node = only
            .map(|node| json!({"matchLabels": {"kubernetes.io/hostname": plan::node_name(node)}}));
        json!({"name": pool, "ipAddressPools": [pool], "nodeSelectors": Vec::from_iter(node)})
    };
    let config = json!({
        "pools": [
            {"name": "lan", "addresses": ["10.77.0.240-10.77.0.250", "fd77::f0-fd77::ff"]},
            {"name": "tenants", "addresses": ["10.77.0.100-10.77.0.119"], "autoAssign": false},
        ],
        "l2Advertisements": [advertise("lan", lan), advertise("tenants", tenants)],
    });
    let patch = json!({"data": {"config.yaml": config.to_string()}}).to_string();
    lab.kubectl([
        "-n",
        SYSTEM,
        "patch",
        "configmap/ferrolb",
        "--type=merge",
        "--patch",
        &patch,
    ])?;
    Ok(())
}

/// Installs MetalLB, and a copy of the sample workload for its Services.
pub(crate) fn install_baseline(lab: &Lab) -> Result<()> {
    install_metallb(lab)?;
    lab.kubectl(["create", "namespace", BASELINES])?;
    let spec: Value = serde_json::from_str(&lab.kubectl([
        "-n",
        DEMO,
        "get",
        "daemonset/echo",
        "-ojsonpath={.spec}",
    ])?)?;
    let metadata = json!({"name": "echo", "namespace": BASELINES});
    apply(
        lab,
        &json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec}),
    )?;
    lab.kubectl(["-n", BASELINES, "rollout", "status", "daemonset/echo"])?;
    Ok(())
}

/// Installs MetalLB beside FerroLB, for the Services of [`METALLB_CLASS`].
pub(crate) fn install_metallb(lab: &Lab) -> Result<()> {
    let pools = [("lan", json!({"addresses": ["10.77.0.128/27"]}))];
    Ok(metallb::install_for_class(
        lab,
        METALLB_CLASS,
        &pools,
        &Stderr::new(),
    )?)
}

/// An address with this traffic policy that MetalLB announces from `node`.
pub(crate) fn of_metallb(lab: &Lab, node: u8, policy: &str) -> Result<Ipv4Addr> {
    announced_by_metallb(lab, node, |number| {
        let name = format!("metallb-{}-{number}", policy.to_lowercase());
        let mut service = service(BASELINES, &name, "echo");
        service["metadata"]["annotations"] = json!({MARK_PODS: "false"});
        service["spec"]["loadBalancerClass"] = json!(METALLB_CLASS);
        service["spec"]["externalTrafficPolicy"] = json!(policy);
        apply(lab, &service)?;
        Ok(observe::wait_for_ip(lab, BASELINES, &name)?)
    })
}

/// Lets `expose` create numbered Services until MetalLB announces one from `node`.
pub(crate) fn announced_by_metallb(
    lab: &Lab,
    node: u8,
    expose: impl Fn(u8) -> Result<Ipv4Addr>,
) -> Result<Ipv4Addr> {
    for number in 0..METALLB_ADDRESSES {
        let ip = expose(number)?;
        if observe::wait_for_one_owner(lab, ip, TIMEOUT)? == node {
            return Ok(ip);
        }
    }
    bail!("MetalLB announces no address of its pool from node {node}")
}

pub(crate) fn service(namespace: &str, name: &str, app: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "type": "LoadBalancer", "selector": {"app.kubernetes.io/name": app},
            "ports": [{"port": 80, "targetPort": "http"}],
        },
    })
}
