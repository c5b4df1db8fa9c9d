//! A firewall reload removes kube-proxy's rules, while its health port goes on answering.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_lab::forwarding::{exclude, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::plan;

use super::{breaks_nothing, expose, keep};
use crate::cli::shell;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

/// Like a stateful `/etc/nftables.conf` of Debian.
const RELOAD: &str = "nft 'flush ruleset
    table inet filter { chain input { type filter hook input priority 0; ct state invalid drop; }; }'";
const HAND_OVER: Duration = Duration::from_secs(20);

pub(crate) fn moves_the_addresses(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = expose(fixture, "cluster", "echo", "Cluster")?[0];
    expect_ready_for_pauses(lab)?;
    let first = expect_owner(lab, ip, |_| true)?;
    breaks_nothing(fixture, "a reload on the passing node", &[ip], || {
        exclude(lab, first, true)?;
        keep::have_left(fixture, &[ip], first)?;
        exclude(lab, first, false)?;
        owner_hands_over(fixture, ip)
    })?;
    nothing_moves_if_no_node_serves(fixture, ip)?;
    fixture.on_nodes("kill $(pidof kube-proxy)")?;
    expect_ready_for_pauses(lab)?;
    fixture.on("client", &format!("curl -fsSm2 http://{ip}/"))?;
    fixture.unexpose()
}

fn owner_hands_over(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let owner = expect_owner(&fixture.lab, ip, |_| true)?;
    let name = plan::node_name(owner);
    let start = Instant::now();
    fixture.on(&name, RELOAD)?;
    fixture.wait("an answer from another node", || {
        fixture.on("client", &format!("curl -fsSm0.5 http://{ip}/"))
    })?;
    let outage = start.elapsed();
    note(&format!("new connections failed for {outage:.1?}"));
    ensure(outage < HAND_OVER, || format!("{outage:?}"))?;
    expect_owner(&fixture.lab, ip, |node| node != owner)?;
    let cure = "Restart kube-proxy";
    let warning = format!("{name}: warning: ProxyUnhealthy");
    shell::answers(
        fixture,
        "kubectl ferrolb status --strict",
        3,
        &[&warning, cure],
    )?;
    shell::answers(
        fixture,
        "kubectl ferrolb check --strict",
        3,
        &["kube-proxy warning", cure],
    )?;
    // The reload may break the speaker's connections to the API server, whose ClusterIP is then unreachable.
    fixture.wait("the advice in an Event, or in the log", || {
        let log = fixture.lab.logs(&format!("speaker-{owner}"))?;
        let text = if log.contains("tcp connect error") {
            log
        } else {
            fixture.kubectl(&format!("describe node {name}"))?
        };
        ensure(text.contains(cure), || text)
    })
}

fn nothing_moves_if_no_node_serves(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let owner = expect_owner(&fixture.lab, ip, |_| true)?;
    fixture.on_nodes(RELOAD)?;
    fixture.wait("all nodes to notice", || {
        fixture.on_nodes("curl -s 127.0.0.1:9617/state | grep 'rules are gone'")
    })?;
    let start = Instant::now();
    while start.elapsed() < HAND_OVER / 2 {
        let current = expect_owner(&fixture.lab, ip, |_| true)?;
        ensure(current == owner, || format!("{ip} moved to node {current}"))?;
    }
    Ok(())
}
