//! The state machine of one IP on one node.

mod dispute;
mod history;
mod probes;
mod unserved;

use std::time::{Duration, Instant};

use super::candidacy::Candidacy;
use super::context::{ClaimSource, Context, Questions, Rival, Situation};
use super::{Action, Cause, Claims, Epoch, Timing, YIELDING};
use dispute::Dispute;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;
use history::History;
pub(super) use probes::{give_way, is_undecided};
use unserved::Unserved;

/// How long the former owner of an IP may answer, without a claim that this node knows of,
/// before the IP itself is probed.
const DOUBT_AFTER: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Phase {
    #[default]
    Idle,
    /// The IP is being probed; the decision is due at `until`.
    Probing { until: Instant, cause: Cause },
    /// Claimed and answered for.
    Owning { epoch: Epoch },
    /// Claimed, but not answered for until probes show no other owner.
    Verifying { epoch: Epoch, until: Instant },
}

/// One IP as this node sees it.
#[derive(Debug, Default)]
pub(super) struct IpState {
    phase: Phase,
    pub(super) candidacy: Candidacy,
    dispute: Dispute,
    history: History,
    unserved: Unserved,
}

/// Whether a step would change nothing, given the claims of others on an IP that has an eligible
/// owner: this node, which can announce it and hears others, or the one with the best claim.
pub(super) fn is_at_rest(state: &IpState, claims: &Claims<'_>) -> bool {
    let is_settled = match state.phase {
        Phase::Idle => claims.best.is_some() && state.candidacy == Candidacy::default(),
        Phase::Owning { epoch } => {
            let is_quiet = !state.dispute.contested && state.unserved.until.is_none();
            claims.best.is_none() && epoch != YIELDING && is_quiet
        }
        Phase::Probing { .. } | Phase::Verifying { .. } => false,
    };
    is_settled && state.history.knows(claims, state.answers())
}

/// Whether the others know that this node owns an IP.
pub(super) fn is_known(state: &IpState, now: Instant) -> bool {
    state.history.is_known(now)
}

/// Whether another owner that is to yield goes on with an IP although it had the time to notice.
pub(super) fn is_ignored(state: &mut IpState, ctx: &mut Context<'_>) -> bool {
    state.dispute.is_lost(false, true, ctx)
}

/// What others are told about an IP, in gossip, by the responder and in reports.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Published {
    pub(super) epoch: Option<Epoch>,
    answers: bool,
    foreign: Option<ForeignHost>,
    forced: Option<(Instant, u32)>,
}

impl IpState {
    pub(super) fn published(&self) -> Published {
        Published {
            epoch: self.epoch(),
            answers: self.answers(),
            foreign: self.foreign_host(),
            forced: self.history.forced(),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.phase == Phase::Idle
    }

    /// The last owner that this node knows of, other than the ones that gossip shows.
    pub(super) fn held_by(&self) -> Option<&NodeName> {
        self.candidacy.held_by.as_ref()
    }

    pub(super) fn answers(&self) -> bool {
        matches!(self.phase, Phase::Owning { .. })
    }

    /// How often in quick succession it was taken by force, not long ago.
    pub(super) fn forced_takeovers(&self) -> Option<u32> {
        self.history.forced().map(|(_, times)| times)
    }

    /// Whether probing it can still change a decision.
    pub(super) fn is_probing(&self) -> bool {
        match self.phase {
            Phase::Probing { .. } | Phase::Verifying { .. } => true,
            Phase::Owning { .. } => self.dispute.has_begun(),
            Phase::Idle => false,
        }
    }

    pub(super) fn foreign_host(&self) -> Option<ForeignHost> {
        self.candidacy.foreign
    }

    pub(super) fn epoch(&self) -> Option<Epoch> {
        match self.phase {
            Phase::Owning { epoch } | Phase::Verifying { epoch, .. } => Some(epoch),
            Phase::Idle | Phase::Probing { .. } => None,
        }
    }

    /// When to step at the latest.
    pub(super) fn timeout(&self, timing: &Timing) -> Option<Instant> {
        let phase = match self.phase {
            Phase::Idle => self.candidacy.wait_until,
            Phase::Probing { until, .. } | Phase::Verifying { until, .. } => Some(until),
            Phase::Owning { epoch } => self.history.firm_at(epoch, timing),
        };
        let forced = self.history.forced();
        let forgotten = forced.map(|(at, _)| at + timing.suppress_time);
        let all = [phase, forgotten, self.unserved.until];
        all.into_iter().flatten().min()
    }

    pub(super) fn step(&mut self, situation: &Situation, ctx: &mut Context<'_>) {
        self.candidacy.wait_until = None;
        self.history
            .forget_forced(ctx.timing.suppress_time, ctx.now);
        self.history.record(situation, ctx.now);
        if self.epoch().is_some() {
            self.step_as_owner(situation, ctx);
        } else {
            self.step_as_candidate(situation, ctx);
        }
        if let Phase::Owning { epoch } = &mut self.phase {
            *epoch = self.history.weigh(*epoch, situation, ctx);
        }
    }

    fn step_as_owner(&mut self, situation: &Situation, ctx: &mut Context<'_>) {
        let rival = situation.rival.as_ref();
        let is_able = situation.desired && situation.reachable;
        if let Some(rival) = rival.filter(|rival| rival.outranks) {
            self.withdraw(Some(rival.node.clone()), ctx);
        } else if is_able && self.unserved.keeps(situation, ctx.now) {
            self.keep(rival.is_some(), ctx);
        } else {
            self.withdraw(None, ctx);
        }
    }

    fn keep(&mut self, contested: bool, ctx: &mut Context<'_>) {
        let mut announce = contested != self.dispute.contested;
        self.dispute.contested = contested;
        if let Phase::Verifying { epoch, until } = self.phase {
            if ctx.now < until {
                return;
            }
            self.phase = Phase::Owning { epoch };
            announce = true;
        }
        if announce {
            ctx.act(Action::Announce { ip: ctx.ip });
        }
    }

    fn withdraw(&mut self, to: Option<NodeName>, ctx: &mut Context<'_>) {
        *self = Self {
            history: self.history.after_withdrawal(to.clone()),
            ..Self::default()
        };
        ctx.act(Action::Withdraw { ip: ctx.ip, to });
    }

    fn step_as_candidate(&mut self, situation: &Situation, ctx: &mut Context<'_>) {
        let rival = situation.rival.as_ref();
        let Some(position) = situation.position else {
            if !situation.desired || rival.is_some() {
                self.candidacy = Candidacy::default();
            }
            self.candidacy.orphan_since = None;
            self.phase = Phase::Idle;
            return;
        };
        if situation.held_by_speaker || (situation.held_by_foreign_host && position > 0) {
            // The first successor watches the foreign host, if it is one.
            self.candidacy.foreign = None;
        }
        let orphan_since = self.candidacy.orphan_since(situation.questions, ctx.now);
        let rank = u32::try_from(position).unwrap_or(u32::MAX);
        let isolated = rival.is_some_and(|rival| rival.isolated && !rival.failed);
        let patience = if isolated {
            ctx.timing.isolation
        } else {
            Duration::ZERO
        };
        let turn = orphan_since + patience + ctx.timing.rank_backoff.saturating_mul(rank);
        if ctx.now < turn {
            // By now another node comes first.
            self.phase = Phase::Idle;
        }
        if let Phase::Probing { until, cause } = self.phase {
            if ctx.now >= until {
                self.take(cause, rival, ctx);
            }
            return;
        }
        let pause = self.candidacy.pause_until(situation, position, ctx);
        let start = pause.map_or(turn, |pause| pause.max(turn));
        if ctx.now < start {
            self.candidacy.wait_until = Some(start);
        } else {
            self.attempt(situation, ctx);
        }
    }

    /// Takes the IP, if it is certain that nobody else has it, or finds out.
    fn attempt(&mut self, situation: &Situation, ctx: &mut Context<'_>) {
        let rival = situation.rival.as_ref();
        if rival.is_some_and(|rival| !rival.failed) {
            // The owner is alive and gives the IP up: there is nothing to find out.
            return self.take(Cause::HandOver, rival, ctx);
        }
        // A speaker that gossip does not show has it, and can be asked.
        let is_asked = matches!(situation.questions, Questions::Answered | Questions::Open);
        let is_held = is_asked && self.candidacy.held_by.is_some();
        if self.history.is_fresh() && !is_held {
            return match ctx.timing.initial_probe.is_zero() {
                true => self.take(Cause::Fresh, rival, ctx),
                false => self.probe(Cause::Fresh, ctx.timing.initial_probe, ctx),
            };
        }
        match situation.questions {
            Questions::Unanswered => self.take(Cause::Failover, rival, ctx),
            // The next step follows when they are answered, or are not. An owner that answers
            // for long, but only the questions to its node, may have given this IP up.
            Questions::Answered | Questions::Open => self.doubt(situation, ctx),
            Questions::Useless => self.probe(Cause::Failover, ctx.timing.probe_time, ctx),
        }
    }

    fn doubt(&mut self, situation: &Situation, ctx: &mut Context<'_>) {
        let since = self.candidacy.answered_at.or(self.candidacy.orphan_since);
        let at = since.unwrap_or(ctx.now) + DOUBT_AFTER;
        let answers = situation.questions == Questions::Answered;
        // An owner that sees no successor withdraws as soon as it may not announce the IP.
        let may_yield = answers && self.candidacy.is_changing(ctx.now);
        if ctx.now < at && !may_yield {
            self.candidacy.wait_until = Some(at);
        } else {
            self.probe(Cause::Failover, ctx.timing.probe_time, ctx);
        }
    }

    fn take(&mut self, cause: Cause, rival: Option<&Rival>, ctx: &mut Context<'_>) {
        let forced = self
            .history
            .forced_by(rival, ctx.timing.flap_window, ctx.now);
        self.own(cause, self.history.previous().cloned(), ctx);
        self.dispute.contested = rival.is_some();
        self.history.set_forced_takeovers(forced);
    }

    /// Goes on with a claim of the speaker before this one on the same node.
    pub(super) fn resume(&mut self, epoch: Epoch, ctx: &mut Context<'_>) {
        *self = Self {
            phase: Phase::Owning { epoch },
            history: History::resumed(epoch),
            ..Self::default()
        };
        ctx.act(Action::Resume { ip: ctx.ip, epoch });
    }

    /// Takes the IP from an owner that is alive and eligible.
    pub(super) fn preempt(&mut self, cause: Cause, from: NodeName, ctx: &mut Context<'_>) {
        self.own(cause, Some(from), ctx);
        self.dispute.contested = true;
    }

    fn own(&mut self, cause: Cause, from: Option<NodeName>, ctx: &mut Context<'_>) {
        let (epoch, history) = self.history.next_epoch();
        *self = Self {
            phase: Phase::Owning { epoch },
            history,
            ..Self::default()
        };
        ctx.act(Action::TakeOver {
            ip: ctx.ip,
            epoch,
            cause,
            from,
        });
    }

    /// Another host answered for the IP, or announced it.
    pub(super) fn claim_seen(
        &mut self,
        host: ForeignHost,
        source: ClaimSource,
        ctx: &mut Context<'_>,
    ) {
        let is_foreign = source == ClaimSource::ForeignHost;
        if is_foreign && !self.is_idle() {
            let (ip, mac) = (ctx.ip, host.mac);
            ctx.act(match host.tests {
                true => Action::Tested { ip, mac },
                false => Action::Conflict { ip, mac },
            });
        }
        match self.phase {
            Phase::Idle => {}
            Phase::Owning { .. } => self.claim_seen_as_owner(source, ctx),
            _ if !source.can_own(self.history.was_announced()) => {}
            Phase::Probing { .. } => {
                self.phase = Phase::Idle;
                self.candidacy.foreign = is_foreign.then_some(host);
                self.candidacy.answered_at = Some(ctx.now);
                self.candidacy.wait_until = Some(ctx.now + ctx.timing.retry_delay);
                if let ClaimSource::DeadMember { node, .. } = source {
                    self.candidacy.held_by = Some(node);
                }
            }
            // Another speaker took it over meanwhile, and keeps it until gossip is up to
            // date.
            Phase::Verifying { .. } => {
                let owner = match source {
                    ClaimSource::Member(node) | ClaimSource::DeadMember { node, .. } => Some(node),
                    ClaimSource::ForeignHost => None,
                };
                self.withdraw(owner, ctx);
                self.candidacy.answered_at = Some(ctx.now);
            }
        }
    }

    fn claim_seen_as_owner(&mut self, source: ClaimSource, ctx: &mut Context<'_>) {
        match source {
            // Gossip settles it.
            ClaimSource::Member(_) => {}
            ClaimSource::ForeignHost => self.dispute.defend(ctx),
            ClaimSource::DeadMember {
                node,
                yields,
                may_return,
                ..
            } => {
                if self.dispute.is_lost(yields, may_return, ctx) {
                    self.withdraw(Some(node), ctx);
                }
            }
        }
    }
}
