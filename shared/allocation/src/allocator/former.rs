//! Addresses that Services released lately. A Service that returns under its name gets its address
//! back, and other Services get that address last, because clients may still know it. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

use super::Allocator;
use super::reserved::Availability;

/// How long a release is remembered.
const REMEMBER_FOR: Duration = Duration::from_secs(600);

/// The most releases that are remembered; the oldest are forgotten first.
const MOST: usize = 4096;

/// The releases, each with its time.
#[derive(Debug, Clone, Default)]
pub(super) struct Former {
    now: Duration,
    in_order: VecDeque<(Duration, ObjectKey, IpAddr)>,
    by_address: BTreeMap<IpAddr, Duration>,
    by_service: BTreeMap<(ObjectKey, Family), (Duration, IpAddr)>,
}

impl Former {
    pub(super) fn insert(&mut self, key: &ObjectKey, ip: IpAddr) {
        self.in_order.push_back((self.now, key.clone(), ip));
        self.by_address.insert(ip, self.now);
        self.by_service
            .insert((key.clone(), Family::of(ip)), (self.now, ip));
    }

    pub(super) fn contains(&self, ip: IpAddr) -> bool {
        self.by_address.contains_key(&ip)
    }

    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        self.by_address.keys().copied().collect()
    }

    /// Forgets the oldest release if that is due.
    fn expire(&mut self) -> Option<IpAddr> {
        if self.in_order.front()?.0 + REMEMBER_FOR > self.now && self.in_order.len() <= MOST {
            return None;
        }
        let (time, key, ip) = self.in_order.pop_front()?;
        if self.by_address.get(&ip) == Some(&time) {
            self.by_address.remove(&ip);
        }
        let name = (key, Family::of(ip));
        if self.by_service.get(&name) == Some(&(time, ip)) {
            self.by_service.remove(&name);
        }
        Some(ip)
    }
}

impl Allocator {
    /// Sets the time of the following releases, and forgets old releases.
    pub fn tick(&mut self, now: Duration) {
        self.former.now = now;
        while let Some(ip) = self.former.expire() {
            self.update_free(ip);
        }
    }

    /// The address in this pool that a Service of this name released lately, if it is still free.
    #[must_use]
    pub fn former(&self, key: &ObjectKey, pool: usize, family: Family) -> Option<IpAddr> {
        let (_, ip) = *self.former.by_service.get(&(key.clone(), family))?;
        let is_free =
            !self.assignments.is_assigned(ip) && self.availability(ip) == Availability::Recent;
        (is_free && self.pool_of(ip) == Some(pool) && !self.pools[pool].avoids(ip)).then_some(ip)
    }
}
