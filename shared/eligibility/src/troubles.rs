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

impl From<Trouble> for Ineligible {
    fn from(trouble: Trouble) -> Self {
        match trouble {
            Trouble::KubeletSilent | Trouble::NotReady => Self::NotReady,
            Trouble::NetworkUnavailable => Self::NetworkUnavailable,
            Trouble::ProxyUnhealthy => Self::ProxyUnhealthy,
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
    Troubled(Trouble),
    /// The trouble has lasted. The node has IPs only while no other node can take them.
    Unfit(Trouble),
}

impl Fitness {
    /// The trouble, however long it has lasted.
    #[must_use]
    pub const fn trouble(self) -> Option<Trouble> {
        match self {
            Self::Fit => None,
            Self::Troubled(trouble) | Self::Unfit(trouble) => Some(trouble),
        }
    }
}

#[derive(Debug, Default)]
pub struct Troubles {
    failing_proxies: BTreeSet<NodeName>,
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

    /// Whether [`update`](Self::update) is needed although no Node has changed.
    #[must_use]
    pub fn is_due(&self, now: Instant) -> bool {
        self.is_stale
            || self.nodes.values().any(
                |fitness| matches!(fitness, (Fitness::Troubled(_), Some(until)) if now >= *until),
            )
    }

    pub fn update(&mut self, nodes: &BTreeMap<NodeName, NodeView>, now: Instant) {
        let judged = nodes.iter().filter_map(|(name, node)| {
            let proxy = self
                .failing_proxies
                .contains(name)
                .then_some(Trouble::ProxyUnhealthy);
            let trouble = proxy.or(node.trouble)?;
            let until = self.nodes.get(name).and_then(|(_, until)| *until);
            let until =
                (trouble != Trouble::KubeletSilent).then(|| until.unwrap_or(now + PATIENCE));
            let fitness = match until {
                Some(until) if now >= until => Fitness::Unfit(trouble),
                _ => Fitness::Troubled(trouble),
            };
            Some((name.clone(), (fitness, until)))
        });
        (self.nodes, self.is_stale) = (judged.collect(), false);
    }

    /// A node's fitness at the last update.
    #[must_use]
    pub fn fitness(&self, node: &str) -> Fitness {
        self.nodes
            .get(node)
            .map_or(Fitness::Fit, |(fitness, _)| *fitness)
    }
}
