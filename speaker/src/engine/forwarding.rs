//! Connects forwarding to the engine: updates the forwarder, and tells the peers and the controller.

mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Action, ProxyRules, Reply, Scope};
use ferrolb_core::key::NodeName;
use ferrolb_core::proxy::ProxyHealth;
use ipnet::IpNet;

use crate::forwarding::Settings;
use crate::forwarding::absence::Absences;
use crate::forwarding::detours::{Detours, all_peers_detour};
use crate::forwarding::endpoint_index::EndpointIndex;
use crate::forwarding::exchange::Exchange;
use crate::forwarding::health::{Health, Status};
use crate::forwarding::pauses::{Pause, Pauses};
use crate::forwarding::ping::Ping;
use crate::forwarding::routes::Routes;
use crate::forwarding::warnings::Warnings;
use crate::host::interfaces::Links;
use crate::host::strict_arp::uses_ipvs;
use crate::layer2::agent::AgentState;
use crate::layer2::election::Touched;
use crate::layer2::forwarder_key::{self, ANSWERS_PROBES, Forwarder, PROXY_RULES_LOST, flag};
use crate::layer2::gossip_keys::{self, KeyChange};
use crate::layer2::peers::Peers;

/// With the option off, this only warns about annotations that have no effect.
pub(super) struct Forwarding {
    node: NodeName,
    enabled: Option<Enabled>,
    /// Empty while the option is off.
    pub(super) endpoint_index: EndpointIndex,
    /// The addresses whose Services ask for spread.
    annotated: BTreeSet<IpAddr>,
    published: Published,
    warnings: Warnings,
    /// The labels of the metric about serving nodes.
    serving: BTreeSet<[String; 2]>,
    next_report: Instant,
}

/// What the peers know about this node.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Published {
    forwarder: Option<Forwarder>,
    detours: bool,
    answers_probes: bool,
    proxy: Option<ProxyHealth>,
    has_lost_rules: bool,
}

struct Enabled {
    grace: Duration,
    exchange: Exchange,
    health: Health,
    routes: Routes,
    absences: Absences,
    detours: Detours,
    ping: Ping,
    pauses: Pauses,
    /// The pauses that have broken connections since the last report.
    costly_pauses: Vec<Pause>,
    /// The packets that the forwarder has counted since the last report.
    packets: BTreeMap<Action, u64>,
    /// IPVS works with all rules except spread, and makes our probes of the proxy meaningless.
    uses_ipvs: bool,
}

impl Enabled {
    fn can_detour(&self, now: Instant) -> bool {
        self.health.can_detour(now) && self.detours.external.is_complete()
    }
}

impl Forwarding {
    pub(super) fn new(node: NodeName, settings: Option<Settings>, restart_limit: Duration) -> Self {
        let now = Instant::now();
        Self {
            enabled: settings.map(|settings| Enabled {
                exchange: Exchange::new(settings.socket, now),
                health: Health::new(restart_limit, now),
                routes: Routes::new(node.clone(), settings.grace),
                absences: Absences::new(settings.grace),
                detours: Detours::new(&node),
                ping: Ping::default(),
                pauses: Pauses::default(),
                costly_pauses: Vec::new(),
                packets: BTreeMap::new(),
                grace: settings.grace,
                uses_ipvs: false,
            }),
            endpoint_index: EndpointIndex::default(),
            node,
            annotated: BTreeSet::new(),
            published: Published::default(),
            warnings: Warnings::default(),
            serving: BTreeSet::new(),
            next_report: now,
        }
    }

    /// Whether peers may be passing packets to this node.
    pub(super) const fn takes_part(&self) -> bool {
        self.published.forwarder.is_some()
    }

    pub(super) fn links_changed(&mut self, links: &Links) {
        if let Some(enabled) = &mut self.enabled {
            enabled.uses_ipvs = uses_ipvs(links);
        }
    }

    pub(super) fn pools_changed(&mut self, networks: impl FnOnce() -> Vec<IpNet>) {
        if self.enabled.is_some() {
            self.endpoint_index.pools_changed(networks());
        }
    }

    /// Sends the forwarder what has changed.
    pub(super) fn update(&mut self, touched: &Touched, state: &AgentState<'_>, now: Instant) {
        self.update_annotated(touched, state);
        let Some(Enabled {
            exchange,
            health,
            routes,
            absences,
            detours,
            ping,
            pauses,
            costly_pauses,
            packets,
            uses_ipvs,
            ..
        }) = &mut self.enabled
        else {
            return;
        };
        routes.touch(touched);
        absences.update(state, now);
        detours.update(absences, &self.endpoint_index, now);
        if let Some(reply) = exchange.take_reply(now) {
            if let Reply::Applied {
                packets: counted, ..
            } = &reply
            {
                for (action, count) in counted {
                    *packets.entry(*action).or_default() += count;
                }
            }
            health.replied(reply, now);
        }
        if touched.nodes && health.is_refused() {
            costly_pauses.extend(pauses.update(&self.node, state, now));
        }
        // Until we have settled, the tables of the previous speaker are better than ours.
        if let Some(scope) = exchange
            .due(
                routes.has_changes(state.silence) || detours.has_changes(),
                now,
            )
            .filter(|_| state.settled)
        {
            let (spread, samples) = if *uses_ipvs {
                (&BTreeSet::new(), Vec::new())
            } else {
                (&self.annotated, self.endpoint_index.samples())
            };
            let mut update = routes.update(scope, health.lease, spread, state, absences, now);
            update.samples = samples;
            let plans = detours.take(scope == Scope::All);
            update.detours = plans.external;
            update.pod_detours = plans.pods;
            update.resets = plans.resets;
            update.ping_sources = ping.take(&self.endpoint_index, scope == Scope::All);
            exchange.send(update);
        }
    }

    fn update_annotated(&mut self, touched: &Touched, state: &AgentState<'_>) {
        for ip in &touched.ips {
            match state
                .candidates
                .desired()
                .get(ip)
                .and_then(|desired| desired.spread)
            {
                Some(_) => self.annotated.insert(*ip),
                None => self.annotated.remove(ip),
            };
        }
    }

    /// Our gossip keys, if they have changed. `health_port` is what kube-proxy says about itself.
    pub(super) fn take_keys(
        &mut self,
        health_port: Option<ProxyHealth>,
        now: Instant,
    ) -> Option<Vec<KeyChange>> {
        let enabled = self.enabled.as_ref();
        let current = Published {
            forwarder: self.status().key(),
            detours: enabled.is_some_and(|enabled| enabled.can_detour(now)),
            answers_probes: enabled.is_some_and(|enabled| enabled.health.answers_probes(now)),
            proxy: self.proxy_health(health_port),
            has_lost_rules: health_port.is_some() && self.has_lost_rules(),
        };
        if std::mem::replace(&mut self.published, current) == current {
            return None;
        }
        let mut keys = Vec::from(forwarder_key::keys(current.forwarder, current.detours));
        keys.push(flag(ANSWERS_PROBES, current.answers_probes));
        keys.push(flag(PROXY_RULES_LOST, current.has_lost_rules));
        keys.extend(current.proxy.map(gossip_keys::proxy));
        Some(keys)
    }

    /// kube-proxy does not notice that its rules are gone. None while the check of kube-proxy is off.
    pub(super) fn proxy_health(&self, health_port: Option<ProxyHealth>) -> Option<ProxyHealth> {
        let health = health_port?;
        Some(if self.has_lost_rules() {
            ProxyHealth::Unhealthy
        } else {
            health
        })
    }

    fn has_lost_rules(&self) -> bool {
        let enabled = self.enabled.as_ref();
        enabled.is_some_and(|enabled| enabled.health.kube_proxy() == ProxyRules::Lost)
    }

    /// For how long the marks of the `silent` nodes' pods may wait, because no client needs them.
    pub(super) fn grace_for_marks(&self, peers: &Peers, silent: &BTreeSet<NodeName>) -> Duration {
        let is_covered = |enabled: &&Enabled| {
            enabled.can_detour(Instant::now()) && all_peers_detour(peers, silent)
        };
        let enabled = self.enabled.as_ref().filter(is_covered);
        enabled.map_or(Duration::ZERO, |enabled| enabled.grace)
    }

    fn status(&self) -> Status<'_> {
        self.enabled
            .as_ref()
            .map_or(Status::Off, |enabled| enabled.health.status(Instant::now()))
    }
}
