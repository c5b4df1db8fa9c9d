//! Chooses substitutes for the lost endpoints to which a proxy connects directly. Pure.
//!
//! We do not know which Service the proxy means. So a substitute must be a ready endpoint of every Service
//! that lists the lost endpoint. A Service for one member, a canary or an invented slice can only narrow
//! the choice.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::{IpAddr, SocketAddr};

use ferrolb_cluster::backends::{Backend, Backends};
use ferrolb_core::forwarding::{Detour, ServicePort, SpreadBy};
use ferrolb_core::key::ObjectKey;
use ferrolb_eligibility::Endpoint;

use super::planner::Planner;
use crate::forwarding::endpoint_index::{Entries, Entry, endpoints};

/// Services, each with the name of a port.
type Listings = BTreeSet<(ObjectKey, Box<str>)>;

/// The Services that have listed each lost endpoint during this outage. A Service that drops the endpoint
/// still counts, because the proxy's watch can lag behind ours.
#[derive(Debug, Default)]
pub(super) struct Substitutes(BTreeMap<ServicePort, Listings>);

impl Substitutes {
    pub(super) fn plan(
        &mut self,
        entries: &Entries<'_>,
        dead: &BTreeSet<IpAddr>,
        planner: &mut Planner<'_>,
    ) -> Vec<Detour> {
        self.find_lost(entries, planner);
        let lost_ips: BTreeSet<IpAddr> = self.0.keys().map(|lost| lost.address.ip()).collect();
        let mut reassigned = BTreeSet::new();
        for slice in entries.values().flat_map(|entry| &entry.slices) {
            for backend in slice
                .all
                .iter()
                .filter(|backend| lost_ips.contains(&backend.ip))
            {
                if !planner.outage.is_lost(backend) {
                    reassigned.insert(backend.ip);
                }
                for port in &slice.ports {
                    if let Some(listings) = self.0.get_mut(&port.on(backend.ip)) {
                        listings.insert((slice.service.clone(), port.name.clone()));
                    }
                }
            }
        }
        self.0
            .iter()
            .filter(|(lost, _)| !reassigned.contains(&lost.address.ip()))
            .filter_map(|(lost, listings)| {
                let is_dead = dead.contains(&lost.address.ip());
                substitute(*lost, is_dead, listings, entries, planner)
            })
            .collect()
    }

    /// Keeps exactly the endpoints that Kubernetes itself lists on a silent node, as far as they fit.
    fn find_lost(&mut self, entries: &Entries<'_>, planner: &mut Planner<'_>) {
        let mut former = std::mem::take(&mut self.0);
        for (key, entry) in entries {
            if !planner.needs_detour(entry) {
                continue;
            }
            let outage = planner.outage;
            let lost_pods = pods(entry).filter(|(_, pod)| outage.is_long_lost(pod));
            let lost =
                lost_pods.flat_map(|(slice, pod)| slice.ports.iter().map(|port| port.on(pod.ip)));
            let rules = entry.backends().count();
            for endpoint in lost {
                if self.0.contains_key(&endpoint) {
                    continue;
                }
                if !planner.reserve(key, rules) {
                    break;
                }
                self.0
                    .insert(endpoint, former.remove(&endpoint).unwrap_or_default());
            }
        }
    }
}

/// The proxies' pods on a node. If the Services of a pod disagree, the pod is no proxy.
pub(super) fn proxies(entries: &Entries<'_>, node: Endpoint) -> BTreeSet<IpAddr> {
    let pods_where = |is_proxy| -> BTreeSet<IpAddr> {
        entries
            .values()
            .filter(|entry| entry.service.is_proxy == Some(is_proxy))
            .flat_map(pods)
            .filter(|(_, pod)| pod.node == node)
            .map(|(_, pod)| pod.ip)
            .collect()
    };
    &pods_where(true) - &pods_where(false)
}

/// The pods that a Service selects, each with its slice.
fn pods<'a>(entry: &Entry<'a>) -> impl Iterator<Item = (&'a Backends, &'a Backend)> {
    let slices = entry
        .slices
        .iter()
        .filter(|slice| entry.service.selects(slice));
    slices.flat_map(|slice| slice.all.iter().map(|pod| (*slice, pod)))
}

fn substitute(
    lost: ServicePort,
    is_dead: bool,
    listings: &Listings,
    entries: &Entries<'_>,
    planner: &Planner<'_>,
) -> Option<Detour> {
    let mut common: Option<BTreeSet<SocketAddr>> = None;
    let mut is_sticky = false;
    for (key, port_name) in listings {
        let entry = entries
            .get(key)
            .filter(|entry| entry.service.avoids_silent_nodes)?;
        is_sticky |= entry.service.is_sticky;
        let live = endpoints(entry.slices.iter().copied(), lost, port_name)
            .filter(|(_, backend)| planner.outage.is_live(backend))
            .map(|(address, _)| address)
            .filter(|address| {
                common
                    .as_ref()
                    .is_none_or(|so_far| so_far.contains(address))
            });
        common = Some(live.collect());
    }
    let mut live = Vec::from_iter(common?);
    if is_sticky {
        // A session waits for its own pod during the grace time. Then all nodes choose the same successor.
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let successor = live
            .into_iter()
            .max_by_key(|address| hasher.hash_one((lost.address.ip(), address.ip())));
        live = Vec::from_iter(successor.filter(|_| is_dead));
    }
    (!live.is_empty()).then(|| Detour {
        port: lost,
        by: SpreadBy::Flow,
        source_ranges: None,
        live,
        lost: vec![lost.address],
    })
}
