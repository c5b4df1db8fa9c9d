//! Verifies after a stall that no peer has taken our IPs over.
//!
//! We stay mute and send one hello to each peer that could have taken an IP. The reply carries the
//! revision of the peer's claims. Once gossip shows that revision for every peer, we know all
//! claims, however many IPs there are.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::layer2::peers::Peers;

/// How long we wait for replies before we probe the IPs themselves. The peers may be as busy as we
/// were.
const REPLY_TIMEOUT: Duration = Duration::from_millis(200);
/// How long we wait for gossip to deliver the claims, once all peers have replied.
const GOSSIP_TIMEOUT: Duration = Duration::from_millis(500);

/// The peers whose claims we do not know yet.
#[derive(Debug)]
pub(super) struct Confirmation {
    since: Instant,
    /// The revision in each peer's reply; none if hellos cannot reach all peers.
    open: Option<BTreeMap<NodeName, Option<u64>>>,
}

/// The result of a confirmation, and how long it took.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmed {
    /// We know the claims of all peers.
    Yes(Duration),
    /// A peer did not reply, or gossip did not deliver its claims in time.
    No(Duration),
}

impl Confirmation {
    /// Begins to wait for replies from `members`.
    pub(super) fn new(members: Option<Vec<NodeName>>, now: Instant) -> Self {
        let open = |members: Vec<NodeName>| members.into_iter().map(|node| (node, None)).collect();
        Self {
            since: now,
            open: members.map(open),
        }
    }

    /// A peer replied with this revision of its claims.
    pub(super) fn answered(&mut self, node: &str, revision: u64) {
        let open = self.open.as_mut().and_then(|open| open.get_mut(node));
        if let Some(open) = open {
            *open = Some(revision);
        }
    }

    /// The result, once it is known.
    pub(super) fn poll(&mut self, peers: &Peers, now: Instant) -> Option<Confirmed> {
        let time = now - self.since;
        let Some(open) = &mut self.open else {
            return Some(Confirmed::No(time));
        };
        open.retain(|node, answered| {
            // The election ignores the claims of a peer that is still dead in gossip.
            let alive = peers.members().get(node).is_some_and(|member| member.alive);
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
                GOSSIP_TIMEOUT
            } else {
                REPLY_TIMEOUT
            }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::Ipv4Addr;
    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use super::{Confirmation, Confirmed, REPLY_TIMEOUT};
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
    fn peer_whose_claims_are_known_confirms_at_once() {
        let now = Instant::now();
        let mut confirmation = Confirmation::new(Some(vec!["b".to_owned()]), now);
        assert_eq!(confirmation.poll(&peers(7), now), None);
        confirmation.answered("b", 7);
        let confirmed = Some(Confirmed::Yes(Duration::ZERO));
        assert_eq!(confirmation.poll(&peers(7), now), confirmed);
    }

    #[test]
    fn confirmation_waits_for_newer_claims_in_gossip() {
        let now = Instant::now();
        let mut confirmation = Confirmation::new(Some(vec!["b".to_owned()]), now);
        confirmation.answered("b", 8);
        assert_eq!(confirmation.poll(&peers(7), now), None);
        let confirmed = Some(Confirmed::Yes(REPLY_TIMEOUT / 2));
        assert_eq!(
            confirmation.poll(&peers(8), now + REPLY_TIMEOUT / 2),
            confirmed
        );
    }

    #[test]
    fn confirmation_fails_without_all_replies() {
        let now = Instant::now();
        let mut confirmation = Confirmation::new(Some(vec!["b".to_owned()]), now);
        let late = confirmation.poll(&peers(7), now + REPLY_TIMEOUT);
        assert_eq!(late, Some(Confirmed::No(REPLY_TIMEOUT)));
        let mut uncertain = Confirmation::new(None, now);
        let not = Some(Confirmed::No(Duration::ZERO));
        assert_eq!(uncertain.poll(&peers(7), now), not);
        let mut alone = Confirmation::new(Some(Vec::new()), now);
        let yes = Some(Confirmed::Yes(Duration::ZERO));
        assert_eq!(alone.poll(&peers(7), now), yes);
    }
}
