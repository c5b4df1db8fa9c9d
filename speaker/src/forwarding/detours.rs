//! Decides which ports need a detour around the endpoints on silent nodes. Pure.
//!
//! This node's own evidence is enough, because a detour only avoids pods that this node cannot reach.

mod outage;
mod planner;
mod substitutes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_api::views::{DetourView, PodDetoursView};
use ferrolb_cluster::backends;
use ferrolb_core::forwarding::{Detour, DetourPlan, DetourRules};
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_eligibility::Endpoint;
use ipnet::IpNet;

use self::outage::{Affected, LostNode, Outage, Unreachable};
use self::planner::Planner;
use self::substitutes::{Substitutes, proxies};
use super::endpoint_index::{EndpointIndex, Entries};
use crate::layer2::liveness::silence::{Silence, SilenceWatch};
use crate::layer2::liveness::targets::adjacencies;
use crate::layer2::peers::Peers;

/// How often the detours follow the EndpointSlices while a node is silent.
const REFRESH: Duration = Duration::from_millis(250);
/// With more slices than this, the pods' detours take long enough to delay those of external addresses.
/// So the pods' detours then begin after [`HEAD_START`], and follow the slices less often.
const MANY_SLICES: usize = 300;
const HEAD_START: Duration = Duration::from_millis(50);
const SLOW_REFRESH: Duration = Duration::from_secs(1);
/// The most rules of all detours together; each endpoint and each source range of a port takes one.
pub(crate) const MAX_RULES: usize = 10_000;

/// The detours of this node.
#[derive(Debug)]
pub(crate) struct Detours {
    me: Endpoint,
    outage: Outage,
    /// For the clients of external addresses.
    pub(crate) external: Table,
    /// For this node's pods.
    pub(crate) pods: Table,
    substitutes: Substitutes,
    /// The rules that the external addresses leave.
    room_for_pods: usize,
    views: Vec<DetourView>,
}

/// The detours for one kind of client.
#[derive(Debug, Default)]
pub(crate) struct Table {
    affected: Affected,
    /// None until the API server has listed the Services and their endpoints.
    current: Option<DetourPlan>,
    /// The Services that need a detour, but do not fit into [`MAX_RULES`].
    pub(crate) over_limit: BTreeSet<ObjectKey>,
    is_unsent: bool,
    /// None while no node is silent.
    next_refresh: Option<Instant>,
}

impl Table {
    /// The plan, if it has changed since the last call or if the forwarder `needs_all`.
    pub(crate) fn take(&mut self, needs_all: bool) -> Option<DetourPlan> {
        let is_due = std::mem::take(&mut self.is_unsent) || needs_all;
        self.current.as_ref().filter(|_| is_due).cloned()
    }

    /// Whether every Service that needs a detour has one.
    pub(crate) fn is_complete(&self) -> bool {
        self.current.is_some() && self.over_limit.is_empty()
    }

    fn set(&mut self, mut plan: DetourPlan) {
        if plan.rules.all().next().is_none() {
            plan = DetourPlan::default();
        }
        self.is_unsent |= self.current.as_ref() != Some(&plan);
        self.current = Some(plan);
    }

    fn clear(&mut self) {
        self.set(DetourPlan::default());
        self.affected = Affected::default();
        self.over_limit.clear();
        self.next_refresh = None;
    }

    fn planner<'a>(
        &'a mut self,
        entries: &Entries<'_>,
        outage: &'a Outage,
        room: usize,
        now: Instant,
    ) -> Planner<'a> {
        self.affected.update(entries, outage, now);
        self.over_limit.clear();
        Planner {
            outage,
            affected: &self.affected,
            room,
            over_limit: &mut self.over_limit,
        }
    }
}

impl Detours {
    pub(crate) fn new(me: &str, grace: Duration) -> Self {
        Self {
            me: backends::node(Some(me)),
            outage: Outage::new(grace),
            external: Table::default(),
            pods: Table::default(),
            substitutes: Substitutes::default(),
            room_for_pods: MAX_RULES,
            views: Vec::new(),
        }
    }

    /// `members` has the other speakers, dead or alive.
    pub(crate) fn update<'a>(
        &mut self,
        members: impl Iterator<Item = &'a NodeName>,
        unreachable: Unreachable<'_>,
        index: &EndpointIndex,
        now: Instant,
    ) {
        let is_at_rest = unreachable.is_empty() && self.outage.is_over();
        if !index.is_complete() || (is_at_rest && self.external.current.is_some()) {
            return;
        }
        let (head_start, pods_refresh) = if index.slice_count() > MANY_SLICES {
            (HEAD_START, SLOW_REFRESH)
        } else {
            (Duration::ZERO, REFRESH)
        };
        let has_endpoints = |node: &NodeName| self.pods.affected.has_node(node);
        if self
            .outage
            .update(&members.collect(), unreachable, has_endpoints, now)
        {
            self.external.next_refresh = Some(now);
            self.pods.next_refresh = Some(now + head_start);
        }
        if self.outage.is_over() {
            self.external.clear();
            self.pods.clear();
            self.substitutes = Substitutes::default();
            self.views.clear();
        }
        if self.external.next_refresh.is_some_and(|due| now >= due) {
            self.external.next_refresh = Some(now + REFRESH);
            self.plan_external(index, now);
        }
        if self.pods.next_refresh.is_some_and(|due| now >= due) {
            self.pods.next_refresh = Some(now + pods_refresh);
            self.plan_for_pods(index, now);
        }
    }

    pub(crate) const fn has_changes(&self) -> bool {
        self.external.is_unsent || self.pods.is_unsent
    }

    pub(crate) fn views(&self) -> &[DetourView] {
        &self.views
    }

    pub(crate) fn pods_view(&self) -> Option<PodDetoursView> {
        let rules = &self.pods.current.as_ref()?.rules;
        let view = PodDetoursView {
            cluster_ip_ports: rules.services.len(),
            substitutes: rules.substitutes.len(),
            services_over_limit: self.pods.over_limit.len(),
        };
        (view != PodDetoursView::default()).then_some(view)
    }

    fn plan_external(&mut self, index: &EndpointIndex, now: Instant) {
        let entries = index.external_entries();
        let mut planner = self
            .external
            .planner(&entries, &self.outage, MAX_RULES, now);
        let mut detours = Vec::new();
        self.views.clear();
        for (key, entry) in &entries {
            let of_service = planner.external(entry, index);
            let ips = of_service.iter().map(|detour| detour.port.address.ip());
            self.views
                .extend(BTreeSet::from_iter(ips).into_iter().map(|ip| DetourView {
                    service: key.to_string(),
                    ip,
                    silent_nodes: planner.affected.nodes_of(key, &self.outage),
                }));
            detours.extend(of_service);
        }
        self.room_for_pods = planner.room;
        self.external.set(DetourPlan {
            rules: DetourRules {
                services: one_per_port(detours),
                ..DetourRules::default()
            },
            dead: self.outage.dead(&entries, now),
        });
    }

    /// The rules go first to DNS and the API server, then to the proxies, and then to other ClusterIPs.
    fn plan_for_pods(&mut self, index: &EndpointIndex, now: Instant) {
        let entries = index.all_entries();
        let dead = self.outage.dead(&entries, now);
        let proxies = proxies(&entries, self.me);
        let mut planner = self
            .pods
            .planner(&entries, &self.outage, self.room_for_pods, now);
        let (system, others): (Vec<_>, Vec<_>) = entries
            .values()
            .partition(|entry| is_system(&entry.service.key));
        let mut services =
            Vec::from_iter(system.iter().flat_map(|entry| planner.cluster_ips(entry)));
        let substitutes = if proxies.is_empty() {
            Vec::new()
        } else {
            self.substitutes.plan(&entries, &dead, &mut planner)
        };
        services.extend(others.iter().flat_map(|entry| planner.cluster_ips(entry)));
        let rules = DetourRules {
            services: one_per_port(services),
            substitutes,
            proxies,
        };
        self.pods.set(DetourPlan { rules, dead });
    }
}

fn is_system(service: &ObjectKey) -> bool {
    matches!(
        (&*service.namespace, &*service.name),
        ("kube-system", _) | ("default", "kubernetes")
    )
}

/// The kernel would refuse the whole table for a duplicate.
fn one_per_port(detours: Vec<Detour>) -> Vec<Detour> {
    let mut by_port = BTreeMap::new();
    for detour in detours {
        by_port.entry(detour.port).or_insert(detour);
    }
    by_port.into_values().collect()
}

pub(crate) fn unreachable<'a>(silence: &'a SilenceWatch, peers: &Peers) -> Unreachable<'a> {
    let with_addresses = |(node, silence): (&'a NodeName, Silence)| {
        let links = peers.get(node).into_iter().flat_map(|peer| &peer.links);
        let on_links = links.flat_map(|link| &link.subnets).map(IpNet::addr);
        let of_gossip = peers
            .view()
            .members
            .get(node)
            .map(|member| member.addr.ip());
        let addresses = on_links.chain(of_gossip).collect();
        (node, LostNode { addresses, silence })
    };
    silence.lost().map(with_addresses).collect()
}

/// Whether all other live nodes send new connections around the `silent` nodes. A node needs a shared link
/// to find another node silent.
#[must_use]
pub fn all_peers_detour(peers: &Peers, silent: &BTreeSet<NodeName>) -> bool {
    let live = peers.members().live();
    live.filter_map(|(node, _)| peers.get(node)).all(|peer| {
        let mut silent = silent.iter().filter_map(|node| peers.get(node));
        peer.detours && silent.all(|silent| !adjacencies(&peer.links, &silent.links).is_empty())
    })
}

#[cfg(test)]
mod tests;
