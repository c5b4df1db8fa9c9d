//! Whether members answer on one of this node's links. Pure.

use std::time::{Duration, Instant};

/// After questions on a link that nobody answered for longer than this, it is trusted again only
/// when it has worked for a while.
const PAUSE: Duration = Duration::from_millis(200);
const STEADY: Duration = Duration::from_millis(100);
/// Of two questions within this time, one may have been answered before the link failed.
const TOGETHER: Duration = Duration::from_millis(10);
/// Time and questions without an answer from any live member after which a link is
/// isolated.
const ISOLATED_AFTER: Duration = Duration::from_millis(500);
const ISOLATED_MISSED: u32 = 4;

/// One of this node's links.
#[derive(Debug, Default)]
pub(super) struct LinkHealth {
    /// When the last question that a member answered on it had been sent.
    pub(super) asked: Option<Instant>,
    /// Since when there were answers without a pause; none if nobody ever answered.
    pub(super) steady_since: Option<Instant>,
    /// Since when, and how often, live members were asked on it without an answer.
    pub(super) silent_since: Option<Instant>,
    pub(super) missed: u32,
}

impl LinkHealth {
    /// A live member is asked on it.
    pub(super) fn asked(&mut self, now: Instant) {
        self.silent_since.get_or_insert(now);
        self.missed = self.missed.saturating_add(1);
    }

    /// A member answered a question on it that was sent at `asked`; true if that was after a
    /// pause in which others did not.
    pub(super) fn answered(&mut self, asked: Instant, now: Instant) -> bool {
        // Time in which nobody was asked is no pause: a node that watches no owner asks rarely, and
        // has to replace one as soon as any other does.
        let was_silent = self.silent_since.is_some_and(|since| now > since + PAUSE);
        let paused = was_silent || self.steady_since.is_none();
        let others_missed = self.missed > 1;
        if paused {
            self.steady_since = Some(now);
        }
        self.asked = self.asked.max(Some(asked));
        (self.silent_since, self.missed) = (None, 0);
        paused && others_missed
    }

    /// Whether it has worked since then: a member answered a question that was sent later,
    /// and there were answers for some time.
    pub(super) fn has_worked_since(&self, since: Instant, now: Instant) -> bool {
        self.asked.is_some_and(|asked| asked > since + TOGETHER)
            && self.steady_since.is_some_and(|from| now >= from + STEADY)
    }

    /// Whether no live member answers on it.
    pub(super) fn is_isolated(&self, now: Instant) -> bool {
        let long = |since| now >= since + ISOLATED_AFTER;
        self.missed >= ISOLATED_MISSED && self.silent_since.is_some_and(long)
    }
}
