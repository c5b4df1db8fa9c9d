//! Nodes whose own address comes from DHCP: the lease ends, or the address changes.

use std::net::Ipv4Addr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use ferrolb_lab::forwarding::{exclude, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::{observe, plan};

use crate::announcing::advertisements::settled_service;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, SYSTEM, note};
use crate::harness::speakers::{node_address, wait_for_full_membership};

/// The kernel deletes the routes with the address.
const RELEASE: &str = "ip -4 -brief address show dev eth0 | awk '{ print $3 }' >/run/lease
    ip -4 route show dev eth0 | grep via >/run/routes
    ip -4 address flush dev eth0";
const RENEW: &str = "ip address add $(cat /run/lease) dev eth0
    while read -r route; do ip route add $route dev eth0; done </run/routes";
const HAND_OVER: Duration = Duration::from_secs(5);
const NEW_ADDRESS: &str = "10.77.0.93";

pub(crate) fn a_lost_lease_moves_the_addresses(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let cluster_policy = fixture.expose(1)?[0];
    let (ip, owner) = settled_service(fixture)?;
    let name = plan::node_name(owner);
    let is_owned_by = |expected: &[u8], when: &str| {
        let owners = observe::owners(lab, ip)?;
        ensure(owners == expected, || {
            format!("{when}, {owners:?} answer instead of {expected:?}")
        })
    };
    expect_ready_for_pauses(lab)?;

    // A restart of the DHCP client moves nothing.
    fixture.on(&name, &format!("{RELEASE}; sleep 0.5; {RENEW}"))?;
    is_owned_by(&[owner], "after a short loss")?;

    // The lease ends. The node's pods are unreachable too, so policy Cluster needs the detour.
    fixture.on(&name, RELEASE)?;
    let start = Instant::now();
    fixture.wait("another node to answer", || {
        fixture.on("client", &format!("curl -fsSm0.3 http://{ip}/"))
    })?;
    let outage = start.elapsed();
    note(&format!("requests failed for {outage:.1?}"));
    ensure(outage < HAND_OVER, || format!("{outage:?}"))?;
    sleep(HAND_OVER.saturating_sub(start.elapsed()));
    fixture.on(
        "client",
        &format!("for request in $(seq 20); do curl -fsSm0.9 http://{cluster_policy}/; done"),
    )?;
    let successor = observe::current_owner(lab, ip)?;
    fixture.on(&name, RENEW)?;
    wait_for_full_membership(fixture)?;
    is_owned_by(&[successor], "after the renewal")?;

    // All leases end, and the first node with a new lease serves.
    fixture.on_nodes(RELEASE)?;
    sleep(HAND_OVER);
    is_owned_by(&[], "without any lease")?;
    fixture.on(&plan::node_name(successor), RENEW)?;
    fixture.wait("the first node with a lease", || {
        is_owned_by(&[successor], "with one lease")
    })?;
    observe::curl(lab, ip)?;
    for node in (1..=lab.nodes()).filter(|node| *node != successor) {
        fixture.on(&plan::node_name(node), RENEW)?;
    }
    wait_for_full_membership(fixture)?;
    is_owned_by(&[successor], "after all renewals")?;
    fixture.unexpose()
}

pub(crate) fn a_node_with_a_new_address_rejoins(fixture: &Fixture) -> Result<(), Failure> {
    let ip = announce_from_the_third(fixture)?;
    all_nodes_change_their_addresses(fixture, ip)?;
    let old = node_address(3)?;
    // The lab's kubelets have a fixed address, so a wrapper in the node's own mounts replaces that flag.
    let restart_kubelet = format!(
        r#"program=$(readlink /proc/$(pidof kubelet)/exe)
        cp $program /run/kubelet
        printf '#!/bin/sh\nexec /run/kubelet $(echo "$@" | sed s/={old}/={NEW_ADDRESS}/)\n' >/run/wrapper
        chmod +x /run/wrapper && mount --bind /run/wrapper $program
        kill $(pidof kubelet)"#
    );
    let pods = fixture.pods("speaker", Some(3))?;
    let hears = |count: u8| {
        let line = format!("ferrolb_speaker_gossip_members {count}");
        format!("curl -fsS 127.0.0.1:9617/metrics | grep -x '{line}'")
    };
    fixture.on(
        "node-3",
        &format!("{RELEASE}; echo {NEW_ADDRESS}/24 >/run/lease; {RENEW}"),
    )?;
    fixture.wait("node-3 to lose its peers", || {
        fixture.on("node-3", &hears(1))
    })?;
    fixture.wait("answers from the other nodes", || {
        fixture.on(
            "client",
            &format!(
                "for request in $(seq 20); do curl -fsSm0.9 http://{ip}/ | grep -v node-3; done"
            ),
        )
    })?;
    fixture.shows(
        "get events -A --field-selector=reason=NodeAddressChanged",
        "node/node-3",
    )?;
    fixture.on("node-3", &restart_kubelet)?;
    let start = Instant::now();
    let_the_kubelet_report(fixture, &pods.join(" "))?;
    fixture.wait("node-3 to rejoin", || fixture.on_nodes(&hears(3)))?;
    note(&format!("rejoined after {:.1?}", start.elapsed()));
    ensure(fixture.pods("speaker", Some(3))? == pods, || {
        "the pod was replaced".to_owned()
    })?;
    fixture.unexpose()?;
    settled_service(fixture).map(drop)
}

/// A kubelet copies its Node's address to a pod when it syncs that pod. Its first sync can precede the Node's update,
/// and the next one comes up to 90 s later, unless the pod changes.
fn let_the_kubelet_report(fixture: &Fixture, pod: &str) -> Result<(), Failure> {
    fixture.shows("get node node-3 -owide", NEW_ADDRESS)?;
    fixture.kubectl(&format!("-n {SYSTEM} annotate {pod} sync=now"))?;
    fixture
        .shows(&format!("-n {SYSTEM} get {pod} -owide"), NEW_ADDRESS)
        .map_err(|failure| Failure::missed_premise(failure.to_string()))
}

/// The address of a new Service with policy `Cluster`.
fn announce_from_the_third(fixture: &Fixture) -> Result<Ipv4Addr, Failure> {
    let lab = &fixture.lab;
    (1..3).try_for_each(|node| exclude(lab, node, true))?;
    let ip = fixture.expose(1)?[0];
    expect_owner(lab, ip.into(), |owner| owner == 3)?;
    (1..3).try_for_each(|node| exclude(lab, node, false))?;
    expect_ready_for_pauses(lab)?;
    Ok(ip)
}

/// For some seconds, each node has the address of the next node.
fn all_nodes_change_their_addresses(fixture: &Fixture, ip: Ipv4Addr) -> Result<(), Failure> {
    fixture.on_nodes(RELEASE)?;
    for node in 1..=3 {
        let address = node_address(node % 3 + 1)?;
        fixture.on(
            &plan::node_name(node),
            &format!("ip address add {address}/24 dev eth0"),
        )?;
    }
    sleep(HAND_OVER);
    let owners = observe::owners(&fixture.lab, ip)?;
    ensure(owners == [3], || format!("{owners:?} answer"))?;
    fixture.on_nodes(&format!("ip -4 address flush dev eth0; {RENEW}"))?;
    fixture.on_nodes("ip neighbour flush dev eth0")?;
    ["api", "client", "lan"]
        .iter()
        .try_for_each(|machine| fixture.on(machine, "ip neighbour flush all").map(drop))?;
    wait_for_full_membership(fixture)?;
    Ok(expect_ready_for_pauses(&fixture.lab)?)
}
