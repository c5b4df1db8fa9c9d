//! A queue of deadlines, at most one per key. Pure: the caller passes the time.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};

/// Keys of type `K` that are due at times of type `T`. Keys with equal deadlines leave in key order.
#[derive(Debug, Clone)]
pub struct Deadlines<K, T> {
    by_key: BTreeMap<K, T>,
    by_time: BTreeSet<(T, K)>,
}

impl<K, T> Default for Deadlines<K, T> {
    fn default() -> Self {
        Self {
            by_key: BTreeMap::new(),
            by_time: BTreeSet::new(),
        }
    }
}

impl<K: Ord + Clone, T: Ord + Copy> Deadlines<K, T> {
    /// Sets the deadline of a key, replacing any earlier or later one.
    pub fn set(&mut self, key: K, at: T) {
        self.remove(&key);
        self.by_key.insert(key.clone(), at);
        self.by_time.insert((at, key));
    }

    /// Cancels the deadline of a key.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q)
    where
        K: Borrow<Q>,
    {
        if let Some((key, at)) = self.by_key.remove_entry(key) {
            self.by_time.remove(&(at, key));
        }
    }

    #[must_use]
    pub fn contains(&self, key: &K) -> bool {
        self.by_key.contains_key(key)
    }

    /// All keys with their deadlines, in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, T)> {
        self.by_key.iter().map(|(key, at)| (key, *at))
    }

    #[must_use]
    pub fn next_timeout(&self) -> Option<T> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes and returns the key with the earliest deadline, if that is `now` or earlier.
    pub fn pop_due(&mut self, now: T) -> Option<K> {
        self.next_timeout().filter(|at| *at <= now)?;
        let (_, key) = self.by_time.pop_first()?;
        self.by_key.remove(&key);
        Some(key)
    }

    /// Removes and returns all keys that are due at `now`, earliest first.
    pub fn take_due(&mut self, now: T) -> Vec<K> {
        std::iter::from_fn(|| self.pop_due(now)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Deadlines;

    #[test]
    fn each_key_is_due_once_at_its_last_deadline() {
        let mut deadlines = Deadlines::default();
        for (key, at) in [('a', 1), ('d', 3), ('b', 2), ('c', 3), ('a', 4)] {
            deadlines.set(key, at);
        }
        deadlines.remove(&'b');
        assert_eq!(deadlines.next_timeout(), Some(3));
        assert_eq!(deadlines.pop_due(2), None);
        assert_eq!(deadlines.take_due(3), ['c', 'd']);
        assert!(deadlines.contains(&'a') && !deadlines.contains(&'c'));
        assert_eq!(deadlines.take_due(9), ['a']);
        assert_eq!(deadlines.next_timeout(), None);
    }
}
