//! Decides which ports need a detour around absent nodes or terminating pods, and which connections a reset. Pure.
//!
//! This node's own evidence is enough, because a detour only avoids pods that this node cannot reach.

mod addresses;
mod affected;
pub(crate) mod cause;
mod listings;
mod outage;
mod planner;
mod record;
mod resets;
mod substitutes;
mod table;
mod terminating;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::views::{DetourView, PodDetoursView};
use ferrolb_cluster::backends::{Backend, NodeId};
use ferrolb_core::forwarding::{DetourPlan, DetourRules, ResetPlan};
use ferrolb_core::key::{NodeName, ObjectKey};

use self::cause::DetourCause;
use self::listings::{Step, steps};
use self::outage::Outage;
use self::substitutes::proxies;
use self::table::{Table, one_per_port};
use self::terminating::{Surroundings, Terminating};
use super::endpoint_index::{EndpointIndex, Entries, SliceChange};
use crate::layer2::liveness::lives::Lives;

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
    me: NodeId,
    outage: Outage,
    terminating: Terminating,
    /// For the clients of external addresses.
    pub(crate) external: Table,
    /// For this node's pods.
    pub(crate) pods: Table,
    /// Planned and sent together with the detours for the pods.
    resets: ResetPlan,
    /// The rules that the external addresses leave.
    room_for_pods: usize,
    views: Vec<DetourView>,
    /// The latest start of a node's absence while this node had a proxy.
    pub(crate) resume_request: Option<Instant>,
    /// The nodes and the terminating endpoints that we have begun to avoid since the last report.
    pub(crate) begun: BTreeMap<DetourCause, usize>,
}

/// The plans that the forwarder does not have yet.
#[derive(Debug)]
pub(crate) struct Plans {
    pub(crate) external: Option<DetourPlan>,
    pub(crate) pods: Option<DetourPlan>,
    pub(crate) resets: Option<ResetPlan>,
}

impl Detours {
    pub(crate) fn new(me: &str) -> Self {
        Self {
            me: NodeId::new(Some(me)),
            outage: Outage::new(),
            terminating: Terminating::default(),
            external: Table::default(),
            pods: Table::default(),
            resets: ResetPlan::default(),
            room_for_pods: MAX_RULES,
            views: Vec::new(),
            resume_request: None,
            begun: BTreeMap::new(),
        }
    }

    /// Follows one slice; the `index` has the change already.
    pub(crate) fn slice_changed(
        &mut self,
        change: &SliceChange,
        index: &EndpointIndex,
        now: Instant,
    ) {
        let addresses = &mut self.outage.addresses;
        for (step, slice, pod @ &Backend { ip, node, .. }) in steps(change) {
            match step {
                Step::Appeared => drop(addresses.edit(ip, |record| record.appear(node, now))),
                Step::Terminates => addresses.on_node(ip, node, now).terminate(ip, index, now),
                Step::Left => addresses
                    .on_node(ip, node, now)
                    .leave(slice, pod, index, now),
            }
            let is_reused = step == Step::Appeared && addresses.is_lost(ip);
            if is_reused || self.pods.has_substitute(ip) {
                self.pods.refresh_at(now);
            }
        }
    }

    /// Every node does this for every external address, because a client may still send to a former owner.
    /// kube-proxy may be `behind` for some addresses, whose Services get the same rules.
    pub(crate) fn avoid_terminating(
        &mut self,
        index: &EndpointIndex,
        behind: BTreeSet<IpAddr>,
        now: Instant,
    ) {
        self.terminating.set_behind(behind);
        if !index.is_complete()
            || !self
                .terminating
                .begin_plan(index, &self.outage.addresses, now)
        {
            return;
        }
        let around = Surroundings {
            me: self.me,
            index,
            outage: &self.outage,
        };
        let before = std::mem::take(&mut self.terminating.avoided);
        let external = self.terminating.plan(&around, now);
        *self.begun.entry(DetourCause::Termination).or_default() +=
            self.terminating.avoided.difference(&before).count();
        self.external.avoid_terminating(external);
    }

    /// Follows the absent nodes.
    pub(crate) fn update(&mut self, lives: &Lives, index: &EndpointIndex, now: Instant) {
        self.outage.addresses.expire(now);
        if !index.is_complete() {
            return;
        }
        let (head_start, pods_refresh) = if index.slice_count() > MANY_SLICES {
            (HEAD_START, SLOW_REFRESH)
        } else {
            (Duration::ZERO, REFRESH)
        };
        if self.outage.follow_nodes(lives, now) {
            for node in self.outage.nodes().filter(|node| node.since == now) {
                *self.begun.entry(node.cause).or_default() += 1;
            }
            self.terminating.invalidate();
            self.external.refresh_at(now);
            self.pods.refresh_at(now + head_start);
        }
        if self.outage.is_over() {
            self.external.clear();
            self.pods.clear();
            self.set_resets(ResetPlan::default());
            self.views.clear();
        }
        if self.external.begin_refresh(index, REFRESH, now) {
            self.plan_external(index, now);
        }
        if self.pods.begin_refresh(index, pods_refresh, now) {
            self.plan_for_pods(index, now);
        }
    }

    /// The plans that have changed since the last call, or all plans if the forwarder `needs_all`.
    pub(crate) fn take(&mut self, needs_all: bool) -> Plans {
        let addresses = &mut self.outage.addresses;
        self.pods.is_unsent |= std::mem::take(&mut addresses.is_unsent);
        let mut pods = self.pods.take(needs_all);
        let resets = pods.as_mut().map(|plan| {
            // The plan can be older than an address's next pod.
            let unused = BTreeSet::from_iter(addresses.unused());
            plan.rules
                .substitutes
                .retain(|detour| unused.contains(&detour.port.address.ip()));
            ResetPlan {
                unused,
                ..self.resets.clone()
            }
        });
        Plans {
            external: self.external.take(needs_all),
            resets,
            pods,
        }
    }

    /// The forwarder has applied all plans that were taken. Only these addresses have connections to substitutes.
    pub(crate) fn only_substituted(&mut self, addresses: &BTreeSet<IpAddr>) {
        self.outage.addresses.only_substituted(addresses);
    }

    pub(crate) const fn has_changes(&self) -> bool {
        self.external.is_unsent || self.pods.is_unsent || self.outage.addresses.is_unsent
    }

    pub(crate) fn views(&self) -> &[DetourView] {
        &self.views
    }

    /// The absent nodes that were shut down.
    pub(crate) fn shut_down(&self) -> Vec<NodeName> {
        let nodes = self
            .outage
            .nodes()
            .filter(|node| node.cause == DetourCause::Shutdown);
        nodes.map(|node| node.name.clone()).collect()
    }

    /// The Services with a terminating pod that this node avoids.
    pub(crate) fn with_terminating_pods(&self) -> Vec<String> {
        let avoided = self.terminating.avoided.iter();
        let pods = avoided.filter_map(|ip| self.outage.addresses.get(*ip));
        let services = BTreeSet::from_iter(pods.flat_map(|pod| pod.listings.services()));
        services.iter().map(ToString::to_string).collect()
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

    fn set_resets(&mut self, plan: ResetPlan) {
        self.pods.is_unsent |= self.resets != plan;
        self.resets = plan;
    }

    fn plan_external(&mut self, index: &EndpointIndex, now: Instant) {
        let entries = if self.outage.has_absent_nodes() {
            index.external_entries()
        } else {
            Entries::new()
        };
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
            dead: self.outage.dead(),
        });
    }

    /// The rules go first to DNS and the API server, then to the proxies, and then to other ClusterIPs.
    fn plan_for_pods(&mut self, index: &EndpointIndex, now: Instant) {
        let entries = self.outage.entries(index);
        self.outage.follow_endpoints(&entries, now);
        self.terminating.invalidate();
        let dead = self.outage.dead();
        let proxies = proxies(&entries, self.me);
        self.set_resets(resets::plan(&self.outage, &entries, index, &proxies));
        let mut planner = self
            .pods
            .planner(&entries, &self.outage, self.room_for_pods, now);
        let (system, others): (Vec<_>, Vec<_>) = entries
            .values()
            .partition(|entry| is_system(&entry.service.key));
        let mut services = Vec::from_iter(
            system
                .iter()
                .flat_map(|entry| planner.for_pods(entry, index)),
        );
        // An ignored Service or slice could have narrowed the choice.
        let mut substitutes = if proxies.is_empty() || index.lacks_objects {
            Vec::new()
        } else {
            let latest = self.outage.nodes().map(|node| node.since).max();
            self.resume_request = self.resume_request.max(latest);
            substitutes::plan(self.me, &entries, index, &mut planner)
        };
        services.extend(
            others
                .iter()
                .flat_map(|entry| planner.for_pods(entry, index)),
        );
        self.outage.addresses.admit(&mut substitutes, index, now);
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

#[cfg(test)]
mod tests;
