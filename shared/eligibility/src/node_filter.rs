//! Which Nodes may not announce anything, whatever the advertisements select. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::ObjectKey;

use super::NodeView;

/// Well-known label: keep load balancers away from this Node, unless its value is one of `FALSE`.
const EXCLUDE_LABEL: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// What Kubernetes reads as false, since 1.34; before, only the presence of the label counted.
const FALSE: [&str; 6] = ["0", "f", "F", "false", "False", "FALSE"];

/// Taints of nodes that are shut down, or about to be removed by an autoscaler. A cordon
/// (`node.kubernetes.io/unschedulable`) does not count: it does not concern pods that run
/// already.
pub const DRAIN_TAINTS: [&str; 4] = [
    "node.kubernetes.io/out-of-service",
    "node.cloudprovider.kubernetes.io/shutdown",
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/disrupted",
];

/// Taints of a Node that is being drained by hand, or whose kubelet is not ready or is lost.
/// They do not concern pods that run, but a speaker that stops there may not be replaced soon.
const GOING_TAINTS: [&str; 3] = [
    "node.kubernetes.io/unschedulable",
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
];

/// The properties of a Node that this installation lets keep it from announcing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeFilter {
    /// Keys of the taints with which a node is drained.
    pub drain_taints: BTreeSet<String>,
    /// The well-known exclude label is ignored.
    pub ignore_exclude_label: bool,
    /// The Service of the API servers, which ignores that label: control-plane nodes usually have it.
    pub api_service: Option<ObjectKey>,
    /// How long kube-proxy may take until it serves a new endpoint.
    pub kube_proxy_lag: Duration,
}

impl NodeFilter {
    /// Why a speaker that stops on this Node hands its IPs over, instead of leaving them to
    /// the next one.
    pub(super) fn drain_reason(
        &self,
        node: &NodeView,
        service: Option<&ObjectKey>,
    ) -> Option<&'static str> {
        if self.check_for(node, service).is_some() {
            return Some("the Node shuts down, or may not announce");
        }
        let going = GOING_TAINTS
            .iter()
            .any(|taint| node.taints.contains(*taint));
        going.then_some("the Node is cordoned or not Ready")
    }

    /// Why this Node may not announce an ordinary Service.
    #[must_use]
    pub fn check(&self, node: &NodeView) -> Option<Ineligible> {
        self.check_for(node, None)
    }

    pub(super) fn check_for(
        &self,
        node: &NodeView,
        service: Option<&ObjectKey>,
    ) -> Option<Ineligible> {
        let is_exempt = service.is_some() && service == self.api_service.as_ref();
        let excluded = node.labels.get(EXCLUDE_LABEL);
        let excluded = excluded.is_some_and(|value| !FALSE.contains(&value.as_str()));
        if excluded && !self.ignore_exclude_label && !is_exempt {
            return Some(Ineligible::Excluded);
        }

        let taint = node.taints.intersection(&self.drain_taints).next();
        let draining = taint.cloned().map(|taint| Ineligible::Draining { taint });
        draining.or(node.shutting_down.then_some(Ineligible::ShuttingDown))
    }
}
