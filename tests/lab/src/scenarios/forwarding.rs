//! Forwarding between nodes in a lab: the steps that tests and benches share.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::ferrolb;
use crate::error::LabError;
use crate::host::wait;
use crate::lab::Lab;
use crate::plan;
use crate::scenarios::bgp::kubectl;

const TIMEOUT: Duration = Duration::from_secs(90);
const EXCLUDE: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// Applies the default manifests, and waits until every node forwards.
pub fn turn_on(lab: &Lab) -> Result<(), LabError> {
    kubectl(lab, "apply -k deploy")?;
    expect_active(lab)
}

/// Applies the overlay without forwarding, and removes the tables that the forwarders leave.
pub fn turn_off(lab: &Lab) -> Result<(), LabError> {
    kubectl(lab, "apply -k deploy/overlays/no-forwarding")?;
    ferrolb::wait(lab.dirs())?;
    let delete = "add table ip ferrolb; delete table ip ferrolb; add table ip6 ferrolb; delete table ip6 ferrolb";
    (1..=lab.nodes()).try_for_each(|node| lab.node(node).exec(["nft", delete]).map(drop))
}

/// Waits for the speakers' rollout, and until every node passes packets to all other nodes.
pub fn expect_active(lab: &Lab) -> Result<(), LabError> {
    ferrolb::wait(lab.dirs())?;
    expect_on_all_nodes(lab, "the node to forward", |shown| {
        let peers = shown["peers"].as_array().map_or(0, Vec::len);
        shown["active"] == true && peers + 1 == usize::from(lab.nodes())
    })
}

/// Also waits until the speakers have seen kube-proxy at work, which needs a Service with a ready pod.
pub fn expect_ready_for_pauses(lab: &Lab) -> Result<(), LabError> {
    expect_active(lab)?;
    expect_on_all_nodes(lab, "the marks to wait", |shown| {
        shown["defersMarks"] == true
    })
}

fn expect_on_all_nodes(
    lab: &Lab,
    what: &str,
    holds: impl Fn(&Value) -> bool,
) -> Result<(), LabError> {
    (1..=lab.nodes()).try_for_each(|node| {
        wait::until(what, TIMEOUT, || {
            let shown = state(lab, node)?["forwarding"].take();
            holds(&shown)
                .then_some(())
                .ok_or_else(|| format!("node {node}: {shown}"))
        })
    })
}

/// Sets or removes the label that excludes a node from load balancers.
pub fn exclude(lab: &Lab, node: u8, excluded: bool) -> Result<(), LabError> {
    let sign = if excluded { '=' } else { '-' };
    kubectl(
        lab,
        &format!("label node {} {EXCLUDE}{sign}", plan::node_name(node)),
    )
    .map(drop)
}

/// Waits until an address has exactly one owner and `wanted` accepts that node.
pub fn expect_owner(lab: &Lab, ip: IpAddr, wanted: impl Fn(u8) -> bool) -> Result<u8, LabError> {
    expect(lab, ip, |node, _| wanted(node))
}

/// Waits until exactly these nodes get new connections to a spread address. Returns the owner.
pub fn expect_serving(lab: &Lab, ip: IpAddr, nodes: &[u8]) -> Result<u8, LabError> {
    let names: Vec<String> = nodes.iter().copied().map(plan::node_name).collect();
    expect(lab, ip, |_, shown| shown["spread"]["nodes"] == json!(names))
}

/// Waits until a node has detours for this many addresses of Services.
pub fn expect_detours(lab: &Lab, node: u8, count: usize) -> Result<(), LabError> {
    wait::until(&format!("{count} detours on node {node}"), TIMEOUT, || {
        let shown = state(lab, node)?["forwarding"].take();
        (shown["detours"].as_array().map_or(0, Vec::len) == count)
            .then_some(())
            .ok_or_else(|| shown.to_string())
    })
}

/// Waits until a node has detours for its pods, or until it has none.
pub fn expect_pod_detours(lab: &Lab, node: u8, wanted: bool) -> Result<(), LabError> {
    wait::until(
        &format!("the pods' detours on node {node}"),
        TIMEOUT,
        || {
            let tables = lab
                .node(node)
                .exec(["nft", "list", "tables"])
                .map_err(|error| error.sentence())?;
            (tables.contains("ferrolb-detour-pods") == wanted)
                .then_some(())
                .ok_or(tables)
        },
    )
}

fn expect(lab: &Lab, ip: IpAddr, holds: impl Fn(u8, &Value) -> bool) -> Result<u8, LabError> {
    let owned_by = |node| {
        let state = state(lab, node).ok()?;
        let shown = state["ips"]
            .as_array()?
            .iter()
            .find(|view| view["ip"] == json!(ip) && view["owner"] == state["node"])?;
        Some((node, shown.clone()))
    };
    wait::until(&format!("the nodes of {ip}"), TIMEOUT, || {
        match &(1..=lab.nodes()).filter_map(owned_by).collect::<Vec<_>>()[..] {
            [(node, shown)] if holds(*node, shown) => Ok(*node),
            owners => Err(json!(owners).to_string()),
        }
    })
}

fn state(lab: &Lab, node: u8) -> Result<Value, String> {
    let page = lab
        .node(node)
        .exec(["curl", "-sSm5", "http://127.0.0.1:9617/state"]);
    serde_json::from_str(&page.map_err(|error| error.sentence())?)
        .map_err(|error| error.to_string())
}
