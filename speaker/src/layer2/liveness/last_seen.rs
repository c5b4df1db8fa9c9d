//! Members that gossip has forgotten although they live, because a firewall drops theirs. Without
//! what they published they would be foreign hosts, and their IPs would be taken from them. So
//! whoever is dead in gossip, but seen on the LAN, is remembered for longer. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use crate::gossip::{Member, View};
use crate::layer2::election::Members;

/// For how long a member is remembered after it was last seen: as long as by gossip after it was
/// last heard.
const MEMORY: Duration = Duration::from_secs(600);

/// When each member that is dead in gossip was last seen.
#[derive(Debug, Default)]
pub struct LastSeen(BTreeMap<NodeName, Instant>);

impl LastSeen {
    /// A member has answered a hello or for an IP, or announced one.
    pub fn saw(&mut self, node: &NodeName, members: &Members, at: Instant) {
        if members.get(node).is_some_and(|member| !member.alive) {
            self.0.insert(node.clone(), at);
        }
    }

    /// Forgets those that were not seen for long.
    pub fn forget(&mut self, now: Instant) {
        self.0.retain(|_, at| now < *at + MEMORY);
    }

    /// Adds to a new view the dead members that only the one before it has, if they were seen.
    #[must_use]
    pub fn complete(&self, mut view: Arc<View>, before: &View) -> Arc<View> {
        let seen = self.0.keys();
        let gone = seen.filter(|node| !view.members.contains_key(*node));
        let gone = gone.filter_map(|node| before.members.get_key_value(node));
        let gone = gone.filter(|(_, member)| !member.alive);
        let gone: Vec<(NodeName, Arc<Member>)> = gone
            .map(|(node, member)| (node.clone(), Arc::clone(member)))
            .collect();
        if !gone.is_empty() {
            Arc::make_mut(&mut view).members.extend(gone);
        }
        view
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::layer2::election::MemberState;

    #[test]
    fn only_a_dead_member_that_was_seen_lately_outlives_its_time_in_gossip() {
        let now = Instant::now();
        let node = "b".to_owned();
        let member = Member {
            node: node.clone(),
            generation: 1,
            addr: (Ipv4Addr::LOCALHOST, 9618).into(),
            alive: false,
            deaf: false,
            silent_since: Some(now),
            state: BTreeMap::new(),
        };
        let before = View {
            members: BTreeMap::from([(node.clone(), Arc::new(member))]),
            ..View::default()
        };
        let is_kept = |seen: &LastSeen| *seen.complete(Arc::default(), &before) == before;
        let (mut seen, mut members) = (LastSeen::default(), Members::default());
        assert!(!is_kept(&seen));
        for alive in [true, false] {
            let state = MemberState {
                alive,
                ..MemberState::default()
            };
            members.set(&node, state);
            seen.saw(&node, &members, now);
            assert_eq!(is_kept(&seen), !alive);
        }
        seen.forget(now + MEMORY / 2);
        assert!(is_kept(&seen));
        seen.forget(now + MEMORY);
        assert!(!is_kept(&seen));
    }
}
