//! Tests of why an IP is not announced: the condition `Announced`, `/state` of a
//! speaker and its gauge report the same reason.

use std::net::Ipv4Addr;

use ferrolb_lab::{netns, plan, run};
use serde_json::Value;

use crate::announcing::advertisements::settled_service;
use crate::announcing::announced::announced;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

pub(crate) const EXCLUDE_LABEL: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// All nodes are excluded by label: the condition names them, and so does each speaker.
pub(crate) fn excluded_nodes_are_named(fixture: &Fixture) -> Result<(), Failure> {
    let (ip, _) = settled_service(fixture)?;
    let wait_until_announced = || {
        fixture.wait("the condition to be True", || {
            let text = announced(fixture, "echo")?;
            ensure(text.starts_with("True Announced"), || text)
        })
    };
    wait_until_announced()?;
    let label = |label: &str| fixture.lab.kubectl(["label", "nodes", "--all", label]);
    label(&format!("{EXCLUDE_LABEL}=true"))?;
    let phrase = "no longer announced: exclude label on";
    let named = wait_for_reason(fixture, "echo", "NoEligibleNode", phrase, ip);
    let shown = check_state(fixture, ip, "NoEligibleNode");
    let counted = check_gauge(fixture, "no_eligible_node");
    label(&format!("{EXCLUDE_LABEL}-"))?;
    named?;
    shown?;
    counted?;
    wait_until_announced()
}

/// Waits until the condition has a reason and names all nodes, or the first three.
pub(crate) fn wait_for_reason(
    fixture: &Fixture,
    service: &str,
    reason: &str,
    phrase: &str,
    ip: Ipv4Addr,
) -> Result<(), Failure> {
    let nodes = fixture.lab.nodes();
    let names = (1..=nodes.min(3)).map(plan::node_name);
    let names = names.collect::<Vec<_>>().join(", ");
    let more = if nodes > 3 { ", …" } else { "" };
    let expected = format!("False {reason} {ip} is {phrase} {nodes} nodes ({names}{more})");
    fixture.wait("the condition to name reason and nodes", || {
        let text = announced(fixture, service)?;
        ensure(text.starts_with(&expected), || {
            format!("{text:?} is not {expected:?}")
        })
    })
}

/// What a page of each speaker shows on its own node, where everybody may read it.
pub(crate) fn pages(fixture: &Fixture, page: &str) -> Result<Vec<String>, Failure> {
    let url = format!("http://127.0.0.1:9617/{page}");
    let curl = ["curl", "-fsS", "--retry", "3", "--max-time", "5", &url];
    let mut pages = Vec::new();
    for node in 1..=fixture.lab.nodes() {
        let namespace = fixture.lab.node_namespace(node);
        pages.push(run::output(&mut netns::exec(&namespace, curl))?);
    }
    Ok(pages)
}

/// Each speaker shows the IP without an owner, with the reason of each node.
fn check_state(fixture: &Fixture, ip: Ipv4Addr, reason: &str) -> Result<(), Failure> {
    for page in pages(fixture, "state")? {
        let state: Value = serde_json::from_str(&page)?;
        let ips = state["ips"].as_array();
        let shown = ips
            .into_iter()
            .flatten()
            .find(|view| view["ip"] == ip.to_string());
        let right = shown.is_some_and(|view| {
            let nodes = view["ineligible"]
                .as_object()
                .map_or(0, serde_json::Map::len);
            view["owner"].is_null()
                && view["reason"] == reason
                && nodes == usize::from(fixture.lab.nodes())
        });
        ensure(right, || format!("/state shows {shown:?}"))?;
    }
    Ok(())
}

/// The speakers together count at least one IP with this reason.
fn check_gauge(fixture: &Fixture, reason: &str) -> Result<(), Failure> {
    let name = format!("ferrolb_speaker_unannounced_ips{{reason=\"{reason}\"}} ");
    let mut total = 0;
    for page in pages(fixture, "metrics")? {
        let line = page.lines().find_map(|line| line.strip_prefix(&name));
        let count = line.and_then(|text| text.trim().parse::<u32>().ok());
        total += count.ok_or_else(|| Failure::new(format!("no metric {name}")))?;
    }
    ensure(total > 0, || "no speaker counts the IP".to_owned())
}
