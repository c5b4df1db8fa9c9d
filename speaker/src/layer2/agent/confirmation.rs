//! After a stall this node does not know whether its IPs were taken over. It stays mute
//! until every member that could have done so was asked: each answers with the revision of
//! its claims, and if gossip has shown that revision already, there is nothing that this
//! node does not know. One question for each member, however many IPs there are.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::layer2::peers::Peers;

/// For how long answers are waited for before the IPs themselves are probed: the others may
/// be as busy as this node.
const PATIENCE: Duration = Duration::from_millis(200);
/// The same for gossip, once all members have answered.
const GOSSIP_PATIENCE: Duration = Duration::from_millis(500);

/// The members that have not confirmed yet.
#[derive(Debug)]
pub(super) struct Confirmation {
    since: Instant,
    /// The revision that each of them answered with; none if they cannot all be asked.
    open: Option<BTreeMap<NodeName, Option<u64>>>,
}

/// How the questions ended, and how long that took.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmed {
    /// Everything that the members did is known.
    Yes(Duration),
    /// A member did not answer, or gossip did not bring its claims in time.
    No(Duration),
}

impl Confirmation {
    /// These members are asked now.
    pub(super) fn new(members: Option<Vec<NodeName>>, now: Instant) -> Self {
        let open = |members: Vec<NodeName>| members.into_iter().map(|node| (node, None)).collect();
        Self {
            since: now,
            open: members.map(open),
        }
    }

    /// A member has answered.
    pub(super) fn answered(&mut self, node: &str, revision: u64) {
        let open = self.open.as_mut().and_then(|open| open.get_mut(node));
        if let Some(open) = open {
            *open = Some(revision);
        }
    }

    /// The result, once there is one.
    pub(super) fn poll(&mut self, peers: &Peers, now: Instant) -> Option<Confirmed> {
        let time = now - self.since;
        let Some(open) = &mut self.open else {
            return Some(Confirmed::No(time));
        };
        open.retain(|node, answered| {
            // The claims of a member that gossip still considers dead do not count yet.
            let alive = peers.members().get(node).is_some_and(|it| it.alive);
            let known = peers.get(node).map(|peer| peer.revision);
            let known = known.filter(|_| alive);
            answered.is_none_or(|answered| known.is_none_or(|known| known < answered))
        });
        if open.is_empty() {
            return Some(Confirmed::Yes(time));
        }
        (now >= self.next_timeout()).then_some(Confirmed::No(time))
    }

    pub(super) fn next_timeout(&self) -> Instant {
        let mut open = self.open.iter().flatten();
        let all_answered = open.all(|(_, answered)| answered.is_some());
        self.since
            + if all_answered {
                GOSSIP_PATIENCE
            } else {
                PATIENCE
            }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::Ipv4Addr;
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use super::{Confirmation, Confirmed, PATIENCE};
    use crate::gossip::{Member, View};
    use crate::layer2::gossip_keys;
    use crate::layer2::peers::Peers;

    /// Gossip shows `b` with this revision.
    fn peers(revision: u64) -> Peers {
        let (key, value) = gossip_keys::revision(revision);
        let member = Member {
            node: "b".to_owned(),
            generation: 1,
            addr: (Ipv4Addr::LOCALHOST, 9618).into(),
            alive: true,
            deaf: false,
            silent_since: None,
            state: value.map(|value| (key, value)).into_iter().collect(),
        };
        let mut peers = Peers::new("a".to_owned());
        peers.update(Arc::new(View {
            members: BTreeMap::from([("b".to_owned(), Arc::new(member))]),
            ..View::default()
        }));
        peers
    }

    #[test]
    fn a_member_whose_claims_are_known_confirms_at_once() {
        let now = Instant::now();
        let mut confirmation = Confirmation::new(Some(vec!["b".to_owned()]), now);
        assert_eq!(confirmation.poll(&peers(7), now), None);
        confirmation.answered("b", 7);
        let confirmed = Some(Confirmed::Yes(Duration::ZERO));
        assert_eq!(confirmation.poll(&peers(7), now), confirmed);
    }

    #[test]
    fn a_member_that_claimed_something_meanwhile_is_waited_for_until_gossip_shows_it() {
        let now = Instant::now();
        let mut confirmation = Confirmation::new(Some(vec!["b".to_owned()]), now);
        confirmation.answered("b", 8);
        assert_eq!(confirmation.poll(&peers(7), now), None);
        let confirmed = Some(Confirmed::Yes(PATIENCE / 2));
        assert_eq!(confirmation.poll(&peers(8), now + PATIENCE / 2), confirmed);
    }

    #[test]
    fn without_an_answer_in_time_or_where_not_all_can_be_asked_nothing_is_confirmed() {
        let now = Instant::now();
        let mut confirmation = Confirmation::new(Some(vec!["b".to_owned()]), now);
        let late = confirmation.poll(&peers(7), now + PATIENCE);
        assert_eq!(late, Some(Confirmed::No(PATIENCE)));
        let mut uncertain = Confirmation::new(None, now);
        let not = Some(Confirmed::No(Duration::ZERO));
        assert_eq!(uncertain.poll(&peers(7), now), not);
        let mut alone = Confirmation::new(Some(Vec::new()), now);
        let yes = Some(Confirmed::Yes(Duration::ZERO));
        assert_eq!(alone.poll(&peers(7), now), yes);
    }
}
