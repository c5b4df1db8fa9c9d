//! A test of a switch that shuts a port at its 16th ARP frame in a second.

use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::observe;

use crate::addresses::requests::set_env;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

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
        std::thread::sleep(std::time::Duration::from_millis(200));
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
