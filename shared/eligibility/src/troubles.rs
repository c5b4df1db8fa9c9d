//! Nodes that may be unable to forward traffic. The signs are often brief or wrong, as when a network
//! plugin restarts. So such a node stays eligible, but goes last. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::NodeName;

use super::{NodeView, Trouble};

/// Cilium's operator sets this taint while a node's agent does not run. It counts like the condition
/// `NetworkUnavailable`, which Calico sets.
pub const PLUGIN_DOWN_TAINT: &str = "node.cilium.io/agent-not-ready";

/// How long a node in trouble keeps its IPs.
const PATIENCE: Duration = Duration::from_secs(60);
/// The same for a node that has lost kube-proxy's rules, and so serves no new connection. The other nodes need
/// this long to notice that the same has happened to them.
const PATIENCE_WITHOUT_RULES: Duration = Duration::from_secs(5);

impl From<Trouble> for Ineligible {
    fn from(trouble: Trouble) -> Self {
        match trouble {
            Trouble::KubeletSilent | Trouble::NotReady => Self::NotReady,
            Trouble::NetworkUnavailable => Self::NetworkUnavailable,
            Trouble::ProxyUnhealthy => Self::ProxyUnhealthy,
            Trouble::ForwarderSilent => Self::ForwarderSilent,
        }
    }
}

/// How far a node is trusted to forward traffic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Fitness {
    /// Nothing speaks against the node.
    #[default]
    Fit,
    /// The node keeps its IPs, but is the last to get more.
    Degraded(Trouble),
    /// The trouble has lasted. The node has IPs only while no other node can take them.
    Unfit(Trouble),
}

impl Fitness {
    /// The trouble, however long it has lasted.
    #[must_use]
    pub const fn trouble(self) -> Option<Trouble> {
        match self {
            Self::Fit => None,
            Self::Degraded(trouble) | Self::Unfit(trouble) => Some(trouble),
        }
    }
}

#[derive(Debug, Default)]
pub struct Troubles {
    failing_proxies: BTreeSet<NodeName>,
    silent_forwarders: BTreeSet<NodeName>,
    /// The nodes that have lost kube-proxy's rules, each with our patience.
    lost_rules: BTreeMap<NodeName, Duration>,
    /// Each node's fitness, and the end of our patience with it.
    nodes: BTreeMap<NodeName, (Fitness, Option<Instant>)>,
    is_stale: bool,
}

impl Troubles {
    /// kube-proxy does not work on these nodes.
    pub fn set_failing_proxies(&mut self, nodes: BTreeSet<NodeName>) {
        self.is_stale |= nodes != self.failing_proxies;
        self.failing_proxies = nodes;
    }

    pub fn set_silent_forwarders(&mut self, nodes: BTreeSet<NodeName>) {
        self.is_stale |= nodes != self.silent_forwarders;
        self.silent_forwarders = nodes;
    }

    /// These nodes, of so many `live` ones, have lost kube-proxy's rules. If no node is left, all nodes become
    /// unfit in the same moment, so that no address moves.
    pub fn set_lost_rules(&mut self, nodes: BTreeSet<NodeName>, live: usize) {
        let patience = if nodes.len() < live {
            PATIENCE_WITHOUT_RULES
        } else {
            Duration::ZERO
        };
        let lost_rules = nodes.into_iter().map(|node| (node, patience)).collect();
        self.is_stale |= lost_rules != self.lost_rules;
        self.lost_rules = lost_rules;
    }

    /// Whether [`update`](Self::update) is needed although no Node has changed.
    #[must_use]
    pub fn is_due(&self, now: Instant) -> bool {
        self.is_stale
            || self.nodes.values().any(
                |fitness| matches!(fitness, (Fitness::Degraded(_), Some(until)) if now >= *until),
            )
    }

    pub fn update(&mut self, nodes: &BTreeMap<NodeName, NodeView>, now: Instant) {
        let judged = nodes.iter().filter_map(|(name, node)| {
            let proxy = self
                .failing_proxies
                .contains(name)
                .then_some(Trouble::ProxyUnhealthy);
            let forwarder = self
                .silent_forwarders
                .contains(name)
                .then_some(Trouble::ForwarderSilent);
            let trouble = proxy.or(node.trouble).or(forwarder)?;
            let until = self.nodes.get(name).and_then(|(_, until)| *until);
            let latest = now + *self.lost_rules.get(name).unwrap_or(&PATIENCE);
            let until = (!matches!(trouble, Trouble::KubeletSilent | Trouble::ForwarderSilent))
                .then(|| until.map_or(latest, |until| until.min(latest)));
            let fitness = match until {
                Some(until) if now >= until => Fitness::Unfit(trouble),
                _ => Fitness::Degraded(trouble),
            };
            Some((name.clone(), (fitness, until)))
        });
        self.nodes = judged.collect();
        self.is_stale = false;
    }

    /// A node's fitness at the last update.
    #[must_use]
    pub fn fitness(&self, node: &str) -> Fitness {
        self.nodes
            .get(node)
            .map_or(Fitness::Fit, |(fitness, _)| *fitness)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each step has its second, and the nodes that have lost their rules. Returns the unfit nodes after each
    /// step.
    fn unfit<const N: usize>(steps: [(u64, &str); N]) -> [String; N] {
        let node = |name: char| NodeView {
            name: name.into(),
            labels: [].into(),
            taints: [].into(),
            trouble: None,
            shutting_down: false,
            identity: 0,
            addresses: Vec::new(),
        };
        let nodes = "abc"
            .chars()
            .map(|name| (name.into(), node(name)))
            .collect();
        let mut troubles = Troubles::default();
        let start = Instant::now();
        steps.map(|(second, lost)| {
            let now = start + Duration::from_secs(second);
            let lost: BTreeSet<NodeName> = lost.chars().map(String::from).collect();
            troubles.set_failing_proxies(lost.clone());
            troubles.set_lost_rules(lost, 3);
            if troubles.is_due(now) {
                troubles.update(&nodes, now);
            }
            let is_unfit =
                |name: &char| matches!(troubles.fitness(&name.to_string()), Fitness::Unfit(_));
            "abc".chars().filter(is_unfit).collect()
        })
    }

    #[test]
    fn a_node_without_rules_is_unfit_after_five_seconds() {
        assert_eq!(
            unfit([(0, "a"), (4, "a"), (5, "a"), (6, "")]),
            ["", "", "a", ""]
        );
    }

    #[test]
    fn nodes_that_all_lose_their_rules_become_unfit_together() {
        let steps = [(0, "a"), (1, "ab"), (2, "abc"), (3, "ab")];
        assert_eq!(unfit(steps), ["", "", "abc", "ab"]);
    }
}
