//! Connects forwarding to the engine: updates the forwarder, and tells the peers and the controller.

mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::views::GatewayView;
use ferrolb_core::forwarding::pool_rules::PoolRules;
use ferrolb_core::forwarding::{Action, ProxyRules, Reply, Update};
use ferrolb_core::key::NodeName;
use ferrolb_core::proxy::ProxyHealth;

use crate::forwarding::Settings;
use crate::forwarding::agent::ForwardingAgent;
use crate::forwarding::exchange::Exchange;
use crate::forwarding::health::{SILENCE, Status};
use crate::forwarding::pools::PoolPlan;
use crate::forwarding::warnings::Warnings;
use crate::host::interfaces::Links;
use crate::host::strict_arp::uses_ipvs;
use crate::k8s;
use crate::layer2::agent::AgentState;
use crate::layer2::election::Touched;
use crate::layer2::forwarder_key::{
    self, ANSWERS_PROBES, FORWARDER_SILENT, Forwarder, PROXY_LAGS, PROXY_RULES_LOST,
    WITHOUT_GATEWAY, address_list, flag,
};
use crate::layer2::gossip_keys::{self, KeyChange};

/// The interfaces of Cilium, Antrea and Kube-OVN, which balance the pods' connections even beside kube-proxy.
const POD_PROXIES: [&str; 3] = ["cilium_host", "antrea-gw0", "ovn0"];

/// With the option off, this only warns about annotations that have no effect.
pub(super) struct Forwarding {
    node: NodeName,
    enabled: Option<Enabled>,
    /// The addresses whose Services ask for spread.
    annotated: BTreeSet<IpAddr>,
    /// None without a configuration.
    pools: Option<PoolPlan>,
    published: Published,
    warnings: Warnings,
    /// The labels of the metric about serving nodes.
    serving: BTreeSet<[String; 2]>,
    next_report: Instant,
}

/// What the peers know about this node.
#[derive(Clone, Default, PartialEq, Eq)]
struct Published {
    forwarder: Option<Forwarder>,
    detours: bool,
    answers_probes: bool,
    proxy: Option<ProxyHealth>,
    has_lost_rules: bool,
    is_silent: bool,
    proxy_lags: BTreeSet<IpAddr>,
    without_gateway: BTreeSet<IpAddr>,
}

struct Enabled {
    agent: ForwardingAgent,
    exchange: Exchange,
    /// The packets that the forwarder has counted since the last report.
    packets: BTreeMap<Action, u64>,
    /// All stray connections since this speaker started.
    strays: u64,
    /// The speakers' DaemonSet has been deleted.
    is_uninstalled: bool,
    /// Whether that, or the plan for the pools, has changed since the last update.
    has_news: bool,
}

impl Forwarding {
    pub(super) fn new(node: NodeName, settings: Option<Settings>, restart_limit: Duration) -> Self {
        let now = Instant::now();
        Self {
            enabled: settings.map(|settings| Enabled {
                exchange: Exchange::new(settings.socket, now),
                agent: ForwardingAgent::new(node.clone(), settings.grace, restart_limit, now),
                packets: BTreeMap::new(),
                strays: 0,
                is_uninstalled: false,
                has_news: false,
            }),
            node,
            annotated: BTreeSet::new(),
            pools: None,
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

    /// None while the option is off.
    pub(super) fn agent(&self) -> Option<&ForwardingAgent> {
        self.enabled.as_ref().map(|enabled| &enabled.agent)
    }

    /// Passes an input to the agent, unless the option is off.
    pub(super) fn tell(&mut self, input: impl FnOnce(&mut ForwardingAgent)) {
        if let Some(enabled) = &mut self.enabled {
            input(&mut enabled.agent);
        }
    }

    pub(super) fn links_changed(&mut self, links: &Links) {
        if let Some(enabled) = &mut self.enabled {
            enabled.agent.uses_ipvs = uses_ipvs(links);
            enabled.agent.has_pod_proxy = links
                .values()
                .any(|link| POD_PROXIES.contains(&&*link.name));
        }
    }

    /// Takes a change that only concerns forwarding.
    pub(super) fn updated(&mut self, update: k8s::Update) {
        let Some(enabled) = &mut self.enabled else {
            return;
        };
        let agent = &mut enabled.agent;
        match update {
            k8s::Update::Frontend(change) => agent.services_changed(change),
            k8s::Update::Route(kind, change) => agent.routes_changed(kind, change),
            k8s::Update::Ignoring(ignores) => agent.objects_ignored(ignores),
            k8s::Update::Backends(change) => agent.slices_changed(change, Instant::now()),
            k8s::Update::Resumed(at) => agent.watches_resumed(at, Instant::now()),
            k8s::Update::Uninstalled(is_uninstalled) => {
                enabled.is_uninstalled = is_uninstalled;
                enabled.has_news = true;
            }
            _ => {}
        }
    }

    pub(super) fn pools_planned(&mut self, plan: Option<PoolPlan>) {
        if let Some(enabled) = &mut self.enabled {
            enabled.has_news |= self.pools != plan;
        }
        self.pools = plan;
    }

    /// The gateways of the pools that this node may announce, each with the first address of its pool.
    pub(super) fn gateways(
        &self,
        state: &AgentState<'_>,
    ) -> impl Iterator<Item = (IpAddr, GatewayView)> {
        let obstacle = match self.agent() {
            Some(agent) => agent.health.gateway_problem(Instant::now()),
            None => Status::Off.problem(),
        };
        let all = self
            .pools
            .iter()
            .flat_map(move |plan| plan.gateways(obstacle, &state.candidates.lan().links));
        all.map(|(pool, view)| {
            let link = state
                .links
                .iter()
                .find(|link| Some(&link.name) == view.interface.as_ref());
            let answers = link.and_then(|link| state.gateways.answers(view.gateway, link.index));
            (pool, GatewayView { answers, ..view })
        })
    }

    /// Waits until the forwarder is free for the detours that had to wait for it.
    pub(super) async fn may_send(&self) {
        match &self.enabled {
            Some(enabled) if enabled.agent.detours.has_changes() => enabled.exchange.ended().await,
            _ => std::future::pending().await,
        }
    }

    /// Sends the forwarder what has changed.
    pub(super) fn update(&mut self, touched: &Touched, state: &AgentState<'_>, now: Instant) {
        self.update_annotated(touched, state);
        let Some(Enabled {
            agent,
            exchange,
            packets,
            strays,
            is_uninstalled,
            has_news,
        }) = &mut self.enabled
        else {
            return;
        };
        if let Some(reply) = exchange.take_reply(now) {
            if let Reply::Applied {
                packets: counted, ..
            } = &reply
            {
                *strays += counted.get(&Action::Stray).unwrap_or(&0);
                for (action, count) in counted {
                    *packets.entry(*action).or_default() += count;
                }
            }
            agent.forwarder_replied(reply, now);
        }
        agent.poll(touched, state, now);
        if let Some(scope) = exchange.due(*has_news || agent.has_changes(state), now)
            && let Some(update) = agent.take_update(scope, &self.annotated, state, now)
        {
            *has_news = false;
            let pools = self.pools.as_ref().map(|plan| PoolRules {
                restricted: agent.source_ranges.restricted.clone(),
                ..plan.rules.clone()
            });
            exchange.send(
                Update {
                    pools,
                    is_uninstalled: *is_uninstalled,
                    ..update
                },
                now,
            );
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
        state: &AgentState<'_>,
        now: Instant,
    ) -> Option<Vec<KeyChange>> {
        let agent = self.agent();
        let current = Published {
            forwarder: self.status().key(),
            detours: agent.is_some_and(|agent| agent.can_detour(now)),
            answers_probes: agent.is_some_and(|agent| agent.health.answers_probes(now)),
            proxy: self.proxy_health(health_port),
            has_lost_rules: health_port.is_some() && self.has_lost_rules(),
            is_silent: self.is_silent(now),
            proxy_lags: agent
                .map(|agent| agent.proxy_lag.failed())
                .unwrap_or_default(),
            without_gateway: self
                .gateways(state)
                .filter_map(|(pool, view)| view.problem.map(|_| pool))
                .collect(),
        };
        if self.published == current {
            return None;
        }
        let mut keys = Vec::from(forwarder_key::keys(current.forwarder, current.detours));
        keys.push(flag(ANSWERS_PROBES, current.answers_probes));
        keys.push(flag(PROXY_RULES_LOST, current.has_lost_rules));
        keys.push(flag(FORWARDER_SILENT, current.is_silent));
        keys.extend(current.proxy.map(gossip_keys::proxy));
        keys.push(address_list(PROXY_LAGS, &current.proxy_lags));
        keys.push(address_list(WITHOUT_GATEWAY, &current.without_gateway));
        self.published = current;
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

    /// Whether the forwarder ignores our updates while its last rules still apply.
    fn is_silent(&self, now: Instant) -> bool {
        let since = self
            .enabled
            .as_ref()
            .and_then(|enabled| enabled.exchange.unanswered_since);
        since.is_some_and(|since| now >= since + SILENCE) && self.status() == Status::Waiting
    }

    fn has_lost_rules(&self) -> bool {
        let agent = self.agent();
        agent.is_some_and(|agent| agent.health.kube_proxy() == ProxyRules::Lost)
    }

    fn status(&self) -> Status<'_> {
        self.agent()
            .map_or(Status::Off, |agent| agent.health.status(Instant::now()))
    }
}
