//! Tracks which Service has which address, and which addresses are free. Pure: the same calls in the
//! same order always give the same results. Finding, taking and releasing an address is logarithmic in
//! the number of assigned addresses, whatever the size of the pools.
//!
//! The module `decide` chooses what a Service needs.

mod assignments;
mod former;
mod groups;
mod guests;
mod index;
mod intervals;
mod named;
mod pool;
mod quarantine;
mod refusal;
mod renumbering;
mod requests;
mod reserved;
mod role;
mod sharing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::config::{Config, Pool};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;

use crate::service::Claimant;
use assignments::Assignments;
use former::Former;
use groups::Groups;
use index::Index;
use pool::PoolState;
use requests::Requests;
use reserved::{Availability, Reserved};

pub use pool::Usage;
pub use refusal::{ClaimRefusal, Conflict, Opening, PoolRefusal, WithheldAddresses};
pub use reserved::{Reservation, Source};
pub use role::Role;
pub use sharing::may_share;

/// The pools and the assignees of their addresses.
#[derive(Debug, Clone, Default)]
pub struct Allocator {
    pools: Vec<PoolState>,
    index: Index,
    assignments: Assignments,
    former: Former,
    pub(crate) groups: Groups,
    pub(crate) requests: Requests,
    remembered: Requests,
    /// The pools before the last change of the configuration.
    previous: Vec<Pool>,
    /// Addresses that another host uses or tests, with that host.
    quarantine: BTreeMap<IpAddr, ForeignHost>,
    /// Addresses that have another role.
    pub(crate) reserved: Reserved,
    /// Counts the changes of how full the pools are.
    revision: u64,
    openings: BTreeSet<Opening>,
}

impl Allocator {
    /// All addresses of a configuration; all are free that a Service may have.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        let mut allocator = Self::default();
        allocator.reconfigure(config);
        allocator
    }

    /// Changes the pools. Every address that a pool still contains stays with its
    /// holders; the others are released.
    pub fn reconfigure(&mut self, config: &Config) {
        let mut before = std::mem::take(self);
        let mut reserved = std::mem::take(&mut before.reserved);
        reserved.select(config.pools.iter().flat_map(|pool| &pool.ranges));
        reserved.changed = true;
        let pools = config.pools.iter();
        self.pools = pools.map(|pool| PoolState::new(pool, &reserved)).collect();
        self.index = Index::new(config);
        self.reserved = reserved;
        self.openings = before.openings;
        self.former = before.former;
        self.requests = before.requests;
        self.remembered = before.remembered;
        self.previous = before.pools.into_iter().map(|pool| pool.config).collect();
        self.revision = before.revision + 1;
        for (ip, host) in before.quarantine {
            self.quarantine(ip, host);
        }
        for (ip, claimant) in before.assignments.claims() {
            if self
                .pool_of(ip)
                .is_some_and(|pool| !self.pools[pool].avoids(ip))
            {
                self.assign(claimant, ip);
                let is_guest = before.assignments.is_guest(claimant.key, ip);
                self.assignments.set_guest(claimant.key, ip, is_guest);
            }
        }
        self.update_all_named();
        for ip in [
            self.former.addresses(),
            self.requests.addresses(),
            self.remembered.addresses(),
        ]
        .concat()
        {
            self.update_free(ip);
        }
    }

    /// Whether a Service may have a certain address besides the Services that have it
    /// already; nothing changes. That the address has another role is for the caller to
    /// consider, see [`Role`].
    ///
    /// # Errors
    /// When no pool contains the address, or another Service has it.
    pub fn check(&self, claimant: Claimant<'_>, ip: IpAddr) -> Result<(), ClaimRefusal> {
        let pool = self.pool_of(ip).ok_or(ClaimRefusal::Uncovered(ip))?;
        let pool = &self.pools[pool];
        if pool.avoids(ip) {
            let pool = pool.config.name.clone();
            return Err(ClaimRefusal::Avoided { ip, pool });
        }
        match self.obstacles(claimant, ip).next() {
            None => Ok(()),
            Some((assignee, conflict)) => Err(ClaimRefusal::InUse {
                ip,
                assignee: assignee.clone(),
                conflict,
            }),
        }
    }

    /// Gives a Service a certain address, on its present terms.
    ///
    /// # Errors
    /// As [`Allocator::check`]; nothing has changed then.
    pub fn claim(&mut self, claimant: Claimant<'_>, ip: IpAddr) -> Result<(), ClaimRefusal> {
        self.check(claimant, ip)?;
        self.assign(claimant, ip);
        self.assignments.set_guest(claimant.key, ip, false);
        Ok(())
    }

    /// Gives a Service one address of each family from the pool with this index, or
    /// none: the first that can be shared on its terms, else its former address, else the
    /// first that is free.
    ///
    /// # Errors
    /// The reason why the pool cannot provide them.
    pub fn allocate(
        &mut self,
        claimant: Claimant<'_>,
        pool: usize,
        families: &[Family],
    ) -> Result<Vec<IpAddr>, PoolRefusal> {
        if let Some(&family) = families.iter().find(|f| !self.pools[pool].has(**f)) {
            return Err(PoolRefusal::Without(family));
        }
        let choice = families
            .iter()
            .map(|family| self.first(claimant, pool, *family));
        let choice = choice.collect::<Result<Vec<_>, _>>()?;
        for &ip in &choice {
            self.assign(claimant, ip);
        }
        Ok(choice)
    }

    /// Checks an address against the quota of the Service's namespace. An address that the namespace
    /// already has does not count again.
    ///
    /// # Errors
    /// When the namespace has used up its quota.
    pub fn within_quota(
        &self,
        key: &ObjectKey,
        pool: usize,
        ip: IpAddr,
    ) -> Result<(), PoolRefusal> {
        if self.assignments.in_namespace(&key.namespace, ip) {
            return Ok(());
        }
        quota(&self.pools[pool], key, Family::of(ip))
    }

    /// Whether the namespaces can have all these addresses besides their present ones.
    #[must_use]
    pub fn within_quotas(&self, addresses: BTreeSet<(&str, IpAddr)>) -> bool {
        let mut gains = BTreeMap::new();
        addresses.into_iter().all(|(namespace, ip)| {
            let (pool, family) = (self.pool_of(ip), Family::of(ip));
            let gain = gains.entry((pool, namespace, family)).or_insert(0);
            *gain += u32::from(!self.assignments.in_namespace(namespace, ip));
            pool.is_some_and(|pool| self.pools[pool].allows(namespace, family, *gain))
        })
    }

    /// The address that [`Allocator::allocate`] would choose.
    pub(crate) fn first(
        &mut self,
        claimant: Claimant<'_>,
        pool: usize,
        family: Family,
    ) -> Result<IpAddr, PoolRefusal> {
        let quota = quota(&self.pools[pool], claimant.key, family);
        let (shared, refusal) =
            self.first_shared(claimant, pool, family, quota.is_ok(), Self::is_withheld);
        if let (Err(quota), None) = (&quota, shared) {
            return Err(quota.clone());
        }
        let former = self.former(claimant.key, pool, family);
        let free = former.or_else(|| self.pools[pool].first_free(family));
        let free = free.filter(|_| quota.is_ok());
        shared.or(free).ok_or_else(|| match refusal {
            Some(refusal) => PoolRefusal::Unshareable {
                family,
                refusal: Box::new(refusal),
            },
            None => self.exhausted(pool, family),
        })
    }

    /// Releases every address of a Service that is not in `keep`; how many.
    pub fn retain(&mut self, key: &ObjectKey, keep: &[IpAddr]) -> usize {
        let assigned_ips = self.assignments.addresses_of(key);
        let released: Vec<IpAddr> = assigned_ips.filter(|ip| !keep.contains(ip)).collect();
        for &ip in &released {
            self.former.insert(key, ip);
            self.release(key, ip);
        }
        released.len()
    }

    /// What has become available since the last call.
    pub fn take_openings(&mut self) -> BTreeSet<Opening> {
        std::mem::take(&mut self.openings)
    }

    /// Wakes the Services that wait for an address of this one, as the reason why they
    /// wait is another now.
    pub fn announce_leaving(&mut self, key: &ObjectKey) {
        let assigned_ips = self.assignments.addresses_of(key).map(Opening::Address);
        self.openings.extend(assigned_ips);
    }

    /// Whether something that has become available is still there.
    pub fn is_open(&mut self, opening: &Opening) -> bool {
        let (Opening::Free(name, family) | Opening::Quota(name, _, family)) = opening else {
            return true;
        };
        let mut pools = self.pools.iter_mut();
        let Some(pool) = pools.find(|pool| pool.config.name == *name) else {
            return false;
        };
        match opening {
            Opening::Quota(_, namespace, _) => pool.quota_reached(namespace, *family).is_none(),
            _ => pool
                .first_free(*family)
                .or(pool.first_disputed(*family))
                .is_some(),
        }
    }

    /// The addresses a Service has, ascending.
    #[must_use]
    pub fn addresses_of(&self, key: &ObjectKey) -> Vec<IpAddr> {
        self.assignments.addresses_of(key).collect()
    }

    /// Every assigned address, ascending, with the Services that have it.
    pub fn assignees(&self) -> impl Iterator<Item = (IpAddr, impl Iterator<Item = &ObjectKey>)> {
        self.assignments.iter()
    }

    /// The index of the pool that contains the address.
    #[must_use]
    pub fn pool_of(&self, ip: IpAddr) -> Option<usize> {
        self.index.pool_of(ip)
    }

    /// The configuration of the pool with this index.
    #[must_use]
    pub fn pool(&self, index: usize) -> &Pool {
        &self.pools[index].config
    }

    /// The pools, in the order of the configuration.
    pub fn pools(&self) -> impl Iterator<Item = &Pool> {
        self.pools.iter().map(|pool| &pool.config)
    }

    /// A number that is another after each change of how full the pools are.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// How full each pool is, by family.
    pub fn usage(&self) -> impl Iterator<Item = (&str, Usage)> {
        let families = |pool: &PoolState| pool.usage();
        let pools = self.pools.iter();
        pools.flat_map(move |pool| {
            families(pool)
                .into_iter()
                .map(|usage| (pool.config.name.as_str(), usage))
        })
    }

    fn assign(&mut self, claimant: Claimant<'_>, ip: IpAddr) {
        let key = claimant.key;
        let before = self.assignments.terms(key, ip);
        if before == Some(claimant.terms) {
            return;
        }
        self.revision += 1;
        if before.is_some() {
            // The terms have changed, which may help Services that share or want to.
            self.release(key, ip);
        }
        if let Some(pool) = self.index.pool_of(ip) {
            let pool = &mut self.pools[pool];
            if !self.assignments.is_assigned(ip) {
                pool.take(ip);
            }
            if !self.assignments.in_namespace(&key.namespace, ip) {
                pool.count(&key.namespace, Family::of(ip));
            }
        }
        self.assignments.insert(claimant, ip);
        self.groups.insert(claimant, ip);
        self.update_named(&key.namespace);
        let sharing = claimant.terms.map(|terms| Opening::Key(terms.key.clone()));
        self.openings.extend(sharing);
    }

    fn release(&mut self, key: &ObjectKey, ip: IpAddr) {
        let Some(terms) = self.assignments.remove(key, ip) else {
            return;
        };
        self.revision += 1;
        let terms = terms.as_ref();
        self.groups.remove(Claimant { key, terms }, ip);
        let sharing = terms.map(|terms| Opening::Key(terms.key.clone()));
        self.openings.extend(sharing);
        self.openings.insert(Opening::Address(ip));
        // Beside a guest, the remaining assignees can have another key.
        if let Some((_, Some(remaining))) = self.assignments.of(ip).next() {
            self.openings.insert(Opening::Key(remaining.key.clone()));
        }
        let Some(pool) = self.index.pool_of(ip) else {
            return;
        };
        let family = Family::of(ip);
        let availability = self.availability(ip);
        let pool = &mut self.pools[pool];
        let name = || pool.config.name.clone();
        let freed = !self.assignments.is_assigned(ip);
        if freed && availability != Availability::Withheld {
            self.openings.insert(Opening::Free(name(), family));
        }
        if !self.assignments.in_namespace(&key.namespace, ip) {
            let quota = Opening::Quota(name(), key.namespace.clone(), family);
            self.openings.insert(quota);
            pool.discount(&key.namespace, family);
        }
        if freed {
            pool.give_back(ip, availability);
        }
        self.update_named(&key.namespace);
    }
}

/// Whether the quota of a Service's namespace in a pool allows one more address.
fn quota(pool: &PoolState, key: &ObjectKey, family: Family) -> Result<(), PoolRefusal> {
    match pool.quota_reached(&key.namespace, family) {
        None => Ok(()),
        Some(most) => Err(PoolRefusal::Quota {
            namespace: key.namespace.clone(),
            family,
            most,
        }),
    }
}
