//! Addresses that Services request and do not have yet. Other Services get such an address only if its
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

    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        self.by_ip.keys().copied().collect()
    }
}

impl Allocator {
    /// Sets the addresses that a Service requests and lacks. Returns the Services whose swap its last
    /// request may have prevented.
    pub fn set_request(&mut self, key: &ObjectKey, ips: &[IpAddr]) -> Vec<ObjectKey> {
        let requests = &mut self.requests;
        let before = requests.by_service.remove(key).unwrap_or_default();
        for ip in &before {
            remove(&mut requests.by_ip, ip, key);
        }
        for &ip in ips {
            requests.by_ip.entry(ip).or_default().insert(key.clone());
            requests.by_service.entry(key.clone()).or_default().push(ip);
        }
        for &ip in before.iter().chain(ips) {
            let availability = self.availability(ip);
            if let Some(pool) = self.pool_of(ip)
                && !self.assignments.is_assigned(ip)
            {
                self.pools[pool].set(ip, availability);
            }
        }
        let is_waiting = |holder: &&ObjectKey| *holder != key && self.requests.is_waiting(holder);
        let holders = before.iter().flat_map(|ip| self.assignments.of(*ip));
        holders
            .map(|(holder, _)| holder)
            .filter(is_waiting)
            .cloned()
            .collect()
    }

    /// The part of [`Allocator::take_openings`] that only requests wait for.
    pub fn take_address_openings(&mut self) -> BTreeSet<Opening> {
        self.openings.split_off(&Opening::Address([0; 4].into()))
    }
}
