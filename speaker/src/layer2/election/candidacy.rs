//! What a node that may take an IP over knows of it.

use std::time::{Duration, Instant};

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;

use super::context::{Context, Questions, Situation};

/// How long after a change to an IP its owner may give it up: the API server does not reach all
/// nodes at the same moment.
const CHANGE: Duration = Duration::from_secs(2);

/// The way of this node to an IP that it does not own.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Candidacy {
    /// Since when the IP has had no eligible owner.
    pub(super) orphan_since: Option<Instant>,
    /// Its former owner still answers, or still may.
    is_held: bool,
    /// When this node tries next.
    pub(super) wait_until: Option<Instant>,
    /// When another host last answered for it.
    pub(super) answered_at: Option<Instant>,
    /// The member that answered the last probe although it is dead in gossip.
    pub(super) held_by: Option<NodeName>,
    /// The foreign host that answered the last probe, or tests the IP, too.
    pub(super) foreign: Option<ForeignHost>,
    /// When its endpoints, the policy for it or the claims on it last changed.
    pub(super) changed_at: Option<Instant>,
}

impl Candidacy {
    /// Since when the IP may be taken, given what the questions to its former owner show now.
    /// Gossip may have lost that one long before it fails, and all successors would be due by then.
    pub(super) fn orphan_since(&mut self, questions: Questions, now: Instant) -> Instant {
        let is_held = matches!(questions, Questions::Answered | Questions::Open);
        if std::mem::replace(&mut self.is_held, is_held) && !is_held {
            self.orphan_since = None;
        }
        *self.orphan_since.get_or_insert(now)
    }

    /// Whether its owner may give it up about now, because something has changed.
    pub(super) fn is_changing(&self, now: Instant) -> bool {
        self.changed_at.is_some_and(|at| now < at + CHANGE)
    }

    /// Until when this node does not try because another host has the IP.
    pub(super) fn pause_until(
        &self,
        situation: &Situation,
        position: usize,
        ctx: &Context<'_>,
    ) -> Option<Instant> {
        let timing = ctx.timing;
        if situation.held_by_foreign_host && position > 0 {
            return Some(ctx.now + timing.conflict_retry_delay);
        }
        let delay = match self.foreign {
            Some(_) => timing.conflict_retry_delay,
            None => timing.retry_delay,
        };
        let answered = self.answered_at;
        answered.map(|answered| answered + delay)
    }
}
