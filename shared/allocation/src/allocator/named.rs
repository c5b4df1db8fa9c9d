//! Addresses that users name in their own objects: external IPs of Services, endpoints outside of the
//! cluster, and requests to other load balancers. Any tenant can name any address there, so a namespace
//! can withhold only as many addresses as its quota has left. Addresses beyond that limit are assigned
//! last. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::{Family, IpRange};
use ferrolb_core::selector::Labels;
use ferrolb_core::special_use::SpecialUse;

use super::Allocator;
use super::role::Role;

/// Of a pool without `maxPerNamespace`, at most this many addresses of each family are
/// withheld for one namespace.
const MOST: u32 = 4;

/// What the users of all namespaces name.
#[derive(Debug, Clone, Default)]
pub(super) struct Named {
    by_namespace: BTreeMap<String, Names>,
    /// Each address with the namespaces that name it.
    by_address: BTreeSet<(IpAddr, String)>,
    /// The labels of the namespaces.
    labels: BTreeMap<String, Labels>,
}

/// What the users of one namespace name.
#[derive(Debug, Clone, Default)]
struct Names {
    addresses: BTreeSet<IpAddr>,
    /// Each with the roles that objects give it.
    roles: BTreeSet<(IpAddr, Role)>,
    withheld: BTreeSet<IpAddr>,
}

impl Names {
    /// The addresses in a range.
    fn within(&self, range: &IpRange) -> impl Iterator<Item = IpAddr> {
        let inside = self.addresses.range(range.first()..=range.last());
        inside.copied()
    }

    /// The roles of an address, in their order.
    fn roles_of(&self, ip: IpAddr) -> impl Iterator<Item = &Role> {
        let lowest = Role::Special(SpecialUse::Unspecified);
        let all = self.roles.range((ip, lowest)..);
        all.take_while(move |(other, _)| *other == ip)
            .map(|(_, role)| role)
    }
}

impl Named {
    /// Adds a role of an address; returns false for a role without a namespace.
    pub(super) fn insert(&mut self, ip: IpAddr, role: &Role) -> bool {
        let Some(namespace) = role.namespace() else {
            return false;
        };
        let names = self.by_namespace.entry(namespace.to_owned()).or_default();
        names.roles.insert((ip, role.clone()));
        names.addresses.insert(ip);
        self.by_address.insert((ip, namespace.to_owned()));
        true
    }

    /// Removes a role of an address; returns false for a role without a namespace.
    pub(super) fn remove(&mut self, ip: IpAddr, role: &Role) -> bool {
        let Some(namespace) = role.namespace() else {
            return false;
        };
        if let Some(names) = self.by_namespace.get_mut(namespace) {
            names.roles.remove(&(ip, role.clone()));
            if names.roles_of(ip).next().is_none() {
                names.addresses.remove(&ip);
                self.by_address.remove(&(ip, namespace.to_owned()));
            }
        }
        true
    }

    /// Whether any user names an address.
    pub(super) fn contains(&self, ip: IpAddr) -> bool {
        self.naming(ip).next().is_some()
    }

    /// The role for which an address is withheld. A role that comes from the Service `key` itself does
    /// not count.
    pub(super) fn role(&self, ip: IpAddr, key: Option<&ObjectKey>) -> Option<&Role> {
        let other = |role: &&Role| key.is_none_or(|key| !role.is_of(key));
        let naming = self.naming(ip);
        let withholding = naming.filter(|names| names.withheld.contains(&ip));
        withholding
            .filter_map(|names| names.roles_of(ip).find(other))
            .min()
    }

    /// The addresses in a range that are withheld.
    pub(super) fn withheld_in(&self, range: &IpRange) -> BTreeSet<IpAddr> {
        let all = self.by_namespace.values();
        let inside = all.flat_map(|names| names.withheld.range(range.first()..=range.last()));
        inside.copied().collect()
    }

    /// The namespaces that name this address, each with all addresses that it names.
    fn naming(&self, ip: IpAddr) -> impl Iterator<Item = &Names> {
        let all = self.by_address.range((ip, String::new())..);
        all.take_while(move |(other, _)| *other == ip)
            .filter_map(|(_, namespace)| self.by_namespace.get(namespace))
    }
}

impl Allocator {
    /// Records a namespace's labels, which the pools' selectors match; `None` for a deleted namespace.
    pub fn label_namespace(&mut self, namespace: &str, labels: Option<&Labels>) {
        let all = &mut self.reserved.named.labels;
        match labels {
            Some(labels) => all.insert(namespace.to_owned(), labels.clone()),
            None => all.remove(namespace),
        };
        self.update_named(namespace);
    }

    /// Withholds of each pool the first addresses that a namespace names, as many as it might still
    /// be assigned. To be called when it names others, has more or fewer, or has other labels.
    pub(super) fn update_named(&mut self, namespace: &str) {
        let named = &self.reserved.named;
        let Some(names) = named.by_namespace.get(namespace) else {
            return;
        };
        let withheld = self.withheld_for(namespace, names);
        let changed = names.withheld.symmetric_difference(&withheld);
        let changed: Vec<IpAddr> = changed.copied().collect();
        let is_gone = names.addresses.is_empty();
        let all = &mut self.reserved.named.by_namespace;
        if is_gone {
            all.remove(namespace);
        } else if let Some(names) = all.get_mut(namespace) {
            names.withheld = withheld;
        }
        for ip in changed {
            self.reserved.changed = true;
            self.update_free(ip);
        }
    }

    /// The first addresses of each pool that a namespace names.
    fn withheld_for(&self, namespace: &str, names: &Names) -> BTreeSet<IpAddr> {
        let unlabelled = Labels::new();
        let labels = self.reserved.named.labels.get(namespace);
        let labels = labels.unwrap_or(&unlabelled);
        let mut withheld = BTreeSet::new();
        for pool in &self.pools {
            let allocation = pool.config.service_allocation.as_ref();
            if allocation.is_some_and(|its| !its.admits_namespace(namespace, labels)) {
                continue;
            }
            for family in [Family::V4, Family::V6] {
                let ranges = pool.config.ranges.iter();
                let ranges = ranges.filter(|range| range.family() == family);
                let named = ranges.flat_map(|range| names.within(range));
                // An address that the namespace already has does not count again.
                let others = named.filter(|ip| !self.assignments.in_namespace(namespace, *ip));
                let most = pool.room(namespace, family).unwrap_or(MOST);
                withheld.extend(others.take(most as usize));
            }
        }
        withheld
    }

    /// Updates the named addresses of all namespaces after a change of the pools.
    pub(super) fn update_all_named(&mut self) {
        let named = &self.reserved.named;
        let namespaces: Vec<String> = named.by_namespace.keys().cloned().collect();
        let addresses: BTreeSet<IpAddr> = named.by_address.iter().map(|(ip, _)| *ip).collect();
        for namespace in namespaces {
            self.update_named(&namespace);
        }
        for ip in addresses {
            self.update_free(ip);
        }
    }

    /// The namespaces that name more addresses of a pool than are withheld.
    #[must_use]
    pub fn exceeding(&self, pool: usize) -> Vec<&str> {
        let ranges = &self.pools[pool].config.ranges;
        let all = self.reserved.named.by_namespace.iter();
        let exceeding = all.filter(|(namespace, names)| {
            let named = ranges.iter().flat_map(|range| names.within(range));
            let mut others = named.filter(|ip| !self.assignments.in_namespace(namespace, *ip));
            others.any(|ip| self.reserved.role(ip, None).is_none())
        });
        exceeding.map(|(namespace, _)| namespace.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use ferrolb_core::range::Family::V4;
    use ferrolb_core::range::IpRange;

    use crate::allocator::{Allocator, Reservation, Role, Source};
    use crate::service::Claimant;
    use crate::tests::{allocator, config, ip, key};

    const LAN: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.8]}]";

    /// A Service with these external IPs, by their last numbers.
    fn naming(service: &str, numbers: &[u8]) -> (Source, Vec<Reservation>) {
        let role = Role::ExternalIp(key(service));
        let ips = numbers.iter().map(|last| IpAddr::from([10, 0, 0, *last]));
        let all = ips.map(|ip| (IpRange::single(ip), role.clone()));
        (Source::Service(key(service)), all.collect())
    }

    /// What Services of other namespaces are assigned until nothing is left.
    fn others(allocator: &Allocator) -> Vec<u8> {
        let mut allocator = allocator.clone();
        let next = |number: u32| {
            let key = key(&format!("n{number}/web"));
            let claimant = Claimant {
                key: &key,
                terms: None,
            };
            let given = allocator.allocate(claimant, 0, &[V4]).ok()?;
            given.iter().find_map(|ip| match ip {
                IpAddr::V4(ip) => Some(ip.octets()[3]),
                IpAddr::V6(_) => None,
            })
        };
        (0..).map_while(next).collect()
    }

    #[test]
    fn the_first_addresses_that_a_namespace_names_are_withheld_and_the_others_assigned_last() {
        let services = [
            naming("shop/a", &[5, 6]),
            naming("shop/b", &[7, 4, 3, 2, 1]),
        ];
        let reversed = services.iter().rev().cloned().collect::<Vec<_>>();
        for services in [services.to_vec(), reversed] {
            let mut allocator = allocator(LAN);
            for service in services {
                allocator.reserve([service]);
            }
            assert_eq!(others(&allocator), [8, 5, 6, 7]);
            assert_eq!(allocator.exceeding(0), ["shop"]);
            allocator.reconfigure(&config(LAN));
            assert_eq!(others(&allocator), [8, 5, 6, 7]);
            allocator.reserve([naming("shop/b", &[1])]);
            assert_eq!(others(&allocator), [2, 3, 4, 7, 8]);
            assert_eq!(allocator.exceeding(0), [""; 0]);
        }
    }

    #[test]
    fn what_a_namespace_names_and_what_it_has_are_together_no_more_than_its_quota() {
        let pool = "[{name: lan, addresses: [10.0.0.1-10.0.0.5], serviceAllocation: {maxPerNamespace: 2}}]";
        let mut allocator = allocator(pool);
        let key = key("shop/web");
        let claimant = Claimant {
            key: &key,
            terms: None,
        };
        allocator.reserve([naming("shop/a", &[1, 2, 3])]);
        assert_eq!(others(&allocator), [4, 5, 3]);
        allocator.claim(claimant, ip("10.0.0.5")).unwrap();
        assert_eq!(others(&allocator), [4, 2, 3]);
        allocator.retain(&key, &[]);
        assert_eq!(others(&allocator), [4, 5, 3]);
    }

    #[test]
    fn of_a_pool_for_others_nothing_is_withheld() {
        let pool = "[{name: lan, addresses: [10.0.0.1-10.0.0.3], serviceAllocation: {namespaceSelectors: [{matchLabels: {team: a}}]}}]";
        let mut allocator = allocator(pool);
        allocator.reserve([naming("shop/a", &[1, 2])]);
        assert_eq!(others(&allocator), [3, 1, 2]);
        let labels = [("team".to_owned(), "a".to_owned())].into();
        allocator.label_namespace("shop", Some(&labels));
        assert_eq!(others(&allocator), [3]);
        allocator.label_namespace("shop", None);
        assert_eq!(others(&allocator), [3, 1, 2]);
    }
}
