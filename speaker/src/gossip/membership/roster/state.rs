//! The state machine of one gossip member. Pure.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// The member's heartbeats do not arrive. This is also the initial state.
    Dead,
    /// The member's heartbeats arrive, and the member hears us.
    Alive,
    /// The member's heartbeats arrive, but the member does not hear us, so we cannot request its
    /// claims. Both sides must treat each other as dead, and settle ownership on the LAN.
    Deaf,
}

/// Combines two tests: the last heartbeat is fresh; and it followed another one, and is not overdue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Heartbeats {
    /// Both tests pass.
    Arriving,
    /// One test passes, which neither kills nor revives a member.
    Uncertain,
    /// Both tests fail.
    Stopped,
}

/// Whether our heartbeats reach the member, according to the echoes in digests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Path {
    TwoWay,
    OneWay,
}

/// After an outage, a member's heartbeats can arrive a second before its keys. By the stale keys, the
/// IPs that the member has taken over would look free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keys {
    /// The keys are current, or the wait for them has timed out.
    Usable,
    Awaited,
}

impl State {
    pub(super) const fn next(self, heartbeats: Heartbeats, path: Path, keys: Keys) -> Self {
        match (self, heartbeats, path, keys) {
            (_, Heartbeats::Stopped, _, _) => Self::Dead,
            // Keys do not matter here: a deaf member cannot receive our request for them.
            (Self::Alive, _, Path::OneWay, _)
            | (Self::Dead, Heartbeats::Arriving, Path::OneWay, _) => Self::Deaf,
            (_, Heartbeats::Arriving, Path::TwoWay, Keys::Usable) => Self::Alive,
            _ => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Heartbeats::{Arriving, Stopped, Uncertain};
    use super::Keys::{Awaited, Usable};
    use super::Path::{OneWay, TwoWay};
    use super::State::{Alive, Dead, Deaf};
    use super::{Heartbeats, Keys, Path, State};

    /// Every state with every kind of evidence.
    fn transitions() -> impl Iterator<Item = (State, Heartbeats, Path, Keys, State)> {
        let mut all = Vec::new();
        for before in [Dead, Alive, Deaf] {
            for heartbeats in [Arriving, Uncertain, Stopped] {
                for (path, keys) in [
                    (TwoWay, Usable),
                    (TwoWay, Awaited),
                    (OneWay, Usable),
                    (OneWay, Awaited),
                ] {
                    all.push((
                        before,
                        heartbeats,
                        path,
                        keys,
                        before.next(heartbeats, path, keys),
                    ));
                }
            }
        }
        all.into_iter()
    }

    /// With stale keys, the addresses that the member has taken over would look free.
    #[test]
    fn a_member_comes_alive_exactly_when_all_evidence_is_good() {
        for (before, heartbeats, path, keys, after) in transitions() {
            let is_good = (heartbeats, path, keys) == (Arriving, TwoWay, Usable);
            assert!(
                before == Alive || (after == Alive) == is_good,
                "{before:?} {heartbeats:?} {path:?} {keys:?}"
            );
        }
    }

    #[test]
    fn a_live_member_stays_alive_until_a_direction_has_failed_for_certain() {
        for (_, heartbeats, path, _, after) in transitions().filter(|(before, ..)| *before == Alive)
        {
            assert_eq!(
                after == Alive,
                heartbeats != Stopped && path == TwoWay,
                "{heartbeats:?} {path:?}"
            );
        }
    }

    #[test]
    fn only_stopped_heartbeats_kill_and_only_arriving_heartbeats_revive() {
        for (before, heartbeats, path, _, after) in transitions() {
            match heartbeats {
                Stopped => assert_eq!(after, Dead),
                Uncertain => assert_eq!(after == Dead, before == Dead),
                Arriving => assert!(path == TwoWay || after == Deaf),
            }
        }
    }

    #[test]
    fn steady_evidence_never_makes_a_member_flap() {
        for (_, heartbeats, path, keys, after) in transitions() {
            assert_eq!(after.next(heartbeats, path, keys), after);
        }
    }
}
