//! Nodes with a second NIC behind a stateful router. `eth0` carries the cluster, and `eth1` a pool.

use std::net::IpAddr;
use std::time::Duration;

use ferrolb_lab::firewall::{self, FIREWALL, INSIDE, OUTSIDE};
use ferrolb_lab::forwarding::{expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::plan;
use ferrolb_lab::probe::{Probe, Target};

use super::ALL;
use super::vlan::{GATEWAYS, configure, download, expose};
use crate::announcing::one_pod;
use crate::cli::shell::answers;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, configuration, note, service};
use crate::outages::failover::{self, TIMEOUT};

/// How long the requests of `client` to `ip` fail after a fault.
fn failing(
    fixture: &Fixture,
    client: &str,
    ip: IpAddr,
    fault: impl FnOnce() -> Result<(), Failure>,
) -> Result<Duration, Failure> {
    let probe = Probe::start(&fixture.lab.namespace_of(client)?, Target::http((ip, 80)))?;
    probe.expect("an answer", TIMEOUT, |_| true)?;
    fault()?;
    std::thread::sleep(Duration::from_secs(4));
    Ok(probe.finish()?.failing)
}

/// Each node fails once, so that owners of every rank and a mere replica are among them.
pub(crate) fn a_node_without_its_cluster_is_avoided(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    configure(fixture, GATEWAYS)?;
    let local = expose(fixture, 241, "echo", "Local")?;
    let cluster = super::expose(fixture, "cluster", "echo", "Cluster")?[0];
    for (ip, how) in [
        (local[0], FailureMode::Link),
        (local[1], FailureMode::Partition),
        (local[0], FailureMode::Partition),
    ] {
        expect_ready_for_pauses(lab)?;
        let owner = expect_owner(lab, ip, |_| true)?;
        let mut on_lan = Duration::ZERO;
        let on_vlan = failing(fixture, OUTSIDE, ip, || {
            on_lan = failing(fixture, "client", cluster, || Ok(lab.fail(owner, how)?))?;
            Ok(())
        })?;
        note(&format!(
            "{how:?} of node {owner}: requests failed for {on_vlan:.2?} on the VLAN, and for {on_lan:.2?} on the LAN"
        ));
        expect_owner(lab, ip, |node| node != owner)?;
        lab.heal(owner)?;
        timely(
            on_vlan.max(on_lan) < Duration::from_millis(1_500),
            String::new,
        )?;
        fixture.settle()?;
    }
    expect_ready_for_pauses(lab)?;
    let all_fail = || {
        ALL.into_iter()
            .try_for_each(|node| Ok(lab.fail(node, FailureMode::Link)?))
    };
    let outage = failing(fixture, INSIDE, local[0], all_fail)?;
    note(&format!(
        "without the main network, requests on the VLAN failed for {outage:.2?}"
    ));
    download(fixture, INSIDE, local[0])?;
    ALL.into_iter().try_for_each(|node| lab.heal(node))?;
    fixture.settle()
}

/// The node goes on replying on its second NIC, so its peers at first see only a dead port.
pub(crate) fn the_address_of_one_pod_waits_for_its_node(fixture: &Fixture) -> Result<(), Failure> {
    firewall::start(&fixture.lab)?;
    configure(fixture, GATEWAYS)?;
    expose(fixture, 241, "echo", "Local")?;
    one_pod::outlasts_a_loss_of_its_link(fixture)
}

pub(crate) fn the_main_lan_fails_over_as_ever(fixture: &Fixture) -> Result<(), Failure> {
    firewall::start(&fixture.lab)?;
    configure(fixture, GATEWAYS)?;
    expose(fixture, 241, "echo", "Local")?;
    failover::survives_a_partition(fixture)?;
    failover::survives_a_port_down_on_the_bridge(fixture)?;
    failover::survives_a_frozen_node(fixture)?;
    failover::survives_power_loss(fixture)
}

/// A VPN's client arrives on a further interface of the owner. A neighbour reaches a routed pool through the router, and
/// then directly.
pub(crate) fn replies_take_the_way_of_their_requests(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::start(lab)?;
    configure(fixture, GATEWAYS)?;
    let ips = expose(fixture, 240, "echo", "Cluster")?;
    let (owner, phone) = (
        plan::node_name(expect_owner(lab, ips[0], |_| true)?),
        lab.namespace_of("phone")?,
    );
    fixture.on("phone", "ip link add vpn type veth peer name zt0")?;
    ferrolb_lab::run::line(&format!(
        "ip -n {phone} link set zt0 netns {}",
        lab.namespace_of(&owner)?
    ))?;
    let up = |link, host| {
        format!(
            "ip address add 10.86.0.{host}/24 dev {link}; ip address add fd86::{host}/64 dev {link} nodad; ip link set {link} up"
        )
    };
    fixture.on(&owner, &up("zt0", 1))?;
    fixture.on(
        "phone",
        &format!(
            "{}; ip route add 10.79.0.0/24 via 10.86.0.1; ip route add fd79::/64 via fd86::1",
            up("vpn", 2)
        ),
    )?;
    fixture.wait("a rule for the VPN", || {
        fixture.on(
            &owner,
            "nft list table netdev ferrolb-replies | grep 'egress device .zt0'",
        )
    })?;
    for (client, ip) in ["phone", OUTSIDE, "client"]
        .into_iter()
        .flat_map(|client| ips.map(|ip| (client, ip)))
    {
        download(fixture, client, ip)?;
    }
    fixture.kubectl("delete service vlan-240")?;

    fixture.apply(&configuration("- {name: routed, addresses: [10.91.0.0/28, 'fd91::/124'], autoAssign: false, gateways: [10.77.0.254, 'fd77::254']}\n"))?;
    let mut object = service("routed", "echo", "Cluster");
    object["metadata"]["annotations"] =
        serde_json::json!({"ferrolb.io/loadBalancerIPs": "10.91.0.1,fd91::1"});
    object["spec"]["ipFamilyPolicy"] = serde_json::json!("RequireDualStack");
    fixture.apply(&object)?;
    let routes = "ip route add 10.91.0.0/28 via 10.77.0.11; ip route add fd91::/124 via fd77::11";
    fixture.on("client", "for link in ipv4.conf.all ipv4.conf.eth0 ipv6.conf.eth0; do sysctl net.$link.accept_redirects=0; done")?;
    for machine in [FIREWALL, "client"] {
        fixture.on(machine, routes)?;
        for ip in ["10.91.0.1".parse()?, "fd91::1".parse()?] {
            fixture.wait("an answer", || download(fixture, OUTSIDE, ip))?;
            download(fixture, "client", ip)?;
        }
    }
    Ok(())
}

pub(crate) fn only_a_faulty_gateway_is_reported(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    firewall::connect(lab)?;
    [2, 3]
        .into_iter()
        .try_for_each(|node| lab.plug(node, "eth1"))?;
    configure(fixture, GATEWAYS)?;
    let [ip, _] = expose(fixture, 240, "echo", "Cluster")?;
    answers(
        fixture,
        "kubectl ferrolb pools -o wide",
        0,
        &["10.79.0.254 (answers)", "fd79::254 (answers)"],
    )?;
    answers(
        fixture,
        "kubectl ferrolb status --strict",
        0,
        &["2 announced"],
    )?;

    let owner = expect_owner(lab, ip, |_| true)?;
    fixture.on(
        &plan::node_name(owner),
        "sysctl net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth1.rp_filter=1",
    )?;
    answers(
        fixture,
        "kubectl ferrolb status",
        0,
        &["warning: GatewayUnusable", "strict reverse path filter"],
    )?;
    expect_owner(lab, ip, |node| node != owner)?;
    download(fixture, OUTSIDE, ip)?;

    configure(fixture, "10.79.0.253")?;
    let parts = ["problem: GatewayUnusable", "answers no ARP request"];
    answers(fixture, "kubectl ferrolb status", 4, &parts)?;
    answers(
        fixture,
        "kubectl ferrolb explain demo/vlan-240",
        4,
        &["10.79.0.253 (no answer)"],
    )?;
    ensure(download(fixture, OUTSIDE, ip).is_err(), || {
        "the wrong gateway works".into()
    })
}
