//! Decides which ports need a detour around the endpoints on silent nodes. Pure.
//!
//! This node's own evidence is enough, because a detour only avoids pods that this node cannot reach.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_api::views::DetourView;
use ferrolb_cluster::backends::{self, Backend, Backends, Frontend};
use ferrolb_core::forwarding::Detour;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_eligibility::Endpoint;

use super::endpoint_index::{EndpointIndex, endpoints};
use crate::layer2::liveness::targets::adjacencies;
use crate::layer2::peers::Peers;

/// How long a detour lasts after the EndpointSlices have dropped a silent node's endpoints. kube-proxy
/// needs up to 45 s to notice that its own API server has died.
pub(super) const PROXY_SYNC_GRACE: Duration = Duration::from_secs(60);
/// How often the detours follow the EndpointSlices while a node is silent.
pub(super) const REFRESH: Duration = Duration::from_millis(250);
/// The most rules of all detours together; each endpoint and each source range of a port takes one.
pub(crate) const MAX_RULES: usize = 10_000;

/// The detours of this node.
#[derive(Debug, Default)]
pub(crate) struct Detours {
    /// The silent nodes, each with the time of our verdict.
    silent: BTreeMap<NodeName, Instant>,
    /// Until when kube-proxy may send the clients of a Service to each silent node.
    affected: BTreeMap<ObjectKey, BTreeMap<NodeName, Instant>>,
    /// None until the API server has listed the Services and their endpoints.
    current: Option<Vec<Detour>>,
    views: Vec<DetourView>,
    /// The Services that need a detour, but do not fit into [`MAX_RULES`].
    over_limit: Vec<ObjectKey>,
    is_unsent: bool,
    next_refresh: Option<Instant>,
}

impl Detours {
    /// `members` has the other speakers, dead or alive; the kernels of the `silent` ones do not reply.
    pub(crate) fn update<'a>(
        &mut self,
        members: impl Iterator<Item = &'a NodeName>,
        silent: &BTreeSet<&NodeName>,
        endpoint_index: &EndpointIndex,
        now: Instant,
    ) {
        let is_at_rest = silent.is_empty() && self.silent.is_empty();
        if !endpoint_index.is_complete() || (is_at_rest && self.current.is_some()) {
            return;
        }
        let members = members.collect();
        let has_changed = self.update_nodes(silent, &members, now);
        if !has_changed && self.next_refresh.is_some_and(|next| now < next) {
            return;
        }
        self.next_refresh = Some(now + REFRESH);
        self.update_services(endpoint_index, now);
        let forgotten = self.silent.keys().filter(|node| !members.contains(node));
        // The network or this node is the likelier cause.
        let is_majority = self.silent.len() * 2 > 1 + members.len() + forgotten.count();
        let (detours, views, over_limit) = match is_majority || self.affected.is_empty() {
            true => Default::default(),
            false => self.plan(endpoint_index),
        };
        self.is_unsent |= self.current.as_ref() != Some(&detours);
        (self.current, self.views, self.over_limit) = (Some(detours), views, over_limit);
    }

    pub(crate) const fn has_changes(&self) -> bool {
        self.is_unsent
    }

    /// All detours, if they have changed since the last call or if the forwarder `needs_all`.
    pub(crate) fn take(&mut self, needs_all: bool) -> Option<Vec<Detour>> {
        let is_due = std::mem::take(&mut self.is_unsent) || needs_all;
        self.current.as_ref().filter(|_| is_due).cloned()
    }

    pub(crate) fn views(&self) -> &[DetourView] {
        &self.views
    }

    pub(crate) fn over_limit(&self) -> &[ObjectKey] {
        &self.over_limit
    }

    /// Whether every Service that needs a detour has one.
    pub(crate) const fn is_complete(&self) -> bool {
        self.current.is_some() && self.over_limit.is_empty()
    }

    /// Returns whether the silent nodes have changed. Gossip forgets a dead node after ten minutes, but
    /// without an API server its endpoints stay ready for longer.
    fn update_nodes(
        &mut self,
        silent: &BTreeSet<&NodeName>,
        members: &BTreeSet<&NodeName>,
        now: Instant,
    ) -> bool {
        let before = self.silent.len();
        self.silent.retain(|node, _| {
            let has_endpoints = || self.affected.values().any(|nodes| nodes.contains_key(node));
            silent.contains(node) || (!members.contains(node) && has_endpoints())
        });
        let kept = self.silent.len();
        for node in silent {
            self.silent.entry((*node).clone()).or_insert(now);
        }
        kept != before || kept != self.silent.len()
    }

    /// An endpoint that is not ready counts too, because the marks can be faster than our verdict.
    fn update_services(&mut self, endpoint_index: &EndpointIndex, now: Instant) {
        let silent = self.silent.iter();
        let silent: BTreeMap<Endpoint, _> = silent
            .map(|(node, since)| (backends::node(Some(node)), (node, *since)))
            .collect();
        let slices = endpoint_index.slices();
        for (service, slice) in slices.filter(|(service, _)| service.avoids_silent_nodes) {
            for backend in &slice.all {
                let Some(&(node, since)) = silent.get(&backend.node) else {
                    continue;
                };
                let until = if backend.is_ready { now } else { since } + PROXY_SYNC_GRACE;
                let nodes = self.affected.entry(service.key.clone()).or_default();
                let known = nodes.entry(node.clone()).or_insert(until);
                *known = until.max(*known);
            }
        }
        self.affected.retain(|_, nodes| {
            nodes.retain(|node, until| now < *until && self.silent.contains_key(node));
            !nodes.is_empty()
        });
    }

    fn plan(
        &self,
        endpoint_index: &EndpointIndex,
    ) -> (Vec<Detour>, Vec<DetourView>, Vec<ObjectKey>) {
        let mut services = BTreeMap::<&ObjectKey, (&Frontend, Vec<&Backends>)>::new();
        for (service, slice) in endpoint_index.slices() {
            if service.avoids_silent_nodes && self.affected.contains_key(&service.key) {
                let entry = services.entry(&service.key);
                entry.or_insert((service, Vec::new())).1.push(slice);
            }
        }
        let silent = self.silent.keys().map(|node| backends::node(Some(node)));
        let (silent, mut room) = (silent.collect(), MAX_RULES);
        let (mut detours, mut views, mut over_limit) = (BTreeMap::new(), Vec::new(), Vec::new());
        for (key, (service, slices)) in services {
            let ranges = service.source_ranges.len();
            let backends: usize = slices.iter().map(|slice| slice.all.len()).sum();
            let rules = service.ports.len() * (backends + service.ips.len() * ranges);
            let Some(rest) = room.checked_sub(rules) else {
                over_limit.push(key.clone());
                continue;
            };
            room = rest;
            let mut ips = BTreeSet::new();
            for detour in of_service(endpoint_index, service, &slices, &silent) {
                ips.insert(detour.port.address.ip());
                detours.entry(detour.port).or_insert(detour);
            }
            let nodes = self.affected.get(key).into_iter().flat_map(BTreeMap::keys);
            views.extend(ips.into_iter().map(|ip| DetourView {
                service: key.to_string(),
                ip,
                silent_nodes: nodes.clone().cloned().collect(),
            }));
        }
        (detours.into_values().collect(), views, over_limit)
    }
}

/// Whether all other live nodes send new connections around the `silent` nodes. A node needs a shared link
/// to find another node silent.
pub(crate) fn all_peers_detour(peers: &Peers, silent: &BTreeSet<NodeName>) -> bool {
    let live = peers.members().live();
    live.filter_map(|(node, _)| peers.get(node)).all(|peer| {
        let mut silent = silent.iter().filter_map(|node| peers.get(node));
        peer.detours && silent.all(|silent| !adjacencies(&peer.links, &silent.links).is_empty())
    })
}

/// A port without a live endpoint gets no detour.
fn of_service(
    endpoint_index: &EndpointIndex,
    service: &Frontend,
    slices: &[&Backends],
    silent: &BTreeSet<Endpoint>,
) -> Vec<Detour> {
    let detours = endpoint_index.ports(service).filter_map(|(front, port)| {
        let select = |wanted: &dyn Fn(&Backend) -> bool| -> BTreeSet<_> {
            let all = endpoints(slices.iter().copied(), front, port);
            let chosen = all.filter(|(_, backend)| wanted(backend));
            chosen.map(|(address, _)| address).collect()
        };
        let live = select(&|backend| backend.is_ready && !silent.contains(&backend.node));
        let lost = select(&|backend| silent.contains(&backend.node));
        (!live.is_empty()).then(|| Detour {
            port: front,
            by: service.by,
            source_ranges: service.clients_of(front.address.ip()),
            lost: lost.difference(&live).copied().collect(),
            live: live.into_iter().collect(),
        })
    });
    detours.collect()
}

#[cfg(test)]
mod tests;
