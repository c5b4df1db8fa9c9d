//! The state machine of one gossip member. `docs/protocol.md` has the diagram. Pure.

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

    #[test]
    fn every_transition_matches_the_diagram() {
        let any = &[Usable, Awaited][..];
        for (heartbeats, path, keys, expected) in [
            (Arriving, TwoWay, &[Usable][..], [Alive, Alive, Alive]),
            (Arriving, TwoWay, &[Awaited], [Dead, Alive, Deaf]),
            (Arriving, OneWay, any, [Deaf, Deaf, Deaf]),
            (Uncertain, TwoWay, any, [Dead, Alive, Deaf]),
            (Uncertain, OneWay, any, [Dead, Deaf, Deaf]),
            (Stopped, TwoWay, any, [Dead, Dead, Dead]),
            (Stopped, OneWay, any, [Dead, Dead, Dead]),
        ] {
            for &keys in keys {
                let next = [Dead, Alive, Deaf].map(|state| state.next(heartbeats, path, keys));
                assert_eq!(next, expected, "{heartbeats:?} {path:?} {keys:?}");
            }
        }
    }
}
