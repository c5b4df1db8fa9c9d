//! What a peer's absence means for the connections that pass through its node. Pure.

use std::time::{Duration, Instant};

use crate::layer2::liveness::life::Life;
use crate::layer2::liveness::signs::{Signs, Speaker, Start};
use crate::layer2::liveness::silence::KernelSign;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// The speaker runs. With `is_ready`, its forwarder runs too.
    Up {
        is_ready: bool,
        start: Start,
    },
    /// The speaker is dead in gossip, but has not failed on the LAN.
    Unproven(Downtime),
    Missing(Downtime),
}

/// The time without a speaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Downtime {
    /// Whether the kernel may still serve the node's connections.
    pub(super) may_serve: bool,
    /// Until then, the peer's own tables hold unknown connections too.
    pub(super) grace_ends: Instant,
    /// For how long unknown connections should wait for the peer.
    pub(super) wait: Duration,
    /// Identifies the speaker that the peer had.
    pub(super) start: Start,
}

impl Presence {
    /// A node's rules are sure to outlive its speaker for the time `lease`. After that, the node would reset
    /// the connections whose packets it should pass on.
    pub(super) fn of(
        life: Life,
        signs: Signs,
        grace: Duration,
        lease: Duration,
        now: Instant,
    ) -> Self {
        let Signs { speaker, start, .. } = signs;
        let grace_ends = life.grace_ends().unwrap_or(now);
        let downtime = Downtime {
            may_serve: match signs.kernel {
                _ if grace.is_zero() && speaker == Speaker::Down => false,
                KernelSign::Silent => false,
                KernelSign::Unprobed => now < grace_ends,
                KernelSign::MayReply => signs.silent_since.is_none_or(|last| now < last + lease),
            },
            grace_ends,
            wait: grace_ends.saturating_duration_since(now),
            start,
        };
        match speaker {
            Speaker::Up { is_ready } => Self::Up { is_ready, start },
            Speaker::Unproven => Self::Unproven(downtime),
            Speaker::Down => Self::Missing(downtime),
            // A node that has announced its end is not expected back.
            Speaker::Stopped => Self::Missing(Downtime {
                wait: Duration::ZERO,
                ..downtime
            }),
        }
    }
}
