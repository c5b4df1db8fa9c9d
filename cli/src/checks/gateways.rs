//! Whether the replies of a pool leave by the network of their requests.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ferrolb_api::views::{IpView, SpeakerState};
use ferrolb_core::config::Pool;
use ferrolb_core::names::GATEWAYS;
use ferrolb_core::range::Family;

use crate::book;
use crate::model::Snapshot;
use crate::model::service::Service;
use crate::report::cell::names;
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Warning};

pub(crate) fn of_service(snapshot: &Snapshot, service: &Service) -> Vec<Finding> {
    let pools = Vec::from_iter(service.ips().filter_map(|ip| snapshot.pool_of(ip)));
    let mut findings = unusable(snapshot, |name| pools.iter().any(|pool| pool.name == name));
    findings.extend(missing(snapshot, |ip| service.ips().any(|own| own == ip)));
    findings
}

/// One warning for each gateway and cause, since several nodes usually have the same.
pub(crate) fn unusable(snapshot: &Snapshot, is_asked: impl Fn(&str) -> bool) -> Vec<Finding> {
    let mut causes = BTreeMap::<_, Vec<&String>>::new();
    for (node, speaker) in &snapshot.speakers {
        for view in speaker.gateways.iter().filter(|view| is_asked(&view.pool)) {
            if let Some(problem) = &view.problem {
                causes
                    .entry((&view.pool, view.gateway, problem))
                    .or_default()
                    .push(node);
            }
        }
    }
    let findings = causes.into_iter().map(|((pool, gateway, problem), nodes)| {
        let message = format!("The node cannot use gateway {gateway} of pool {pool}, and announces that pool last: {problem}.");
        Warning.finding("GatewayUnusable", &names(nodes), message).see(book::VLAN)
    });
    findings.collect()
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
                let (_, _, routers) =
                    pools
                        .entry(&pool.name)
                        .or_insert((pool, links, BTreeMap::new()));
                routers.insert(family, usual_router(view.ip));
            }
        }
    }
    let findings = pools.into_values().map(|(pool, (arrival, departure), routers)| {
        let message = format!(
            "Requests arrive on {arrival}, but replies to other networks take the default route on {departure}. \
             A stateful router drops such replies."
        );
        let all = Vec::from_iter(pool.gateways.iter().chain(routers.values()).map(IpAddr::to_string));
        let step = format!(
            "If clients in other networks fail, add the router's address on {arrival} to the pool, as in `gateways: {all:?}`. \
             An IPAddressPool takes the annotation `{GATEWAYS}: {:?}`.",
            all.join(",")
        );
        let finding = Note.finding("AsymmetricPath", &format!("pool {}", pool.name), message);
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

/// The first address of a /24 or a /64, as an example.
fn usual_router(ip: IpAddr) -> IpAddr {
    match ip {
        IpAddr::V4(ip) => Ipv4Addr::from_bits(ip.to_bits() >> 8 << 8 | 1).into(),
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64 | 1).into(),
    }
}
