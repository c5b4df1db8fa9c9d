//! MetalLB in layer 2 mode instead of FerroLB, for the same Service and with its default settings.

use std::net::Ipv4Addr;

use anyhow::{Context, Result};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::{metallb, plan, tools};
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::testbed::Testbed;

/// Replaces FerroLB. Returns the node that announces the IPv4 Service while all nodes are up.
pub(super) fn install(testbed: &Testbed) -> Result<u8> {
    let lab = &testbed.lab;
    let ferrolb = tools::checkout().join("deploy/ferrolb.yaml");
    lab.kubectl(["delete", "-f", &ferrolb.display().to_string()])?;
    let pool =
        json!({ "addresses": [format!("{}/32", testbed.v4), format!("{}/128", testbed.v6)] });
    let copy = lab.dirs().file(metallb::MANIFEST);
    metallb::install(lab, &copy, &[("lan", pool)], &Stderr::new())?;
    elected(testbed.nodes(), testbed.v4).context("the lab has no node")
}

/// MetalLB elects the live node with the lowest hash of name and address. So the address returns
/// to this node after each repair, and a trial must not begin before that.
fn elected(nodes: u8, ip: Ipv4Addr) -> Option<u8> {
    (1..=nodes).min_by_key(|node| Sha256::digest(format!("{}#{ip}", plan::node_name(*node))))
}
