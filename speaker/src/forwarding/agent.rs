//! The forwarding agent makes all of a speaker's decisions about forwarding. Pure.
//!
//! The agent follows the agent of layer 2, the API server's Services and the forwarder's replies, and returns
//! updates for the forwarder. The engine and the simulation both drive it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_cluster::backends::{Backends, Frontend};
use ferrolb_cluster::sticky_routes::{RouteKind, StickyRoute};
use ferrolb_core::change::Change;
use ferrolb_core::forwarding::{Feature, Probes, Reply, Scope, Update};
use ferrolb_core::key::NodeName;
use ipnet::IpNet;

use super::detours::Detours;
use super::endpoint_index::EndpointIndex;
use super::health::Health;
use super::proxy_lag::ProxyLag;
use super::routes::Routes;
use super::source_ranges::SourceRanges;
use crate::layer2::agent::AgentState;
use crate::layer2::election::Touched;

/// The state of forwarding on a node that has a forwarder.
#[derive(Debug)]
pub struct ForwardingAgent {
    pub(crate) grace: Duration,
    index: EndpointIndex,
    pub(crate) health: Health,
    pub(crate) routes: Routes,
    pub(crate) detours: Detours,
    pub(crate) source_ranges: SourceRanges,
    pub(crate) proxy_lag: ProxyLag,
    /// IPVS works with all rules except spread, and makes our probes of the proxy meaningless.
    pub(crate) uses_ipvs: bool,
    /// The network plugin balances the pods' connections itself.
    pub(crate) has_pod_proxy: bool,
}

impl ForwardingAgent {
    #[must_use]
    pub fn new(node: NodeName, grace: Duration, restart_limit: Duration, now: Instant) -> Self {
        Self {
            index: EndpointIndex::default(),
            health: Health::new(restart_limit, now),
            detours: Detours::new(&node),
            routes: Routes::new(node, grace),
            source_ranges: SourceRanges::default(),
            proxy_lag: ProxyLag::default(),
            uses_ipvs: false,
            has_pod_proxy: false,
            grace,
        }
    }

    pub fn pools_changed(&mut self, networks: Vec<IpNet>) {
        self.index.pools_changed(networks);
    }

    pub fn services_changed(&mut self, change: Change<Frontend>) {
        self.index.services_changed(change);
    }

    pub fn slices_changed(&mut self, change: Change<Backends>, now: Instant) {
        for slice in self.index.slices_changed(change) {
            self.detours.slice_changed(&slice, &self.index, now);
        }
    }

    pub fn routes_changed(&mut self, kind: RouteKind, change: Change<StickyRoute>) {
        self.index.routes_changed(kind, change);
    }

    /// The time at which the watches must have been current, so that this node's proxies can get substitutes.
    #[must_use]
    pub const fn resume_request(&self) -> Option<Instant> {
        self.detours.resume_request
    }

    /// The watches have passed on all changes up to a [`resume_request`](Self::resume_request).
    pub fn watches_resumed(&mut self, request: Option<Instant>, now: Instant) {
        self.index.current_at = request;
        self.detours.pods.refresh_at(now);
    }

    pub const fn objects_ignored(&mut self, lacks_objects: bool) {
        self.index.objects_ignored(lacks_objects);
    }

    pub fn forwarder_replied(&mut self, reply: Reply, now: Instant) {
        if let Reply::Applied {
            reached,
            substituted,
            ..
        } = &reply
        {
            if let Some(addresses) = substituted {
                self.detours.only_substituted(addresses);
            }
            self.proxy_lag.observe(reached, &self.index, now);
        }
        self.health.replied(reply, now);
    }

    /// Acts on all changes. Call this after each poll of the agent of layer 2.
    pub fn poll(&mut self, touched: &Touched, state: &AgentState<'_>, now: Instant) {
        self.routes.touch(touched);
        self.index.stale_since = state.stale_since;
        self.detours.update(state.lives, &self.index, now);
        if self.routes.shared.is_stale(&self.index) {
            self.share_ports(state, now);
        }
        if state.silence.is_on() {
            let behind = &self.proxy_lag.behind() | &self.routes.shared.with_new_pod;
            self.detours.avoid_terminating(&self.index, behind, now);
        }
    }

    /// IPVS would take the first packet of each connection that we pass on.
    fn share_ports(&mut self, state: &AgentState<'_>, now: Instant) {
        let can_pass = !self.uses_ipvs && self.health.status(now).key().is_some();
        self.routes.share_ports(&self.index, can_pass, state, now);
    }

    /// Whether the forwarder needs an update at once.
    #[must_use]
    pub fn has_changes(&self, state: &AgentState<'_>) -> bool {
        self.routes.has_changes(state.silence) || self.detours.has_changes()
    }

    /// The next update; `annotated` has the addresses whose Services ask for spread. There is none until the
    /// speaker has settled, because the tables of the previous speaker are better than ours.
    pub fn take_update(
        &mut self,
        scope: Scope,
        annotated: &BTreeSet<IpAddr>,
        state: &AgentState<'_>,
        now: Instant,
    ) -> Option<Update> {
        if !state.settled {
            return None;
        }
        self.routes.update_members(self.health.lease, state, now);
        self.share_ports(state, now);
        let (spread, samples) = if self.uses_ipvs {
            (&BTreeSet::new(), Vec::new())
        } else {
            let moved = self.proxy_lag.samples(&self.index);
            (annotated, [self.index.samples(), moved].concat())
        };
        let lease = self.health.lease;
        let routes = self.routes.update(scope, lease, spread, state, now);
        self.source_ranges.update(&self.index);
        let plans = self.detours.take(scope == Scope::All);
        Some(Update {
            probes: Probes {
                samples,
                ..routes.probes
            },
            detours: plans.external,
            pod_detours: plans.pods,
            resets: plans.resets,
            ping_sources: self
                .source_ranges
                .ping
                .take(&self.index, scope == Scope::All),
            ..routes
        })
    }

    /// Whether every external address that needs a detour is known to get one.
    pub(crate) fn can_detour(&self, now: Instant) -> bool {
        self.health.can_detour(now) && self.detours.external.is_complete()
    }

    /// Whether the connections of this node's pods pass our rules.
    pub(crate) fn can_detour_pods(&self, now: Instant) -> bool {
        !self.has_pod_proxy && self.health.features(now).contains(&Feature::Detour)
    }
}
