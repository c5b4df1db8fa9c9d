//! What users see of forwarding: `/state`, metrics and Events.
//!
//! Forwarding is a default, so a node that cannot forward is no fault. It becomes one when a Service asks for
//! spread, when the forwarder does not answer, or when kube-proxy's rules are gone.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_api::views::{DetourView, ForwardingView, SpreadView};
use ferrolb_core::forwarding::Feature;

use super::{Enabled, Forwarding};
use crate::engine::report::{ReportSources, Reporter};
use crate::forwarding::agent::ForwardingAgent;
use crate::forwarding::detours::MAX_RULES;
use crate::forwarding::health::Status;
use crate::forwarding::warnings::Subject;
use crate::gossip::View;
use crate::layer2::agent::AgentState;
use crate::layer2::forwarder_key::{PROXY_RULES_LOST, with_flag};
use crate::report::events;

const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The most Services that get an Event about a missing detour.
const MAX_WITHOUT_DETOUR: usize = 100;
const IPVS: &str = "kube-proxy runs in IPVS mode, which takes the packets that the node passes on. Use the mode nftables or iptables, or remove the annotation";

impl Forwarding {
    pub(in crate::engine) fn view(&self, gossip: &View) -> Option<ForwardingView> {
        let agent = self.agent()?;
        Some(ForwardingView {
            features: agent.health.features(Instant::now()),
            strays: (self.enabled.as_ref())
                .filter(|_| self.status() == Status::Active)
                .map(|enabled| enabled.strays),
            peers: agent.routes.peers().cloned().collect(),
            defers_marks: self.published.detours && !agent.grace.is_zero(),
            proxy_rules_lost: with_flag(gossip, PROXY_RULES_LOST).collect(),
            active: self.status() == Status::Active,
            problem: self.problem().map(str::to_owned),
            inert: self.problem().is_some() && !self.is_needed(),
            detours: self.detours().to_vec(),
            shut_down: self
                .able_to_detour()
                .map(|agent| agent.detours.shut_down())
                .unwrap_or_default(),
            terminating: self
                .able_to_detour()
                .map(|agent| agent.detours.with_terminating_pods())
                .unwrap_or_default(),
            pod_detours: self
                .able_to_detour()
                .and_then(|agent| agent.detours.pods_view()),
        })
    }

    /// The nodes of an annotated address that this node owns.
    pub(in crate::engine) fn spread_view(
        &self,
        ip: IpAddr,
        state: &AgentState<'_>,
    ) -> Option<SpreadView> {
        if !self.annotated.contains(&ip) || !state.answering.contains_key(&ip) {
            return None;
        }
        let agent = self.agent();
        let routes = agent
            .filter(|_| self.takes_part())
            .map(|agent| &agent.routes);
        let nodes = routes
            .and_then(|routes| routes.serving(ip))
            .filter(|nodes| !nodes.is_empty());
        let uses_ipvs = agent.is_some_and(|agent| agent.uses_ipvs);
        let own = self.status().problem().or(uses_ipvs.then_some(IPVS));
        let own = own.map(|problem| format!("on node {}, {problem}", self.node));
        Some(SpreadView {
            nodes: nodes.map_or_else(|| vec![self.node.clone()], <[_]>::to_vec),
            problem: own.or_else(|| routes?.shortfall(ip, state, Instant::now())),
        })
    }

    /// Updates the metrics and writes the Events that are due.
    pub(in crate::engine) fn report(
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
        let mut live = state
            .peers
            .members()
            .live()
            .filter_map(|(node, _)| state.peers.get(node));
        let is_expected = status != Status::Off || live.any(|peer| peer.forwarder.is_some());
        let own = self.problem().filter(|_| is_expected && self.is_needed());
        let mut problems = Vec::from_iter(own.map(|problem| (Subject::Node, problem.to_owned())));
        problems.extend(self.gateways(&state).filter_map(|(_, view)| {
            Some((Subject::Gateway(view.pool, view.gateway), view.problem?))
        }));
        let mut serving = BTreeSet::new();
        for &ip in &self.annotated {
            if let Some(view) = self.spread_view(ip, &state) {
                problems.extend(view.problem.map(|problem| (Subject::Address(ip), problem)));
                serving.extend(view.nodes.into_iter().map(|node| [ip.to_string(), node]));
            }
        }
        if state.peers.members().is_first(&self.node) {
            problems.extend(self.without_detour());
        }
        let metrics = &sources.metrics.forwarding;
        metrics.set(status == Status::Active, &self.serving, &serving);
        metrics.set_detours(self.detours().len());
        if let Some(Enabled { agent, packets, .. }) = &mut self.enabled {
            let features = agent.health.features(now);
            metrics.set_abilities(&features);
            let begun = std::mem::take(&mut agent.detours.begun);
            if features.contains(&Feature::Detour) {
                metrics.add_detours(&begun);
            }
            metrics.add_packets(&std::mem::take(packets));
        }
        self.serving = serving;
        for (subject, problem) in self.warnings.update(problems, now) {
            self.warn(&subject, &problem, sources, reporter);
        }
    }

    fn warn(
        &self,
        subject: &Subject,
        problem: &str,
        sources: &ReportSources<'_>,
        reporter: &Reporter,
    ) {
        let eligibility = &sources.cluster.policy.eligibility;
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
            Subject::Gateway(pool, gateway) => {
                tracing::warn!(pool, %gateway, problem, "this node cannot use a pool's gateway");
                let note = format!(
                    "Node {} cannot use gateway {gateway} of pool {pool}, and announces that pool last: {problem}",
                    self.node
                );
                reporter.event(events::node_warning(
                    &self.node,
                    "GatewayUnusable",
                    "Forward",
                    note,
                ));
            }
            Subject::Address(ip) => {
                for service in eligibility.services_of(*ip) {
                    let note =
                        format!("Address {ip} is not spread over all eligible nodes: {problem}");
                    reporter.event(events::service_warning(service, "NotSpread", note));
                }
            }
            Subject::Service(key) => {
                tracing::warn!(service = %key, problem, "the Service gets no detour");
                if let Some(service) = eligibility.service(key) {
                    let note =
                        format!("The Service gets no detour around an unreachable node: {problem}");
                    reporter.event(events::service_warning(service, "NoDetour", note));
                }
            }
        }
    }

    fn without_detour(&self) -> impl Iterator<Item = (Subject, String)> {
        let over_limit = self.able_to_detour().into_iter().flat_map(|agent| {
            let external = &agent.detours.external.over_limit;
            let of_pods = agent.detours.pods.over_limit.difference(external);
            let external = external.iter().map(|key| (key, "Requests"));
            external.chain(of_pods.map(|key| (key, "Requests from inside the cluster")))
        });
        over_limit.take(MAX_WITHOUT_DETOUR).map(|(key, requests)| {
            let problem = format!(
                "the detours of a node have at most {MAX_RULES} rules, one for each endpoint of each port. \
                 {requests} to that node's pods fail until the pods are not ready"
            );
            (Subject::Service(key.clone()), problem)
        })
    }

    /// Why this node lacks any feature.
    fn problem(&self) -> Option<&str> {
        let other = self.agent().and_then(|agent| agent.health.problem());
        if self.has_lost_rules() {
            return other;
        }
        self.status().problem().or(other)
    }

    /// Whether the user should act on a problem.
    fn is_needed(&self) -> bool {
        let is_silent = |agent: &ForwardingAgent| !agent.health.is_responsive(Instant::now());
        !self.annotated.is_empty() || self.has_lost_rules() || self.agent().is_some_and(is_silent)
    }

    /// The detours that the kernel has.
    fn detours(&self) -> &[DetourView] {
        self.able_to_detour()
            .map_or(&[], |agent| agent.detours.views())
    }

    fn able_to_detour(&self) -> Option<&ForwardingAgent> {
        let is_able = |agent: &&ForwardingAgent| {
            let features = agent.health.features(Instant::now());
            features.contains(&Feature::Detour)
        };
        self.agent().filter(is_able)
    }
}
