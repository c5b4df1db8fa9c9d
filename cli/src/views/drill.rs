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

/// `to` is the new owner. `attempts` is `None` if this machine does not reach the Service.
pub(crate) fn report(
    snapshot: &Snapshot,
    service: &Service,
    plan: &Plan,
    to: Option<&str>,
    attempts: Option<&[Attempt]>,
) -> Report {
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
    if to.is_none() {
        findings.push(
            Problem
                .finding("NotMoved", &key, "No other node took the address.")
                .next(format!("kubectl ferrolb explain {key}")),
        );
    } else if attempts
        .and_then(<[_]>::last)
        .is_some_and(|attempt| !attempt.connected)
    {
        let message = "Connections still failed at the end of the drill. This machine or its router may ignore gratuitous ARP.";
        findings.push(
            Problem
                .finding("NotRecovered", &key, message)
                .see(book::FAILOVER),
        );
    }
    Report::new("Drill", vec![Section::records("moves", [record])], findings)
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
