//! Cuts the link of an address's owner, and times the silence of that address.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrolb_core::mac::Mac;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::{run, wait};

use crate::manifests;
use crate::members::Rig;
use crate::pause::pause;
use crate::say;
use crate::testbed::EVERY;
use crate::wire::observed;
use crate::wire::watcher::{Watch, Watcher};

const TIMEOUT: Duration = Duration::from_secs(120);
/// How long the link stays down after the takeover, so that gossip loses the node too.
const DOWN: Duration = Duration::from_secs(1);
/// How long the owner must have answered ARP alone before a trial starts.
const SETTLED: Duration = Duration::from_millis(500);

/// The milliseconds of each failover. `recover` waits until the node is back.
pub(super) fn run(rig: &Rig, trials: usize, recover: impl Fn() -> Result<()>) -> Result<Vec<f64>> {
    let mut times = Vec::new();
    for ip in rig
        .workload
        .ips()
        .into_iter()
        .collect::<Vec<_>>()
        .iter()
        .cycle()
        .take(trials)
    {
        if !times.is_empty() {
            recover()?;
        }
        let time = trial(rig, *ip)?.as_secs_f64() * 1000.0;
        say::note(&format!("{ip} was silent for {time:.0} ms"));
        times.push(time);
    }
    Ok(times)
}

fn trial(rig: &Rig, ip: Ipv4Addr) -> Result<Duration> {
    let watcher = Watcher::start(Watch {
        namespace: rig.lab.lan_namespace(),
        nic: Network::Lan.bridge().to_owned(),
        from: Network::Lan.v4(plan::GATEWAY).parse()?,
        ip,
        every: EVERY,
    })?;
    let least = usize::try_from(SETTLED.as_millis() / EVERY.as_millis() / 2)?;
    let owner = wait::until("exactly one host to answer ARP", TIMEOUT, || {
        let answers = watcher.since(Instant::now() - SETTLED);
        observed::sole(&answers, least).ok_or(format!("{} answers", answers.len()))
    })?;
    let (port, before) = (port_of(owner)?, Instant::now() - SETTLED);
    let set_port = |state| {
        run::line(&format!(
            "ip -n {} link set {port} {state}",
            rig.lab.lan_namespace()
        ))
    };
    set_port("down")?;
    let first = wait::until("another host to answer ARP", TIMEOUT, || {
        observed::first_of_another(&watcher.since(before), owner).ok_or("none does".to_owned())
    })?;
    let mut earlier = watcher
        .since(before)
        .into_iter()
        .filter(|answer| answer.at < first.at);
    let last = earlier.next_back().context("the owner never answered")?;
    pause(DOWN)?;
    set_port("up")?;
    Ok(first.at - last.at)
}

fn port_of(mac: Mac) -> Result<String> {
    let member = (1..plan::CLIENT - plan::node_host(1))
        .find(|member| manifests::mac(*member) == mac.to_string());
    member
        .map(manifests::name)
        .with_context(|| format!("{mac} belongs to no speaker"))
}
