//! Whether the replies of a pool leave by the network of their requests.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_api::views::{GatewayView, IpView, SpeakerState};
use ferrolb_core::config::Pool;
use ferrolb_core::names::GATEWAYS;
use ferrolb_core::range::Family;

use crate::book;
use crate::model::Snapshot;
use crate::model::service::Service;
use crate::report::cell::{Cell, names};
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem, Warning};

pub(crate) fn of_service(snapshot: &Snapshot, service: &Service) -> Vec<Finding> {
    let pools = Vec::from_iter(service.ips().filter_map(|ip| snapshot.pool_of(ip)));
    let mut findings = unusable(snapshot, |name| pools.iter().any(|pool| pool.name == name));
    findings.extend(missing(snapshot, |ip| service.ips().any(|own| own == ip)));
    findings
}

const SILENT: &str = "the gateway answers no ARP request or neighbour solicitation. Correct its address in the pool, or check the VLAN";

fn views(snapshot: &Snapshot, gateway: IpAddr) -> impl Iterator<Item = &GatewayView> {
    let all = snapshot
        .speakers
        .values()
        .flat_map(|speaker| &speaker.gateways);
    all.filter(move |view| view.gateway == gateway)
}

/// One finding for each gateway and cause, since several nodes usually have the same. A gateway that no node finds is wrong.
pub(crate) fn unusable(snapshot: &Snapshot, is_asked: impl Fn(&str) -> bool) -> Vec<Finding> {
    let mut causes = BTreeMap::<_, Vec<&String>>::new();
    for (node, speaker) in &snapshot.speakers {
        for view in speaker.gateways.iter().filter(|view| is_asked(&view.pool)) {
            if let Some(problem) = view
                .problem
                .as_deref()
                .or((view.answers == Some(false)).then_some(SILENT))
            {
                causes
                    .entry((&view.pool, view.gateway, problem))
                    .or_default()
                    .push(node);
            }
        }
    }
    let findings = causes.into_iter().map(|((pool, gateway, problem), nodes)| {
        let is_wrong = views(snapshot, gateway)
            .all(|view| view.interface.is_none() || view.answers == Some(false));
        let message = format!("The node cannot use gateway {gateway} of pool {pool}: {problem}.");
        (if is_wrong { Problem } else { Warning })
            .finding("GatewayUnusable", &names(nodes), message)
            .see(book::VLAN)
    });
    findings.collect()
}

/// A pool's gateway in one family, and whether any node gets its answer.
pub(crate) fn cell(snapshot: &Snapshot, pool: &Pool, family: Family) -> Cell {
    let Some(&gateway) = pool.gateways.iter().find(|ip| Family::of(**ip) == family) else {
        return Cell::default();
    };
    let answers = views(snapshot, gateway)
        .filter_map(|view| view.answers.or(view.interface.is_none().then_some(false)))
        .max();
    let state = answers.map_or(
        "unknown",
        |answers| if answers { "answers" } else { "no answer" },
    );
    Cell::new(
        format!("{gateway} ({state})"),
        serde_json::json!({"address": gateway, "answers": answers}),
    )
}

/// One note for each pool that is announced away from the default route, and has no gateway for that.
pub(crate) fn missing(snapshot: &Snapshot, is_asked: impl Fn(IpAddr) -> bool) -> Vec<Finding> {
    let mut pools = BTreeMap::new();
    for speaker in snapshot.speakers.values() {
        for view in speaker.ips.iter().filter(|view| is_asked(view.ip)) {
            let family = Family::of(view.ip);
            let has_gateway =
                |pool: &Pool| pool.gateways.iter().any(|ip| Family::of(*ip) == family);
            if let Some(links) = crossed_links(speaker, view)
                && let Some(pool) = snapshot.pool_of(view.ip).filter(|pool| !has_gateway(pool))
            {
                pools.entry(&pool.name).or_insert(links);
            }
        }
    }
    let findings = pools.into_iter().map(|(pool, (arrival, departure))| {
        let message = format!(
            "Requests arrive on {arrival}, but replies to other networks take the default route on {departure}. \
             A stateful router drops such replies."
        );
        let step = format!(
            "If clients in other networks fail, add the router's address on {arrival} to the pool's `gateways`. \
             An IPAddressPool takes that address in the annotation {GATEWAYS}."
        );
        let finding = Note.finding("AsymmetricPath", &format!("pool {pool}"), message);
        finding.next(step).see(book::VLAN)
    });
    findings.collect()
}

/// The link on which the owner announces an address, and the link of its default route, if they differ.
fn crossed_links<'a>(
    speaker: &'a SpeakerState,
    view: &'a IpView,
) -> Option<(&'a String, &'a String)> {
    let announced = &view.ownership.as_ref()?.interfaces;
    let mut links = speaker.links.iter();
    let default = links.find(|link| link.default_routes.contains(&Family::of(view.ip)))?;
    let arrival = announced.keys().next()?;
    (!announced.contains_key(&default.name)).then_some((arrival, &default.name))
}
