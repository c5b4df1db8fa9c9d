//! Whether and how a node may announce an IP, by policy. Pure.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::forwarding::SpreadBy;
use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::NodeName;
use ferrolb_eligibility::Fitness;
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
    /// may not know them yet, the Service avoids the node, or the node cannot use the pool's gateway.
    #[serde(skip)]
    pub reserve: bool,
    /// The node keeps the IP, but is the last to get it: its terminating endpoints still serve UDP sessions, which a
    /// move would take to other pods.
    #[serde(skip)]
    pub drains_sessions: bool,
    /// The node has no ready endpoint that it may use, so new clients are better off at the owner.
    #[serde(skip)]
    pub lacks_endpoint: bool,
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
    fn can_serve(&self) -> bool {
        matches!(
            self.ineligible,
            None | Some(Ineligible::Draining { .. } | Ineligible::ShuttingDown)
        )
    }

    /// For Services that share an IP: what applies to both.
    fn and(self, other: &Self) -> Self {
        Self {
            interfaces: self.interfaces.and(&other.interfaces),
            score: self.score.saturating_add(other.score),
            ineligible: self.ineligible.or_else(|| other.ineligible.clone()),
            reserve: self.reserve || other.reserve,
            drains_sessions: self.drains_sessions || other.drains_sessions,
            lacks_endpoint: self.lacks_endpoint || other.lacks_endpoint,
            fitness: self.fitness,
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
    /// No node is eligible for all the Services on the IP that have an eligible node. The nodes that are
    /// eligible for the most Services may announce the IP.
    pub no_common_node: bool,
    /// How the nodes share new connections, if a Service asks for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<SpreadBy>,
}

impl DesiredIp {
    /// Services that share an IP have one owner, which serves all these Services if any node can. A
    /// Service without an eligible node never takes the IP from the other Services.
    pub(super) fn shared(services: Vec<EligibilityByNode>) -> Self {
        let (served, others): (Vec<_>, Vec<_>) = services.into_iter().partition(has_eligible);
        let (drained, unserved): (Vec<_>, Vec<_>) = others.into_iter().partition(has_serving);
        let mut groups = [&served, &drained, &unserved].into_iter();
        let counted = groups.find(|services| !services.is_empty());
        let nodes = counted.into_iter().flatten().cloned().reduce(both);
        let mut nodes = nodes.unwrap_or_default();
        let no_common_node = !served.is_empty() && !has_eligible(&nodes);
        if no_common_node {
            nodes.extend(eligible_for_most(&served));
        }
        Self {
            nodes,
            no_common_node,
            spread: None,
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

fn has_eligible(nodes: &EligibilityByNode) -> bool {
    nodes.values().any(|node| node.ineligible.is_none())
}

/// Whether any node serves the IP, even a draining node.
fn has_serving(nodes: &EligibilityByNode) -> bool {
    nodes.values().any(NodeEligibility::can_serve)
}

/// The nodes that are eligible for as many of these Services as any node.
fn eligible_for_most(services: &[EligibilityByNode]) -> EligibilityByNode {
    let mut counts: BTreeMap<&NodeName, (usize, NodeEligibility)> = BTreeMap::new();
    for (node, eligibility) in services.iter().flatten() {
        if eligibility.ineligible.is_none() {
            let (count, all) = counts.entry(node).or_default();
            *count += 1;
            *all = eligibility.clone().and(all);
        }
    }
    let most = counts.values().map(|(count, _)| *count).max();
    let best = counts.into_iter();
    let best = best.filter(|(_, (count, _))| Some(*count) == most);
    best.map(|(node, (_, all))| (node.clone(), all)).collect()
}

fn both(one: EligibilityByNode, other: EligibilityByNode) -> EligibilityByNode {
    let both = one.into_iter().filter_map(|(node, eligibility)| {
        let eligibility = eligibility.and(other.get(&node)?);
        Some((node, eligibility))
    });
    both.collect()
}
