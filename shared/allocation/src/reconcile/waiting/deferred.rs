//! Services whose status write is not urgent, and waits until the writer is idle.
//! Pure.

use std::collections::BTreeSet;
use std::ops::Bound;

use ferrolb_core::key::ObjectKey;

/// The deferred Services, and the round-robin cursor.
#[derive(Debug, Default)]
pub(in crate::reconcile) struct Deferred {
    keys: BTreeSet<ObjectKey>,
    last: Option<ObjectKey>,
}

impl Deferred {
    /// Adds or removes a Service.
    pub(in crate::reconcile) fn set(&mut self, key: &ObjectKey, deferred: bool) {
        if deferred {
            self.keys.insert(key.clone())
        } else {
            self.keys.remove(key)
        };
    }

    /// Removes the next one, round robin, so that a Service that changes often does
    /// not keep others waiting.
    pub(in crate::reconcile) fn next(&mut self) -> Option<ObjectKey> {
        let after = self.last.take().map_or(Bound::Unbounded, Bound::Excluded);
        let next = self.keys.range((after, Bound::Unbounded)).next();
        let key = next.or_else(|| self.keys.first())?.clone();
        self.keys.remove(&key);
        self.last = Some(key.clone());
        Some(key)
    }
}

#[cfg(test)]
mod tests {
    use super::Deferred;
    use crate::tests::key;

    #[test]
    fn a_service_that_is_deferred_again_waits_for_the_others() {
        let mut deferred = Deferred::default();
        for name in ["a", "b", "c"] {
            deferred.set(&key(name), true);
        }
        assert_eq!(deferred.next(), Some(key("a")));
        deferred.set(&key("a"), true);
        deferred.set(&key("c"), false);
        assert_eq!(deferred.next(), Some(key("b")));
        assert_eq!(deferred.next(), Some(key("a")));
        assert_eq!(deferred.next(), None);
    }
}
