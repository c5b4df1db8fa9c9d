//! Addresses that Services request or remember, and do not have. Other Services get such an address only if its
//! pool has no other, so a request that cannot be met empties no pool. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::key::ObjectKey;

use super::assignments::remove;
use super::{Allocator, Opening};

#[derive(Debug, Clone, Default)]
pub(crate) struct Requests {
    by_ip: BTreeMap<IpAddr, BTreeSet<ObjectKey>>,
    by_service: BTreeMap<ObjectKey, Vec<IpAddr>>,
}

impl Requests {
    pub(crate) fn contains(&self, ip: IpAddr) -> bool {
        self.by_ip.contains_key(&ip)
    }

    /// The Services that wait for an address.
    pub(crate) fn of(&self, ip: IpAddr) -> impl Iterator<Item = &ObjectKey> {
        self.by_ip.get(&ip).into_iter().flatten()
    }

    pub(crate) fn is_waiting(&self, key: &ObjectKey) -> bool {
        self.by_service.contains_key(key)
    }

    /// Returns the Service's earlier addresses.
    fn set(&mut self, key: &ObjectKey, ips: &[IpAddr]) -> Vec<IpAddr> {
        let before = self.by_service.remove(key).unwrap_or_default();
        for ip in &before {
            remove(&mut self.by_ip, ip, key);
        }
        for &ip in ips {
            self.by_ip.entry(ip).or_default().insert(key.clone());
            self.by_service.entry(key.clone()).or_default().push(ip);
        }
        before
    }

    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        self.by_ip.keys().copied().collect()
    }
}

impl Allocator {
    /// Sets the addresses that a Service requests and lacks. Returns the Services whose swap its last
    /// request may have prevented.
    pub fn set_request(&mut self, key: &ObjectKey, ips: &[IpAddr]) -> Vec<ObjectKey> {
        let before = self.requests.set(key, ips);
        self.reorder(before.iter().chain(ips));
        let is_waiting = |holder: &&ObjectKey| *holder != key && self.requests.is_waiting(holder);
        let holders = before.iter().flat_map(|ip| self.assignments.of(*ip));
        holders
            .map(|(holder, _)| holder)
            .filter(is_waiting)
            .cloned()
            .collect()
    }

    /// Sets the addresses that a Service has lost and may get back.
    pub fn set_remembered(&mut self, key: &ObjectKey, ips: &[IpAddr]) {
        let before = self.remembered.set(key, ips);
        self.reorder(before.iter().chain(ips));
    }

    /// Updates the turn in which free addresses are assigned.
    fn reorder<'a>(&mut self, ips: impl Iterator<Item = &'a IpAddr>) {
        for &ip in ips {
            let availability = self.availability(ip);
            if let Some(pool) = self.pool_of(ip)
                && !self.assignments.is_assigned(ip)
            {
                self.pools[pool].set(ip, availability);
            }
        }
    }

    /// Whether a Service that has not requested an address may get it, without harm to a request or another host.
    pub(crate) fn is_unwanted(&self, ip: IpAddr) -> bool {
        !self.is_withheld(ip) && (self.assignments.is_assigned(ip) || !self.requests.contains(ip))
    }

    /// Whether all Services that share `present` would return to `former`.
    pub(crate) fn all_remember(&self, present: IpAddr, former: IpAddr) -> bool {
        self.assignments.of(present).all(|(key, _)| {
            self.remembered.of(former).any(|other| other == key)
                || self.assignments.terms(key, former).is_some()
        })
    }

    /// The part of [`Allocator::take_openings`] that only requests wait for.
    pub fn take_address_openings(&mut self) -> BTreeSet<Opening> {
        self.openings.split_off(&Opening::Address([0; 4].into()))
    }
}
