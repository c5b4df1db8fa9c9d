//! Whether a peer that forwards gets packets, and for how long unknown connections wait for it. The peer's
//! [absence](super::absence) supplies the end of the grace time. Pure.

use std::time::{Duration, Instant};

use super::evidence::{Evidence, Speaker};
use crate::layer2::liveness::silence::KernelSign;

/// How long a peer's tables may need to name the other nodes. Until then, the peer would reset their connections.
pub(super) const JOIN_DELAY: Duration = Duration::from_secs(2);
/// Unknown connections wait this long after a peer's return, because the nodes notice it at different times.
pub(super) const SETTLING: Duration = Duration::from_secs(4);

/// For how long a peer keeps its part.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// The grace time is not zero.
    pub(super) has_grace: bool,
    pub(super) grace_ends: Instant,
    /// For how long a node's rules are sure to outlive its speaker. After that, the node would reset the
    /// connections whose packets it should pass on.
    pub(super) lease: Duration,
}

/// A peer's part in forwarding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Passing {
    /// The peer is new, or may have rebooted. It gets no packets before this time.
    Joining(Instant),
    /// The peer gets packets, and from this time on new connections too.
    Present(Instant),
    /// The node's speaker is down, but the kernel may still serve the node's connections.
    Suspect,
    /// The peer gets no packets. Until `grace_ends`, its own tables hold unknown connections too.
    Absent {
        grace_ends: Instant,
        generation: u64,
    },
    /// The peer is back after the grace time. It gets no packets before this time.
    Returning(Instant),
}

impl Passing {
    /// The state of a peer that was not tracked.
    pub(super) fn of_new(evidence: Evidence, now: Instant) -> Option<Self> {
        (evidence.speaker == Speaker::Up { is_ready: true })
            .then_some(Self::Joining(now + JOIN_DELAY))
    }

    /// The next state, and for how long unknown connections must wait from now on.
    pub(super) fn next(
        self,
        evidence: Evidence,
        Limits {
            has_grace,
            grace_ends,
            lease,
        }: Limits,
        now: Instant,
    ) -> (Option<Self>, Duration) {
        use Speaker::{Down, Stopped, Up};
        let absent = |grace_ends| Self::Absent {
            grace_ends,
            generation: evidence.generation,
        };
        let has_expired = evidence
            .silent_since
            .is_some_and(|last| now >= last + lease);
        let settling = if has_grace { SETTLING } else { Duration::ZERO };
        // A node that has announced its end is not expected back.
        let wait = match evidence.speaker {
            Stopped => Duration::ZERO,
            _ => grace_ends.saturating_duration_since(now),
        };
        let (next, hold) = match (self, evidence.speaker) {
            (Self::Joining(_), Down | Stopped) => return (None, Duration::ZERO),
            (Self::Joining(from) | Self::Returning(from), Up { .. }) if now >= from => {
                (Self::Present(now), Duration::ZERO)
            }
            (Self::Returning(_), Down | Stopped) => (absent(now), Duration::ZERO),
            (Self::Present(_), Down) if !has_grace => (absent(now), Duration::ZERO),
            (Self::Present(_), Down | Stopped) => (Self::Suspect, wait),
            (Self::Suspect, Up { .. }) => (Self::Present(now + JOIN_DELAY), settling),
            (Self::Suspect, _) => match evidence.kernel {
                KernelSign::Silent => (absent(grace_ends), wait),
                KernelSign::Unprobed if now >= grace_ends => (absent(now), Duration::ZERO),
                KernelSign::MayReply if has_expired => (absent(now), Duration::ZERO),
                KernelSign::Unprobed | KernelSign::MayReply => (self, Duration::ZERO),
            },
            // A rebooted node knows no connection, and would cut the trails that pass it.
            (Self::Absent { generation, .. }, Up { .. }) if generation != evidence.generation => {
                return (Self::of_new(evidence, now), Duration::ZERO);
            }
            (Self::Absent { grace_ends, .. }, Up { .. }) if now < grace_ends => {
                (Self::Present(now + JOIN_DELAY), settling)
            }
            (Self::Absent { .. }, Up { .. }) => (Self::Returning(now + JOIN_DELAY), settling),
            _ => (self, Duration::ZERO),
        };
        (Some(next), hold)
    }
}

#[cfg(test)]
mod tests {
    use super::KernelSign::{MayReply, Silent, Unprobed};
    use super::Speaker::{Down, Stopped, Unproven};
    use super::*;

    const UP: Speaker = Speaker::Up { is_ready: true };

    /// Each step has its second, the speaker, its generation and the kernel. Returns the state after each step,
    /// with the seconds for which that step holds unknown connections.
    fn states(grace: u64, steps: &[(u64, Speaker, u64, KernelSign)]) -> String {
        let start = Instant::now();
        let limits = Limits {
            has_grace: grace > 0,
            grace_ends: start + Duration::from_secs(grace),
            lease: Duration::from_secs(240),
        };
        let mut part = Some(Passing::Present(start));
        let states = steps.iter().map(|&(second, speaker, generation, kernel)| {
            let now = start + Duration::from_secs(second);
            let evidence = Evidence {
                speaker,
                generation,
                kernel,
                silence: None,
                silent_since: (speaker != UP).then_some(start),
            };
            let hold;
            (part, hold) = match part {
                Some(known) => known.next(evidence, limits, now),
                None => (Passing::of_new(evidence, now), Duration::ZERO),
            };
            let name = part.map_or("None".to_owned(), |state| format!("{state:?}"));
            format!(
                "{} {}",
                name.split(['(', ' ']).next().unwrap(),
                hold.as_secs()
            )
        });
        Vec::from_iter(states).join(", ")
    }

    #[test]
    fn a_node_that_is_back_within_the_grace_time_gets_packets_at_once() {
        let steps = [
            (0, Down, 1, Unprobed),
            (1, Down, 1, Silent),
            (2, Unproven, 1, Silent),
            (4, UP, 1, Unprobed),
        ];
        assert_eq!(
            states(5, &steps),
            "Suspect 5, Absent 4, Absent 0, Present 4"
        );
    }

    #[test]
    fn a_node_that_is_back_later_gets_packets_once_it_knows_its_peers() {
        let steps = [
            (0, Down, 1, Unprobed),
            (5, Down, 1, Unprobed),
            (300, UP, 1, Unprobed),
            (301, UP, 1, Unprobed),
            (302, UP, 1, Unprobed),
        ];
        assert_eq!(
            states(5, &steps),
            "Suspect 5, Absent 0, Returning 4, Returning 0, Present 0"
        );
    }

    #[test]
    fn a_node_whose_kernel_replies_is_not_absent() {
        let steps = [
            (0, Down, 1, Unprobed),
            (60, Down, 1, MayReply),
            (61, UP, 2, Unprobed),
        ];
        assert_eq!(states(5, &steps), "Suspect 5, Suspect 0, Present 4");
    }

    #[test]
    fn a_node_without_a_speaker_gets_no_packets_once_its_rules_may_have_expired() {
        let hang = [0, 239, 240].map(|second| (second, Down, 1, MayReply));
        assert_eq!(states(5, &hang), "Suspect 5, Suspect 0, Absent 0");
        let failed_restart = [(1, Unproven), (300, Stopped), (301, Stopped)]
            .map(|(second, speaker)| (second, speaker, 1, MayReply));
        assert_eq!(states(5, &failed_restart), "Present 0, Suspect 0, Absent 0");
    }

    #[test]
    fn a_node_that_shuts_down_gets_no_grace_and_joins_anew_when_its_forwarder_is_ready() {
        let steps = [
            (0, Stopped, 1, MayReply),
            (1, Stopped, 1, Silent),
            (40, Stopped, 1, MayReply),
            (50, Speaker::Up { is_ready: false }, 2, Unprobed),
            (51, UP, 2, Unprobed),
        ];
        assert_eq!(
            states(5, &steps),
            "Suspect 0, Absent 0, Absent 0, None 0, Joining 0"
        );
    }

    #[test]
    fn without_a_grace_time_no_connection_waits() {
        let steps = [(0, Down, 1, MayReply), (1, UP, 1, Unprobed)];
        assert_eq!(states(0, &steps), "Absent 0, Returning 0");
    }
}
