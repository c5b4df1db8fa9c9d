//! Established connections survive every planned move.

use std::net::IpAddr;

use ferrolb_lab::forwarding::{self, exclude, expect_owner};
use ferrolb_lab::pod::Pod;
use ferrolb_lab::{netns, observe, run};
use serde_json::{Value, json};

use super::documented::rules_are_documented;
use super::{
    ALL, SPEAKERS, breaks_nothing, expose, expose_both_policies, ping, restart_everything,
};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, configuration};

pub(crate) fn one_move(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    forwarding::expect_active(lab)?;
    let ips = observe::external_ips(lab, NAMESPACE, "echo")?;
    let owner = expect_owner(lab, ips[0], |_| true)?;
    breaks_nothing(fixture, "exclude label", &ips, || {
        exclude(lab, owner, true)?;
        have_left(fixture, &ips, owner)
    })?;
    exclude(lab, owner, false)?;
    ping_is_answered_on_all_nodes(fixture, ips[0])?;
    tables_can_be_read(fixture)
}

/// The owner and its pods get the same answer as the other nodes and their pods.
fn ping_is_answered_on_all_nodes(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let command = format!("ping -nc1 -W2 {ip}");
    fixture.on_nodes(&command)?;
    for node in ALL {
        let pod = Pod::find(&fixture.lab, NAMESPACE, "app.kubernetes.io/name=echo", node)?;
        run::output(&mut netns::exec(&pod.network, command.split(' ')))?;
    }
    Ok(())
}

/// `nft` can print the tables and restore them from its output, and the book has the same rules.
/// A restore deletes a table first, because `nft` derives other key types for the maps than ours.
fn tables_can_be_read(fixture: &Fixture) -> Result<(), Failure> {
    fixture.on(
        "node-1",
        "for family in ip ip6; do
            { echo delete table $family ferrolb; nft list table $family ferrolb; } | nft -cf -
        done",
    )?;
    rules_are_documented(
        fixture,
        "ferrolb",
        &["entry", "keep", "ring", "unknown", "ping"],
    )
}

pub(crate) fn all_moves(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    forwarding::expect_active(lab)?;
    let ips = expose_both_policies(fixture)?;
    label_and_taint(fixture, &ips)?;
    rolling_update(fixture)?;
    fixture.kubectl(&format!("set env {SPEAKERS} FERROLB_REBALANCE=true"))?;
    forwarding::expect_active(lab)?;
    let preferred = expect_owner(lab, ips[0], |_| true)? % 3 + 1;
    breaks_nothing(fixture, "preference", &ips, || {
        fixture.apply(&configuration(&format!(
            "l2Advertisements: [{{name: all, preferredNodeSelectors: [{{weight: 1, \
             preference: {{matchLabels: {{kubernetes.io/hostname: node-{preferred}}}}}}}]}}]"
        )))?;
        Ok(ips
            .iter()
            .try_for_each(|ip| expect_owner(lab, *ip, |node| node == preferred).map(drop))?)
    })?;
    breaks_nothing(fixture, "rebalance", &ips, || {
        fixture.apply(&configuration(""))?;
        fixture.wait("two moves", || {
            let owners: Vec<u8> = ips
                .iter()
                .map(|ip| expect_owner(lab, *ip, |_| true))
                .collect::<Result<_, _>>()?;
            ensure(
                owners.iter().filter(|node| **node != preferred).count() >= 2,
                || format!("{owners:?}"),
            )
        })
    })?;
    fixture.unexpose()
}

pub(super) fn label_and_taint(fixture: &Fixture, ips: &[IpAddr]) -> Result<(), Failure> {
    let lab = &fixture.lab;
    breaks_nothing(fixture, "a taint on each node in turn", ips, || {
        ALL.into_iter().try_for_each(|node| {
            let taint = format!("taint node node-{node} karpenter.sh/disrupted:PreferNoSchedule");
            fixture.kubectl(&taint)?;
            have_left(fixture, ips, node)?;
            fixture.kubectl(&format!("{taint}-")).map(drop)
        })
    })?;
    let owner = expect_owner(lab, ips[0], |_| true)?;
    breaks_nothing(fixture, "label, stray segments, restarts", ips, || {
        exclude(lab, owner, true)?;
        have_left(fixture, ips, owner)?;
        send_stray_segments(fixture)?;
        restart_everything(fixture)
    })?;
    Ok(exclude(lab, owner, false)?)
}

/// The client gives some hundred segments a sequence number far outside the window.
fn send_stray_segments(fixture: &Fixture) -> Result<(), Failure> {
    fixture.on(
        "client",
        "nft 'add table inet stray
        add chain inet stray out { type filter hook output priority 0; }
        add rule inet stray out tcp dport 80 numgen inc mod 7 0 tcp sequence set 1 counter'",
    )?;
    fixture.wait("a hundred stray segments", || {
        fixture.on(
            "client",
            "nft list table inet stray | grep -E 'packets [0-9]{3}'",
        )
    })?;
    fixture
        .on("client", "nft delete table inet stray")
        .map(drop)
}

/// The only pod of a Service is replaced on another node, and serves on while it terminates.
fn rolling_update(fixture: &Fixture) -> Result<(), Failure> {
    let mut pod: Value =
        serde_json::from_str(&fixture.kubectl("get daemonset echo -ojsonpath={.spec.template}")?)?;
    let labels = json!({"app.kubernetes.io/name": "slow"});
    pod["metadata"]["labels"] = labels.clone();
    pod["spec"]["terminationGracePeriodSeconds"] = json!(60);
    pod["spec"]["containers"][0]["env"][2] = json!({"name": "ECHO_DRAIN_SECONDS", "value": "60"});
    let mut run_on = |node: &str| {
        pod["spec"]["nodeName"] = json!(node);
        fixture.apply(&json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": "slow", "namespace": NAMESPACE},
            "spec": {"selector": {"matchLabels": labels}, "template": pod},
        }))
    };
    run_on("node-1")?;
    let ips = expose(fixture, "slow", "slow", "Local")?;
    breaks_nothing(fixture, "rolling update", &ips, || {
        run_on("node-2")?;
        have_left(fixture, &ips, 1)
    })?;
    fixture.kubectl("delete service,deployment slow").map(drop)
}

/// Waits until other nodes own the addresses, and the client sends to those nodes.
pub(super) fn have_left(fixture: &Fixture, ips: &[IpAddr], former: u8) -> Result<(), Failure> {
    let mac = ferrolb_lab::plan::Network::Lan.mac(ferrolb_lab::plan::node_host(former));
    for ip in ips {
        expect_owner(&fixture.lab, *ip, |node| node != former)?;
        fixture.wait("the client's cache", || {
            fixture.on("client", &format!("ip neigh show {ip} | grep -v {mac}"))
        })?;
        ping(fixture, *ip)?;
    }
    Ok(())
}
