//! Other claims on an IP that this node owns.

use std::time::{Duration, Instant};

use super::super::Action;
use super::super::context::Context;
use super::super::inputs::RETURN;

/// A dispute is over when the other owner was not seen for this time.
const DISPUTE: Duration = Duration::from_secs(1);

/// The state of a dispute.
#[derive(Debug, Default)]
pub(super) struct Dispute {
    /// When a claim seen on the LAN was last answered with an announcement.
    defended_at: Option<Instant>,
    /// When a speaker that is dead in gossip was first seen to have it too.
    begun_at: Option<Instant>,
}

impl Dispute {
    /// Whether a speaker that is dead in gossip was seen to have it too.
    pub(super) const fn has_begun(&self) -> bool {
        self.begun_at.is_some()
    }

    /// Announces an owned IP that another host claims, at a limited rate (RFC 5227 §2.4).
    pub(super) fn defend(&mut self, ctx: &mut Context<'_>) {
        let gap = ctx.timing.conflict_retry_delay;
        if self.defended_at.is_none_or(|at| ctx.now >= at + gap) {
            self.defended_at = Some(ctx.now);
            ctx.act(Action::Announce { ip: ctx.ip });
        }
    }

    /// A speaker that is dead in gossip has the IP too, and `yields` or not. Whether this node has
    /// to yield; not at once to one that `may_return`, because then gossip settles it.
    pub(super) fn is_lost(
        &mut self,
        yields: bool,
        may_return: bool,
        ctx: &mut Context<'_>,
    ) -> bool {
        let begun = self.begun_at.filter(|at| ctx.now < *at + DISPUTE);
        let Some(begun) = begun else {
            // It may be a frame sent before this node took over: probe once more.
            self.begun_at = Some(ctx.now);
            probe(ctx.now, ctx);
            return false;
        };
        if ctx.now < begun + ctx.timing.probe_time / 4 {
            return false;
        }
        if yields {
            self.defend(ctx);
            return false;
        }
        let waits = may_return && ctx.now < begun + RETURN;
        if waits {
            probe(begun + RETURN, ctx);
        }
        !waits
    }
}

fn probe(from: Instant, ctx: &mut Context<'_>) {
    let (ip, until) = (ctx.ip, from + ctx.timing.probe_time);
    ctx.act(Action::Probe { ip, from, until });
}
