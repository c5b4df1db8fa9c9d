//! Narrows the implied advertisement, so that deleting the last advertisement exposes nothing. The accepted
//! configuration has the result, which therefore outlasts a restart. Pure.

use ferrolb_core::config::{
    Config, IMPLIED_ADVERTISEMENT, Kind, L2Advertisement, Pool, PoolSelection, Warning,
};

use super::objects::Objects;

/// Limits the implied advertisement of a new `config`, and returns a warning for each pool that stays silent.
/// `written` has the pools that the sources define now; `config` also has the deleted objects that are still in force.
pub(super) fn narrow(
    config: &mut Config,
    written: &[Pool],
    in_force: &Config,
    objects: &Objects,
) -> Vec<Warning> {
    let is_implied = |ad: &&L2Advertisement| ad.name == IMPLIED_ADVERTISEMENT;
    let before = in_force.l2_advertisements.iter().find(is_implied);
    let was_complete = before.is_some_and(|ad| ad.pools == PoolSelection::default());
    if was_complete {
        return Vec::new();
    }
    let is_object = |pool: &Pool| objects.get(Kind::IpAddressPool, &pool.name).is_some();
    let is_open = |pool: &Pool| {
        let mut former = in_force.pools.iter().filter(|old| is_same(old, pool));
        if written.contains(pool) && !is_object(pool) {
            former.all(|old| is_announced_to_all(old, in_force))
        } else {
            former.any(|old| before.is_some_and(|ad| ad.pools.selects(old)))
        }
    };
    let ads = &mut config.l2_advertisements;
    ads.retain(|ad| !is_implied(&ad));
    let unselected =
        (config.pools.iter()).filter(|pool| !ads.iter().any(|ad| ad.pools.selects(pool)));
    let (open, silent): (Vec<_>, Vec<_>) = unselected.partition(|pool| is_open(pool));
    let mut implied = L2Advertisement {
        name: IMPLIED_ADVERTISEMENT.to_owned(),
        ..L2Advertisement::default()
    };
    if open.len() < config.pools.len() {
        implied.pools.names = open.iter().map(|pool| pool.name.clone()).collect();
    }
    if !open.is_empty() || config.pools.is_empty() {
        ads.insert(0, implied);
    }
    let warning = |pool: &&Pool| Warning {
        path: if is_object(pool) {
            format!("{}/{}", Kind::IpAddressPool, pool.name)
        } else {
            "l2Advertisements".to_owned()
        },
        problem: format!(
            "pool {:?} is not announced, because the last advertisement was deleted; add an advertisement that selects the pool",
            pool.name
        ),
    };
    silent.iter().map(warning).collect()
}

/// A pool that is renamed keeps its addresses, and a pool that is renumbered keeps its name.
fn is_same(old: &Pool, new: &Pool) -> bool {
    let mut pairs =
        (old.ranges.iter()).flat_map(|old| new.ranges.iter().map(move |new| (old, new)));
    old.name == new.name
        || pairs.any(|(old, new)| old.contains(new.first()) || new.contains(old.first()))
}

/// Whether all Services of a pool are announced on layer 2.
fn is_announced_to_all(pool: &Pool, config: &Config) -> bool {
    let mut ads = config.l2_advertisements.iter();
    ads.any(|ad| ad.pools.selects(pool) && ad.service_selectors.is_empty())
}
