//! Decides whose connections to a dead endpoint are reset: only of clients that would reach a live endpoint
//! next. Any other client gains nothing from a reset, and may gain from waiting. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::forwarding::{Protocol, ResetPlan, ServicePort};

use super::listings::Listing;
use super::outage::Outage;
use super::substitutes::equivalents;
use crate::forwarding::endpoint_index::{EndpointIndex, Entries, endpoints, ports_on};

pub(super) fn plan(
    outage: &Outage,
    entries: &Entries<'_>,
    index: &EndpointIndex,
    proxies: &BTreeSet<IpAddr>,
) -> ResetPlan {
    let mut plan = ResetPlan::default();
    if outage.is_majority() {
        return plan;
    }
    let dead = outage.addresses.lost().filter(|(_, lost)| lost.is_dead());
    let ports = dead.flat_map(|(_, lost)| {
        // If a Service still lists the port, that Service decides for the proxies.
        let [current, former] = [&lost.listings.0, &lost.former.0];
        let former = former
            .iter()
            .map(|(port, listings)| (port, listings, !current.contains_key(port)));
        let all = current
            .iter()
            .map(|(port, listings)| (port, listings, true))
            .chain(former);
        all.map(|port| (port, outage.is_death_proven(lost)))
    });
    for ((&port, listings, is_for_proxies), is_proven) in
        ports.filter(|((port, ..), _)| port.protocol == Protocol::Tcp)
    {
        let ip = port.address.ip();
        for listing in listings {
            let fronts = served_fronts(port, listing, is_proven, outage, entries, index);
            plan.of_services
                .extend(fronts.into_iter().flatten().map(|front| (front, ip)));
        }
        if is_for_proxies && equivalents(port, listings, entries, outage).is_some() {
            let in_family = proxies
                .iter()
                .filter(|proxy| proxy.is_ipv4() == ip.is_ipv4());
            plan.of_proxies
                .extend(in_family.map(|proxy| (port, *proxy)));
        }
    }
    plan
}

/// The ports on a Service's addresses that led to a dead endpoint; none unless they also have a live endpoint.
fn served_fronts(
    dead: ServicePort,
    listing: &Listing,
    is_proven: bool,
    outage: &Outage,
    entries: &Entries<'_>,
    index: &EndpointIndex,
) -> Option<Vec<ServicePort>> {
    let entry = entries
        .get(&listing.service)
        .filter(|entry| entry.service.avoids_silent_nodes())?;
    endpoints(entry.slices.iter().copied(), dead, &listing.port_name)
        .find(|(_, backend)| outage.is_live(backend))?;
    // Without FerroLB, a pod's connection would survive a pause of any length.
    let key = &entry.service.key;
    let is_api_server = (&*key.namespace, &*key.name) == ("default", "kubernetes");
    let resets_pods = is_proven || is_api_server || entry.service.mark_pods == Some(true);
    let fronts = ports_on(entry.service, entry.service.cluster_ips.iter())
        .filter(|_| resets_pods)
        .chain(index.ports(entry.service))
        .filter(|(front, port)| {
            port.name == listing.port_name && front.address.is_ipv4() == dead.address.is_ipv4()
        });
    Some(fronts.map(|(front, _)| front).collect())
}
