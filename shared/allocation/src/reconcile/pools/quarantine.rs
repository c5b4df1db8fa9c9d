//! Times the quarantine of addresses that another host uses or tests; the allocator keeps them
//! out of their pools meanwhile. A host that answers for many addresses is
//! reported. Such a host empties no pool, because a Service that would have no address gets one
//! from the quarantine. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::deadlines::Deadlines;
use ferrolb_core::key::ObjectKey;

use crate::allocator::Allocator;

/// How long a quarantine lasts.
pub(in crate::reconcile) const QUARANTINE: Duration = Duration::from_secs(600);

/// A host that is reported for this many addresses at a time may be a proxy.
const PROXY_THRESHOLD: usize = 3;

/// The most addresses of one pool in quarantine. Services keep any further disputed
/// addresses, and their conditions name the conflict.
const MAX_PER_POOL: usize = 256;

#[derive(Debug, Default)]
pub(in crate::reconcile) struct Quarantine {
    until: Deadlines<IpAddr, Duration>,
    /// The addresses by the hardware address of the host that uses them.
    hosts: BTreeMap<String, BTreeSet<IpAddr>>,
    /// Hosts that have turned out to answer for many addresses, with the addresses.
    new_proxies: Vec<(String, BTreeSet<IpAddr>)>,
}

impl Quarantine {
    /// Quarantines addresses, and returns the Services that have them. A running quarantine is not
    /// extended.
    pub(in crate::reconcile) fn add(
        &mut self,
        conflicts: BTreeMap<IpAddr, ForeignHost>,
        allocator: &mut Allocator,
        now: Duration,
    ) -> BTreeSet<ObjectKey> {
        let mut assignees = BTreeSet::new();
        for (ip, host) in conflicts {
            let mac = host.mac.to_string();
            let Some(pool) = allocator.pool_of(ip) else {
                continue;
            };
            if self.until.contains(&ip) {
                continue;
            }
            let in_pool = self.until.iter();
            let in_pool = in_pool.filter(|(ip, _)| allocator.pool_of(**ip) == Some(pool));
            if in_pool.count() >= MAX_PER_POOL {
                continue;
            }
            let ips = self.hosts.entry(mac.clone()).or_default();
            ips.insert(ip);
            if ips.len() == PROXY_THRESHOLD {
                self.new_proxies.push((mac, ips.clone()));
            }
            assignees.extend(allocator.quarantine(ip, host));
            self.until.set(ip, now + QUARANTINE);
        }
        assignees
    }

    /// The hosts that turned out to answer for many addresses, each once.
    pub(in crate::reconcile) fn take_proxies(&mut self) -> Vec<(String, BTreeSet<IpAddr>)> {
        std::mem::take(&mut self.new_proxies)
    }

    fn end(&mut self, ip: IpAddr, allocator: &mut Allocator) {
        self.until.remove(&ip);
        let mac = allocator.foreign_host(ip).map(|host| host.mac.to_string());
        let mac = mac.unwrap_or_default();
        if let Some(ips) = self.hosts.get_mut(&mac) {
            ips.remove(&ip);
            if ips.is_empty() {
                self.hosts.remove(&mac);
            }
        }
        allocator.readmit(ip);
    }

    pub(in crate::reconcile) fn end_due(&mut self, allocator: &mut Allocator, now: Duration) {
        for ip in self.until.take_due(now) {
            self.end(ip, allocator);
        }
    }

    pub(in crate::reconcile) fn next_timeout(&self) -> Option<Duration> {
        self.until.next_timeout()
    }

    /// The addresses, and until when each is in quarantine.
    pub(in crate::reconcile) fn iter(&self) -> impl Iterator<Item = (IpAddr, Duration)> {
        self.until.iter().map(|(ip, until)| (*ip, until))
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::time::Duration;

    use super::{QUARANTINE, Quarantine};
    use crate::allocator::Allocator;
    use crate::tests::{allocator, ip, key, service};

    const LAN: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.2]}]";

    fn add(quarantine: &mut Quarantine, allocator: &mut Allocator, ip: IpAddr, now: Duration) {
        let conflict = [(ip, "02:00:00:00:00:99".parse().unwrap())].into();
        quarantine.add(conflict, allocator, now);
    }

    #[test]
    fn names_the_assignees_and_leaves_addresses_of_no_pool_alone() {
        let (mut quarantine, mut allocator) = (Quarantine::default(), allocator(LAN));
        let web = service("web");
        allocator.claim(web.claimant(), ip("10.0.0.1")).unwrap();
        let host = "02:00:00:00:00:99".parse().unwrap();
        let conflicts = [(ip("10.0.0.1"), host), (ip("192.0.2.1"), host)].into();
        let assignees = quarantine.add(conflicts, &mut allocator, Duration::ZERO);
        assert_eq!(assignees, [key("web")].into());
        assert_eq!(quarantine.iter().count(), 1);
    }

    #[test]
    fn a_conflict_that_is_reported_again_does_not_prolong_it() {
        let (mut quarantine, mut allocator) = (Quarantine::default(), allocator(LAN));
        add(
            &mut quarantine,
            &mut allocator,
            ip("10.0.0.1"),
            Duration::ZERO,
        );
        let later = QUARANTINE / 2;
        add(&mut quarantine, &mut allocator, ip("10.0.0.1"), later);
        assert_eq!(quarantine.next_timeout(), Some(QUARANTINE));
        quarantine.end_due(&mut allocator, QUARANTINE - Duration::from_secs(1));
        assert!(allocator.foreign_host(ip("10.0.0.1")).is_some());
        quarantine.end_due(&mut allocator, QUARANTINE);
        assert!(allocator.foreign_host(ip("10.0.0.1")).is_none());
        assert_eq!(quarantine.next_timeout(), None);
    }

    #[test]
    fn the_quarantine_of_each_pool_has_a_bound() {
        let pool = "[{name: lan, addresses: [10.1.0.0/16]}, {name: db, addresses: [10.0.1.0/24]}]";
        let (mut quarantine, mut allocator) = (Quarantine::default(), allocator(pool));
        for number in 0..300 {
            let host = "02:00:00:00:00:01".parse().unwrap();
            let conflict = [(ip(&format!("10.1.{}.{}", number / 100, number % 100)), host)].into();
            quarantine.add(conflict, &mut allocator, Duration::ZERO);
        }
        assert_eq!(quarantine.iter().count(), super::MAX_PER_POOL);
        add(
            &mut quarantine,
            &mut allocator,
            ip("10.0.1.1"),
            Duration::ZERO,
        );
        assert_eq!(quarantine.iter().count(), super::MAX_PER_POOL + 1);
    }

    #[test]
    fn a_host_that_answers_for_many_addresses_is_reported_once() {
        let pool = "[{name: lan, addresses: [10.0.0.1-10.0.0.9]}]";
        let (mut quarantine, mut allocator) = (Quarantine::default(), allocator(pool));
        let ips = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"].map(ip);
        for ip in ips {
            add(&mut quarantine, &mut allocator, ip, Duration::ZERO);
        }

        let found = quarantine.take_proxies();
        assert_eq!(
            found,
            [(
                "02:00:00:00:00:99".to_owned(),
                ips[..3].iter().copied().collect()
            )]
        );
        assert_eq!(quarantine.take_proxies(), []);
    }
}
