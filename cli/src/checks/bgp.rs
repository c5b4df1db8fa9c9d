//! Whether the nodes reach their BGP peers, and how long the routers keep the routes of a dead node.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_api::bgp_status::{BgpState, BgpWarning, Timers};
use ferrolb_core::config::BgpPeer;

use super::outcome::Outcome;
use crate::book;
use crate::model::Snapshot;
use crate::model::service::Service;
use crate::report::cell::names;
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem, Warning};

/// The hold time of the book's smallest setup.
const SHORT_HOLD_SECONDS: u16 = 9;

pub(crate) fn sessions(snapshot: &Snapshot) -> Option<Outcome> {
    let reports = snapshot.bgp.as_ref()?;
    let config = snapshot.config()?;
    let all = || {
        reports.iter().flat_map(|report| {
            report
                .sessions
                .iter()
                .map(|session| (&report.node, session))
        })
    };
    let errors = reports.iter().filter_map(|report| {
        Some(Problem.finding("NotExported", &report.node, report.error.as_ref()?))
    });
    let mut findings: Vec<_> = errors.collect();
    for peer in &config.bgp.peers {
        let subject = format!("peer {}", peer.name);
        let (up, down): (Vec<_>, Vec<_>) = all()
            .filter(|(_, session)| session.peer == peer.name)
            .partition(|(_, session)| session.is_established());
        if !down.is_empty() {
            let level = if up.is_empty() { Problem } else { Warning };
            let nodes = names(
                down.iter()
                    .map(|(node, session)| format!("{node} ({})", session.state)),
            );
            findings.push(level.finding(
                "BGPSessionDown",
                &subject,
                format!("The session is down on {nodes}."),
            ));
        } else if up.is_empty() {
            let message =
                "No node reports a session: ferrolb-bgp does not run, or the peer selects no node.";
            findings.push(Warning.finding("NoBGPSession", &subject, message));
        }
    }
    findings.extend(warnings(snapshot, |_| true));
    findings.extend(reports.iter().filter_map(rollout));
    let up = all()
        .filter(|(_, session)| session.is_established())
        .count();
    Some(Outcome::new(
        format!("{up}/{} established", all().count()),
        findings.into_iter().map(|finding| finding.see(book::BGP)),
    ))
}

/// The warning about the pool of a Service.
pub(crate) fn pool_warnings(snapshot: &Snapshot, service: &Service) -> Vec<Finding> {
    let is_own = |name: &str| {
        let mut pools = service.ips().filter_map(|ip| snapshot.pool_of(ip));
        pools.any(|pool| pool.name == name)
    };
    warnings(
        snapshot,
        |warning| matches!(warning, BgpWarning::PoolInSubnet { pool, .. } if is_own(pool)),
    )
}

/// One finding for each wanted warning, however many nodes report it.
fn warnings(snapshot: &Snapshot, is_wanted: impl Fn(&BgpWarning) -> bool) -> Vec<Finding> {
    let mut reporters: BTreeMap<&BgpWarning, Vec<&str>> = BTreeMap::new();
    for report in snapshot.bgp.iter().flatten() {
        for warning in report.warnings.iter().filter(|warning| is_wanted(warning)) {
            reporters.entry(warning).or_default().push(&report.node);
        }
    }
    let findings = reporters.into_iter().filter_map(|(warning, nodes)| {
        let (reason, message, cure) = warning.texts()?;
        let subject = match warning {
            BgpWarning::PoolInSubnet { pool, .. } => format!("pool {pool}"),
            _ => names(nodes),
        };
        Some(
            Warning
                .finding(reason, &subject, message)
                .next(cure)
                .see(book::BGP),
        )
    });
    findings.collect()
}

/// A handover between two pods has no sessions.
fn rollout(report: &BgpState) -> Option<Finding> {
    let is_waiting = !report.awaited.is_empty() && !report.sessions.is_empty();
    is_waiting.then(|| {
        let message = format!(
            "The pod of ferrolb-bgp is not ready, because the previous pod had sessions that are not back: {}.",
            names(&report.awaited)
        );
        let finding = Warning.finding("RolloutStopped", &report.node, message);
        finding.next("Repair the sessions, or undo the rollout.")
    })
}

/// How long a dead node would attract traffic, for each peer with a session.
pub(crate) fn failover(snapshot: &Snapshot) -> Option<Outcome> {
    let reports = snapshot.bgp.as_ref()?;
    let config = snapshot.config()?;
    let slowest = |peer: &BgpPeer| {
        let sessions = reports.iter().flat_map(|report| &report.sessions);
        let timers = sessions
            .filter(|session| session.peer == peer.name)
            .filter_map(|session| session.timers);
        timers.max_by_key(|timers| timers.worst_case().unwrap_or(Duration::MAX))
    };
    let peers: Vec<_> = config
        .bgp
        .peers
        .iter()
        .filter_map(|peer| Some((peer, slowest(peer)?)))
        .collect();
    let summary = if peers.is_empty() {
        "no session reports its timers".to_owned()
    } else {
        names(
            peers
                .iter()
                .map(|(peer, timers)| format!("{} {}", peer.name, outage(*timers))),
        )
    };
    Some(Outcome::new(
        summary,
        peers
            .into_iter()
            .map(|(peer, timers)| dead_node(peer, timers)),
    ))
}

/// The time until a dead node's routes are gone, as in `9s` or `9s-29s`.
pub(crate) fn outage(timers: Timers) -> String {
    match timers.detection().zip(timers.worst_case()) {
        None => "never".to_owned(),
        Some((least, most)) if least == most => seconds(most),
        Some((least, most)) => format!("{}-{}", seconds(least), seconds(most)),
    }
}

fn seconds(time: Duration) -> String {
    format!("{}s", time.as_millis() as f64 / 1e3)
}

fn dead_node(peer: &BgpPeer, timers: Timers) -> Finding {
    let subject = format!("peer {}", peer.name);
    let Some((detection, worst)) = timers.detection().zip(timers.worst_case()) else {
        let message =
            "The router has turned the hold timer off, so a dead node attracts traffic for ever.";
        let finding = Warning.finding("NoHoldTimer", &subject, message);
        return finding
            .next("Set a hold time on the router, or use BFD.")
            .see(book::BGP_TIMERS);
    };
    let mut message = format!(
        "A dead node attracts traffic for up to {}",
        seconds(detection)
    );
    let mut steps = Vec::new();
    if timers.bfd_milliseconds.is_none() {
        if timers.hold_seconds > SHORT_HOLD_SECONDS {
            steps.push(format!("set holdTime: {SHORT_HOLD_SECONDS}s"));
        }
        steps.push("use BFD on both ends".to_owned());
    }
    if worst > detection {
        message += &format!(
            ", or {} if the router takes the failure for a graceful restart",
            seconds(worst)
        );
        steps.push("turn off enableGracefulRestart".to_owned());
    }
    let mut finding = Note.finding("DeadNodeTraffic", &subject, message + ".");
    finding.next =
        (!steps.is_empty()).then(|| format!("To shorten that, {}.", steps.join(", or ")));
    finding.see(book::BGP_TIMERS)
}
