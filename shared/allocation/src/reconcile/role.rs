//! Whether this replica leads, and whether it may choose addresses yet. Pure.

use std::collections::BTreeSet;

/// A list without which no address may be chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum List {
    Configuration,
    /// An endpoint outside of the cluster takes no address back, so a late list would not undo a choice.
    Endpoints,
    Namespaces,
    Nodes,
    Services,
}

impl List {
    const ALL: [Self; 5] = [
        Self::Configuration,
        Self::Endpoints,
        Self::Namespaces,
        Self::Nodes,
        Self::Services,
    ];
}

/// The role of this replica.
#[derive(Debug, Default)]
pub(super) struct Role {
    leads: bool,
    /// The lists that have arrived in the present role.
    listed: BTreeSet<List>,
    /// This replica assigns addresses.
    active: bool,
}

impl Role {
    /// A leader or a follower, without any list.
    pub(super) fn new(leads: bool) -> Self {
        Self {
            leads,
            ..Self::default()
        }
    }

    pub(super) fn leads(&self) -> bool {
        self.leads
    }

    /// Notes that a list has arrived.
    pub(super) fn list_arrived(&mut self, list: List) {
        self.listed.insert(list);
    }

    /// Whether every list that the present role needs has arrived.
    pub(super) fn is_listed(&self) -> bool {
        if self.leads {
            List::ALL.iter().all(|list| self.listed.contains(list))
        } else {
            self.listed.contains(&List::Configuration)
        }
    }

    /// Whether this replica may write: the replica leads and has every list.
    pub(super) fn is_ready(&self) -> bool {
        self.leads && self.is_listed()
    }

    pub(super) fn is_active(&self) -> bool {
        self.active
    }

    /// Starts to assign addresses if this replica leads and has every list. Returns true on the first
    /// activation.
    pub(super) fn activate(&mut self) -> bool {
        let before = self.active;
        self.active = self.is_ready();
        self.active && !before
    }
}

#[cfg(test)]
mod tests {
    use super::{List, Role};

    #[test]
    fn a_leader_is_activated_once_by_its_last_list() {
        let mut role = Role::new(true);
        role.list_arrived(List::Services);
        role.list_arrived(List::Nodes);
        role.list_arrived(List::Endpoints);
        role.list_arrived(List::Configuration);
        assert!(!role.is_listed() && !role.activate());
        role.list_arrived(List::Namespaces);
        assert!(role.activate() && role.is_active());
        assert!(!role.activate() && role.is_active());
    }

    #[test]
    fn a_follower_needs_the_configuration_alone_and_is_never_active() {
        let mut role = Role::new(false);
        role.list_arrived(List::Services);
        assert!(!role.is_listed());
        role.list_arrived(List::Configuration);
        assert!(role.is_listed() && !role.activate());
    }
}
