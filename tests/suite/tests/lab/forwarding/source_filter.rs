//! A network that drops packets with a foreign source address, as OpenStack's port security does.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_lab::forwarding::{exclude, expect_active, expect_owner};
use ferrolb_lab::lab::FailureMode;

use super::{breaks_nothing, expose, keep, open, ping};
use crate::cli::shell;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};
use crate::outages::failover::LATE_LIMIT;

const FILTER: &str = "nft 'table bridge guard { chain from { type filter hook prerouting priority 0
    iifname \"node-*\" ip saddr != { 10.77.0.11-10.77.0.13, 10.77.0.240/28, 10.78.0.0/16 } drop
    iifname \"node-*\" ip6 saddr != { fd77::11-fd77::13, fd77::f0/124, fd78::/16, fe80::/10, :: } drop
    }; }'";
/// Without forwarding, a reset follows the client's next segment.
const RESET: Duration = Duration::from_secs(5);

pub(crate) fn resets_and_recovers(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = expose(fixture, "cluster", "echo", "Cluster")?;
    expect_active(lab)?;
    fixture.on("lan", FILTER)?;
    let cause = [
        "node-1, node-2, node-3",
        "drops packets with a foreign source",
    ];
    shell::answers(fixture, "kubectl ferrolb status --strict", 0, &cause)?;
    has_metric(fixture, "forwarding_ability{ability=\"passing\"} 0")?;
    ips.iter().try_for_each(|ip| ping(fixture, *ip))?;

    let drained = are_reset(fixture, ips[0], RESET, |owner| {
        Ok(exclude(lab, owner, true)?)
    })?;
    exclude(lab, drained, false)?;
    let dead = are_reset(fixture, ips[1], LATE_LIMIT + RESET, |owner| {
        Ok(lab.fail(owner, FailureMode::Link)?)
    })?;
    fixture.wait("the count of detoured packets", || {
        fixture.on("client", &format!("curl -sfgm1 'http://[{}]/'", ips[1]))?;
        let owner = expect_owner(lab, ips[1], |node| node != dead)?;
        count_on(fixture, owner, "detoured")
    })?;
    lab.heal(dead)?;

    fixture.on("lan", "nft delete table bridge guard")?;
    expect_active(lab)?;
    has_metric(fixture, "forwarding_ability{ability=\"passing\"} 1")?;
    let owner = expect_owner(lab, ips[0], |_| true)?;
    breaks_nothing(fixture, "a move without the filter", &ips[..1], || {
        exclude(lab, owner, true)?;
        keep::have_left(fixture, &ips[..1], owner)?;
        let successor = expect_owner(lab, ips[0], |_| true)?;
        fixture.wait("the count", || count_on(fixture, successor, "passed"))
    })?;
    exclude(lab, owner, false)?;
    fixture.unexpose()
}

/// Applies a fault to the owner of 30 connections. Returns that node.
fn are_reset(
    fixture: &Fixture,
    ip: IpAddr,
    within: Duration,
    fault: impl FnOnce(u8) -> Result<(), Failure>,
) -> Result<u8, Failure> {
    let owner = expect_owner(&fixture.lab, ip, |_| true)?;
    let connections = open(fixture, ip, 30)?;
    let start = Instant::now();
    fault(owner)?;
    keep::have_left(fixture, &[ip], owner)?;
    let outcome = connections.finish();
    let reset = outcome.last_break.map(|at| at - start);
    note(&format!("{} were reset within {reset:.1?}", outcome.broken));
    ensure(
        outcome.open == 0 && reset.is_some_and(|time| time < within),
        || format!("{outcome:?}"),
    )?;
    Ok(owner)
}

fn has_metric(fixture: &Fixture, line: &str) -> Result<(), Failure> {
    fixture.wait(line, || {
        fixture.on_nodes(&format!(
            "curl -s 127.0.0.1:9617/metrics | grep -xF 'ferrolb_speaker_{line}'"
        ))
    })
}

/// Fails while a node has counted no packet with this action.
pub(super) fn count_on(fixture: &Fixture, node: u8, action: &str) -> Result<(), Failure> {
    let series = format!("ferrolb_speaker_forwarding_packets_total{{action=\"{action}\"}}");
    let script = format!("curl -s 127.0.0.1:9617/metrics | grep '^{series} [1-9]'");
    fixture.on(&format!("node-{node}"), &script).map(drop)
}
