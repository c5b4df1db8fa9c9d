//! Tests of a switch that shuts a port at its 16th ARP frame in a second.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use ferrolb_lab::crowd::Crowd;
use ferrolb_lab::forwarding::{exclude, expect_owner};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::observe;

use crate::addresses::requests::set_env;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, note};

fn shut_ports(fixture: &Fixture) -> Result<usize, Failure> {
    let set = fixture.on("lan", "nft list set bridge lab cut")?;
    Ok(set.matches("node-").count())
}

pub(crate) fn only_the_arp_limit_keeps_all_ports_open(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let inspect = || (1..=3).try_for_each(|node| lab.fail(node, FailureMode::ArpInspection));
    let heal = || (1..=3).try_for_each(|node| lab.heal(node));
    set_env(fixture, "FERROLB_ARP_LIMIT=15")?;
    inspect()?;
    let ips = fixture.expose(30)?;
    // The switch counts replies too, so the client resolves one address at a time.
    for ip in &ips {
        observe::curl(lab, *ip)?;
        std::thread::sleep(Duration::from_millis(200));
    }
    lab.fail(1, FailureMode::Link)?;
    for ip in &ips {
        observe::wait_for_answer(lab, *ip)?;
    }
    let shut = shut_ports(fixture)?;
    ensure(shut == 0, || format!("{shut} ports were shut"))?;
    heal()?;
    fixture.settle()?;
    set_env(fixture, "FERROLB_ARP_LIMIT-")?;
    inspect()?;
    lab.fail(2, FailureMode::Link)?;
    fixture.wait("the switch to shut a port without the limit", || {
        ensure(shut_ports(fixture)? > 0, || "all ports are open".to_owned())
    })?;
    heal()?;
    fixture.unexpose()
}

/// Thirty phones have used one address. The control lifts the cap.
pub(crate) fn phones_follow_and_no_port_is_shut(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let heal = || (1..=3).try_for_each(|node| lab.heal(node));
    let are_open = |event: &str| {
        let shut = shut_ports(fixture)?;
        ensure(shut == 0, || format!("{shut} ports were shut in {event}"))
    };
    let ip = fixture.expose(1)?[0];

    let (crowd, owner) = behind_inspection(fixture, ip)?;
    exclude(lab, owner, true)?;
    follow(&crowd, ip, owner, "a planned move")?;
    exclude(lab, owner, false)?;
    fixture.kubectl("-n ferrolb-system rollout restart daemonset/ferrolb-speaker")?;
    fixture.settle()?;
    are_open("a planned move and a rollout")?;
    heal()?;

    let (crowd, owner) = behind_inspection(fixture, ip)?;
    lab.fail(owner, FailureMode::Link)?;
    follow(&crowd, ip, owner, "a death")?;
    are_open("a death")?;
    heal()?;

    set_env(fixture, "FERROLB_ARP_LIMIT=0")?;
    let (_crowd, owner) = behind_inspection(fixture, ip)?;
    exclude(lab, owner, true)?;
    fixture.wait("the switch to shut a port without the cap", || {
        ensure(shut_ports(fixture)? > 0, || "all ports are open".to_owned())
    })?;
    heal()?;
    exclude(lab, owner, false)?;
    set_env(fixture, "FERROLB_ARP_LIMIT-")?;
    fixture.unexpose()
}

/// Returns the phones and the owner. The switch begins to count after the owner's replies to the phones.
fn behind_inspection(fixture: &Fixture, ip: Ipv4Addr) -> Result<(Crowd, u8), Failure> {
    let lab = &fixture.lab;
    let owner = expect_owner(lab, ip.into(), |_| true)?;
    let crowd = Crowd::resolve(lab, 30, &[ip])?;
    // The owner paces its lists in gossip, and no metric shows what a peer has received.
    std::thread::sleep(Duration::from_secs(2));
    (1..=3).try_for_each(|node| lab.fail(node, FailureMode::ArpInspection))?;
    Ok((crowd, owner))
}

fn follow(crowd: &Crowd, ip: Ipv4Addr, former: u8, event: &str) -> Result<(), Failure> {
    let start = Instant::now();
    let times = crowd.follow(&[ip], former, Duration::from_secs(15));
    let times =
        times.map_err(|missing| Failure::new(format!("{missing} phones missed {event}")))?;
    let [latest, all] = [times.latest_requester - start, times.all - start];
    let figures =
        format!("{event}: the latest phone followed after {latest:.2?}, and all after {all:.2?}");
    note(&figures);
    let is_quick = latest <= Duration::from_millis(400) && all <= Duration::from_secs(5);
    timely(is_quick, || figures)
}
