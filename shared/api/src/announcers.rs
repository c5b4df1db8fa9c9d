//! Which reports count. A dead node cannot withdraw its reports, so the controller and the plugin
//! both weigh reports against the Nodes by these rules. Pure.

use ferrolb_core::bgp::{Obstacle, Outcome};
use ferrolb_core::epoch;
use ferrolb_core::ineligible::Ineligible;

/// Chooses the layer 2 owner among claims of node, epoch and report. A Ready node wins, then the
/// highest epoch.
pub fn owner<'a, R>(
    claims: impl IntoIterator<Item = (&'a str, u64, R)>,
    is_ready: impl Fn(&str) -> bool,
) -> Option<R> {
    let best = claims.into_iter().max_by(|(a, of_a, _), (b, of_b, _)| {
        let by_readiness = is_ready(a).cmp(&is_ready(b));
        by_readiness
            .then(epoch::compare(*of_a, *of_b))
            .then(a.cmp(b))
    });
    best.map(|(_, _, report)| report)
}

/// What the cluster knows about the node that wrote a `BGPReport`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reporter {
    Ready,
    /// The Node is not Ready, or does not exist.
    NotReady,
    /// The controller has found the node silent.
    Failed,
}

impl Reporter {
    /// From `spec.nodeFailed` of the report, and the Node's condition.
    #[must_use]
    pub const fn new(is_failed: bool, is_ready: bool) -> Self {
        match (is_failed, is_ready) {
            (true, _) => Self::Failed,
            (false, true) => Self::Ready,
            (false, false) => Self::NotReady,
        }
    }

    /// Whether an outcome counts. The exports of a Node that is not Ready count only if the node
    /// reports that condition itself, which a dead node cannot do.
    #[must_use]
    pub fn vouches_for(self, outcome: &Outcome) -> bool {
        match self {
            Self::Ready => true,
            Self::NotReady => outcome.obstacle.as_ref().is_some_and(|obstacle| {
                outcome.exports.is_empty() || *obstacle == Obstacle::from(Ineligible::NotReady)
            }),
            Self::Failed => false,
        }
    }
}
