//! Tests of clusters that are built differently from the default lab.

use std::net::SocketAddr;

use ferrolb_lab::lab::{FailureMode, NodeAddresses, Options, ProxyMode, Uplink};
use ferrolb_lab::observe;
use ferrolb_lab::probe::{Probe, Target};

use crate::harness::failure::Failure;
use crate::harness::fixture::{Fixture, NAMESPACE, note};
use crate::harness::speakers::wait_for_full_membership;
use crate::outages::failover::{OUTAGE_BOUND, TIMEOUT, bounded, summary};

pub(crate) fn ipv6_only() -> Options {
    Options {
        nodes: 2,
        node_addresses: NodeAddresses::Ipv6Only,
        ..Options::default()
    }
}

pub(crate) fn bridged() -> Options {
    Options {
        proxy_mode: ProxyMode::Iptables,
        node_addresses: NodeAddresses::Mixed,
        uplink: Uplink::Bridge,
        ..Options::default()
    }
}

pub(crate) fn two_nodes_without_ipv4_fail_over(fixture: &Fixture) -> Result<(), Failure> {
    fails_over(fixture, "fd77::f0 by")
}

pub(crate) fn bridged_nodes_with_iptables_and_mixed_addresses_fail_over(
    fixture: &Fixture,
) -> Result<(), Failure> {
    wait_for_full_membership(fixture)?;
    fails_over(fixture, "(vmbr0)")
}

/// The policy is `Local`, so the node that answers is the owner.
fn fails_over(fixture: &Fixture, condition: &str) -> Result<(), Failure> {
    let lab = &fixture.lab;
    fixture.shows("get service echo -ojson", condition)?;
    let address = SocketAddr::new(observe::external_ips(lab, NAMESPACE, "echo")?[0], 80);
    let probe = Probe::start(&lab.client_namespace(), Target::http(address))?;
    let name = probe.expect("an answer", TIMEOUT, |_| true)?.node;
    let owner = lab
        .node_number(&name)
        .ok_or_else(|| Failure::new(format!("{name} is no node")))?;
    lab.fail(owner, FailureMode::Link)?;
    probe.expect("another node's answer", TIMEOUT, |by| by.node != name)?;
    // The switch floods frames for the failed node, so a bridged node may answer before the takeover.
    fixture.shows("describe service echo", &format!("taken over from {name}"))?;
    probe.expect_further(10, TIMEOUT)?;
    let silence = probe.finish()?;
    note(&summary(&silence));
    fixture.shows(&format!("describe node {name}"), "NodeSilent")?;
    lab.heal(owner)?;
    bounded(&silence, OUTAGE_BOUND)
}
