//! Starts a cluster with FerroLB or with MetalLB, and gives both the same pools.

use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::lab::{ControlPlane, Dns, Lab, Options, PodNetwork, Timing};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{firewall, forwarding, metallb, tools};
use serde_json::{Value, json};

use super::evidence::Setup;
use crate::client::apply;
use crate::testbed::{SYSTEM, Testbed};

/// The pool on the nodes' second NIC.
pub(super) const VLAN_POOL: &str = "vlan";
pub(super) const USUAL_RANGE: &str = "10.77.0.240-10.77.0.250";

pub(super) fn up(setup: Setup, control_plane: ControlPlane) -> Result<Testbed> {
    let testbed = Testbed::up_with(&Options {
        control_plane,
        timing: Timing::K3s,
        pod_network: PodNetwork::Flannel,
        dns: Dns::Coredns,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    firewall::start(lab)?;
    match setup {
        Setup::Forwarding => lab.wait_for_ferrolb(Duration::from_secs(180))?,
        Setup::NoForwarding => forwarding::turn_off(lab)?,
        Setup::MetalLB => {
            let manifest = tools::checkout().join("deploy/ferrolb.yaml");
            lab.kubectl(["delete", "-f", &manifest.to_string_lossy()])?;
            let copy = lab.dirs().file(metallb::MANIFEST);
            metallb::install(lab, &copy, &pools("lan", USUAL_RANGE), &Stderr::new())?;
            // A control plane apart from the nodes cannot reach a pod behind flannel.
            lab.kubectl(["delete", "validatingwebhookconfigurations", "--all"])?;
        }
    }
    configure(lab, setup, "lan", USUAL_RANGE)?;
    Ok(testbed)
}

fn pools<'a>(name: &'a str, range: &str) -> [(&'a str, Value); 2] {
    [
        (name, json!({"addresses": [range, "fd77::f0-fd77::ff"]})),
        (
            VLAN_POOL,
            json!({"addresses": ["10.79.0.240/32"], "autoAssign": false}),
        ),
    ]
}

/// MetalLB's pool keeps its name, because that is the name of an object.
pub(super) fn configure(lab: &Lab, setup: Setup, name: &str, range: &str) -> Result<()> {
    if setup == Setup::MetalLB {
        return apply(lab, &metallb::configuration(&pools("lan", range)));
    }
    let pools = pools(name, range).map(|(name, mut pool)| {
        pool["name"] = json!(name);
        if name == VLAN_POOL && setup == Setup::Forwarding {
            pool["gateways"] = json!(["10.79.0.254"]);
        }
        pool
    });
    let metadata = json!({"name": "ferrolb", "namespace": SYSTEM});
    let data = json!({"config.yaml": json!({"pools": pools}).to_string()});
    apply(
        lab,
        &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}),
    )
}
