//! The state of the node as a whole: starting, serving, unfit or draining.

use std::time::{Duration, Instant};

use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_eligibility::{Fitness, Trouble};

/// After this time, a health port that has never accepted a connection means another kind of proxy.
pub(crate) const PROXY_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether the node exports routes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NodeState {
    /// The node has not been able to forward since this process began.
    Starting(Ineligible),
    Serving,
    /// The node cannot forward. Its routes are a last resort until this time.
    LastResort(Ineligible, Instant),
    /// The node still cannot forward, and keeps only the routes that no other node exports.
    OnlyExporter(Ineligible),
    /// The routes are a last resort until this time, and are withdrawn then.
    Draining(Ineligible, Instant),
    Drained(Ineligible),
}

impl NodeState {
    /// The next state, from the reason for a drain, if any, and the fitness of the node.
    pub(super) fn next(
        &self,
        drain_reason: Option<Ineligible>,
        fitness: Fitness,
        drain: Duration,
        now: Instant,
    ) -> Self {
        let trouble = fitness
            .trouble()
            .filter(|trouble| *trouble != Trouble::KubeletSilent);
        match (self, drain_reason, trouble) {
            (Self::Serving | Self::LastResort(..), Some(why), _) => {
                Self::Draining(why, now + drain)
            }
            (Self::Draining(_, until), Some(why), _) if now < *until => Self::Draining(why, *until),
            (Self::Starting(_), _, Some(trouble)) | (Self::Drained(_), None, Some(trouble)) => {
                Self::Starting(trouble.into())
            }
            (_, Some(why), _) => Self::Drained(why),
            (_, None, Some(trouble)) if fitness == Fitness::Unfit(trouble) => match self {
                Self::Serving => Self::LastResort(trouble.into(), now + drain),
                Self::LastResort(_, until) if now < *until => {
                    Self::LastResort(trouble.into(), *until)
                }
                _ => Self::OnlyExporter(trouble.into()),
            },
            (_, None, _) => Self::Serving,
        }
    }

    /// Whether the node's routes depend on the exports of the other nodes, now or soon.
    pub(crate) fn needs_successors(&self) -> bool {
        match self {
            Self::Starting(_) | Self::Serving => false,
            Self::LastResort(..) | Self::OnlyExporter(_) => true,
            Self::Draining(why, _) | Self::Drained(why) => {
                matches!(why, Ineligible::Draining { .. } | Ineligible::ShuttingDown)
            }
        }
    }
}

/// What is known about the node's kube-proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proxy {
    Unchecked,
    /// The health port has been closed since the first check, at this time.
    NeverSeen(Instant),
    Working,
    Failing,
}

impl Proxy {
    pub(crate) fn checked(&mut self, health: ProxyHealth, now: Instant) {
        *self = match (*self, health) {
            (_, ProxyHealth::Healthy) => Self::Working,
            (Self::Unchecked, ProxyHealth::Absent) => Self::NeverSeen(now),
            _ => Self::Failing,
        };
    }

    pub(super) fn forwards(self, now: Instant) -> bool {
        match self {
            Self::Working => true,
            Self::NeverSeen(since) => now >= since + PROXY_TIMEOUT,
            Self::Unchecked | Self::Failing => false,
        }
    }
}
