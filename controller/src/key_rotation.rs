//! Decides when the gossip key is replaced. Pure: the time and a new key are passed in.
//!
//! The Secret contains the current key and, for an hour, the previous key. The speakers agree among
//! themselves when to use a new key. So each step is one write that may come early, late or twice, and
//! the controller keeps no state between steps.

/// How long the previous key stays in the Secret, in seconds.
const OVERLAP: i64 = 3_600;

#[derive(Clone, PartialEq, Eq)]
#[cfg_attr(test, derive(Debug))]
pub struct GossipKeys {
    /// The present key.
    pub key: Vec<u8>,
    pub previous: Option<Vec<u8>>,
    /// When the current key was written, in seconds since 1970.
    pub since: Option<i64>,
}

impl GossipKeys {
    /// A new key, made now.
    #[must_use]
    pub fn new(key: Vec<u8>, previous: Option<Vec<u8>>, now: i64) -> Self {
        let since = Some(now);
        Self {
            key,
            previous,
            since,
        }
    }

    /// What the Secret is to contain instead; `None` leaves it as it is. From the age `max_age`
    /// on, in seconds, the key is replaced by the new one.
    #[must_use]
    pub fn next(&self, new: Vec<u8>, now: i64, max_age: Option<i64>) -> Option<Self> {
        let age = self.since.map(|since| now.saturating_sub(since));
        let Some(age) = age.filter(|age| *age >= 0) else {
            // A user made the Secret, or the clock was set back, so the age counts from now.
            let since = Some(now);
            return Some(Self {
                since,
                ..self.clone()
            });
        };
        if max_age.is_some_and(|longest| age >= longest) {
            return Some(Self::new(new, Some(self.key.clone()), now));
        }
        let is_over = self.previous.is_some() && age >= OVERLAP;
        is_over.then(|| Self {
            previous: None,
            ..self.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{GossipKeys, OVERLAP};

    const DAY: i64 = 86_400;
    const MONTH: Option<i64> = Some(30 * DAY);

    fn keys(key: u8, previous: Option<u8>, since: Option<i64>) -> GossipKeys {
        GossipKeys {
            key: vec![key],
            previous: previous.map(|key| vec![key]),
            since,
        }
    }

    #[test]
    fn an_old_key_is_replaced_and_stays_beside_the_new_one_for_an_hour() {
        let old = keys(1, None, Some(DAY));
        assert_eq!(old.next(vec![2], 31 * DAY - 1, MONTH), None);
        let both = keys(2, Some(1), Some(31 * DAY));
        assert_eq!(old.next(vec![2], 31 * DAY, MONTH), Some(both.clone()));
        // A controller that starts in the middle goes on from there, also if it comes late.
        assert_eq!(both.next(vec![3], 31 * DAY + OVERLAP - 1, MONTH), None);
        let new = keys(2, None, Some(31 * DAY));
        for late in [OVERLAP, 9 * DAY] {
            assert_eq!(
                both.next(vec![3], 31 * DAY + late, MONTH),
                Some(new.clone())
            );
        }
        assert_eq!(old.next(vec![2], 999 * DAY, None), None);
    }

    #[test]
    fn the_age_of_a_key_that_others_made_or_that_is_from_the_future_counts_from_now() {
        for since in [None, Some(99 * DAY)] {
            let found = keys(1, Some(7), since);
            let dated = keys(1, Some(7), Some(DAY));
            assert_eq!(found.next(vec![2], DAY, MONTH), Some(dated.clone()));
            assert_eq!(dated.next(vec![2], DAY, MONTH), None);
        }
    }
}
