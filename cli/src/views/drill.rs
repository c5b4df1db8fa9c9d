//! Whether a drill can start, and what its measurements mean.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrolb_core::names::{AVOID_NODE, MARK_PODS};
use serde_json::json;

use super::drain::successors;
use crate::book;
use crate::model::Snapshot;
use crate::model::service::Service;
use crate::report::cell::Cell;
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem, Warning};
use crate::report::{Report, Section};

/// The time between two connection attempts.
pub(crate) const PROBE_INTERVAL: Duration = Duration::from_millis(20);
/// How long the probe goes on after the new owner has reported.
pub(crate) const AFTERWARDS: Duration = Duration::from_secs(3);
/// Two thirds of the attempts in that time. A client that follows sends only a few to the former owner.
const TOO_MANY_STRAYS: u128 = AFTERWARDS.as_millis() / PROBE_INTERVAL.as_millis() * 2 / 3;
/// The longest value of a label.
const MAX_LABEL: usize = 63;

/// The address to move, and its owner.
pub(crate) struct Plan {
    pub(crate) ip: IpAddr,
    pub(crate) from: String,
}

pub(crate) struct Attempt {
    /// The time since the first attempt.
    pub(crate) at: Duration,
    pub(crate) connected: bool,
}

pub(crate) struct Measured {
    pub(crate) attempts: Vec<Attempt>,
    /// The connections that began at the former owner after the move; none if that node cannot count them.
    pub(crate) strays: Option<u64>,
}

/// `wanted` chooses among the addresses of a dual-stack Service.
pub(crate) fn plan(snapshot: &Snapshot, service: &Service, wanted: Option<IpAddr>) -> Result<Plan> {
    let hint = format!("see `kubectl ferrolb explain {}`", service.key());
    ensure!(
        !service.metadata.labels.contains_key(AVOID_NODE),
        "the Service already has the label {AVOID_NODE}; {hint}"
    );
    let ip = wanted
        .or(service.ips().next())
        .with_context(|| format!("the Service has no address; {hint}"))?;
    let from = snapshot
        .owner_of(ip)
        .with_context(|| format!("found no node that announces {ip} on layer 2; {hint}"))?;
    ensure!(
        snapshot
            .view_of(ip)
            .is_none_or(|view| !successors(view).is_empty()),
        "no other node can announce {ip}; {hint}"
    );
    ensure!(
        from.len() <= MAX_LABEL,
        "the node name {from} does not fit into a label of {MAX_LABEL} characters"
    );
    Ok(Plan {
        ip,
        from: from.to_owned(),
    })
}

/// The longest run of failed attempts.
pub(crate) fn outage(attempts: &[Attempt]) -> Duration {
    let runs = attempts.split(|attempt| attempt.connected);
    runs.filter_map(|run| Some(run.last()?.at - run.first()?.at + PROBE_INTERVAL))
        .max()
        .unwrap_or_default()
}

/// `to` is the new owner. `measured` is `None` if this machine does not reach the Service.
pub(crate) fn report(
    snapshot: &Snapshot,
    service: &Service,
    plan: &Plan,
    to: Option<&str>,
    measured: Option<&Measured>,
) -> Report {
    let attempts = measured.map(|measured| measured.attempts.as_slice());
    let key = service.key();
    let record = vec![
        ("service", Cell::text(&key)),
        ("address", Cell::text(plan.ip)),
        ("from", Cell::text(&plan.from)),
        ("to", Cell::optional(to)),
        (
            "connections",
            Cell::known(attempts, |attempts| Cell::count(attempts.len())),
        ),
        (
            "failed",
            Cell::known(attempts, |attempts| {
                Cell::count(attempts.iter().filter(|attempt| !attempt.connected).count())
            }),
        ),
        (
            "outage",
            Cell::known(attempts.map(outage), |time| {
                Cell::new(
                    format!("{} ms", time.as_millis()),
                    json!(time.as_secs_f64()),
                )
            }),
        ),
    ];
    let mut findings = vec![real_failure(snapshot, service).see(book::FAILOVER)];
    findings.extend(match to {
        None => Some(
            Problem
                .finding("NotMoved", &key, "No other node took the address.")
                .next(format!("kubectl ferrolb explain {key}")),
        ),
        Some(_) => measured.and_then(|measured| not_followed(&key, plan, measured)),
    });
    Report::new("Drill", vec![Section::records("moves", [record])], findings)
}

/// A former owner goes on serving its clients, so successful connections do not show that a client has followed.
fn not_followed(key: &str, plan: &Plan, measured: &Measured) -> Option<Finding> {
    let Plan { ip, from } = plan;
    if !measured.attempts.last()?.connected {
        let message = "Connections still failed at the end of the drill. This machine or its router may ignore gratuitous ARP.";
        let finding = Problem.finding("NotRecovered", key, message);
        return Some(finding.see(book::FAILOVER));
    }
    let finding = match measured.strays {
        Some(strays) if u128::from(strays) < TOO_MANY_STRAYS => return None,
        Some(strays) => Warning
            .finding("NotFollowed", key, format!("{strays} connections still went to {from} after the move. This machine or its router did not follow the address, and will lose the Service when {from} fails."))
            .next(format!("Remove any static ARP or neighbour entry for {ip} from this machine and its router, and turn off the router's flow offloading.")),
        None => Note
            .finding("FollowingUnknown", key, format!("The drill cannot tell whether this machine followed the address: {from} may have gone on serving it, and does not count such connections."))
            .next(format!("Check that the ARP or neighbour entry for {ip}, on this machine or its router, changes during a drill.")),
    };
    Some(finding.see(book::CLIENTS))
}

/// What a failed node adds to the planned move of a drill.
fn real_failure(snapshot: &Snapshot, service: &Service) -> Finding {
    let is_unmarked = snapshot.install.controller_settings().marks_pods == Some(false)
        || service
            .metadata
            .annotations
            .get(MARK_PODS)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("false"));
    let planned = "This was a planned move. When a node fails, the speakers first need a fraction of a second to notice.";
    let key = service.key();
    match (service.is_local(), is_unmarked) {
        (true, _) => Note.finding("PlannedMove", &key, planned),
        (false, false) => Note.finding("PlannedMove", &key, format!("{planned} Connections to that node's pods fail for a few seconds more.")),
        (false, true) => Warning
            .finding("PodsNotMarked", &key, format!("{planned} FerroLB may not mark this Service's pods, so the failed node's pods get connections for 40 to 50 s."))
            .next(format!("Remove {MARK_PODS}: \"false\" and --mark-pods=none, or use externalTrafficPolicy Local.")),
    }
}
