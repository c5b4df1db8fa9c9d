//! The memory budget of a watch whose objects tenants create. Beyond the budget, objects of the largest
//! namespace are evicted. So no tenant can exhaust the memory or displace another tenant. Pure.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use ferrolb_core::key::ObjectKey;

/// The sizes of the admitted objects.
#[derive(Debug, Default)]
pub(super) struct MemoryBudget {
    namespaces: BTreeMap<Arc<str>, Share>,
    taken: usize,
    /// The hashes of the evicted objects' keys, and their sizes.
    evicted: BTreeMap<u64, usize>,
}

/// The objects of one namespace, with the bytes that each takes.
#[derive(Debug, Default)]
struct Share {
    objects: BTreeMap<Box<str>, usize>,
    taken: usize,
}

impl MemoryBudget {
    /// Admits an object of this size. Returns the evicted objects, which may include the new object.
    pub(super) fn put(&mut self, key: &ObjectKey, size: usize, limit: usize) -> Vec<ObjectKey> {
        self.remove(key);
        let share = self.namespaces.entry(key.namespace.clone()).or_default();
        share.objects.insert(Box::from(&*key.name), size);
        share.taken += size;
        self.taken += size;
        std::iter::from_fn(|| self.evict_one(limit)).collect()
    }

    /// An object is gone, whether it was kept or not.
    pub(super) fn remove(&mut self, key: &ObjectKey) {
        if !self.evicted.is_empty() {
            self.evicted.remove(&hash(key));
        }
        let Some(share) = self.namespaces.get_mut(&key.namespace) else {
            return;
        };
        let size = share.objects.remove(&*key.name).unwrap_or_default();
        share.taken -= size;
        self.taken -= size;
        if share.objects.is_empty() {
            self.namespaces.remove(&key.namespace);
        }
    }

    /// The number of evicted objects.
    pub(super) fn evicted(&self) -> usize {
        self.evicted.len()
    }

    /// The namespace that takes most.
    pub(super) fn largest(&self) -> &str {
        let shares = self.namespaces.iter();
        let largest = shares.max_by_key(|(_, share)| share.taken);
        largest.map(|(name, _)| &**name).unwrap_or_default()
    }

    /// Whether to list the evicted objects again: all of them fit with a margin, or a quarter of the
    /// budget is free. The margin keeps a few short-lived objects from causing one list after another.
    pub(super) fn is_free_again(&self, limit: usize) -> bool {
        let all = self.taken + self.evicted.values().sum::<usize>();
        let is_free = all <= limit - limit / 16 || self.taken <= limit - limit / 4;
        is_free && !self.evicted.is_empty()
    }

    /// Evicts the largest namespace's last object by name, so that all speakers evict the same objects.
    fn evict_one(&mut self, limit: usize) -> Option<ObjectKey> {
        if self.taken <= limit {
            return None;
        }
        let namespace = self.largest();
        let (name, size) = self.namespaces.get(namespace)?.objects.last_key_value()?;
        let size = *size;
        let key = ObjectKey::new(namespace, &**name);
        self.remove(&key);
        self.evicted.insert(hash(&key), size);
        Some(key)
    }
}

fn hash(key: &ObjectKey) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use ferrolb_core::key::ObjectKey;

    use super::MemoryBudget;

    const LIMIT: usize = 1_000;

    fn key(namespace: &str, number: usize) -> ObjectKey {
        ObjectKey::new(namespace, format!("{number:05}"))
    }

    #[test]
    fn whatever_comes_and_goes_what_is_kept_is_within_the_limit() {
        let (mut budget, mut kept, mut others) =
            (MemoryBudget::default(), BTreeMap::new(), BTreeSet::new());
        let mut random = 1_usize;
        let mut below = |end: usize| {
            random = (random * 75 + 74) % 65_537;
            random % end
        };
        for _ in 0..20_000 {
            let key = key(["a", "b", "c"][below(3)], below(50));
            others.remove(&key);
            if below(4) == 0 {
                budget.remove(&key);
                kept.remove(&key);
            } else {
                let size = below(100);
                kept.insert(key.clone(), size);
                for gone in budget.put(&key, size, LIMIT) {
                    assert!(kept.remove(&gone).is_some(), "{gone} was not kept");
                    others.insert(gone);
                }
            }
            let taken: usize = kept.values().sum();
            assert_eq!((budget.taken, budget.evicted()), (taken, others.len()));
            assert!(taken <= LIMIT);
        }
        assert!(!others.is_empty());
    }

    #[test]
    fn only_the_namespace_that_takes_most_has_to_do_without_objects() {
        let mut budget = MemoryBudget::default();
        for number in 0..10 {
            assert_eq!(budget.put(&key("shop", number), 30, LIMIT), []);
        }
        // Two that are greedy, before and after it in the order of names.
        for number in 0..1_000 {
            for greedy in ["a", "z"] {
                let gone = budget.put(&key(greedy, number), 10, LIMIT);
                assert!(gone.iter().all(|key| &*key.namespace != "shop"), "{gone:?}");
            }
        }
        assert_eq!(budget.put(&key("shop", 10), 30, LIMIT).len(), 3);
        assert_eq!(budget.namespaces["shop"].taken, 330);
    }

    #[test]
    fn objects_that_are_left_out_are_wanted_again_once_all_fit_or_a_quarter_of_the_room_is_free() {
        for (all, removed) in [(11, 2), (20, 3)] {
            let mut budget = MemoryBudget::default();
            for number in 0..all {
                budget.put(&key("a", number), 100, LIMIT);
            }
            assert_eq!(budget.evicted(), all - 10);
            for number in 0..removed {
                assert!(!budget.is_free_again(LIMIT), "{number} of {all}");
                budget.remove(&key("a", number));
            }
            assert!(budget.is_free_again(LIMIT), "{all}");
            (10..all).for_each(|number| budget.remove(&key("a", number)));
            assert!(!budget.is_free_again(LIMIT), "those left out are gone");
        }
    }
}
