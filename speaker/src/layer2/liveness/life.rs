//! Why a peer counts as present, absent or dead, and what that means for its addresses and its pods. Pure.
//!
//! No detect time can tell a pause from a death. So new connections avoid a silent node at once, but no established
//! connection is reset before the grace time is over.
//!
//! `next` is the transition table, and its first matching row wins. [`Life::addresses`] and [`Life::pods`] say what
//! each state means.

use std::time::{Duration, Instant};

use super::signs::{Gap, Signs, Speaker};
use super::silence::Silence;
use crate::layer2::peers::Evidence;

/// How long a rebooted node's kubelet may need to report its pods, once it has started the speaker.
pub const POD_START: Duration = Duration::from_secs(60);
/// The longest time between the start of a kernel and the start of its speaker.
const BOOT_TIME: Duration = Duration::from_secs(10 * 60);
/// How long a death matters. With kube-proxy's settings, conntrack forgets an idle connection after a day.
pub const MEMORY: Duration = Duration::from_secs(24 * 60 * 60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Life {
    Up,
    /// The speaker misses hellos, but its kernel accepts connections for it. So it only lacks CPU time or its code.
    Late(Evidence),
    /// The speaker has exited, and the node waits for its next speaker.
    Restarting,
    /// The speaker is down, but the kernel may still serve the node's pods.
    Mute {
        grace_ends: Instant,
    },
    /// The node shuts down. Its kernel still replies, and its pods may be draining their connections.
    Leaving {
        grace_ends: Instant,
    },
    /// The shutdown is over, but no speaker is up. The pods may have stopped, or may never have.
    Resuming {
        until: Instant,
    },
    /// A new speaker is up, without proof of a reboot. The pods may have stopped, or may never have.
    Resumed {
        until: Instant,
    },
    /// The kernel is unreachable.
    Away {
        grace_ends: Instant,
        silence: Silence,
    },
    /// The kernel is back within the grace time, but no speaker has said whether the node has booted.
    Waking {
        grace_ends: Instant,
    },
    /// The kernel has been unreachable for the whole grace time.
    Dead,
    /// Gossip has forgotten the dead peer, so we no longer probe its kernel.
    Forgotten {
        until: Instant,
    },
    /// The dead peer's kernel replies again, but no speaker does.
    Booting,
    /// The peer has rebooted, and Kubernetes may still list its former pods as ready.
    Rebooted {
        until: Instant,
    },
}

/// Why a peer has entered its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    SpeakerReplies,
    SpeakerExited,
    SpeakerSilent,
    /// The kernel accepts connections at the port of a silent speaker.
    PortAccepts,
    ReportedLate,
    /// The speaker is new, and its boot is the same or unknown.
    NewSpeaker,
    NewBoot,
    KernelSilent,
    KernelReplies,
    GraceOver,
    ShutdownAnnounced,
    ShutdownCancelled,
    /// The kernel of a node that shuts down has gone.
    ShutdownComplete,
    GossipForgot,
    TimeOver,
}

/// The transition table. It returns none if the state stays. No `signs` means that gossip has forgotten the peer, and
/// `gap` tells the peer's present speaker from the one that it had before its absence.
pub(super) fn next(
    life: Life,
    signs: Option<&Signs>,
    gap: Gap,
    grace: Duration,
    now: Instant,
) -> Option<(Life, Cause)> {
    use Life::{
        Away, Booting, Dead, Forgotten, Late, Leaving, Mute, Rebooted, Restarting, Resumed,
        Resuming, Up, Waking,
    };
    let Some(signs) = signs else {
        return without_gossip(life, now);
    };
    if let Some(silence) = signs.silence {
        return with_silent_kernel(life, silence, grace, now);
    }
    let is_down = matches!(signs.speaker, Speaker::Down | Speaker::Stopped);
    let speaker = matches!(signs.speaker, Speaker::Up { .. }).then_some(gap);
    let grace_ends = life.grace_ends().unwrap_or(now + grace);
    let until = now + POD_START;
    Some(match (life, speaker) {
        (_, Some(Gap::Reboot)) => (Rebooted { until }, Cause::NewBoot),
        (Dead | Forgotten { .. } | Booting, None) => (Booting, Cause::KernelReplies),
        (Dead | Forgotten { .. } | Booting, Some(Gap::Unknown)) => {
            (Rebooted { until }, Cause::NewSpeaker)
        }
        _ if signs.shuts_down => (Leaving { grace_ends }, Cause::ShutdownAnnounced),
        (Leaving { .. }, None) if signs.speaker == Speaker::Down => {
            (Resuming { until }, Cause::ShutdownCancelled)
        }
        (Leaving { .. }, None) => return None,
        (Resuming { until }, None) if now < until => return None,
        (Leaving { .. } | Resuming { .. }, Some(Gap::Restart | Gap::Unknown))
        | (Away { .. } | Waking { .. }, Some(Gap::Unknown)) => {
            (Resumed { until }, Cause::NewSpeaker)
        }
        (Away { silence, .. }, None) if is_down && silence >= Silence::Long => {
            (Waking { grace_ends }, Cause::KernelReplies)
        }
        (Waking { .. }, None) if now < grace_ends + BOOT_TIME => return None,
        _ if is_late(life, signs, now) => (Late(Evidence::Own), Cause::PortAccepts),
        (Late(_), _) if signs.backlog.is_some_and(|backlog| !backlog.is_accepting) => {
            (Mute { grace_ends }, Cause::KernelSilent)
        }
        (Late(Evidence::Own), _) if signs.backlog.is_some() => {
            (Mute { grace_ends }, Cause::TimeOver)
        }
        _ if signs.is_reported_late && signs.backlog.is_none() && !signs.is_restarting => {
            (Late(Evidence::Reported), Cause::ReportedLate)
        }
        (Rebooted { until } | Resumed { until }, _) if !is_down && now < until => return None,
        (Rebooted { .. } | Resumed { .. }, _) if !is_down => (Up, Cause::TimeOver),
        (_, Some(_)) if signs.is_restarting => (Restarting, Cause::SpeakerExited),
        (_, Some(_)) => (Up, Cause::SpeakerReplies),
        (Up | Restarting, None) if !is_down => return None,
        (_, None) => (Mute { grace_ends }, Cause::SpeakerSilent),
    })
}

fn is_late(life: Life, signs: &Signs, now: Instant) -> bool {
    signs.backlog.is_some_and(|backlog| {
        backlog.may_be_late(now)
            && (backlog.is_overdue || signs.is_reported_late || matches!(life, Life::Late(_)))
    })
}

fn with_silent_kernel(
    life: Life,
    silence: Silence,
    grace: Duration,
    now: Instant,
) -> Option<(Life, Cause)> {
    use Life::{Away, Booting, Dead, Forgotten, Leaving};
    let is_long = silence >= Silence::Long;
    let grace_ends = match life {
        Away { grace_ends, .. } => grace_ends,
        _ => now + grace,
    };
    Some(match life {
        Dead | Forgotten { .. } | Booting => (Dead, Cause::KernelSilent),
        Leaving { .. } if is_long => (Dead, Cause::ShutdownComplete),
        Leaving { .. } => return None,
        _ if is_long && now >= grace_ends => (Dead, Cause::GraceOver),
        _ => (
            Away {
                grace_ends,
                silence,
            },
            Cause::KernelSilent,
        ),
    })
}

fn without_gossip(life: Life, now: Instant) -> Option<(Life, Cause)> {
    use Life::{Booting, Dead, Forgotten, Rebooted, Resumed, Up};
    Some(match life {
        Dead => (
            Forgotten {
                until: now + MEMORY,
            },
            Cause::GossipForgot,
        ),
        // The node runs no speaker any more.
        Booting => (
            Rebooted {
                until: now + POD_START,
            },
            Cause::GossipForgot,
        ),
        Forgotten { until } | Rebooted { until } | Resumed { until } if now < until => return None,
        Forgotten { .. } | Rebooted { .. } | Resumed { .. } => (Up, Cause::TimeOver),
        _ => (Up, Cause::GossipForgot),
    })
}

/// What a state means for the peer's addresses, once the probes on the LAN find its speaker down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Addresses {
    /// They stay, and a helper answers for them.
    Stay,
    /// They move, except those whose pods are all on that node.
    WaitForPods,
    Move,
}

/// What an absence means for the peer's pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pods {
    /// New connections avoid all pods, and established connections wait.
    Waiting(Silence),
    /// The same, except for the pods that Kubernetes lists anew.
    Doubtful,
    /// New connections avoid all pods, and established connections go on.
    Stopping,
    /// The same, but the grace time is over for UDP sessions, which no pod can close.
    Stopped,
    /// Like `Stopping`, except for the pods that Kubernetes lists anew.
    Restarting,
    /// New connections avoid all pods, and established connections are reset.
    Dead,
    /// The same, except for the pods that Kubernetes lists anew.
    Unproven,
    /// Like `Unproven`, but the former pods are known never to return.
    Replaced,
}

impl Life {
    #[must_use]
    pub const fn addresses(self) -> Addresses {
        match self {
            Self::Up
            | Self::Late(_)
            | Self::Restarting
            | Self::Resumed { .. }
            | Self::Rebooted { .. } => Addresses::Stay,
            Self::Away { .. } | Self::Dead | Self::Forgotten { .. } => Addresses::WaitForPods,
            Self::Mute { .. }
            | Self::Leaving { .. }
            | Self::Resuming { .. }
            | Self::Waking { .. }
            | Self::Booting => Addresses::Move,
        }
    }

    /// None if the pods are used as Kubernetes lists them.
    #[must_use]
    pub fn pods(self, now: Instant) -> Option<Pods> {
        match self {
            Self::Up | Self::Late(_) | Self::Restarting | Self::Mute { .. } => None,
            Self::Away { silence, .. } => Some(Pods::Waiting(silence)),
            Self::Leaving { grace_ends } if now < grace_ends => Some(Pods::Stopping),
            Self::Leaving { .. } => Some(Pods::Stopped),
            Self::Resuming { .. } | Self::Resumed { .. } => Some(Pods::Restarting),
            Self::Waking { .. } => Some(Pods::Doubtful),
            Self::Dead => Some(Pods::Dead),
            Self::Forgotten { .. } | Self::Booting => Some(Pods::Unproven),
            Self::Rebooted { .. } => Some(Pods::Replaced),
        }
    }

    /// None unless the grace time has begun, and has not ended in the peer's death.
    #[must_use]
    pub const fn grace_ends(self) -> Option<Instant> {
        match self {
            Self::Mute { grace_ends }
            | Self::Away { grace_ends, .. }
            | Self::Waking { grace_ends }
            | Self::Leaving { grace_ends } => Some(grace_ends),
            _ => None,
        }
    }

    /// The name in logs and `/state`.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Late(_) => "late",
            Self::Restarting => "restarting",
            Self::Mute { .. } => "mute",
            Self::Leaving { .. } => "leaving",
            Self::Resuming { .. } => "resuming",
            Self::Resumed { .. } => "resumed",
            Self::Away { .. } => "away",
            Self::Waking { .. } => "waking",
            Self::Dead => "dead",
            Self::Forgotten { .. } => "forgotten",
            Self::Booting => "booting",
            Self::Rebooted { .. } => "rebooted",
        }
    }
}

#[cfg(test)]
mod tests;
