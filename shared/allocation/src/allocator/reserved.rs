//! Addresses that already have another role: no Service may get one, whatever the
//! pools contain. Pure.
//!
//! The roles come from the standards, from objects of the cluster (Nodes, Services,
//! ServiceCIDRs), from the configuration and from the networks that speakers report.
//! Ranges that overlap a pool are rare and handled by building the pools anew; single
//! addresses are handled one by one. `named` has those to which any user can give a role.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::config::Config;
use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::range::{Family, IpRange};
use ferrolb_core::special_use::{self, SpecialUse, special_use};
use ipnet::IpNet;

use super::named::Named;
use super::refusal::WithheldAddresses;
use super::role::Role;
use super::{Allocator, Opening};

pub type Reservation = (IpRange, Role);

/// The object that gives addresses their roles.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Node(NodeName),
    /// The networks that a speaker reports for its node.
    Networks(NodeName),
    ServiceCidr(String),
    Service(ObjectKey),
    EndpointSlice(ObjectKey),
    /// An object with addresses of the API server.
    ApiServer(&'static str),
    /// The BGP peers of the configuration.
    BgpPeers,
}

impl Source {
    /// The Service, if it is one.
    #[must_use]
    pub fn service(self) -> Option<ObjectKey> {
        match self {
            Self::Service(key) => Some(key),
            _ => None,
        }
    }

    /// The namespace in which any user can write it.
    fn namespace(&self) -> Option<&str> {
        match self {
            Self::Service(key) | Self::EndpointSlice(key) => Some(&key.namespace),
            _ => None,
        }
    }
}

/// When an address is assigned to Services that request none in particular.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Availability {
    Free,
    /// After those, because a Service released it lately.
    Recent,
    /// After those, because a Service would get it back if a change were undone.
    Remembered,
    /// After those, because a Service requests it.
    Requested,
    /// When no other is free.
    Last,
    /// To a Service that would have none, since another host uses or tests it.
    Disputed,
    Withheld,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Reserved {
    by_source: BTreeMap<Source, Vec<Reservation>>,
    addresses: BTreeMap<IpAddr, BTreeSet<(Role, Source)>>,
    /// Addresses with roles that any user can give.
    pub(super) named: Named,
    /// The reserved ranges that overlap a pool.
    ranges: Vec<Reservation>,
    /// The networks that are known.
    networks: BTreeSet<IpNet>,
    /// Whether addresses of pools have other roles than at the last
    /// [`Reserved::take_changed`], or the pools have changed.
    pub(super) changed: bool,
}

impl Reserved {
    /// The role of an address. A role that comes from the Service `key` itself does not count.
    pub(crate) fn role(&self, ip: IpAddr, key: Option<&ObjectKey>) -> Option<Role> {
        if let Some(special) = special_use(ip) {
            return Some(Role::Special(special));
        }
        let single = self.addresses.get(&ip).into_iter().flatten();
        let single = single.map(|(role, _)| role);
        let ranges = self.ranges.iter().filter(|(range, _)| range.contains(ip));
        let all = single.chain(ranges.map(|(_, role)| role));
        let other = |role: &&Role| key.is_none_or(|key| !role.is_of(key));
        all.filter(|role| self.applies(role))
            .filter(other)
            .chain(self.named.role(ip, key))
            .min()
            .cloned()
    }

    /// The sources that reserve addresses and fulfil a condition.
    pub(crate) fn sources_where(&self, condition: impl Fn(&Source) -> bool) -> Vec<Source> {
        let sources = self.by_source.keys();
        sources
            .filter(|source| condition(source))
            .cloned()
            .collect()
    }

    /// Whether pools contain other addresses with a role than at the last call.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// An assumption ends once the node's network is known.
    fn applies(&self, role: &Role) -> bool {
        match role {
            Role::AssumedBroadcast(node) => !self.networks.iter().any(|net| net.contains(node)),
            _ => true,
        }
    }

    /// Reservations of ranges that overlap a pool.
    pub(super) fn ranges(&self) -> &[Reservation] {
        &self.ranges
    }

    /// Single addresses in a range that have a role.
    pub(super) fn addresses_in(&self, range: &IpRange) -> impl Iterator<Item = (IpAddr, &Role)> {
        let inside = self.addresses.range(range.first()..=range.last());
        inside.filter_map(|(ip, roles)| {
            let mut roles = roles.iter().map(|(role, _)| role);
            Some((*ip, roles.find(|role| self.applies(role))?))
        })
    }

    /// Finds the ranges that overlap these pools; whether they differ from before.
    pub(super) fn select<'a>(&mut self, pools: impl Iterator<Item = &'a IpRange>) -> bool {
        let pools: Vec<&IpRange> = pools.collect();
        let special = special_use::ranges().map(|(range, special)| (range, Role::Special(special)));
        let of_objects = self.by_source.values().flatten().cloned();
        let of_objects = of_objects.filter(|(range, _)| range.as_single().is_none());
        let all = special.into_iter().chain(of_objects);
        let ranges = all.filter(|(range, role)| {
            pools.iter().any(|pool| pool.overlaps(range))
                && !(matches!(role, Role::PodRange(_)) && self.has_node(range))
        });
        let ranges: Vec<_> = ranges.collect();
        let changed = ranges != self.ranges;
        self.ranges = ranges;
        self.changed |= changed;
        changed
    }

    /// Whether a node has an address in this range. Such a range has no pods: a network plugin with its
    /// own ranges leaves the Nodes' ranges unused.
    fn has_node(&self, range: &IpRange) -> bool {
        self.addresses_in(range)
            .any(|(_, role)| matches!(role, Role::Node(_)))
    }

    /// Replaces what a source reserves; the single addresses concerned, and whether a
    /// range is.
    fn set(&mut self, source: &Source, reservations: Vec<Reservation>) -> (BTreeSet<IpAddr>, bool) {
        let known = self.by_source.get(source).into_iter().flatten();
        if known.eq(&reservations) {
            return (BTreeSet::new(), false);
        }
        let before = if reservations.is_empty() {
            self.by_source.remove(source)
        } else {
            self.by_source.insert(source.clone(), reservations.clone())
        };
        let before = before.unwrap_or_default();
        let mut addresses = BTreeSet::new();
        let mut has_range = false;
        for (range, role) in before {
            let Some(ip) = range.as_single() else {
                has_range = true;
                continue;
            };
            addresses.insert(ip);
            if self.named.remove(ip, &role) {
                continue;
            }
            if let Some(roles) = self.addresses.get_mut(&ip) {
                roles.remove(&(role, source.clone()));
                if roles.is_empty() {
                    self.addresses.remove(&ip);
                }
            }
        }
        for (range, role) in reservations {
            let Some(ip) = range.as_single() else {
                has_range = true;
                continue;
            };
            addresses.insert(ip);
            if self.named.insert(ip, &role) {
                continue;
            }
            let roles = self.addresses.entry(ip).or_default();
            roles.insert((role, source.clone()));
        }
        if matches!(source, Source::Networks(_)) {
            addresses.extend(self.update_networks());
        }
        (addresses, has_range)
    }

    /// Collects the known networks; the addresses of which less is assumed now, or more.
    fn update_networks(&mut self) -> Vec<IpAddr> {
        let network = |(_, role): &Reservation| match role {
            Role::Broadcast(net) => Some(*net),
            _ => None,
        };
        let networks = self.by_source.values().flatten().filter_map(network);
        let networks = networks.collect();
        if self.networks == networks {
            return Vec::new();
        }
        self.networks = networks;
        let assumed = |(role, _): &(Role, Source)| matches!(role, Role::AssumedBroadcast(_));
        let all = self.addresses.iter();
        let all = all.filter(|(_, roles)| roles.iter().any(assumed));
        all.map(|(ip, _)| *ip).collect()
    }
}

impl Allocator {
    /// Each source reserves these addresses from now on, and no others. Returns the
    /// Services that have an address concerned.
    pub fn reserve(
        &mut self,
        changes: impl IntoIterator<Item = (Source, Vec<Reservation>)>,
    ) -> BTreeSet<ObjectKey> {
        let mut addresses = BTreeSet::new();
        let mut has_range = false;
        for (source, reservations) in changes {
            let (changed, with_range) = self.reserved.set(&source, reservations);
            if let Some(namespace) = source.namespace().filter(|_| !changed.is_empty()) {
                self.update_named(namespace);
            }
            addresses.extend(changed);
            has_range |= with_range;
        }
        let mut assignees = BTreeSet::new();
        for ip in addresses {
            self.reserved.changed |= self.pool_of(ip).is_some();
            self.update_free(ip);
            assignees.extend(self.assignments.of(ip).map(|(key, _)| key.clone()));
        }
        let pools = self.pools.iter().flat_map(|pool| &pool.config.ranges);
        if has_range && self.reserved.select(pools) {
            let pools = self.pools.iter().map(|pool| pool.config.clone()).collect();
            self.reconfigure(&Config {
                pools,
                ..Config::default()
            });
            for (_, keys) in self.assignments.iter() {
                assignees.extend(keys.cloned());
            }
            let families = [Family::V4, Family::V6];
            let free = self.pools.iter().flat_map(|pool| {
                let name = &pool.config.name;
                families.map(|family| Opening::Free(name.clone(), family))
            });
            self.openings.extend(free);
        }
        assignees
    }

    /// Adjusts whether an address is free, after a reservation began or ended.
    pub(super) fn update_free(&mut self, ip: IpAddr) {
        let Some(pool) = self.pool_of(ip) else {
            return;
        };
        self.revision += 1;
        let availability = self.availability(ip);
        if !self.assignments.is_assigned(ip) {
            self.pools[pool].set(ip, availability);
        }
        if availability != Availability::Withheld {
            let name = self.pools[pool].config.name.clone();
            self.openings.insert(Opening::Free(name, Family::of(ip)));
            self.openings.insert(Opening::Address(ip));
        }
    }

    /// Whether Services that request no address in particular are not assigned this one, unless they
    /// would have none.
    pub(super) fn is_withheld(&self, ip: IpAddr) -> bool {
        self.quarantine.contains_key(&ip) || self.has_role(ip)
    }

    /// Whether an address has another role. Only a present assignee may keep such an address.
    pub(super) fn has_role(&self, ip: IpAddr) -> bool {
        self.reserved.role(ip, None).is_some()
    }

    /// When an address is assigned to Services that request none in particular.
    pub(super) fn availability(&self, ip: IpAddr) -> Availability {
        if self.has_role(ip) {
            Availability::Withheld
        } else if self.quarantine.contains_key(&ip) {
            Availability::Disputed
        } else if self.reserved.named.contains(ip) {
            Availability::Last
        } else if self.requests.contains(ip) {
            Availability::Requested
        } else if self.remembered.contains(ip) {
            Availability::Remembered
        } else if self.former.contains(ip) {
            Availability::Recent
        } else {
            Availability::Free
        }
    }

    /// Whether the administrator offers a node's address to Services, by a range that has only such
    /// addresses. A wider range covers nodes by accident, and a tenant could take the nodes' ports.
    #[must_use]
    pub fn offers(&self, ip: IpAddr) -> bool {
        let mut ranges = self
            .pool_of(ip)
            .into_iter()
            .flat_map(|pool| &self.pool(pool).ranges);
        ranges
            .find(|range| range.contains(ip))
            .is_some_and(|range| {
                let answered = self
                    .reserved
                    .addresses_in(range)
                    .filter(|(_, role)| role.is_answered());
                answered.count() as u128 == range.size()
            })
    }

    /// The first few addresses of a pool that have another role and no assignee.
    #[must_use]
    pub fn reserved_in(&self, pool: usize) -> Vec<WithheldAddresses> {
        let ranges = self.pools[pool].config.ranges.iter();
        let all = ranges.flat_map(|range| self.reserved_within(range));
        all.take(WithheldAddresses::NAMED + 1).collect()
    }

    fn reserved_within<'a>(
        &'a self,
        range: &'a IpRange,
    ) -> impl Iterator<Item = WithheldAddresses> {
        let reserved = &self.reserved;
        let ranges = reserved.ranges().iter();
        let ranges = ranges.filter_map(|(other, role)| Some((other.intersection(range)?, role)));
        let ranges = ranges.map(|(range, role)| WithheldAddresses::new(range, role));
        let ends = BTreeSet::from([range.first(), range.last()]).into_iter();
        let anycast = ends.filter_map(|ip| match special_use(ip)? {
            special @ (SpecialUse::SubnetRouter | SpecialUse::SubnetAnycast) => {
                Some(WithheldAddresses::new(IpRange::single(ip), &special))
            }
            _ => None,
        });
        let in_range = |ip| {
            reserved
                .ranges()
                .iter()
                .any(|(range, _)| range.contains(ip))
        };
        let single = reserved.addresses_in(range);
        let single =
            single.filter(move |(ip, _)| !self.assignments.is_assigned(*ip) && !in_range(*ip));
        let single = single.map(|(ip, role)| WithheldAddresses::new(IpRange::single(ip), role));
        let named = reserved.named.withheld_in(range).into_iter();
        let named = named.filter(move |ip| !self.assignments.is_assigned(*ip));
        let named = named.filter_map(move |ip| {
            let role = reserved.role(ip, None)?;
            let is_new = role.namespace().is_some();
            is_new.then(|| WithheldAddresses::new(IpRange::single(ip), &role))
        });
        ranges.chain(anycast).chain(single).chain(named)
    }
}
