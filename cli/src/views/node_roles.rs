//! The table in `explain` that shows for each node whether it announces an address, and why not.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_api::views::{DetectReason, IpView, SpeakerState};
use ferrolb_core::bgp::Outcome;
use ferrolb_core::config::Protocols;
use ferrolb_core::ineligible::Ineligible;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::json;

use crate::model::Snapshot;
use crate::model::objects::endpoints;
use crate::model::service::Service;
use crate::report::Section;
use crate::report::cell::{Cell, names};
use crate::report::finding::Level;

/// The cells `role` and `why`.
type Role = (Cell, Cell);

pub(super) fn is_on_layer_2(snapshot: &Snapshot, service: &Service, ip: IpAddr) -> bool {
    snapshot.config().is_none_or(|config| {
        config.pool_of(ip).is_some()
            && config.protocols(ip, &service.metadata.labels) != Protocols::Bgp
    })
}

pub(super) fn table(
    snapshot: &Snapshot,
    service: &Service,
    slices: Option<&[EndpointSlice]>,
) -> Section {
    let mut rows = Vec::new();
    for ip in service.ips() {
        let view = snapshot.view_of(ip);
        let counts = slices.map(|slices| endpoints(slices, ip));
        let mut nodes: BTreeSet<&str> = counts
            .iter()
            .flat_map(|counts| counts.keys().copied())
            .collect();
        nodes.extend(snapshot.install.speaker_nodes());
        nodes.extend(
            view.iter()
                .flat_map(|view| view.ineligible.keys().map(String::as_str)),
        );
        nodes.retain(|_| is_on_layer_2(snapshot, service, ip));
        let on_lan = nodes
            .into_iter()
            .map(|node| (node, "L2", layer_2(snapshot, ip, node)));
        let routed = snapshot
            .routes(ip)
            .map(|(node, outcome)| (node, "BGP", bgp(outcome, node)));
        rows.extend(on_lan.chain(routed).map(|(node, protocol, (role, why))| {
            let endpoints = Cell::known(counts.as_ref(), |counts| {
                let (ready, total) = counts.get(node).copied().unwrap_or_default();
                Cell::new(
                    format!("{ready}/{total}"),
                    json!({"ready": ready, "total": total}),
                )
            });
            [
                Cell::text(ip),
                Cell::text(node),
                Cell::text(protocol),
                role,
                endpoints,
                why,
            ]
        }));
    }
    Section::table(
        "nodes",
        ["address", "node", "via", "role", "endpoints", "why"],
        6,
        rows,
    )
}

fn layer_2(snapshot: &Snapshot, ip: IpAddr, node: &str) -> Role {
    if node.is_empty() {
        return (Cell::default(), Cell::text("endpoints outside the cluster"));
    }
    let Some(view) = snapshot.view_of(ip) else {
        let owner = snapshot.owner_of(ip).filter(|owner| *owner == node);
        let role = Cell::known(owner, |_| Cell::text("owner").at(Level::Ok));
        return (role, Cell::known(owner, |_| Cell::default()));
    };
    let why = view.ineligible.get(node).map(|why| format!("{why} {node}"));
    if view.owner.as_deref() == Some(node) {
        return (Cell::text("owner").at(Level::Ok), Cell::optional(why));
    }
    if view
        .spread
        .iter()
        .flat_map(|spread| &spread.nodes)
        .any(|serving| serving == node)
    {
        return (
            Cell::text("serving").at(Level::Ok),
            Cell::text("gets a share of the connections"),
        );
    }
    match standby(view, node) {
        Some(words) => (
            Cell::text("standby"),
            Cell::text(why.as_deref().unwrap_or(words)),
        ),
        None => {
            let why = why.unwrap_or_else(|| format!("{} {node}", Ineligible::NoSpeaker));
            (Cell::text("ineligible").at(Level::Warning), Cell::text(why))
        }
    }
}

/// Why a candidate is not the owner.
fn standby(view: &IpView, node: &str) -> Option<&'static str> {
    let own = view
        .candidates
        .iter()
        .find(|candidate| candidate.node == node)?
        .preference;
    Some(if view.owner.is_none() {
        "eligible"
    } else if own < 0 {
        "takes over only if no other node can"
    } else if view
        .candidates
        .iter()
        .any(|candidate| candidate.preference > own)
    {
        "another node is preferred"
    } else {
        "can take over if the owner fails"
    })
}

fn bgp(outcome: &Outcome, node: &str) -> Role {
    let obstacle = outcome.obstacle.as_ref().map(|why| format!("{why} {node}"));
    if outcome.exports.is_empty() {
        return (
            Cell::text("no-route").at(Level::Warning),
            Cell::optional(obstacle),
        );
    }
    let routes = outcome
        .exports
        .iter()
        .map(|export| format!("/{} to {}", export.length, export.peer));
    (
        Cell::text("exports").at(Level::Ok),
        Cell::text(names(routes.chain(obstacle))),
    )
}

/// How long the other nodes wait before they take a silent node's addresses, and why.
pub(super) fn detect_time(speaker: &SpeakerState) -> Option<Cell> {
    let time = speaker.detect_time?;
    let reason = match time.reason {
        DetectReason::Default => "default",
        DetectReason::Bond => "bond",
        DetectReason::Configured => "configured",
        DetectReason::Stalls => "repeated stalls",
        DetectReason::NoForwarding => "a node cannot forward",
    };
    let text = format!("{}ms ({reason})", time.milliseconds);
    Some(Cell::new(text, serde_json::json!(time)))
}
