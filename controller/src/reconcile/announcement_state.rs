//! The states behind the condition `Announced`. Pure.

/// How the addresses of a Service are announced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AnnouncementState {
    /// Each is announced.
    Announced,
    /// Each is announced, or is the address of a node, whose kernel answers.
    OnNode,
    /// Each is, but a node that announces one is not Ready: it may be gone without
    /// a successor that reports it.
    NodeNotReady,
    /// One is not announced, because another host uses or tests it.
    Conflict,
    /// One is not announced for another reason.
    Unannounced(&'static str),
}

impl AnnouncementState {
    /// Whether some node claims to serve the addresses.
    pub(super) fn is_reachable(self) -> bool {
        !matches!(self, Self::Conflict | Self::Unannounced(_))
    }

    /// Of a Service's addresses, the highest severity decides the condition.
    pub(super) fn severity(self) -> u8 {
        match self {
            Self::Announced => 0,
            Self::OnNode => 1,
            Self::NodeNotReady => 2,
            Self::Unannounced(_) => 3,
            Self::Conflict => 4,
        }
    }
}
