//! The sessions over time: which must come back after a rollout, and where BFD stays down. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_api::bgp_status::{BfdState, BgpWarning, SessionState};

/// BFD comes up a few seconds after its BGP session.
const BFD_START_TIME: Duration = Duration::from_secs(15);

#[derive(Debug, Default)]
pub(crate) struct History {
    /// `None` until the first update.
    awaited: Option<BTreeSet<String>>,
    bfd_down_since: BTreeMap<String, Instant>,
}

impl History {
    /// Takes in the sessions of all peers that select the node. Only the first call reads `inherited`,
    /// the peers that the previous pod has handed over.
    pub(crate) fn update(
        &mut self,
        inherited: &BTreeSet<String>,
        sessions: &[&SessionState],
        now: Instant,
    ) {
        let is_down = |peer: &String| {
            sessions
                .iter()
                .any(|session| session.peer == *peer && !session.is_established())
        };
        self.awaited
            .get_or_insert_with(|| inherited.clone())
            .retain(is_down);
        let without_bfd = sessions.iter().filter(|session| {
            session.is_established() && session.bfd.is_some_and(|state| state != BfdState::Up)
        });
        let since = |peer: &String| self.bfd_down_since.get(peer).copied().unwrap_or(now);
        self.bfd_down_since = without_bfd
            .map(|session| (session.peer.clone(), since(&session.peer)))
            .collect();
    }

    /// The peers with which the previous pod had a session, and this process has had none yet.
    pub(crate) fn awaited(&self) -> BTreeSet<String> {
        self.awaited.clone().unwrap_or_default()
    }

    pub(crate) fn warnings(&self, now: Instant) -> impl Iterator<Item = BgpWarning> {
        let lasting = self
            .bfd_down_since
            .iter()
            .filter(move |(_, since)| now >= **since + BFD_START_TIME);
        lasting.map(|(peer, _)| BgpWarning::BfdDown { peer: peer.clone() })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::from_value;

    use super::{BFD_START_TIME, BTreeSet, History, Instant, SessionState};

    fn session(peer: &str, state: &str, bfd: Option<&str>) -> SessionState {
        SessionState {
            peer: peer.to_owned(),
            state: from_value(state.into()).unwrap(),
            bfd: from_value(bfd.into()).unwrap(),
            ..SessionState::default()
        }
    }

    #[test]
    fn only_sessions_of_the_previous_pod_are_awaited_and_only_once() {
        let (mut history, now) = (History::default(), Instant::now());
        let inherited = BTreeSet::from(["a", "removed"].map(str::to_owned));
        for (state, awaited) in [("Idle", &["a"][..]), ("Established", &[]), ("Idle", &[])] {
            let sessions = [
                &session("a", state, None),
                &session("was-down", "Idle", None),
            ];
            history.update(&inherited, &sessions, now);
            assert_eq!(Vec::from_iter(history.awaited()), awaited);
        }
    }

    #[test]
    fn bfd_must_stay_down_beside_an_established_session() {
        for (state, bfd, warnings) in [
            ("Established", Some("Down"), [0, 1]),
            ("Established", Some("Up"), [0, 0]),
            ("Established", None, [0, 0]),
            ("Idle", Some("Down"), [0, 0]),
        ] {
            let (mut history, start) = (History::default(), Instant::now());
            let found = [start, start + BFD_START_TIME].map(|now| {
                history.update(&BTreeSet::new(), &[&session("a", state, bfd)], now);
                history.warnings(now).count()
            });
            assert_eq!(found, warnings, "{state}, {bfd:?}");
        }
    }
}
