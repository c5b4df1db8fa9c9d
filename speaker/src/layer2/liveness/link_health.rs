//! Whether peers reply on one of our own links. Pure.

use std::time::{Duration, Instant};

use super::timers::{
    ISOLATION_MULT, ISOLATION_TIME, LINK_OUTAGE, LINK_SETTLE_TIME, Misses, WITNESS_MARGIN,
};

#[derive(Debug, Default)]
pub(super) struct LinkHealth {
    /// When we sent the latest probe that got a reply on this link.
    last_proven: Option<Instant>,
    /// When the last outage ended; none if no peer has ever replied.
    up_since: Option<Instant>,
    /// The probes to live peers since any peer last replied.
    pub(super) misses: Misses,
}

impl LinkHealth {
    /// A peer replied to a probe from `sent`. If that ends an outage in which other probes were lost,
    /// returns when the outage began.
    pub(super) fn replied(&mut self, sent: Instant, now: Instant) -> Option<Instant> {
        // Time without probes is no outage. A node that watches no owner probes rarely, but must
        // confirm a failure as quickly as any other node.
        let was_silent = self.misses.since.is_some_and(|at| now > at + LINK_OUTAGE);
        let was_down = was_silent || self.up_since.is_none();
        let outage = (self.misses.since).filter(|_| was_down && self.misses.count > 1);
        if was_down {
            self.up_since = Some(now);
        }
        self.last_proven = self.last_proven.max(Some(sent));
        self.misses.reset();
        outage
    }

    /// Whether a witness has shown that the link worked after `since`.
    pub(super) fn has_worked_since(&self, since: Instant, now: Instant) -> bool {
        self.last_proven > Some(since + WITNESS_MARGIN)
            && self.up_since.is_some_and(|up| now >= up + LINK_SETTLE_TIME)
    }

    /// Whether no live peer replies on the link, and that has lasted for longer than we `tolerate`.
    pub(super) fn is_isolated(&self, tolerate: Duration, now: Instant) -> bool {
        self.misses
            .reached(ISOLATION_MULT, ISOLATION_TIME.max(tolerate), now)
    }
}
