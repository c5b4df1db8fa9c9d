//! Connects forwarding to the engine: updates the forwarder, tells the peers, and reports.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::views::{DetourView, ForwardingView, SpreadView};
use ferrolb_core::forwarding::{Ability, Scope};
use ferrolb_core::key::NodeName;
use ipnet::IpNet;

use super::report::{ReportSources, Reporter};
use crate::forwarding::Settings;
use crate::forwarding::detours::Detours;
use crate::forwarding::directory::Directory;
use crate::forwarding::exchange::Exchange;
use crate::forwarding::health::{Health, Status};
use crate::forwarding::ping::Ping;
use crate::forwarding::routes::Routes;
use crate::forwarding::warnings::{Subject, Warnings};
use crate::host::interfaces::Links;
use crate::host::strict_arp::uses_ipvs;
use crate::layer2::agent::AgentState;
use crate::layer2::election::Touched;
use crate::layer2::forwarder_key::{Forwarder, KEY};
use crate::layer2::gossip_keys::KeyChange;
use crate::layer2::liveness::silence::SilenceWatch;
use crate::report::events;

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
const IPVS: &str = "kube-proxy runs in IPVS mode, which takes the packets that the node passes on. Use the mode nftables or iptables, or remove the annotation";

/// With the option off, this only warns about annotations that have no effect.
pub(super) struct Forwarding {
    node: NodeName,
    enabled: Option<Enabled>,
    /// Empty while the option is off.
    pub(super) directory: Directory,
    /// The addresses whose Services ask for spread.
    annotated: BTreeSet<IpAddr>,
    published: Option<Forwarder>,
    warnings: Warnings,
    /// The labels of the metric about serving nodes.
    serving: BTreeSet<[String; 2]>,
    next_report: Instant,
}

struct Enabled {
    exchange: Exchange,
    health: Health,
    routes: Routes,
    detours: Detours,
    ping: Ping,
    /// IPVS works with all rules but those of spread, and makes our probes of the proxy meaningless.
    uses_ipvs: bool,
}

impl Forwarding {
    pub(super) fn new(node: NodeName, settings: Option<Settings>, restart_limit: Duration) -> Self {
        let now = Instant::now();
        Self {
            enabled: settings.map(|settings| Enabled {
                exchange: Exchange::new(settings.socket, now),
                health: Health::new(restart_limit, now),
                routes: Routes::new(node.clone(), settings.grace),
                detours: Detours::default(),
                ping: Ping::default(),
                uses_ipvs: false,
            }),
            directory: Directory::default(),
            node,
            annotated: BTreeSet::new(),
            published: None,
            warnings: Warnings::default(),
            serving: BTreeSet::new(),
            next_report: now,
        }
    }

    /// Whether peers may be passing packets to this node.
    pub(super) const fn takes_part(&self) -> bool {
        self.published.is_some()
    }

    pub(super) fn links_changed(&mut self, links: &Links) {
        if let Some(enabled) = &mut self.enabled {
            enabled.uses_ipvs = uses_ipvs(links);
        }
    }

    pub(super) fn pools_changed(&mut self, networks: impl FnOnce() -> Vec<IpNet>) {
        if self.enabled.is_some() {
            self.directory.pools_changed(networks());
        }
    }

    /// Sends the forwarder what has changed.
    pub(super) fn follow(
        &mut self,
        touched: &Touched,
        state: &AgentState<'_>,
        silence: &SilenceWatch,
        now: Instant,
    ) {
        for ip in &touched.ips {
            match state.candidates.desired().get(ip).and_then(|it| it.spread) {
                Some(_) => self.annotated.insert(*ip),
                None => self.annotated.remove(ip),
            };
        }
        let Some(Enabled {
            exchange,
            health,
            routes,
            detours,
            ping,
            uses_ipvs,
        }) = &mut self.enabled
        else {
            return;
        };
        routes.touch(touched);
        let members = state.peers.members().iter().map(|(node, _)| node);
        let silent = silence.unreachable().collect();
        detours.follow(members, &silent, &self.directory, now);
        if let Some(reply) = exchange.take_reply(now) {
            health.replied(reply, now);
        }
        // Until we have settled, the tables of the previous speaker are better than ours.
        if let Some(scope) = exchange
            .due(routes.has_changes(silence) || detours.has_changes(), now)
            .filter(|_| state.settled)
        {
            let (spread, samples) = match uses_ipvs {
                true => (&BTreeSet::new(), Vec::new()),
                false => (&self.annotated, self.directory.samples()),
            };
            let mut update = routes.update((scope, health.lease), spread, state, silence, now);
            (update.samples, update.detours) = (samples, detours.take(scope == Scope::All));
            update.ping_sources = ping.take(&self.directory, scope == Scope::All);
            exchange.send(update);
        }
    }

    /// Our gossip key, if it has changed.
    pub(super) fn take_key(&mut self) -> Option<KeyChange> {
        let key = self.status().key();
        (std::mem::replace(&mut self.published, key) != key)
            .then(|| (KEY.to_owned(), key.map(|it| it.label().to_owned())))
    }

    pub(super) fn view(&self) -> Option<ForwardingView> {
        Some(ForwardingView {
            abilities: self.enabled.as_ref()?.health.abilities(Instant::now()),
            active: self.status() == Status::Active,
            problem: self.problem().map(str::to_owned),
            detours: self.detours().to_vec(),
        })
    }

    /// The nodes of an annotated address that this node owns.
    pub(super) fn spread_view(&self, ip: IpAddr, state: &AgentState<'_>) -> Option<SpreadView> {
        if !self.annotated.contains(&ip) || !state.answering.contains_key(&ip) {
            return None;
        }
        let routes = self
            .enabled
            .as_ref()
            .filter(|_| self.takes_part())
            .map(|it| &it.routes);
        let nodes = routes
            .and_then(|it| it.serving(ip))
            .filter(|nodes| !nodes.is_empty());
        let uses_ipvs = self
            .enabled
            .as_ref()
            .is_some_and(|enabled| enabled.uses_ipvs);
        let own = self.status().problem().or(uses_ipvs.then_some(IPVS));
        let own = own.map(|problem| format!("on node {}, {problem}", self.node));
        Some(SpreadView {
            nodes: nodes.map_or_else(|| vec![self.node.clone()], <[_]>::to_vec),
            problem: own.or_else(|| routes?.shortfall(ip, state, Instant::now())),
        })
    }

    /// Updates the metrics and writes the Events that are due.
    pub(super) fn report(
        &mut self,
        sources: &ReportSources<'_>,
        reporter: &Reporter,
        now: Instant,
    ) {
        let state = sources.agent.state();
        if now < self.next_report || !state.settled {
            return;
        }
        self.next_report = now + REPORT_INTERVAL;
        let status = self.status();
        let is_expected = status != Status::Off
            || state.peers.members().live().any(|(node, _)| {
                state
                    .peers
                    .get(node)
                    .is_some_and(|it| it.forwarder.is_some())
            });
        let own = self.problem().filter(|_| is_expected);
        let mut problems = Vec::from_iter(own.map(|it| (Subject::Node, it.to_owned())));
        let mut serving = BTreeSet::new();
        for &ip in &self.annotated {
            if let Some(view) = self.spread_view(ip, &state) {
                problems.extend(view.problem.map(|it| (Subject::Address(ip), it)));
                serving.extend(view.nodes.into_iter().map(|node| [ip.to_string(), node]));
            }
        }
        let metrics = &sources.metrics.forwarding;
        metrics.set(status == Status::Active, &self.serving, &serving);
        metrics.set_detours(self.detours().len());
        self.serving = serving;
        for (subject, problem) in self.warnings.update(problems, now) {
            match subject {
                Subject::Node => {
                    tracing::warn!(problem, "this node does not forward");
                    let note = format!("Node {} does not forward: {problem}", self.node);
                    reporter.event(events::node_warning(
                        &self.node,
                        "NotForwarding",
                        "Forward",
                        note,
                    ));
                }
                Subject::Address(ip) => {
                    for service in sources.cluster.policy.eligibility.services_of(ip) {
                        let note = format!(
                            "Address {ip} is not spread over all eligible nodes: {problem}"
                        );
                        reporter.event(events::service_warning(service, "NotSpread", note));
                    }
                }
            }
        }
    }

    /// Why this node lacks any ability.
    fn problem(&self) -> Option<&str> {
        let other = || self.enabled.as_ref()?.health.problem();
        self.status().problem().or_else(other)
    }

    /// The detours that the kernel has.
    fn detours(&self) -> &[DetourView] {
        let is_able = |enabled: &&Enabled| {
            let abilities = enabled.health.abilities(Instant::now());
            abilities.contains(&Ability::Detour)
        };
        let enabled = self.enabled.as_ref().filter(is_able);
        enabled.map_or(&[], |enabled| enabled.detours.views())
    }

    fn status(&self) -> Status<'_> {
        self.enabled
            .as_ref()
            .map_or(Status::Off, |it| it.health.status(Instant::now()))
    }
}
