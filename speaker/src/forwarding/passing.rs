//! Whether a peer that forwards gets packets, and for how long unknown connections wait for it. Both follow from
//! the peer's [life](crate::layer2::liveness::life); this module adds only the delays of a join and a return. Pure.

use std::time::{Duration, Instant};

use super::presence::{Downtime, Presence};
use crate::layer2::liveness::signs::Gap;

/// How long a peer's tables may need to name the other nodes. Until then, the peer would reset their connections.
pub(super) const JOIN_DELAY: Duration = Duration::from_secs(2);
/// Unknown connections wait this long after a peer's return, because the nodes notice it at different times.
pub(super) const SETTLING: Duration = Duration::from_secs(4);

/// A peer's part in forwarding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Passing {
    /// The peer is new, or may have rebooted. It gets no packets before this time.
    Joining(Instant),
    /// The peer gets packets, and from this time on new connections too.
    Present(Instant),
    /// The peer gets packets for as long as its kernel may serve them.
    Absent(Downtime),
    /// The peer is back after the grace time. It gets no packets before this time.
    Returning(Instant),
}

impl Passing {
    /// The state of a peer that was not tracked.
    pub(super) fn of_new(presence: Presence, now: Instant) -> Option<Self> {
        matches!(presence, Presence::Up { is_ready: true, .. })
            .then_some(Self::Joining(now + JOIN_DELAY))
    }

    pub(super) const fn gets_packets(self) -> bool {
        matches!(
            self,
            Self::Present(_)
                | Self::Absent(Downtime {
                    may_serve: true,
                    ..
                })
        )
    }

    /// The next state, and for how long unknown connections must wait from now on.
    pub(super) fn next(
        self,
        presence: Presence,
        grace: Duration,
        now: Instant,
    ) -> (Option<Self>, Duration) {
        use Presence::{Missing, Unproven, Up};
        let settling = if grace.is_zero() { grace } else { SETTLING };
        let (next, hold) = match (self, presence) {
            (Self::Joining(_), Missing(_)) => return (None, Duration::ZERO),
            (Self::Joining(from) | Self::Returning(from), Up { .. }) if now >= from => {
                (Self::Present(now), Duration::ZERO)
            }
            (Self::Returning(_), Missing(downtime)) => {
                let downtime = Downtime {
                    may_serve: false,
                    grace_ends: now,
                    ..downtime
                };
                (Self::Absent(downtime), Duration::ZERO)
            }
            (Self::Present(_), Missing(downtime)) => (Self::Absent(downtime), downtime.wait),
            (Self::Absent(known), Missing(downtime) | Unproven(downtime))
                if known.may_serve && !downtime.may_serve =>
            {
                (Self::Absent(downtime), downtime.wait)
            }
            // A rebooted node knows no connection, and would cut the trails that pass it.
            (Self::Absent(known), Up { start, .. })
                if !known.may_serve
                    && matches!(known.start.gap_to(start), Gap::Reboot | Gap::Unknown) =>
            {
                return (Self::of_new(presence, now), Duration::ZERO);
            }
            (Self::Absent(known), Up { .. }) if known.may_serve || now < known.grace_ends => {
                (Self::Present(now + JOIN_DELAY), settling)
            }
            (Self::Absent(_), Up { .. }) => (Self::Returning(now + JOIN_DELAY), settling),
            _ => (self, Duration::ZERO),
        };
        (Some(next), hold)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layer2::liveness::life::Life;
    use crate::layer2::liveness::signs::Speaker::{self, Down, Stopped, Unproven};
    use crate::layer2::liveness::signs::{Signs, Start};
    use crate::layer2::liveness::silence::KernelSign::{self, MayReply, Silent, Unprobed};

    const UP: Speaker = Speaker::Up { is_ready: true };

    /// Each step has its second, the speaker, its generation and the kernel. Returns the state after each step,
    /// with the seconds for which that step holds unknown connections.
    fn states(grace: u64, steps: &[(u64, Speaker, u64, KernelSign)]) -> String {
        let start = Instant::now();
        let [grace, lease] = [grace, 240].map(Duration::from_secs);
        let life = Life::Mute {
            grace_ends: start + grace,
        };
        let mut part = Some(Passing::Present(start));
        let states = steps.iter().map(|&(second, speaker, generation, kernel)| {
            let now = start + Duration::from_secs(second);
            let signs = Signs {
                speaker,
                start: Start {
                    generation,
                    boot: None,
                },
                kernel,
                silence: None,
                silent_since: (speaker != UP).then_some(start),
                ..Signs::PRESENT
            };
            let presence = Presence::of(life, signs, grace, lease, now);
            let hold;
            (part, hold) = match part {
                Some(known) => known.next(presence, grace, now),
                None => (Passing::of_new(presence, now), Duration::ZERO),
            };
            let name = match part {
                None => "None".to_owned(),
                Some(Passing::Absent(downtime)) if downtime.may_serve => "Suspect".to_owned(),
                Some(state) => format!("{state:?}"),
            };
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
        assert_eq!(states(5, &failed_restart), "Present 0, Absent 0, Absent 0");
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
