//! Tracks what each Service waits for, so that a change wakes only the Services that the change can
//! help. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use ferrolb_core::key::ObjectKey;

use crate::allocator::{Allocator, Opening};
use crate::service::Precedence;

/// A Service's place in the queue: by what it asks for, then by creation time and key.
pub(in crate::reconcile) type Turn = (Precedence, i64, ObjectKey);

/// Waiting Services by what they wait for.
#[derive(Debug, Default)]
pub(in crate::reconcile) struct Waits {
    by_opening: BTreeMap<Opening, BTreeSet<Turn>>,
    by_service: BTreeMap<ObjectKey, (Turn, BTreeSet<Opening>)>,
}

impl Waits {
    /// Sets what a Service waits for.
    pub(in crate::reconcile) fn set(&mut self, service: &Turn, openings: BTreeSet<Opening>) {
        let (.., key) = service;
        if let Some((turn, before)) = self.by_service.remove(key) {
            for opening in before {
                if let Some(services) = self.by_opening.get_mut(&opening) {
                    services.remove(&turn);
                    if services.is_empty() {
                        self.by_opening.remove(&opening);
                    }
                }
            }
        }
        for opening in &openings {
            let services = self.by_opening.entry(opening.clone()).or_default();
            services.insert(service.clone());
        }
        if !openings.is_empty() {
            self.by_service
                .insert(key.clone(), (service.clone(), openings));
        }
    }

    /// The first Service that waits for this, or the next after `last`.
    pub(in crate::reconcile) fn next(
        &self,
        opening: &Opening,
        last: Option<&Turn>,
    ) -> Option<Turn> {
        let services = self.by_opening.get(opening)?;
        let start = last.map_or(Bound::Unbounded, Bound::Excluded);
        services.range((start, Bound::Unbounded)).next().cloned()
    }

    pub(in crate::reconcile) fn len(&self) -> usize {
        self.by_service.len()
    }
}

/// One pass over the Services that wait for something that may be available now, each
/// in its turn, as long as anything is left.
#[derive(Debug)]
pub(in crate::reconcile) struct Pass {
    openings: Vec<Opening>,
    last: Option<Turn>,
}

impl Pass {
    pub(in crate::reconcile) fn new(openings: BTreeSet<Opening>, waits: &Waits) -> Self {
        let openings = openings.into_iter();
        Self {
            openings: openings
                .filter(|opening| waits.next(opening, None).is_some())
                .collect(),
            last: None,
        }
    }

    pub(in crate::reconcile) fn next(
        &mut self,
        waits: &Waits,
        allocator: &mut Allocator,
    ) -> Option<ObjectKey> {
        self.openings.retain(|opening| allocator.is_open(opening));
        let next = |opening| waits.next(opening, self.last.as_ref());
        let service = self.openings.iter().filter_map(next).min()?;
        self.last = Some(service.clone());
        Some(service.2)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ferrolb_core::key::ObjectKey;

    use super::{Precedence, Turn, Waits};
    use crate::allocator::Opening;

    fn aged(age: i64) -> Turn {
        let key = ObjectKey::new("n", age.to_string());
        (Precedence::Automatic, age, key)
    }

    fn key(name: &str) -> Opening {
        Opening::Key(name.to_owned())
    }

    #[test]
    fn returns_the_oldest_first_and_forgets_ended_waits() {
        let mut waits = Waits::default();
        waits.set(&aged(2), BTreeSet::from([key("a"), key("b")]));
        waits.set(&aged(1), BTreeSet::from([key("a")]));
        assert_eq!(waits.next(&key("a"), None), Some(aged(1)));
        assert_eq!(waits.next(&key("a"), Some(&aged(1))), Some(aged(2)));
        waits.set(&aged(2), BTreeSet::from([key("b")]));
        assert_eq!(waits.next(&key("a"), Some(&aged(1))), None);
        waits.set(&aged(1), BTreeSet::new());
        waits.set(&aged(2), BTreeSet::new());
        assert!(waits.by_opening.is_empty() && waits.len() == 0);
    }
}
