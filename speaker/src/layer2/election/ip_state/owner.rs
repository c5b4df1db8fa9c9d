//! An IP that we claim: when to announce it again, and when to withdraw.

use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::super::context::{ClaimSource, Context, Situation};
use super::super::{Action, Epoch, Timing, YIELDING};
use super::dispute::Dispute;
use super::history::History;
use super::unserved::Unserved;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// We answer for the IP.
    Answering,
    /// We keep the claim, but answer again only at `until`, if our probes find no other owner.
    Verifying { until: Instant },
}

/// Our claim on an IP.
#[derive(Debug)]
pub(super) struct Owner {
    pub(super) epoch: Epoch,
    phase: Phase,
    /// A live peer has a lower claim on the IP.
    is_contested: bool,
    dispute: Dispute,
    unserved: Unserved,
}

/// Why we give up an IP; with the new owner, if we know it.
pub(super) enum Withdrawal {
    /// A peer's claim wins, or we can no longer announce the IP.
    Yield(Option<NodeName>),
    /// Another host replied while we verified our claim. We try again after a pause.
    InUse(Option<NodeName>),
}

impl Owner {
    pub(super) fn new(epoch: Epoch, is_contested: bool) -> Self {
        Self {
            epoch,
            phase: Phase::Answering,
            is_contested,
            dispute: Dispute::default(),
            unserved: Unserved::default(),
        }
    }

    pub(super) fn answers(&self) -> bool {
        self.phase == Phase::Answering
    }

    pub(super) fn is_probing(&self) -> bool {
        !self.answers() || self.dispute.has_begun()
    }

    /// Whether the claim is firm and uncontested, and no timer runs.
    pub(super) fn is_settled(&self) -> bool {
        let is_quiet = !self.is_contested && self.unserved.until().is_none();
        self.answers() && self.epoch != YIELDING && is_quiet
    }

    pub(super) fn timeout(&self, history: &History, timing: &Timing) -> Option<Instant> {
        let phase = match self.phase {
            Phase::Answering => history.becomes_firm_at(self.epoch, timing),
            Phase::Verifying { until } => Some(until),
        };
        phase.into_iter().chain(self.unserved.until()).min()
    }

    pub(super) fn step(
        &mut self,
        situation: &Situation,
        ctx: &mut Context<'_>,
    ) -> Option<Withdrawal> {
        let rival = situation.rival.as_ref();
        if let Some(rival) = rival.filter(|rival| rival.outranks) {
            return Some(Withdrawal::Yield(Some(rival.node.clone())));
        }
        let can_announce = situation.desired && situation.reachable;
        if !can_announce || !self.unserved.keeps_answering(situation, ctx.now) {
            return Some(Withdrawal::Yield(None));
        }
        let was_contested = std::mem::replace(&mut self.is_contested, rival.is_some());
        // Announce when a rival's claim comes or goes, and when a verification has found no other owner.
        let announces = match self.phase {
            Phase::Answering => was_contested != self.is_contested,
            Phase::Verifying { until } => ctx.now >= until,
        };
        if announces {
            self.phase = Phase::Answering;
            ctx.act(Action::Announce { ip: ctx.ip });
        }
        None
    }

    /// Stops answering until probes that begin at `from` show no other owner.
    pub(super) fn verify(&mut self, from: Instant, ctx: &mut Context<'_>) {
        let ip = ctx.ip;
        let until = from + ctx.timing.probe_time;
        self.phase = Phase::Verifying { until };
        ctx.act(Action::Probe { ip, from, until });
    }

    /// Another host answered for the IP or announced it. `can_own` says whether that host can have
    /// taken the IP over.
    pub(super) fn claim_seen(
        &mut self,
        source: ClaimSource,
        can_own: bool,
        ctx: &mut Context<'_>,
    ) -> Option<Withdrawal> {
        match (self.phase, source) {
            (Phase::Verifying { .. }, source) => can_own.then(|| Withdrawal::InUse(source.node())),
            // Gossip settles a conflict with a live peer.
            (Phase::Answering, ClaimSource::Member(_)) => None,
            (Phase::Answering, ClaimSource::ForeignHost) => {
                self.dispute.defend(ctx);
                None
            }
            (
                Phase::Answering,
                ClaimSource::DeadMember {
                    node,
                    yields,
                    may_return,
                    ..
                },
            ) => {
                let is_lost = self.dispute.is_lost(yields, may_return, ctx);
                is_lost.then_some(Withdrawal::Yield(Some(node)))
            }
        }
    }

    /// A speaker with a lower rank, which neither gossip nor hellos reach, has the IP too. We yield if
    /// we are not answering anyway, or if that speaker has had time to notice us and continues.
    pub(super) fn yields_to_unheard_peer(&mut self, ctx: &mut Context<'_>) -> bool {
        !self.answers() || self.dispute.is_lost(false, true, ctx)
    }
}
