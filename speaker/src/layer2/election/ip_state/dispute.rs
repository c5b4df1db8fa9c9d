//! Handles other hosts that claim one of our IPs on the LAN.

use std::time::{Duration, Instant};

use super::super::Action;
use super::super::context::Context;
use super::super::inputs::GOSSIP_RETURN_TIME;

/// A dispute that began this long ago is over; another frame starts a new dispute.
const DISPUTE_TIME: Duration = Duration::from_secs(1);

/// The state of a dispute.
#[derive(Debug, Default)]
pub(super) struct Dispute {
    /// When we last defended the IP with an announcement.
    defended_at: Option<Instant>,
    /// When we first saw a peer that is dead in gossip claim the IP.
    begun_at: Option<Instant>,
}

impl Dispute {
    /// Whether we have seen a peer that is dead in gossip claim the IP.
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

    /// A peer that is dead in gossip claims the IP too; `yields` says whether that peer has to
    /// withdraw. Returns whether we have to. If the peer `may_return`, we first wait for gossip to
    /// settle the dispute.
    pub(super) fn is_lost(
        &mut self,
        yields: bool,
        may_return: bool,
        ctx: &mut Context<'_>,
    ) -> bool {
        let begun = self.begun_at.filter(|at| ctx.now < *at + DISPUTE_TIME);
        let in_flight = ctx.timing.probe_time / 4;
        let Some(begun) = begun else {
            // The frame may predate our takeover, and so may the frames that follow it at once. Probe after those.
            self.begun_at = Some(ctx.now);
            probe(ctx.now + in_flight, ctx);
            return false;
        };
        if ctx.now < begun + in_flight {
            return false;
        }
        if yields {
            self.defend(ctx);
            return false;
        }
        let waits = may_return && ctx.now < begun + GOSSIP_RETURN_TIME;
        if waits {
            probe(begun + GOSSIP_RETURN_TIME, ctx);
        }
        !waits
    }
}

fn probe(from: Instant, ctx: &mut Context<'_>) {
    let ip = ctx.ip;
    let until = from + ctx.timing.probe_time;
    ctx.act(Action::Probe { ip, from, until });
}
