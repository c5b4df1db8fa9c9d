//! Whether and how a node may announce an IP, by policy. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::forwarding::SpreadBy;
use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::NodeName;
use ferrolb_eligibility::{Fitness, Served};
use serde::{Deserialize, Serialize};

use crate::host::interfaces::Patterns;

/// The interfaces on which a node may announce an IP. An interface must match every list; without a
/// list, all suitable interfaces count.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interfaces(Vec<Patterns>);

impl Interfaces {
    /// The interfaces that the patterns match.
    #[must_use]
    pub fn named(patterns: Patterns) -> Self {
        Self(vec![patterns])
    }

    #[must_use]
    pub fn allow(&self, name: &str) -> bool {
        self.0.iter().all(|list| list.matching(name).is_some())
    }

    /// Whether an advertisement names this interface in full, not by a pattern.
    #[must_use]
    pub fn name(&self, name: &str) -> bool {
        self.0.iter().any(|list| list.contains(name))
    }

    /// The intersection, for Services that share an IP.
    fn and(mut self, other: &Self) -> Self {
        for list in &other.0 {
            if !self.0.contains(list) {
                self.0.push(list.clone());
            }
        }
        self
    }
}

/// What policy lets a node do for an IP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEligibility {
    /// The interfaces on which it may announce.
    pub interfaces: Interfaces,
    /// The sum of the weights of the preferences that match the node.
    pub score: u32,
    /// Why it may not announce the IP now.
    pub ineligible: Option<Ineligible>,
    /// The node announces the IP only while no other node can: its endpoints are terminating, kube-proxy
    /// may not know them yet, or the Service avoids the node.
    #[serde(skip)]
    pub reserve: bool,
    /// The node keeps the IP, but is the last to get it: its terminating endpoints still serve UDP sessions, which a
    /// move would take to other pods.
    #[serde(skip)]
    pub drains_sessions: bool,
    /// The node cannot use the pool's gateway.
    #[serde(skip)]
    pub lacks_gateway: bool,
    /// How many of the Services that share the IP the node serves by itself.
    #[serde(skip)]
    pub services: u16,
    /// How far the node is trusted to forward traffic.
    #[serde(skip)]
    pub fitness: Fitness,
}

impl NodeEligibility {
    /// Why the node may not announce the IP, or goes last.
    #[must_use]
    pub fn reason(&self) -> Option<Ineligible> {
        self.ineligible
            .clone()
            .or_else(|| self.fitness.trouble().map(Ineligible::from))
    }

    /// Whether it can serve what arrives for the IP: a node that is about to go still does.
    pub(crate) fn can_serve(&self) -> bool {
        self.ineligible
            .as_ref()
            .is_none_or(Ineligible::still_serves)
    }

    /// For Services that share an IP: what applies to both, or to the only Service that the node serves.
    fn and(self, other: Self) -> Self {
        match (self.can_serve(), other.can_serve()) {
            (true, false) => self,
            (false, true) => other,
            _ => Self {
                interfaces: self.interfaces.and(&other.interfaces),
                score: self.score.saturating_add(other.score),
                ineligible: self.ineligible.or(other.ineligible),
                reserve: self.reserve || other.reserve,
                drains_sessions: self.drains_sessions || other.drains_sessions,
                ..self
            },
        }
    }
}

/// The nodes that the advertisements select for one IP.
pub type EligibilityByNode = BTreeMap<NodeName, NodeEligibility>;

/// The IPs that Services want announced. Few change at a time, and the agent keeps
/// the map too, so the values are shared.
pub type DesiredIps = BTreeMap<IpAddr, Arc<DesiredIp>>;

/// An IP that Services want announced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredIp {
    /// The nodes that the advertisements select.
    pub nodes: EligibilityByNode,
    /// The Nodes, selected or not, that have no ready endpoint for any Service. Their new clients go to the owner.
    #[serde(skip)]
    pub without_endpoint: BTreeSet<NodeName>,
    /// No node serves all of the Services that any node serves.
    pub no_common_node: bool,
    /// How the nodes share new connections, if a Service asks for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<SpreadBy>,
}

impl DesiredIp {
    /// Every node that serves any of the `services` may own their IP.
    pub(super) fn shared(
        services: Vec<EligibilityByNode>,
        ranking: &BTreeMap<&NodeName, Served>,
    ) -> Self {
        let is_served = |nodes: &&EligibilityByNode| nodes.values().any(NodeEligibility::can_serve);
        let served = services.iter().filter(is_served).count();
        let mut nodes = EligibilityByNode::new();
        for (name, node) in services.into_iter().flatten() {
            let services = ranking.get(&name).map_or(0, |served| served.count);
            let node = nodes
                .remove(&name)
                .into_iter()
                .fold(node, |later, first| first.and(later));
            nodes.insert(name, NodeEligibility { services, ..node });
        }
        Self {
            no_common_node: served > 1
                && nodes
                    .values()
                    .all(|node| usize::from(node.services) < served),
            nodes,
            ..Self::default()
        }
    }

    /// Whether a node could announce it if there were an endpoint anywhere.
    #[must_use]
    pub fn lacks_only_endpoints(&self, node: &str) -> bool {
        let of_node = self.nodes.get(node);
        let reason = of_node.and_then(|node| node.ineligible.as_ref());
        reason == Some(&Ineligible::NoEndpoint) && self.serving().next().is_none()
    }

    /// The nodes that serve the IP, including draining nodes.
    pub(super) fn serving(&self) -> impl Iterator<Item = &NodeName> {
        let serving = self.nodes.iter().filter(|(_, node)| node.can_serve());
        serving.map(|(node, _)| node)
    }
}
