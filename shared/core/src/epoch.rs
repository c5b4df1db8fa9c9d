//! The order of epochs, which count the owners that an IP has had. Anyone with the gossip key can claim
//! an IP with any epoch, and the next owner needs a higher epoch. So epochs wrap around, and serial
//! number arithmetic compares them (RFC 1982).

use std::cmp::Ordering;

/// Whether one epoch is higher than another. 0 is lower than all others.
#[must_use]
pub fn compare(one: u64, other: u64) -> Ordering {
    if one == 0 || other == 0 {
        return one.cmp(&other);
    }
    match one.wrapping_sub(other).cast_signed() {
        // Both ways are equally long.
        i64::MIN => one.cmp(&other),
        ahead => ahead.cmp(&0),
    }
}

#[must_use]
pub fn highest(one: u64, other: u64) -> u64 {
    if compare(one, other).is_lt() {
        other
    } else {
        one
    }
}

/// The next higher epoch.
#[must_use]
pub fn next(epoch: u64) -> u64 {
    epoch.wrapping_add(1).max(1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{compare, highest, next};

    #[test]
    fn there_is_a_higher_epoch_than_each() {
        for epoch in [0, 1, u64::MAX / 2, u64::MAX / 2 + 1, u64::MAX] {
            assert!(compare(next(epoch), epoch).is_gt(), "{epoch}");
            assert_eq!(highest(epoch, next(epoch)), next(epoch));
            assert_eq!(highest(epoch, 0), epoch);
        }
    }

    proptest! {
        #[test]
        fn of_two_epochs_one_is_higher_whoever_compares_them(one: u64, other: u64) {
            prop_assert_eq!(compare(one, other), compare(other, one).reverse());
            prop_assert_eq!(compare(one, other).is_eq(), one == other);
        }
    }
}
