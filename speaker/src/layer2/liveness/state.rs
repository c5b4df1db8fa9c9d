//! The state machine of one peer. Pure.
//!
//! The state follows from the evidence at each poll. So every state can follow every other one:
//! `Down` returns to `Suspect` when the proof lapses, and to `Up` with a single reply.

use std::time::Instant;

use ferrolb_core::key::NodeName;

use crate::layer2::election::Reachability;

/// Whether a peer replies on the LAN.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum State {
    /// The peer has not replied yet.
    #[default]
    Init,
    Up,
    /// The peer missed several probes, but its failure is not proven.
    Suspect,
    /// The peer has failed, and its IPs may be taken over.
    Down,
    /// The peer's speaker is restarting, and its node keeps its IPs.
    Restarting,
}

/// Why a peer entered its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Cause {
    /// We began to probe the peer.
    #[default]
    ProbingStarted,
    /// The peer replied to a probe.
    Reply,
    /// Earlier misses no longer count: we lost frames, our link failed, or the peer's role changed.
    MissesDiscarded,
    /// The peer missed several probes in a row.
    ProbesMissed,
    /// The detect time expired while a witness replied on the same link.
    DetectTimeExpired,
    /// The detect time expired, and the peer is dead in gossip too.
    GossipAndLan,
    /// The peer is dead in gossip, and only a switch's ARP cache replies for it.
    CachedArpOnly,
    /// The peer is still silent, but the evidence no longer proves a failure.
    ProofLapsed,
    /// The peer's speaker has exited, and its kernel still responds.
    GracefulRestart,
}

/// What the probes to a peer show at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    /// No reply is expected, because the speaker is restarting.
    Restarting,
    /// Too few probes were missed for a suspicion.
    Quiet { last_reply: Option<Instant> },
    /// Enough probes were missed, but the detect time has not expired.
    Missing,
    /// The detect time has expired.
    Expired(Corroboration),
}

/// What shows that a silence is the peer's fault and not ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Corroboration {
    /// Nothing: our own port may be dead.
    None,
    /// Another peer replied on the same link.
    Witness,
    /// Gossip has lost the peer too.
    Gossip,
    /// Gossip has lost the peer, and the ARP replies in its name come from a cache.
    GossipDespiteCachedArp,
}

/// A peer's state, and how the peer got there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Status {
    pub state: State,
    /// The cause of the last transition.
    pub cause: Cause,
    /// When the last transition happened; none before the first.
    pub since: Option<Instant>,
}

/// A change of a peer's state, or of the reason why it is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transition {
    pub peer: NodeName,
    pub from: State,
    pub to: State,
    pub cause: Cause,
}

impl Status {
    /// The transition function: the status after `evidence`, if that differs from this one.
    pub(super) fn next(self, evidence: Evidence, now: Instant) -> Option<Self> {
        use {Corroboration as By, Evidence as E};
        let (state, cause) = match (self.state, evidence) {
            (_, E::Restarting) => (State::Restarting, Cause::GracefulRestart),
            (_, E::Quiet { last_reply: None }) => (State::Init, Cause::MissesDiscarded),
            (_, E::Quiet { last_reply }) if last_reply >= self.since => (State::Up, Cause::Reply),
            (_, E::Quiet { .. }) => (State::Up, Cause::MissesDiscarded),
            (State::Down, E::Missing | E::Expired(By::None)) => {
                (State::Suspect, Cause::ProofLapsed)
            }
            (_, E::Missing | E::Expired(By::None)) => (State::Suspect, Cause::ProbesMissed),
            (_, E::Expired(By::Witness)) => (State::Down, Cause::DetectTimeExpired),
            (_, E::Expired(By::Gossip)) => (State::Down, Cause::GossipAndLan),
            (_, E::Expired(By::GossipDespiteCachedArp)) => (State::Down, Cause::CachedArpOnly),
        };
        let is_new = state != self.state || (state == State::Down && cause != self.cause);
        is_new.then_some(Self {
            state,
            cause,
            since: Some(now),
        })
    }
}

impl State {
    pub const ALL: [Self; 5] = [
        Self::Init,
        Self::Up,
        Self::Suspect,
        Self::Down,
        Self::Restarting,
    ];

    /// The name in logs, metrics and `/state`.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Init => "init",
            Self::Up => "up",
            Self::Suspect => "suspect",
            Self::Down => "down",
            Self::Restarting => "restarting",
        }
    }

    /// The state as the election uses it.
    #[must_use]
    pub const fn reachability(self) -> Reachability {
        match self {
            Self::Init | Self::Suspect => Reachability::Probing,
            Self::Up => Reachability::Reachable,
            Self::Down => Reachability::Failed,
            Self::Restarting => Reachability::Unknown,
        }
    }
}

impl Cause {
    /// The name in logs and `/state`.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::ProbingStarted => "probing_started",
            Self::Reply => "reply",
            Self::MissesDiscarded => "misses_discarded",
            Self::ProbesMissed => "probes_missed",
            Self::DetectTimeExpired => "detect_time_expired",
            Self::GossipAndLan => "gossip_and_lan",
            Self::CachedArpOnly => "cached_arp_only",
            Self::ProofLapsed => "proof_lapsed",
            Self::GracefulRestart => "graceful_restart",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{Cause, Corroboration as By, Evidence as E, State, Status};

    #[test]
    fn each_transition_has_its_cause() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let replied = |second| E::Quiet {
            last_reply: Some(at(second)),
        };
        let steps = [
            (E::Quiet { last_reply: None }, None),
            (replied(1), Some((State::Up, Cause::Reply))),
            (replied(2), None),
            (E::Missing, Some((State::Suspect, Cause::ProbesMissed))),
            (E::Expired(By::None), None),
            (
                E::Expired(By::Witness),
                Some((State::Down, Cause::DetectTimeExpired)),
            ),
            (
                E::Expired(By::Gossip),
                Some((State::Down, Cause::GossipAndLan)),
            ),
            (E::Expired(By::Gossip), None),
            (E::Missing, Some((State::Suspect, Cause::ProofLapsed))),
            (replied(2), Some((State::Up, Cause::MissesDiscarded))),
            (
                E::Restarting,
                Some((State::Restarting, Cause::GracefulRestart)),
            ),
            (replied(11), Some((State::Up, Cause::Reply))),
        ];
        let mut status = Status::default();
        for (second, (evidence, expected)) in (0..).zip(steps) {
            let next = status.next(evidence, at(second));
            assert_eq!(
                next.map(|transition| (transition.state, transition.cause)),
                expected,
                "{second}"
            );
            status = next.unwrap_or(status);
        }
    }
}
