//! The commands that the set-up thread has not carried out yet. A
//! newer command replaces an older one of its kind, so that there are never more than one of each,
//! however late the thread is.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::{Mutex, PoisonError};

use super::groups::GroupChange;
use crate::host::interfaces::Link;
use crate::layer2::io::socket::groups::Membership;
use crate::layer2::io::socket::networks::Networks;

#[derive(Debug, Default)]
pub(super) struct Commands {
    /// Listen on these links only.
    pub(super) links: Option<Vec<Link>>,
    /// The networks of the pools, if they are known.
    pub(super) networks: Option<Option<Networks>>,
    /// Sealed messages that can be opened begin like this.
    pub(super) heads: Option<Vec<[u8; 5]>>,
    /// So many more owned IPs need a group than before.
    pub(super) groups: BTreeMap<Membership, i32>,
    /// Reading failed on these links.
    pub(super) broken: BTreeSet<u32>,
}

/// The commands between the threads.
#[derive(Debug, Default)]
pub(super) struct Inbox(Mutex<Commands>);

impl Commands {
    /// The owned IPs changed: join and leave their groups.
    pub(super) fn change_groups(&mut self, changes: Vec<GroupChange>) {
        for GroupChange { membership, needed } in changes {
            let more = self.groups.entry(membership).or_default();
            *more += if needed { 1 } else { -1 };
            if *more == 0 {
                self.groups.remove(&membership);
            }
        }
    }
}

impl Inbox {
    /// Adds commands; the thread has to be woken afterwards.
    pub(super) fn add(&self, change: impl FnOnce(&mut Commands)) {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }

    pub(super) fn take(&self) -> Commands {
        take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv6Addr;

    use super::{GroupChange, Inbox};

    #[test]
    fn while_the_thread_is_late_there_is_one_command_of_each_kind() {
        let inbox = Inbox::default();
        let change = |group: u16, needed| GroupChange {
            membership: (2, Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, group)),
            needed,
        };
        for _ in 0..1000 {
            inbox.add(|commands| {
                commands.heads = Some(vec![[1; 5]]);
                commands.change_groups(vec![change(1, true), change(2, true)]);
                commands.change_groups(vec![change(2, false)]);
            });
        }
        let commands = inbox.take();
        assert_eq!(commands.heads, Some(vec![[1; 5]]));
        let groups = [(change(1, true).membership, 1000)];
        assert!(commands.groups.into_iter().eq(groups));
        assert!(inbox.take().heads.is_none(), "taken once");
    }
}
