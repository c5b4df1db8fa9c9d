//! The addresses that Services have, indexed by address, by Service and by sharing key. Pools are
//! unknown here. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::ObjectKey;

use crate::service::{Claimant, Terms};

type Assignees = BTreeMap<ObjectKey, Option<Arc<Terms>>>;

/// What a Service is to an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Newcomer,
    /// An assignee by the sharing rules.
    Member,
    /// An assignee that was edited against those rules, and waits for the members to follow.
    Guest,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Assignments {
    by_ip: BTreeMap<IpAddr, Assignees>,
    by_service: BTreeMap<ObjectKey, BTreeSet<IpAddr>>,
    by_sharing_key: BTreeMap<String, BTreeSet<IpAddr>>,
    guests: BTreeMap<IpAddr, BTreeSet<ObjectKey>>,
}

impl Assignments {
    /// The assignees of an address.
    pub(super) fn of(&self, ip: IpAddr) -> impl Iterator<Item = (&ObjectKey, Option<&Terms>)> {
        let assignees = self.by_ip.get(&ip).into_iter().flatten();
        assignees.map(|(key, terms)| (key, terms.as_deref()))
    }

    /// Each address with one of its assignees.
    pub(super) fn claims(&self) -> impl Iterator<Item = (IpAddr, Claimant<'_>)> {
        self.by_ip.iter().flat_map(|(ip, assignees)| {
            assignees.iter().map(|(key, terms)| {
                let terms = terms.as_ref();
                (*ip, Claimant { key, terms })
            })
        })
    }

    /// Every assigned address, ascending, with its assignees.
    pub(super) fn iter(&self) -> impl Iterator<Item = (IpAddr, impl Iterator<Item = &ObjectKey>)> {
        let each = self.by_ip.iter();
        each.map(|(ip, assignees)| (*ip, assignees.keys()))
    }

    /// Whether any Service has an address.
    pub(super) fn is_assigned(&self, ip: IpAddr) -> bool {
        self.by_ip.contains_key(&ip)
    }

    /// Whether any Service of a namespace has an address.
    pub(super) fn in_namespace(&self, namespace: &str, ip: IpAddr) -> bool {
        self.of(ip).any(|(key, _)| &*key.namespace == namespace)
    }

    /// The terms on which a Service has an address, if it does.
    pub(super) fn terms(&self, key: &ObjectKey, ip: IpAddr) -> Option<Option<&Arc<Terms>>> {
        let terms = self.by_ip.get(&ip)?.get(key)?;
        Some(terms.as_ref())
    }

    /// The addresses of a Service, ascending.
    pub(super) fn addresses_of(&self, key: &ObjectKey) -> impl Iterator<Item = IpAddr> {
        self.by_service.get(key).into_iter().flatten().copied()
    }

    /// The addresses assigned under a sharing key, ascending.
    pub(super) fn shared(&self, sharing_key: &str) -> impl Iterator<Item = IpAddr> {
        let addresses = self.by_sharing_key.get(sharing_key);
        addresses.into_iter().flatten().copied()
    }

    pub(super) fn standing(&self, key: &ObjectKey, ip: IpAddr) -> Standing {
        if self.is_guest(key, ip) {
            Standing::Guest
        } else if self.terms(key, ip).is_some() {
            Standing::Member
        } else {
            Standing::Newcomer
        }
    }

    pub(super) fn is_guest(&self, key: &ObjectKey, ip: IpAddr) -> bool {
        self.guests
            .get(&ip)
            .is_some_and(|guests| guests.contains(key))
    }

    pub(super) fn set_guest(&mut self, key: &ObjectKey, ip: IpAddr, is_guest: bool) {
        if is_guest {
            self.guests.entry(ip).or_default().insert(key.clone());
        } else {
            remove(&mut self.guests, &ip, key);
        }
    }

    /// Adds an assignee of an address.
    pub(super) fn insert(&mut self, claimant: Claimant<'_>, ip: IpAddr) {
        let key = claimant.key.clone();
        let terms = claimant.terms.cloned();
        if let Some(terms) = &terms {
            let shared = self.by_sharing_key.entry(terms.key.clone()).or_default();
            shared.insert(ip);
        }
        self.by_service.entry(key.clone()).or_default().insert(ip);
        self.by_ip.entry(ip).or_default().insert(key, terms);
    }

    /// Removes an assignee of an address; its terms, if it was one.
    pub(super) fn remove(&mut self, key: &ObjectKey, ip: IpAddr) -> Option<Option<Arc<Terms>>> {
        let assignees = self.by_ip.get_mut(&ip)?;
        let terms = assignees.remove(key)?;
        if assignees.is_empty() {
            self.by_ip.remove(&ip);
        }
        remove(&mut self.by_service, key, &ip);
        self.set_guest(key, ip, false);
        if let Some(terms) = &terms {
            let shares = |other: &Terms| other.key == terms.key;
            if !self.of(ip).any(|(_, other)| other.is_some_and(shares)) {
                remove(&mut self.by_sharing_key, &terms.key, &ip);
            }
        }
        Some(terms)
    }
}

/// Removes a member from a set, and the set if nothing is left.
pub(super) fn remove<K: Ord, T: Ord>(sets: &mut BTreeMap<K, BTreeSet<T>>, key: &K, member: &T) {
    if let Some(set) = sets.get_mut(key) {
        set.remove(member);
        if set.is_empty() {
            sets.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use super::Assignments;
    use crate::service::{Claimant, Terms};
    use crate::tests::{ip, key};

    #[test]
    fn an_address_stays_under_its_sharing_key_until_its_last_assignee_is_gone() {
        let terms = Arc::new(Terms {
            inherited: Vec::new(),
            accepts_other_pods: false,
            key: "k".to_owned(),
            ports: BTreeSet::new(),
            local: None,
            namespaces: BTreeSet::new(),
        });
        let (a, b, ip) = (key("a"), key("other/b"), ip("10.0.0.1"));
        let mut assignments = Assignments::default();
        for key in [&a, &b] {
            let terms = Some(&terms);
            assignments.insert(Claimant { key, terms }, ip);
        }
        assert!(assignments.in_namespace("other", ip));
        assert_eq!(assignments.remove(&b, ip), Some(Some(terms.clone())));
        assert!(!assignments.in_namespace("other", ip));
        assert_eq!(assignments.shared("k").collect::<Vec<_>>(), [ip]);
        assert_eq!(assignments.terms(&a, ip), Some(Some(&terms)));
        assignments.remove(&a, ip);
        assert_eq!(assignments.remove(&a, ip), None);
        assert_eq!(assignments.shared("k").count(), 0);
        assert!(!assignments.is_assigned(ip));
    }
}
