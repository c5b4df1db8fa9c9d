//! The free addresses of one pool. The allocator knows the assignees and the roles of the other addresses.
//! Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::config::Pool;
use ferrolb_core::range::{Family, IpRange, bits};
use ferrolb_core::special_use::{anycast, anycast_count};

use super::intervals::Intervals;
use super::reserved::{Availability, Reserved};

/// A range in which other hosts use so many addresses is assigned from its end.
const CROWDED: usize = 3;

/// How full a pool is in one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    pub family: Family,
    /// Addresses of the pool; saturates at `u128::MAX`.
    pub total: u128,
    pub used: u128,
    /// Addresses that no Service has and that are not free: in quarantine, or with another
    /// role.
    pub withheld: u128,
}

impl Usage {
    #[must_use]
    pub fn free(&self) -> u128 {
        self.total
            .saturating_sub(self.used)
            .saturating_sub(self.withheld)
    }
}

/// A pool and its free addresses.
#[derive(Debug, Clone)]
pub(super) struct PoolState {
    pub(super) config: Pool,
    blocks: Vec<Block>,
    /// How many of its addresses each namespace has, by family.
    quotas: BTreeMap<(String, Family), u32>,
}

/// The free addresses of one configured range.
#[derive(Debug, Clone)]
struct Block {
    range: IpRange,
    skipped: Skipped,
    /// May still contain numbers that are skipped.
    free: Intervals,
    /// Free as well, but assigned after all others.
    last: BTreeSet<(Availability, u128)>,
    /// Not free, and for Services that would have none.
    disputed: BTreeSet<u128>,
    /// How many are free, those skipped not counted.
    count: u128,
    used: u128,
}

/// Numbers that are never free and too many to be removed one by one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Skipped {
    Nothing,
    /// IPv4 addresses that end in .0 or .255 (`avoidBuggyIPs`).
    Buggy,
    /// The anycast addresses of IPv6 subnets.
    Anycast,
}

impl Skipped {
    fn has(self, number: u128) -> bool {
        match self {
            Self::Nothing => false,
            Self::Buggy => is_buggy(number),
            Self::Anycast => anycast(number).is_some(),
        }
    }

    /// How many numbers of a range are skipped.
    fn count(self, range: &IpRange) -> u128 {
        match self {
            Self::Nothing => 0,
            Self::Buggy => {
                let below = |end: u128| end.div_ceil(256) + end / 256;
                below(bits(range.last()) + 1) - below(bits(range.first()))
            }
            Self::Anycast => anycast_count(range),
        }
    }
}

impl PoolState {
    /// Every address starts as free, unless the address has another role.
    pub(super) fn new(pool: &Pool, reserved: &Reserved) -> Self {
        let block = |range: &IpRange| Block::new(*range, pool.avoid_buggy_ips, reserved);
        Self {
            config: pool.clone(),
            blocks: pool.ranges.iter().map(block).collect(),
            quotas: BTreeMap::new(),
        }
    }

    /// The position of an address in the order of allocation.
    pub(super) fn place(&self, ip: IpAddr) -> Option<(usize, IpAddr)> {
        let block = self.blocks.iter().position(|b| b.range.contains(ip))?;
        Some((block, ip))
    }

    /// The most addresses of a family that one namespace may have, if it has
    /// that many already.
    pub(super) fn quota_reached(&self, namespace: &str, family: Family) -> Option<u32> {
        let most = self.quota()?;
        (self.room(namespace, family) == Some(0)).then_some(most)
    }

    /// How many more addresses of a family a namespace may have; `None` without a quota.
    pub(super) fn room(&self, namespace: &str, family: Family) -> Option<u32> {
        let most = self.quota()?;
        let used = self.quotas.get(&(namespace.to_owned(), family));
        Some(most.saturating_sub(used.copied().unwrap_or_default()))
    }

    /// Whether a namespace is within its quota with so many more addresses.
    pub(super) fn allows(&self, namespace: &str, family: Family, more: u32) -> bool {
        let used = self.quotas.get(&(namespace.to_owned(), family));
        self.quota()
            .is_none_or(|most| used.copied().unwrap_or_default() + more <= most)
    }

    /// `maxPerNamespace`
    fn quota(&self) -> Option<u32> {
        let allocation = self.config.service_allocation.as_ref()?;
        Some(allocation.max_per_namespace?.get())
    }

    /// Counts an address that a namespace did not have before.
    pub(super) fn count(&mut self, namespace: &str, family: Family) {
        let place = (namespace.to_owned(), family);
        *self.quotas.entry(place).or_default() += 1;
    }

    /// Counts an address that a namespace no longer has.
    pub(super) fn discount(&mut self, namespace: &str, family: Family) {
        let place = (namespace.to_owned(), family);
        if let Some(used) = self.quotas.get_mut(&place) {
            *used = used.saturating_sub(1);
            if *used == 0 {
                self.quotas.remove(&place);
            }
        }
    }

    /// Whether `avoidBuggyIPs` excludes the address.
    pub(super) fn avoids(&self, ip: IpAddr) -> bool {
        self.config.avoid_buggy_ips && Family::of(ip) == Family::V4 && is_buggy(bits(ip))
    }

    /// Whether it has any range of the family, full or not.
    pub(super) fn has(&self, family: Family) -> bool {
        self.blocks
            .iter()
            .any(|block| block.range.family() == family)
    }

    /// The first free address of the family: ranges in the order written,
    /// addresses ascending.
    pub(super) fn first_free(&mut self, family: Family) -> Option<IpAddr> {
        let blocks = self.blocks.iter_mut();
        let free = blocks
            .filter(|block| block.range.family() == family)
            .find_map(Block::next);
        let blocks = self.blocks.iter();
        let last = blocks
            .filter(|block| block.range.family() == family)
            .filter_map(|block| block.last.first().copied());
        family.address(free.or_else(|| Some(last.min_by_key(|(turn, _)| *turn)?.1))?)
    }

    /// The first address of the family that another host uses or tests, and no Service has.
    pub(super) fn first_disputed(&self, family: Family) -> Option<IpAddr> {
        let blocks = self.blocks.iter();
        let mut blocks = blocks.filter(|block| block.range.family() == family);
        family.address(blocks.find_map(|block| block.disputed.first().copied())?)
    }

    /// Takes an address that no Service has yet.
    pub(super) fn take(&mut self, ip: IpAddr) {
        if let Some(block) = self.block(ip) {
            block.set(ip, Availability::Withheld);
            block.used += 1;
        }
    }

    /// Releases a taken address.
    pub(super) fn give_back(&mut self, ip: IpAddr, availability: Availability) {
        if let Some(block) = self.block(ip) {
            block.used -= 1;
            block.set(ip, availability);
        }
    }

    /// Sets whether an address that no Service has is free or withheld.
    pub(super) fn set(&mut self, ip: IpAddr, availability: Availability) {
        if let Some(block) = self.block(ip) {
            block.set(ip, availability);
        }
    }

    /// How full it is, by family.
    pub(super) fn usage(&self) -> Vec<Usage> {
        let families = [Family::V4, Family::V6].into_iter();
        families
            .filter(|family| self.has(*family))
            .map(|family| self.usage_of(family))
            .collect()
    }

    fn usage_of(&self, family: Family) -> Usage {
        let blocks = self.blocks.iter();
        let blocks = blocks.filter(|block| block.range.family() == family);
        let empty = Usage {
            family,
            total: 0,
            used: 0,
            withheld: 0,
        };
        blocks.fold(empty, |sum, block| {
            let total = block.total();
            let withheld = total.saturating_sub(block.used).saturating_sub(block.count);
            Usage {
                family,
                total: sum.total.saturating_add(total),
                used: sum.used + block.used,
                withheld: sum.withheld.saturating_add(withheld),
            }
        })
    }

    fn block(&mut self, ip: IpAddr) -> Option<&mut Block> {
        self.blocks
            .iter_mut()
            .find(|block| block.range.contains(ip))
    }
}

impl Block {
    fn new(range: IpRange, avoid_buggy: bool, reserved: &Reserved) -> Self {
        let skipped = match range.family() {
            Family::V4 if avoid_buggy => Skipped::Buggy,
            Family::V4 => Skipped::Nothing,
            Family::V6 => Skipped::Anycast,
        };
        let mut block = Self {
            range,
            skipped,
            free: Intervals::full(bits(range.first()), bits(range.last())),
            last: BTreeSet::new(),
            disputed: BTreeSet::new(),
            count: range.size() - skipped.count(&range),
            used: 0,
        };
        for (other, _) in reserved.ranges() {
            if let Some(both) = range.intersection(other) {
                block.withhold(&both);
            }
        }
        for (ip, _) in reserved.addresses_in(&range) {
            block.set(ip, Availability::Withheld);
        }
        block
    }

    /// The number of assignable and withheld addresses, without the addresses that `avoidBuggyIPs`
    /// excludes.
    fn total(&self) -> u128 {
        match self.skipped {
            Skipped::Buggy => self.range.size() - self.skipped.count(&self.range),
            Skipped::Nothing | Skipped::Anycast => self.range.size(),
        }
    }

    /// Another cluster or a DHCP server fills a range from its start, so the end is more likely free.
    fn next(&mut self) -> Option<u128> {
        let skipped = self.skipped;
        if self.disputed.len() >= CROWDED {
            self.free.highest(|number| skipped.has(number))
        } else {
            self.free.lowest(|number| skipped.has(number))
        }
    }

    fn set(&mut self, ip: IpAddr, availability: Availability) {
        let number = bits(ip);
        if self.skipped.has(number) {
            return;
        }
        self.disputed.remove(&number);
        if availability == Availability::Disputed {
            self.disputed.insert(number);
        }
        let was_free = self.free.remove(number)
            || self.last.remove(&(Availability::Recent, number))
            || self.last.remove(&(Availability::Remembered, number))
            || self.last.remove(&(Availability::Requested, number))
            || self.last.remove(&(Availability::Last, number));
        self.count -= u128::from(was_free);
        self.count += u128::from(match availability {
            Availability::Free => self.free.insert(number),
            Availability::Recent
            | Availability::Remembered
            | Availability::Requested
            | Availability::Last => self.last.insert((availability, number)),
            Availability::Disputed | Availability::Withheld => false,
        });
    }

    fn withhold(&mut self, range: &IpRange) {
        let family = range.family();
        for (first, last) in self
            .free
            .remove_range(bits(range.first()), bits(range.last()))
        {
            let ends = family.address(first).zip(family.address(last));
            let removed = ends.and_then(|(first, last)| IpRange::new(first, last).ok());
            let count = removed.map(|removed| removed.size() - self.skipped.count(&removed));
            self.count = self.count.saturating_sub(count.unwrap_or_default());
        }
    }
}

/// Whether an IPv4 address ends in .0 or .255.
fn is_buggy(number: u128) -> bool {
    matches!(number % 256, 0 | 255)
}
