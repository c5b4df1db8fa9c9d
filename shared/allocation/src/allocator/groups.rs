//! Finds Services of one namespace that have one sharing key but different addresses. Other namespaces
//! do not count, because tenants who install the same chart have the same key. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

use super::assignments::remove;
use crate::service::{Claimant, hash};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    namespace: Arc<str>,
    /// The hash of the sharing key.
    key: u64,
    family: Family,
}

impl Group {
    fn of(claimant: Claimant<'_>, ip: IpAddr) -> Option<Self> {
        Some(Self {
            key: hash(&claimant.terms?.key),
            namespace: claimant.key.namespace.clone(),
            family: Family::of(ip),
        })
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Groups {
    assignees: BTreeMap<Group, BTreeMap<IpAddr, BTreeSet<ObjectKey>>>,
    changed: BTreeSet<ObjectKey>,
}

impl Groups {
    pub(super) fn insert(&mut self, claimant: Claimant<'_>, ip: IpAddr) {
        let Some(group) = Group::of(claimant, ip) else {
            return;
        };
        let addresses = self.assignees.entry(group).or_default();
        if addresses.len() == 1 && !addresses.contains_key(&ip) {
            self.changed.extend(addresses.values().flatten().cloned());
        }
        addresses
            .entry(ip)
            .or_default()
            .insert(claimant.key.clone());
    }

    pub(super) fn remove(&mut self, claimant: Claimant<'_>, ip: IpAddr) {
        let Some(group) = Group::of(claimant, ip) else {
            return;
        };
        let Some(addresses) = self.assignees.get_mut(&group) else {
            return;
        };
        remove(addresses, &ip, claimant.key);
        if addresses.is_empty() {
            self.assignees.remove(&group);
        } else if addresses.len() == 1 && !addresses.contains_key(&ip) {
            self.changed.extend(addresses.values().flatten().cloned());
        }
    }

    /// Whether another Service of the group has another address.
    pub(crate) fn is_apart(&self, claimant: Claimant<'_>, ip: IpAddr) -> bool {
        let addresses = Group::of(claimant, ip).and_then(|group| self.assignees.get(&group));
        let others = addresses
            .into_iter()
            .flatten()
            .filter(|(other, _)| **other != ip);
        others
            .flat_map(|(_, keys)| keys)
            .any(|key| key != claimant.key)
    }

    /// The Services whose group has split or come together since the last call.
    pub(crate) fn take_changed(&mut self) -> BTreeSet<ObjectKey> {
        std::mem::take(&mut self.changed)
    }
}
