//! The solicited-node groups of the owned IPs: joined on each link to listen on,
//! also on later ones, and left with the IP or the link. Owned by the set-up
//! thread; many groups take several batches, so that new links do not wait. A change
//! costs what changed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::{Duration, Instant};

use ferrolb_core::text::Chain;

use super::events::WireEvent;
use crate::layer2::io::socket::groups::{Joined, Membership, on};

/// Groups joined and left in one batch.
const BATCH: usize = 32;
/// Gap between attempts to join after a failure.
const RETRY: Duration = Duration::from_millis(250);

/// One more owned IP needs a group on a link, or one less.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct GroupChange {
    pub(super) membership: Membership,
    pub(super) needed: bool,
}

/// The needed groups and their state.
#[derive(Debug, Default)]
pub(super) struct Groups {
    /// How many owned IPs need each; several addresses may have the same group.
    needed: BTreeMap<Membership, u32>,
    /// The links to listen on.
    links: BTreeSet<u32>,
    joined: Joined,
    /// To be joined or left, in turn.
    due: BTreeSet<Membership>,
    /// Could not be joined; tried again together.
    failed: BTreeSet<Membership>,
    /// The last one whose turn it was.
    last: Option<Membership>,
    retry_at: Option<Instant>,
    /// Links on which a failure was reported.
    reported: BTreeSet<u32>,
}

impl Groups {
    /// So many more owned IPs need each of these groups; `work` joins and leaves.
    pub(super) fn change(&mut self, changes: BTreeMap<Membership, i32>) {
        for (membership, more) in changes {
            let count = self.needed.entry(membership).or_default();
            *count = count.saturating_add_signed(more);
            if *count == 0 {
                self.needed.remove(&membership);
            }
            self.due.insert(membership);
        }
    }

    /// Sets the links to listen on; only groups on links that come or go are touched.
    pub(super) fn set_links(&mut self, links: BTreeSet<u32>) {
        for link in links.difference(&self.links) {
            let needed = self.needed.range(on(*link));
            self.due.extend(needed.map(|(membership, _)| *membership));
        }
        for link in self.links.difference(&links) {
            self.due.extend(self.joined.on(*link));
            self.reported.remove(link);
        }
        self.links = links;
    }

    /// When there is work to do.
    pub(super) fn due(&self, now: Instant) -> Option<Instant> {
        if self.due.is_empty() {
            self.retry_at
        } else {
            Some(now)
        }
    }

    /// Joins and leaves some groups, if due.
    pub(super) fn work(&mut self, now: Instant) -> Vec<WireEvent> {
        if self.retry_at.is_some_and(|at| at <= now) {
            self.retry_at = None;
            self.due.append(&mut self.failed);
        }
        let mut events = Vec::new();
        for _ in 0..BATCH {
            let Some(membership) = self.next() else {
                break;
            };
            let joined = self.joined.contains(membership);
            let needed = self.needs(membership);
            if joined && !needed {
                self.joined.leave(membership);
            } else if needed && !joined {
                events.extend(self.join(membership, now));
            }
        }
        events
    }

    /// Takes the groups in rotation, so that a group that always fails does not block the rest.
    fn next(&mut self) -> Option<Membership> {
        let after = self.last.map_or(Bound::Unbounded, Bound::Excluded);
        let following = self.due.range((after, Bound::Unbounded)).next();
        let next = following.or_else(|| self.due.first()).copied()?;
        self.due.remove(&next);
        self.last = Some(next);
        Some(next)
    }

    fn needs(&self, membership: Membership) -> bool {
        self.links.contains(&membership.0) && self.needed.contains_key(&membership)
    }

    /// A failure is reported once for each link. A failure usually concerns all groups of the link, so
    /// the other groups wait too.
    fn join(&mut self, membership: Membership, now: Instant) -> Option<WireEvent> {
        let (link, group) = membership;
        let Err(error) = self.joined.join(membership) else {
            self.reported.remove(&link);
            return None;
        };
        self.retry_at.get_or_insert(now + RETRY);
        self.failed.extend(self.due.range(on(link)));
        self.due.retain(|entry| entry.0 != link);
        self.failed.insert(membership);
        let error = Chain(&error).to_string();
        let first = self.reported.insert(link);
        first.then_some(WireEvent::GroupFailed { link, group, error })
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv6Addr;
    use std::time::Instant;

    use super::{Groups, Membership, RETRY};

    /// A group on a link that does not exist, so that it cannot be joined.
    fn group(number: u16) -> Membership {
        let group = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, number);
        (u32::MAX >> 1, group)
    }

    fn groups() -> Groups {
        let mut groups = Groups::default();
        groups.set_links([group(0).0].into());
        groups
    }

    #[test]
    fn a_group_that_cannot_be_joined_waits_once_however_often_it_is_wanted() {
        let (mut groups, now) = (groups(), Instant::now());
        for _ in 0..100 {
            groups.change([(group(1), 1)].into());
            groups.work(now);
            groups.change([(group(1), -1)].into());
        }
        assert!(groups.due.len() + groups.failed.len() <= 2);
    }

    #[test]
    fn groups_that_cannot_be_joined_take_turns() {
        let (mut groups, mut now) = (groups(), Instant::now());
        groups.change([(group(1), 1), (group(2), 1)].into());
        for number in [1, 2, 1, 2] {
            groups.work(now);
            assert_eq!(groups.last, Some(group(number)));
            now += RETRY;
        }
    }
}
