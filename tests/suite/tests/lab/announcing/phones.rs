//! Clients that drop broadcast announcements, and clients that never follow a move.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use ferrolb_lab::connections::Connections;
use ferrolb_lab::crowd::Crowd;
use ferrolb_lab::forwarding::{exclude, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::phone::{self, PHONE};
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::sessions::Sessions;
use ferrolb_lab::{netns, wait};

use crate::forwarding::documented::rules_of_pools_are_documented;
use crate::forwarding::expose;
use crate::harness::failure::{Failure, ensure, premise};
use crate::harness::fixture::{Fixture, note};
use crate::harness::speakers::metric;

/// An idle phone never changes an entry by itself, so this bound need not be tight.
const TIMEOUT: Duration = Duration::from_secs(10);
const KNOWN: &str = "ferrolb_speaker_recent_clients";

fn fetch(fixture: &Fixture, ip: IpAddr) -> Result<String, Failure> {
    let address = SocketAddr::new(ip, 80);
    fixture.on(PHONE, &format!("curl -gfsSm2 http://{address}/"))
}

/// Both addresses of a new Service, which the phone has used.
fn used_by_phone(fixture: &Fixture) -> Result<Vec<IpAddr>, Failure> {
    phone::forget(&fixture.lab)?;
    let ips = expose(fixture, "phones", "echo", "Local")?;
    for ip in &ips {
        fixture.wait("the phone's first answer", || fetch(fixture, *ip))?;
    }
    Ok(ips)
}

/// Waits until the idle phone's entry names another node than `former`, and that node serves the phone.
fn follows(fixture: &Fixture, ip: IpAddr, former: u8) -> Result<(), Failure> {
    let node = wait::until(&format!("the phone to follow {ip}"), TIMEOUT, || {
        let hop = phone::next_hop(&fixture.lab, ip).map_err(|error| error.sentence())?;
        hop.filter(|node| *node != former)
            .ok_or(format!("its entry names node {hop:?}"))
    })?;
    let answer = fetch(fixture, ip)?;
    ensure(answer.contains(&plan::node_name(node)), || answer)
}

pub(crate) fn follow_a_planned_move(fixture: &Fixture) -> Result<(), Failure> {
    for ip in used_by_phone(fixture)? {
        let owner = expect_owner(&fixture.lab, ip, |_| true)?;
        exclude(&fixture.lab, owner, true)?;
        follows(fixture, ip, owner)?;
        exclude(&fixture.lab, owner, false)?;
    }
    fixture.unexpose()
}

/// The phone asks from one address, goes on with a second address, and loses the first.
pub(crate) fn follow_with_a_new_ipv6_address(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let address = |verb, host| {
        fixture.on(
            PHONE,
            &format!("ip address {verb} fd77::{host}/64 dev eth0 nodad"),
        )
    };
    address("add", "a")?;
    let ip = used_by_phone(fixture)?[1];
    let owner = expect_owner(lab, ip, |_| true)?;
    // The entry must not be probed again, because that would tell the owner another address.
    fixture.on(
        PHONE,
        "sysctl net.ipv6.neigh.eth0.delay_first_probe_time=600",
    )?;
    let known = metric(lab, owner, KNOWN)?;
    address("add", "b")?;
    address("delete", "a")?;
    fixture.on(
        PHONE,
        &format!("curl -gfsSm2 --interface fd77::b http://[{ip}]/"),
    )?;
    fixture.wait("the second address", || {
        ensure(metric(lab, owner, KNOWN)? > known, String::new)
    })?;
    exclude(lab, owner, true)?;
    follows(fixture, ip, owner)?;
    exclude(lab, owner, false)?;
    address("delete", "b")?;
    fixture.on(PHONE, "sysctl net.ipv6.neigh.eth0.delay_first_probe_time=5")?;
    fixture.unexpose()
}

/// No speaker that runs at the end has heard a request of the phone.
pub(crate) fn follow_a_death_after_a_rollout(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = used_by_phone(fixture)?;
    let ignore = "add table netdev quiet; add chain netdev quiet requests { type filter hook egress device eth0 priority 0; policy drop; }";
    fixture.on(PHONE, &format!("nft '{ignore}'"))?;
    let keep = format!(
        "for ip in {} {}; do ip neighbour change $ip dev eth0 nud stale; done",
        ips[0], ips[1]
    );
    fixture.on(PHONE, &keep)?;
    lab.kubectl("-n ferrolb-system rollout restart daemonset/ferrolb-speaker".split(' '))?;
    fixture.settle()?;
    fixture.on(PHONE, "nft delete table netdev quiet")?;
    for ip in ips {
        let owner = expect_owner(lab, ip, |_| true)?;
        fixture.wait("the owner to inherit its clients", || {
            ensure(metric(lab, owner, KNOWN)? > 0.0, String::new)
        })?;
        premise(phone::next_hop(lab, ip)? == Some(owner), || {
            "the phone has lost its entry".to_owned()
        })?;
        lab.fail(owner, FailureMode::Link)?;
        follows(fixture, ip, owner)?;
        lab.heal(owner)?;
        fixture.settle()?;
    }
    fixture.unexpose()
}

pub(crate) fn are_not_displaced_by_invented_requesters(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = used_by_phone(fixture)?;
    let ip: Ipv4Addr = ips[0].to_string().parse()?;
    let owner = expect_owner(lab, ip.into(), |_| true)?;
    // A client is steady once it asks again after five seconds.
    std::thread::sleep(Duration::from_secs(5));
    phone::forget(lab)?;
    fetch(fixture, ip.into())?;
    let before = metric(lab, owner, KNOWN)?;
    Crowd::resolve(lab, 100_000, &[ip])?;
    let added = metric(lab, owner, KNOWN)? - before;
    let dropped = metric(lab, owner, &format!("{KNOWN}_dropped_total"))?;
    note(&format!(
        "{added} requesters were kept, and {dropped} dropped"
    ));
    ensure(added < 512.0 && dropped > 50_000.0, String::new)?;
    lab.fail(owner, FailureMode::Link)?;
    follows(fixture, ip.into(), owner)?;
    lab.heal(owner)?;
    fixture.unexpose()
}

/// The phone's entry is pinned to the first node of a `Local` pod.
pub(crate) fn are_passed_on_by_the_former_owner(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    one_pod::roll_out(lab, 1, Strategy::Recreate)?;
    let local = r#"--overrides={"spec":{"externalTrafficPolicy":"Local"}}"#;
    let ip = one_pod::expose(lab, "web", &[local])?;
    expect_ready_for_pauses(lab)?;
    phone::pin(lab, ip.into(), 1)?;
    for node in [2, 3] {
        one_pod::roll_out(lab, node, Strategy::RollingUpdate)?;
        is_served_from(lab, ip, node)?;
    }
    let sessions = Sessions::open(&phone::namespace(lab), ip)?;
    let seen = ask(lab, ip, b"client")?;
    let own = Network::Lan.v4(plan::PHONE);
    ensure(seen.contains(&own), || seen)?;
    // The datagram has no DF bit, and fits the LAN but not the pods' network.
    fixture.on(PHONE, "sysctl net.ipv4.ip_no_pmtu_disc=1")?;
    fixture.on("node-3", "ip link set cni0 mtu 1400")?;
    let large = ask(lab, ip, &[b'x'; 1_460]);
    fixture.on("node-3", "ip link set cni0 mtu 1500")?;
    fixture.on(PHONE, "sysctl net.ipv4.ip_no_pmtu_disc=0")?;
    large?;
    rules_of_pools_are_documented(fixture, "netdev ferrolb-fragments")?;
    let breaks = sessions.finish();
    ensure(breaks == [0, 0], || format!("{breaks:?} sessions broke"))?;
    phone::forget(lab)?;
    Ok(one_pod::delete(lab)?)
}

/// The phone connects before it hears that a `Cluster` address has followed its pod. The former owner then fails.
pub(crate) fn do_not_depend_on_the_former_owner(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    one_pod::roll_out(lab, 1, Strategy::Recreate)?;
    let ip = one_pod::expose(lab, "web", &[])?;
    expect_ready_for_pauses(lab)?;
    phone::pin(lab, ip.into(), 1)?;
    one_pod::roll_out(lab, 2, Strategy::RollingUpdate)?;
    expect_owner(lab, ip.into(), |owner| owner == 2)?;
    is_served_from(lab, ip, 2)?;
    let kept = Connections::open(&phone::namespace(lab), (ip, 8080).into(), 5)?;
    phone::forget(lab)?;
    lab.fail(1, FailureMode::Link)?;
    // Longer than the grace time, after which a connection through node 1 would be reset.
    std::thread::sleep(TIMEOUT);
    let outcome = kept.finish();
    lab.heal(1)?;
    ensure(outcome.broken == 0 && outcome.longest < TIMEOUT / 2, || {
        format!("{outcome:?}")
    })?;
    Ok(one_pod::delete(lab)?)
}

fn is_served_from(lab: &Lab, ip: Ipv4Addr, node: u8) -> Result<(), Failure> {
    let name = plan::node_name(node);
    for target in [Target::http((ip, 8080)), Target::udp((ip, 8082))] {
        let probe = Probe::start(&phone::namespace(lab), target)?;
        probe.expect(&format!("an answer from {name}"), TIMEOUT, |by| {
            by.node == name
        })?;
    }
    Ok(())
}

fn ask(lab: &Lab, ip: Ipv4Addr, question: &[u8]) -> Result<String, Failure> {
    let ask = || -> std::io::Result<String> {
        let socket = std::net::UdpSocket::bind("0.0.0.0:0")?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.send_to(question, (ip, 8082))?;
        let mut answer = [0; 512];
        let length = socket.recv(&mut answer)?;
        Ok(String::from_utf8_lossy(&answer[..length]).into_owned())
    };
    Ok(netns::enter(&phone::namespace(lab), ask)??)
}
