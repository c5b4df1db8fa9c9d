//! Addresses that another host on the LAN uses or tests: they are assigned on request, or to a
//! Service that would have none. How long that lasts is up to the caller. Pure.

use std::net::IpAddr;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::{Family, IpRange};

use super::refusal::{Foreign, WithheldAddresses};
use super::{Allocator, PoolRefusal, quota};
use crate::service::Claimant;

impl Allocator {
    /// Stops assigning this address, unless a Service requests the address or would get no other.
    /// Returns the present assignees, which keep the address.
    pub fn quarantine(&mut self, ip: IpAddr, host: ForeignHost) -> Vec<ObjectKey> {
        let assignees: Vec<_> = self
            .assignments
            .of(ip)
            .map(|(key, _)| key.clone())
            .collect();
        self.quarantine.insert(ip, host);
        self.update_free(ip);
        assignees
    }

    /// Ends the quarantine of an address.
    pub fn readmit(&mut self, ip: IpAddr) {
        if self.quarantine.remove(&ip).is_some() {
            self.update_free(ip);
        }
    }

    /// The host that uses or tests an address in quarantine.
    #[must_use]
    pub fn foreign_host(&self, ip: IpAddr) -> Option<ForeignHost> {
        self.quarantine.get(&ip).copied()
    }

    /// Gives a Service one address of each family from the pool with this index, or none, as
    /// [`Allocator::allocate`] does; where none is free, one in quarantine.
    pub fn allocate_disputed(
        &mut self,
        claimant: Claimant<'_>,
        pool: usize,
        families: &[Family],
    ) -> Option<Vec<IpAddr>> {
        let choice = families.iter().map(|family| {
            let free = self.first(claimant, pool, *family).ok();
            free.or_else(|| self.first_disputed(claimant, pool, *family))
        });
        let choice = choice.collect::<Option<Vec<_>>>()?;
        for &ip in &choice {
            self.assign(claimant, ip);
        }
        Some(choice)
    }

    /// The first address in quarantine that can be shared on the Service's terms, else the first that
    /// no Service has.
    fn first_disputed(
        &self,
        claimant: Claimant<'_>,
        pool: usize,
        family: Family,
    ) -> Option<IpAddr> {
        let may_add_address = quota(&self.pools[pool], claimant.key, family).is_ok();
        let (shared, _) =
            self.first_shared(claimant, pool, family, may_add_address, Self::has_role);
        let unassigned = self.pools[pool].first_disputed(family);
        shared.or(unassigned.filter(|_| may_add_address))
    }

    /// Why a pool has no free address of a family.
    pub(super) fn exhausted(&self, pool: usize, family: Family) -> PoolRefusal {
        let usage = self.pools[pool].usage().into_iter();
        let mut usage = usage.filter(|usage| usage.family == family);
        let count = usage.next().map_or(0, |usage| usage.withheld);
        if count == 0 {
            return PoolRefusal::Exhausted(family);
        }
        let here = |ip: &IpAddr| Family::of(*ip) == family && self.pool_of(*ip) == Some(pool);
        let idle = |ip: &IpAddr| here(ip) && !self.assignments.is_assigned(*ip);
        let hosts = self.quarantine.iter().filter(|(ip, _)| idle(ip));
        let hosts =
            hosts.map(|(ip, host)| WithheldAddresses::new(IpRange::single(*ip), &Foreign(*host)));
        let reserved = self.reserved_in(pool).into_iter();
        let reserved = reserved.filter(|some| some.range.family() == family);
        let named = hosts.chain(reserved).take(WithheldAddresses::NAMED);
        PoolRefusal::Withheld {
            family,
            count,
            named: named.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::IpAddr;
    use std::sync::Arc;

    use ferrolb_core::range::Family::V4;

    use crate::allocator::Allocator;
    use crate::service::{Claimant, Protocol, Terms};
    use crate::tests::{allocator, config, key};

    const LAN: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.2]}]";

    fn allocate(allocator: &mut Allocator, name: &str) -> Result<IpAddr, String> {
        let key = key(name);
        let claimant = Claimant {
            key: &key,
            terms: None,
        };
        let given = allocator.allocate(claimant, 0, &[V4]);
        given.map(|ips| ips[0]).map_err(|why| why.to_string())
    }

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    #[test]
    fn an_address_in_quarantine_is_not_assigned_even_after_its_release() {
        let mut allocator = allocator(LAN);
        assert_eq!(allocate(&mut allocator, "a"), Ok(ip(1)));
        allocator.quarantine(ip(1), "02:00:00:00:00:01".parse().unwrap());
        allocator.retain(&key("a"), &[]);
        let usage = allocator.usage().next().unwrap().1;
        assert_eq!((usage.used, usage.withheld, usage.free()), (0, 1, 1));
        assert_eq!(allocate(&mut allocator, "b"), Ok(ip(2)));
        assert_eq!(
            allocate(&mut allocator, "c"),
            Err("no free IPv4 address; 1 withheld: 10.0.0.1 is used by another host (02:00:00:00:00:01)"
                .to_owned())
        );
    }

    #[test]
    fn services_that_share_an_address_do_so_in_quarantine_too() {
        let pool =
            "[{name: lan, addresses: [10.0.0.1/32], serviceAllocation: {maxPerNamespace: 1}}]";
        let mut allocator = allocator(pool);
        allocator.quarantine(ip(1), "02:00:00:00:00:01".parse().unwrap());
        let mut given = |name: &str, port: u16| {
            let terms = Arc::new(Terms {
                inherited: Vec::new(),
                accepts_other_pods: false,
                key: "k".to_owned(),
                ports: BTreeSet::from([(Protocol::Tcp, port)]),
                local: None,
                namespaces: BTreeSet::new(),
            });
            let key = key(name);
            let claimant = Claimant {
                key: &key,
                terms: Some(&terms),
            };
            allocator.allocate_disputed(claimant, 0, &[V4])
        };
        assert_eq!(given("a", 80), Some(vec![ip(1)]));
        assert_eq!(given("b", 443), Some(vec![ip(1)]));
        assert_eq!(given("c", 443), None, "the port is in use");
    }

    #[test]
    fn a_quarantine_survives_a_new_configuration_and_its_end_restores_the_pool() {
        let mut allocator = allocator(LAN);
        allocator.quarantine(ip(1), "02:00:00:00:00:01".parse().unwrap());
        allocator.reconfigure(&config(LAN));
        assert_eq!(allocate(&mut allocator, "a"), Ok(ip(2)));
        allocator.readmit(ip(1));
        assert_eq!(allocate(&mut allocator, "b"), Ok(ip(1)));
        let usage = allocator.usage().next().unwrap().1;
        assert_eq!((usage.used, usage.withheld, usage.free()), (2, 0, 0));
    }

    #[test]
    fn an_assigned_address_in_quarantine_is_counted_once() {
        let mut allocator = allocator(LAN);
        allocator.quarantine(ip(1), "02:00:00:00:00:01".parse().unwrap());
        let key = key("a");
        let claimant = Claimant {
            key: &key,
            terms: None,
        };
        allocator.claim(claimant, ip(1)).unwrap();
        let usage = allocator.usage().next().unwrap().1;
        assert_eq!((usage.used, usage.withheld), (1, 0));
        allocator.readmit(ip(1));
        allocator.retain(&key, &[]);
        let usage = allocator.usage().next().unwrap().1;
        assert_eq!((usage.used, usage.withheld, usage.free()), (0, 0, 2));
    }
}
