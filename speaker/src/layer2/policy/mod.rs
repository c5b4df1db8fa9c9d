//! Which IPs to announce on layer 2, and which nodes may own each by policy. Pure.
//!
//! `ferrolb_eligibility` judges each node for each Service. This module adds the L2 advertisements,
//! and combines the Services that share an IP. Links and liveness come later, in
//! `candidates` and `election`.

mod advertisements;
mod newcomers;
mod node;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::config::{Config, Protocols};
use ferrolb_core::forwarding::SpreadBy;
use ferrolb_core::key::NodeName;
use ferrolb_core::names::AVOID_NODE;
use ferrolb_core::range::IpRange;
use ferrolb_eligibility::{
    Eligibility, NodeFilter, NodeView, Placement, ServiceView, Transport, Troubles, Verdicts,
};
use ipnet::IpNet;

use advertisements::Advertisements;
pub use ferrolb_core::ineligible::Ineligible;
use newcomers::Newcomers;
pub use node::{DesiredIp, DesiredIps, EligibilityByNode, Interfaces, NodeEligibility};

/// The layer 2 policy, according to what the API server last reported.
#[derive(Debug, Default)]
pub struct Policy {
    /// The Services, EndpointSlices and Nodes.
    pub eligibility: Eligibility,
    /// The nodes that may be unable to forward traffic.
    pub troubles: Troubles,
    /// Nothing is announced before the first configuration.
    config: Option<Config>,
    /// None from a change of the configuration until the next update.
    advertisements: Option<Advertisements>,
    desired: DesiredIps,
    /// The value that was computed last.
    last: Arc<DesiredIp>,
    newcomers: Newcomers,
    /// The IPs whose placement may have changed.
    unplaced: BTreeSet<IpAddr>,
    kube_proxy_lag: Duration,
    /// The nodes whose kube-proxy does not lead to an IP's pods, and the IPs for which that has changed.
    proxy_lags: BTreeSet<(IpAddr, NodeName)>,
    lags_changed: BTreeSet<IpAddr>,
    /// The nodes that cannot use a pool's gateway, by the first address of the pool.
    without_gateway: BTreeMap<IpAddr, BTreeSet<NodeName>>,
}

impl Policy {
    /// No Services yet; this filter excludes Nodes.
    #[must_use]
    pub fn new(node_filter: NodeFilter) -> Self {
        Self {
            kube_proxy_lag: node_filter.kube_proxy_lag,
            eligibility: Eligibility::new(node_filter),
            ..Self::default()
        }
    }

    /// This configuration is active; true if it differs from the last one.
    pub fn configure(&mut self, config: Config) -> bool {
        let config = Some(config);
        let changed = self.config != config;
        if changed {
            self.config = config;
            self.advertisements = None;
        }
        changed
    }

    /// These nodes are only a reserve for these IPs.
    pub fn set_proxy_lags(&mut self, lags: BTreeSet<(IpAddr, NodeName)>) {
        let changed = lags.symmetric_difference(&self.proxy_lags);
        self.lags_changed.extend(changed.map(|(ip, _)| *ip));
        self.proxy_lags = lags;
    }

    /// These nodes cannot use the gateways of these pools.
    pub fn set_without_gateway(&mut self, pairs: impl Iterator<Item = (IpAddr, NodeName)>) {
        let mut by_pool = BTreeMap::<_, BTreeSet<_>>::new();
        for (pool, node) in pairs {
            by_pool.entry(pool).or_default().insert(node);
        }
        if by_pool != self.without_gateway {
            self.without_gateway = by_pool;
            self.advertisements = None;
        }
    }

    #[must_use]
    pub fn config(&self) -> Option<&Config> {
        self.config.as_ref()
    }

    /// Whether a configuration is active.
    #[must_use]
    pub fn is_configured(&self) -> bool {
        self.config.is_some()
    }

    /// The networks of all pools.
    #[must_use]
    pub fn networks(&self) -> Vec<IpNet> {
        let pools = self.config.iter().flat_map(|config| &config.pools);
        let ranges = pools.flat_map(|pool| &pool.ranges);
        ranges.flat_map(IpRange::networks).collect()
    }

    /// Updates the desired IPs, and returns the changed IPs.
    pub fn update(&mut self, now: Instant) -> Vec<(IpAddr, Option<Arc<DesiredIp>>)> {
        let stale = self.eligibility.take_stale();
        let mut ips = stale.ips;
        ips.extend(self.newcomers.take_due(now));
        ips.append(&mut self.lags_changed);
        if let Some(config) = &self.config
            && (stale.everything || self.advertisements.is_none() || self.troubles.is_due(now))
        {
            self.troubles.update(self.eligibility.nodes(), now);
            self.advertisements = Some(Advertisements::new(config, self.eligibility.nodes()));
            ips.extend(self.eligibility.ips());
            ips.extend(self.desired.keys());
        }
        self.unplaced.extend(&ips);
        let changes = ips.into_iter().filter_map(|ip| self.update_ip(ip, now));
        changes.collect()
    }

    /// The placements that may have changed in the updates since the last call. They are no part of the desired IPs,
    /// which could then no longer share their memory.
    pub fn take_placements(&mut self) -> impl Iterator<Item = (IpAddr, Option<Placement>)> {
        let ips = std::mem::take(&mut self.unplaced).into_iter();
        ips.map(|ip| {
            (
                ip,
                self.desired
                    .get(&ip)
                    .and_then(|_| self.eligibility.placement(ip)),
            )
        })
    }

    /// Every IP to announce, with the nodes that the advertisements select, as of the last
    /// [`update`](Self::update). An IP that no pool contains is missing: another provider
    /// assigned it. So is an IP that only BGP advertises.
    #[must_use]
    pub fn desired(&self) -> &DesiredIps {
        &self.desired
    }

    fn update_ip(&mut self, ip: IpAddr, now: Instant) -> Option<(IpAddr, Option<Arc<DesiredIp>>)> {
        let mut after = self.desired_ip(ip);
        let before = self.desired.get(&ip).map(Arc::as_ref);
        let lag = self.kube_proxy_lag;
        self.newcomers
            .keep_in_reserve(ip, before, after.as_mut(), lag, now);
        if after.as_ref() == before {
            return None;
        }
        let Some(after) = after else {
            self.desired.remove(&ip);
            return Some((ip, None));
        };
        // Most IPs have the same nodes as the previous IP, and share its allocation.
        if *self.last != after {
            self.last = Arc::new(after);
        }
        self.desired.insert(ip, Arc::clone(&self.last));
        Some((ip, Some(Arc::clone(&self.last))))
    }

    fn desired_ip(&self, ip: IpAddr) -> Option<DesiredIp> {
        let mut without_endpoint = BTreeSet::from_iter(self.eligibility.nodes().keys());
        let mut of_services = BTreeMap::new();
        for service in self.eligibility.services_of(ip) {
            let verdicts = self.eligibility.verdicts(service, ip);
            without_endpoint.retain(|node| verdicts.of(node).lacks_endpoint);
            of_services.extend(
                self.nodes_for(service, ip, &verdicts)
                    .map(|nodes| (&service.key, nodes)),
            );
        }
        let is_selected = |service: &ServiceView, node: &NodeView| {
            of_services
                .get(&service.key)
                .is_some_and(|nodes| nodes.contains_key(&node.name))
        };
        let desired = match of_services.len() {
            0 | 1 => DesiredIp {
                nodes: of_services.pop_first()?.1,
                ..DesiredIp::default()
            },
            _ => {
                let ranking = self.eligibility.ranking(ip, is_selected);
                DesiredIp::shared(of_services.into_values().collect(), &ranking)
            }
        };
        Some(DesiredIp {
            spread: self.spread(ip),
            without_endpoint: without_endpoint.into_iter().cloned().collect(),
            ..desired
        })
    }

    /// One Service's annotation or affinity applies to all Services that share the IP.
    fn spread(&self, ip: IpAddr) -> Option<SpreadBy> {
        let any = |has: fn(&ServiceView) -> bool| self.eligibility.services_of(ip).any(has);
        any(|service| service.spread).then(|| {
            if any(|service| service.affinity) {
                SpreadBy::Client
            } else {
                SpreadBy::Flow
            }
        })
    }

    fn nodes_without_gateway(&self, ip: IpAddr) -> Option<&BTreeSet<NodeName>> {
        let config = self.config().filter(|_| !self.without_gateway.is_empty())?;
        self.without_gateway
            .get(&config.pool_of(ip)?.ranges.first()?.first())
    }

    /// The nodes that the advertisements select for one Service, each with the
    /// reason of its Node or endpoints that makes it ineligible.
    fn nodes_for(
        &self,
        service: &ServiceView,
        ip: IpAddr,
        verdicts: &Verdicts<'_>,
    ) -> Option<EligibilityByNode> {
        let mut nodes = self
            .advertisements
            .as_ref()?
            .nodes_for(ip, &service.labels)?;
        if nodes.is_empty()
            && self.config.as_ref()?.protocols(ip, &service.labels) == Protocols::Bgp
        {
            return None;
        }
        let is_udp_only = self
            .eligibility
            .services_of(ip)
            .all(|service| service.transport == Transport::Udp);
        let without_gateway = self.nodes_without_gateway(ip);
        for (name, node) in &mut nodes {
            let verdict = verdicts.of(name);
            node.ineligible = verdict.ineligible;
            node.drains_sessions = verdict.is_terminating && is_udp_only;
            node.reserve = verdict.is_terminating && !is_udp_only;
            node.reserve |= service.labels.get(AVOID_NODE) == Some(name);
            node.reserve |=
                !self.proxy_lags.is_empty() && self.proxy_lags.contains(&(ip, name.clone()));
            node.lacks_gateway = without_gateway.is_some_and(|nodes| nodes.contains(name));
            node.fitness = self.troubles.fitness(name);
        }
        Some(nodes)
    }
}

#[cfg(test)]
mod tests;
