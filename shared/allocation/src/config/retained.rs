//! Pools and advertisements whose objects were deleted a moment ago. They stay in force
//! for a retention time: tools that replace an object delete it first, and Services that lost
//! their addresses meanwhile would get others afterwards. Pure.
//!
//! A pool that was deleted together with its CRD, as by `helm uninstall metallb`, is an orphan: it
//! stays until the sources have its name or its addresses again. The API server deletes the objects
//! first and the CRD last, and two watches report that in any order. The accepted configuration
//! records the uid of the CRD, so a new leader also notices a CRD that was replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ferrolb_core::config::{Config, IMPLIED_ADVERTISEMENT, Kind, L2Advertisement, Pool};
use ferrolb_core::range::IpRange;

use super::accepted::Accepted;
use super::objects::Objects;
use super::{ConfigObject, Crd};

/// How long a deleted object stays in force.
pub(super) const RETENTION_TIME: Duration = Duration::from_secs(30);

const POOL: Kind = Kind::IpAddressPool;
const ADVERTISEMENT: Kind = Kind::L2Advertisement;

// Words in the annotation that names the sources of the accepted configuration.
const CRD: &str = "CustomResourceDefinition";
const DELETED: &str = "deleted";
const ORPHANED: &str = "orphaned";

/// How long a deleted object stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stay {
    Until(Duration),
    /// A pool without its CRD, or an advertisement that such a pool needs.
    Orphaned,
}

/// Objects that were deleted and are still in force.
#[derive(Debug, Default)]
pub(super) struct Retained {
    objects: BTreeMap<(Kind, String), Stay>,
    /// The deleted pools that had `autoAssign`, which an orphan keeps.
    automatic: BTreeSet<String>,
    /// The CRD as last watched.
    crd: Option<Crd>,
    /// The CRD that the previous leader recorded, until it is compared with `crd`.
    recorded_crd: Option<Crd>,
    /// The uids of the pools that still existed when the CRD vanished.
    doomed: BTreeSet<String>,
}

impl Retained {
    pub(super) fn deleted(&mut self, deleted: ConfigObject, now: Duration) {
        let is_doomed = self.doomed.remove(&deleted.uid);
        let stay = if is_doomed || self.crd == Some(Crd::Gone) {
            Stay::Orphaned
        } else {
            Stay::Until(now + RETENTION_TIME)
        };
        if let kind @ (POOL | ADVERTISEMENT) = deleted.object.kind {
            self.objects.insert((kind, deleted.object.name), stay);
        }
    }

    /// Notes the objects that were deleted before this process led, perhaps only a moment before.
    pub(super) fn adopt(&mut self, accepted: &Accepted, objects: &Objects, now: Duration) {
        for kind in [POOL, ADVERTISEMENT] {
            let sources = accepted.sources(kind.name());
            for (name, version) in sources.filter(|(name, _)| objects.get(kind, name).is_none()) {
                let stay = match version {
                    ORPHANED => Stay::Orphaned,
                    _ => Stay::Until(now + RETENTION_TIME),
                };
                self.objects.insert((kind, name.to_owned()), stay);
            }
        }
        self.recorded_crd = accepted.sources(CRD).next().map(|(_, uid)| match uid {
            DELETED => Crd::Gone,
            uid => Crd::Installed(uid.to_owned()),
        });
        self.compare_crds();
    }

    /// Notes the state of the CRD; whether the state is new.
    pub(super) fn crd_changed(&mut self, crd: Crd, objects: &Objects) -> bool {
        if self.crd.as_ref() == Some(&crd) {
            return false;
        }
        if crd == Crd::Gone || matches!(self.crd, Some(Crd::Installed(_))) {
            self.doomed = objects.pools().map(|pool| pool.uid.clone()).collect();
            self.orphan_all();
        }
        self.crd = Some(crd);
        self.compare_crds();
        true
    }

    /// Makes orphans of the deleted objects if the CRD is gone, or is not the recorded CRD.
    fn compare_crds(&mut self) {
        let Some(crd) = &self.crd else {
            return;
        };
        let is_replaced = self.recorded_crd.take().is_some_and(|old| old != *crd);
        if is_replaced || *crd == Crd::Gone {
            self.orphan_all();
        }
    }

    fn orphan_all(&mut self) {
        self.objects
            .values_mut()
            .for_each(|stay| *stay = Stay::Orphaned);
    }

    /// Forgets the objects whose retention time is over; whether there was any.
    pub(super) fn end_due(&mut self, now: Duration) -> bool {
        let before = self.objects.len();
        self.objects
            .retain(|_, stay| !matches!(stay, Stay::Until(end) if *end <= now));
        self.objects.len() < before
    }

    /// When the next retention time ends.
    pub(super) fn next_timeout(&self) -> Option<Duration> {
        let ends = self.objects.values().filter_map(|stay| match stay {
            Stay::Until(end) => Some(*end),
            Stay::Orphaned => None,
        });
        ends.min()
    }

    /// The names of the orphaned pools.
    pub(super) fn orphans(&self) -> Vec<&str> {
        let all = self.objects.iter();
        let orphans = all.filter(|((kind, _), stay)| *kind == POOL && **stay == Stay::Orphaned);
        orphans.map(|((_, name), _)| &**name).collect()
    }

    /// What [`Retained::adopt`] needs, as parts of the annotation.
    pub(super) fn record(&self, objects: &Objects) -> Vec<String> {
        let crd = self.crd.as_ref().or(self.recorded_crd.as_ref());
        let crd = crd.filter(|_| !objects.are_empty() || !self.objects.is_empty());
        let crd = crd.map(|crd| match crd {
            Crd::Installed(uid) => format!("{CRD}/{}@{uid}", POOL.plural()),
            Crd::Gone => format!("{CRD}/{}@{DELETED}", POOL.plural()),
        });
        let deleted = self.objects.iter().map(|((kind, name), stay)| match stay {
            Stay::Until(_) => format!("{kind}/{name}@{DELETED}"),
            Stay::Orphaned => format!("{kind}/{name}@{ORPHANED}"),
        });
        crd.into_iter().chain(deleted).collect()
    }

    /// Adds to a new configuration what was deleted and is in force. During the retention time a pool
    /// serves only Services that have or request its addresses. What a new pool contains is no
    /// longer part of a deleted pool.
    pub(super) fn add(&mut self, config: &mut Config, in_force: &Config, now: Duration) {
        let mut stays = std::mem::take(&mut self.objects);
        let automatic = std::mem::take(&mut self.automatic);
        let mut pools = Vec::new();
        let mut orphans = Vec::new();
        let mut ads = Vec::new();
        for pool in &in_force.pools {
            let Some((key, stay)) = stays.remove_entry(&(POOL, pool.name.clone())) else {
                continue;
            };
            let is_back = config.pools.iter().any(|new| new.name == pool.name);
            let Some(mut rest) = remaining(pool, config).filter(|_| !is_back) else {
                continue;
            };
            if pool.auto_assign || automatic.contains(&pool.name) {
                self.automatic.insert(pool.name.clone());
                rest.auto_assign = stay == Stay::Orphaned;
            }
            orphans.extend((stay == Stay::Orphaned).then_some(pool));
            pools.push(rest);
            self.objects.insert(key, stay);
        }
        for ad in &in_force.l2_advertisements {
            let key = (ADVERTISEMENT, ad.name.clone());
            let stay = match stays.remove(&key) {
                None => continue,
                _ if config
                    .l2_advertisements
                    .iter()
                    .any(|new| new.name == ad.name) =>
                {
                    continue;
                }
                _ if orphans.iter().any(|pool| ad.pools.selects(pool)) => Stay::Orphaned,
                Some(Stay::Orphaned) => Stay::Until(now + RETENTION_TIME),
                Some(stay) => stay,
            };
            let rest = match stay {
                Stay::Until(_) => still_served(ad, config, in_force, &pools),
                Stay::Orphaned => Some(ad.clone()),
            };
            self.objects.extend(rest.is_some().then_some((key, stay)));
            ads.extend(rest);
        }
        config.l2_advertisements.extend(ads);
        config.pools.extend(pools);
    }
}

/// What is left of a deleted advertisement: it selects only pools that it selected before. An
/// advertisement with a new name takes such pools over, so that its selectors apply at once.
fn still_served(
    deleted: &L2Advertisement,
    config: &Config,
    in_force: &Config,
    deleted_pools: &[Pool],
) -> Option<L2Advertisement> {
    let is_known = |name: &str| {
        name == IMPLIED_ADVERTISEMENT
            || in_force
                .l2_advertisements
                .iter()
                .any(|old| old.name == name)
    };
    let added = config
        .l2_advertisements
        .iter()
        .filter(|ad| !is_known(&ad.name));
    let was_served = |pool: &Pool| {
        let mut before = in_force.pools.iter();
        before.any(|old| old.name == pool.name && deleted.pools.selects(old))
    };
    let (dropped, others): (Vec<_>, Vec<_>) = config
        .pools
        .iter()
        .chain(deleted_pools)
        .filter(|pool| deleted.pools.selects(pool))
        .partition(|pool| !was_served(pool) || added.clone().any(|ad| ad.pools.selects(pool)));
    let mut rest = deleted.clone();
    if !dropped.is_empty() {
        others.first()?;
        rest.pools.names = others.iter().map(|pool| pool.name.clone()).collect();
        rest.pools.selectors.clear();
    }
    Some(rest)
}

/// What is left of a deleted pool beside the pools of a configuration.
fn remaining(pool: &Pool, config: &Config) -> Option<Pool> {
    let taken = config.pools.iter().flat_map(|pool| &pool.ranges);
    let ranges = taken.fold(pool.ranges.clone(), |ranges: Vec<IpRange>, taken| {
        let rest = ranges.iter().flat_map(|range| range.without(taken));
        rest.collect()
    });
    let pool = Pool {
        ranges,
        auto_assign: false,
        ..pool.clone()
    };
    (!pool.ranges.is_empty()).then_some(pool)
}
