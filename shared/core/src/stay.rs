//! Why an address stays with its owner, as `/state` and the plugin name it. Pure.

use serde::{Deserialize, Serialize};

/// `docs/reference.md` has a row for each reason.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stay {
    /// The address does not follow pods: it is `Local` or spread, or a speaker ignores pods.
    #[default]
    AnyNode,
    OptedOut,
    HostNetwork,
    WithPods,
    Preferred,
    NoEligiblePod,
    UnreadyPod,
    Connections,
    RepeatedFailover,
    Sessions,
    LostReplica,
    /// Only the owner knows the reason, or the reason is from a newer version.
    #[serde(other)]
    Unknown,
}

impl Stay {
    /// Why the owner keeps an address although another node has more of its pods.
    #[must_use]
    pub const fn obstacle(self) -> Option<&'static str> {
        Some(match self {
            Self::UnreadyPod => "another pod is not ready",
            Self::Connections => "the nodes cannot forward, so a move would break connections",
            Self::RepeatedFailover => "the pod's node has just failed again",
            Self::Sessions => "a move would take UDP or sticky sessions to other pods",
            Self::LostReplica => "a replica has just gone, and may be replaced",
            _ => return None,
        })
    }
}
