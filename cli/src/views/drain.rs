//! `drain --dry-run`: where a node's addresses would go if the node went out of service now.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::views::{Candidate, IpView, SpeakerState};
use ferrolb_core::ineligible::Unannounced;
use ferrolb_eligibility::{even_share, succession_key};
use k8s_openapi::api::discovery::v1::EndpointSlice;

use crate::book;
use crate::model::Snapshot;
use crate::report::cell::{Cell, names};
use crate::report::finding::{Finding, Level};
use crate::report::{Report, Section};

/// The most preferred candidates other than the owner, by descending rank.
pub(crate) fn successors(view: &IpView) -> Vec<&str> {
    let others = || {
        view.candidates
            .iter()
            .filter(|candidate| Some(&candidate.node) != view.owner.as_ref())
    };
    let best = others().map(Candidate::precedence).max();
    others()
        .filter(|candidate| Some(candidate.precedence()) == best)
        .map(|candidate| candidate.node.as_str())
        .collect()
}

/// Follows the election, which gives the addresses away in their order.
fn forecast(speaker: &SpeakerState) -> Vec<(&IpView, Option<&str>)> {
    let owned = || {
        speaker
            .ips
            .iter()
            .filter(|view| view.owner.as_ref() == Some(&speaker.node))
    };
    let group = |view| {
        let mut nodes = successors(view);
        nodes.sort_unstable();
        nodes
    };
    let mut sizes: BTreeMap<Vec<&str>, usize> = BTreeMap::new();
    owned().for_each(|view| *sizes.entry(group(view)).or_default() += 1);
    let count_of = |node: &str| speaker.held.get(node).copied().unwrap_or_default();
    let mut taken: BTreeMap<&str, usize> = BTreeMap::new();
    let moves = owned().map(|view| {
        let nodes = successors(view);
        let share = even_share(
            nodes.iter().copied().map(count_of).collect(),
            sizes[&group(view)],
        );
        // The speaker lists the candidates by descending rank.
        let ranked = view.candidates.iter().rev().zip(0..);
        let others = ranked.filter(|(candidate, _)| candidate.node != speaker.node);
        let next = others.min_by_key(|(candidate, rank)| {
            let node = &candidate.node;
            let load = count_of(node) + taken.get(&**node).unwrap_or(&0);
            succession_key(candidate.precedence(), load, share, *rank)
        });
        let next = next.map(|(candidate, _)| candidate.node.as_str());
        if let Some(node) = next {
            *taken.entry(node).or_default() += 1;
        }
        (view, next)
    });
    moves.collect()
}

pub(crate) fn drain(snapshot: &Snapshot, slices: &[EndpointSlice], node: &str) -> Report {
    let mut rows = Vec::new();
    let mut findings = Vec::new();
    // A speaker that is older than the plugin shows neither loads nor candidates.
    let speaker = snapshot
        .speakers
        .get(node)
        .filter(|speaker| !speaker.held.is_empty());
    let is_known = speaker.map_or(!snapshot.install.may_get_speaker(node), |state| {
        state.settled
    });
    for (view, next) in speaker.map(forecast).unwrap_or_default() {
        rows.push(row(view.ip, &view.services, "L2", Vec::from_iter(next)));
        if next.is_none() {
            let why = (!view.ineligible.is_empty()).then(|| Unannounced::new(&view.ineligible));
            findings.push(stranded(view.ip, &view.services, why));
        }
    }
    let views = snapshot.speakers.values().flat_map(|state| &state.ips);
    for view in views.filter(|view| view.owner.as_deref() != Some(node)) {
        let serving = view.spread.iter().flat_map(|spread| &spread.nodes);
        let (own, others): (Vec<_>, Vec<_>) =
            serving.map(String::as_str).partition(|name| *name == node);
        rows.extend((!own.is_empty()).then(|| row(view.ip, &view.services, "spread", others)));
    }
    for (ip, services) in snapshot.services_by_ip() {
        let (own, others): (Vec<_>, Vec<_>) = snapshot
            .exporters(ip)
            .partition(|exporter| *exporter == node);
        if !own.is_empty() {
            let services: Vec<_> = services.iter().map(|service| service.key()).collect();
            findings.extend(others.is_empty().then(|| stranded(ip, &services, None)));
            rows.push(row(ip, &services, "BGP", others));
        }
    }
    findings.extend(super::one_pod::drained(snapshot, slices, node));
    Report::new(
        "Drain",
        vec![Section::table(
            "moves",
            ["address", "services", "via", "to"],
            4,
            rows,
        )],
        findings,
    )
    .requires(is_known.then_some(()))
    .requires(snapshot.bgp.as_ref().and(snapshot.services.as_ref()))
    .requires(snapshot.nodes.as_ref())
}

fn row(ip: IpAddr, services: &[String], protocol: &str, to: Vec<&str>) -> [Cell; 4] {
    let mut to = Cell::list(to);
    if to.text.is_empty() {
        to = Cell::new("<none>", to.value).at(Level::Problem);
    }
    [
        Cell::text(ip),
        Cell::list(services),
        Cell::text(protocol),
        to,
    ]
}

fn stranded(ip: IpAddr, services: &[String], why: Option<Unannounced>) -> Finding {
    let cause = why
        .as_ref()
        .map(|why| format!(": {why}"))
        .unwrap_or_default();
    let mut finding = Level::Problem.finding(
        "NoSuccessor",
        &names(services),
        format!("No other node can announce {ip}{cause}."),
    );
    finding.next = why.map(|reason| format!("{}.", reason.next_step()));
    finding.see(book::UNANNOUNCED)
}
