//! The map of each pool's addresses, and the Services that each node announces. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::range::{IpRange, bits};
use maud::{Markup, html};

use crate::checks::services::Judge;
use crate::model::Snapshot;
use crate::model::service::Service;
use crate::report::cell::names;
use crate::report::finding::Level;
use crate::report::text::printable;

/// A larger range shows only its start and its assigned addresses.
const WHOLE_RANGE: usize = 256;
const START: usize = 32;
const MAX_ASSIGNED: usize = 1024;
const MAX_PER_NODE: usize = 20;

type ServicesByIp<'a> = BTreeMap<IpAddr, Vec<&'a Service>>;

pub(super) fn pools(snapshot: &Snapshot) -> Markup {
    let services_by_ip = snapshot.services_by_ip();
    let config = snapshot.config().filter(|_| snapshot.services.is_some());
    html! {
        section {
            h2 { "Address map" }
            @for pool in config.iter().flat_map(|config| &config.pools) {
                @for configured in &pool.ranges {
                    h3 { (printable(&pool.name)) " " small { (configured) } }
                    (range(snapshot, &services_by_ip, configured))
                }
            }
            p.map.legend {
                span { "unassigned" } span.ok { "announced" } span.ok.shared { "shared" }
                span.problem { "problem" } span.warning { "another host" }
            }
        }
    }
}

fn range(snapshot: &Snapshot, services_by_ip: &ServicesByIp<'_>, range: &IpRange) -> Markup {
    let size = usize::try_from(range.size()).unwrap_or(usize::MAX);
    let start = (bits(range.first())..=bits(range.last())).take(if size > WHOLE_RANGE {
        START
    } else {
        size
    });
    let mut shown: BTreeSet<_> = start
        .filter_map(|number| range.family().address(number))
        .collect();
    shown.extend(
        services_by_ip
            .range(range.first()..=range.last())
            .take(MAX_ASSIGNED)
            .map(|(ip, _)| ip),
    );
    html! {
        div.map {
            @for ip in &shown { (tile(snapshot, *ip, services_by_ip.get(ip).map_or(&[], Vec::as_slice))) }
            @if shown.len() < size { small { "and more" } }
        }
    }
}

fn tile(snapshot: &Snapshot, ip: IpAddr, services: &[&Service]) -> Markup {
    let label = match ip {
        IpAddr::V4(ip) => ip.octets()[3].to_string(),
        IpAddr::V6(ip) => format!("{:x}", ip.segments()[7]),
    };
    let worst = services
        .iter()
        .map(|service| Judge::new(snapshot).verdict(service))
        .max_by_key(|verdict| verdict.level);
    let foreign = snapshot
        .controller
        .iter()
        .flat_map(|controller| &controller.quarantined)
        .find(|quarantined| quarantined.ip == ip);
    match (worst, foreign) {
        (Some(worst), _) => {
            let class = if worst.level == Level::Ok {
                "ok"
            } else {
                "problem"
            };
            let title = format!(
                "{ip}: {} ({})",
                names(services.iter().map(|service| service.key())),
                worst.reason
            );
            html! {
                a.(class).shared[services.len() > 1] href={ "services/" (worst.subject) } title=(title) { (label) }
            }
        }
        (None, Some(host)) => {
            html! { span.warning title={ (ip) ": used by " (host.foreign_mac) } { (label) } }
        }
        (None, None) => html! { span title=(ip) { (label) } },
    }
}

pub(super) fn nodes(snapshot: &Snapshot) -> Markup {
    let nodes = snapshot.nodes.iter().flatten();
    let mut announced: BTreeMap<_, _> = nodes
        .map(|node| (node.view.name.as_str(), Vec::new()))
        .collect();
    for (ip, services) in snapshot.services_by_ip() {
        let nodes: BTreeSet<_> = snapshot
            .exporters(ip)
            .chain(snapshot.owner_of(ip))
            .collect();
        for node in nodes {
            announced
                .entry(node)
                .or_default()
                .extend(services.iter().map(|service| (ip, service.key())));
        }
    }
    let is_known = snapshot.owners.is_some() && snapshot.services.is_some();
    html! {
        div.nodes {
            @for (node, all) in &announced {
                section {
                    h2 { (node) " " small { "announces" } }
                    @for (ip, key) in all.iter().take(MAX_PER_NODE) {
                        p { code { (ip) } " " a href={ "services/" (key) } { (key) } }
                    }
                    @if !is_known { "?" } @else if all.is_empty() { small { "no address" } }
                    @if all.len() > MAX_PER_NODE { a href="services" { (all.len() - MAX_PER_NODE) " more" } }
                }
            }
        }
    }
}
