//! When a member is asked by a hello in an ARP frame. Pure.
//!
//! An answer to an ARP request may come from a table or from any host. So a member that has lost
//! gossip and plain hellos would look like a dead one in whose name a stranger speaks. A hello in ARP
//! tells them apart: it takes the way of the frames by which two owners would compete, and only a
//! living speaker can answer it.

use std::time::{Duration, Instant};

use crate::layer2::wire::rate::{Rate, Used};

/// How often one is tried with a member that has answered none: any host can be the cause.
const TRIES: Rate = Rate {
    gap: Duration::from_secs(10),
    burst: 3,
};
/// They no longer work when a member has answered so many requests in their place. One answer may be
/// that of a table, before gossip has noticed a death.
const REPLACED: u8 = 2;

/// The hellos in ARP to one member.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct ArpHellos {
    /// While it was alive in gossip, it answered something else and no plain hellos.
    pub(super) are_needed: bool,
    /// How many requests may still be answered in their place.
    credit: u8,
    /// One goes with the next question.
    is_wanted: bool,
    tries: Used,
}

impl ArpHellos {
    /// Whether the member answers them, and no plain ones.
    pub(super) const fn work(&self) -> bool {
        self.credit > 0
    }

    /// A frame in its name has arrived, and no plain hello. Whether one is to be tried.
    pub(super) fn want(&mut self, now: Instant) -> bool {
        self.is_wanted = self.is_wanted || (!self.work() && self.tries.take(TRIES, now));
        self.is_wanted
    }

    /// The same, once.
    pub(super) fn take_wanted(&mut self) -> bool {
        std::mem::take(&mut self.is_wanted)
    }

    /// It answered one.
    pub(super) const fn answered(&mut self) {
        (self.credit, self.is_wanted) = (REPLACED, false);
    }

    /// It answered a request only, while gossip heard it.
    pub(super) const fn replaced(&mut self) {
        self.credit = self.credit.saturating_sub(1);
    }

    /// It answered a plain hello.
    pub(super) const fn not_needed(&mut self) {
        (self.are_needed, self.credit, self.is_wanted) = (false, 0, false);
    }
}
