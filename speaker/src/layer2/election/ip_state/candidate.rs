//! An IP that we do not claim: when to probe it, and when to take it over.

use std::time::{Duration, Instant};

use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;

use super::super::context::{ClaimSource, Context, OwnerState, Situation};
use super::super::{Action, Cause};
use super::history::History;

/// After a change to an IP, its owner may give it up within this time. The API server does not
/// reach all nodes at the same moment.
const CHANGE_WINDOW: Duration = Duration::from_secs(2);
/// A peer's claim can overtake the change that explains it. We give our watches this long before we list.
const WATCH_LAG: Duration = Duration::from_millis(250);
/// If a former owner replies to hellos for this long without a claim that we know of, we probe the
/// IP itself.
const REPROBE_AFTER: Duration = Duration::from_secs(30);
/// Where probes are paced, an earlier successor gets the time to probe this many new IPs.
const PROBE_QUEUE: u32 = 30;

/// The wait before we try again when too many IPs are being probed.
const PROBE_BACKOFF: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Phase {
    #[default]
    Idle,
    /// We try again at `until`.
    Waiting { until: Instant },
    /// We probe the IP, and take it at `until` unless a host replies.
    Probing { until: Instant, cause: Cause },
}

/// What we know as a possible successor.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in super::super) struct Candidate {
    phase: Phase,
    /// Since when the IP has had no eligible owner.
    orphan_since: Option<Instant>,
    /// At the last step, the former owner was not yet down on the LAN.
    was_owner_up: bool,
    /// When another host last replied for the IP.
    replied_at: Option<Instant>,
    /// The peer that replied to our last probe although it is dead in gossip.
    pub(in super::super) answered_by: Option<NodeName>,
    /// The foreign host that replied to our last probe, or probes the IP too.
    pub(super) foreign: Option<ForeignHost>,
    /// When the IP's endpoints, policy or claims last changed.
    pub(in super::super) changed_at: Option<Instant>,
}

impl Candidate {
    /// A candidate that has just seen another host use the IP.
    pub(super) fn after_reply(foreign: Option<ForeignHost>, now: Instant) -> Self {
        Self {
            foreign,
            replied_at: Some(now),
            ..Self::default()
        }
    }

    pub(super) const fn is_probing(&self) -> bool {
        matches!(self.phase, Phase::Probing { .. })
    }

    pub(super) const fn timeout(&self) -> Option<Instant> {
        match self.phase {
            Phase::Idle => None,
            Phase::Waiting { until } | Phase::Probing { until, .. } => Some(until),
        }
    }

    /// Returns a cause if we are to take the IP now.
    pub(super) fn step(
        &mut self,
        situation: &Situation,
        history: &History,
        ctx: &mut Context<'_>,
    ) -> Option<Cause> {
        // Without a position, the IP has an eligible owner or we are no successor.
        let Some(position) = situation.position else {
            if !situation.desired || situation.rival.is_some() {
                *self = Self::default();
            }
            self.phase = Phase::Idle;
            self.orphan_since = None;
            return None;
        };
        let leaves_conflict_to_first = situation.used_by_foreign_host && position > 0;
        if situation.used_by_speaker || leaves_conflict_to_first {
            // The host is a speaker, or the first successor watches the host.
            self.foreign = None;
        }
        let is_fresh = history.is_fresh();
        let turn = self.turn(situation, position, is_fresh, ctx);
        // Our view may be stale, so we take nothing from this owner before we have listed again.
        if let Some(claimed_at) = history.unexplained_claim(situation) {
            self.phase = await_list(claimed_at, turn, ctx);
            return None;
        }
        // A probe before our turn is void: another node has moved ahead of us.
        if let Phase::Probing { until, cause } = self.phase
            && ctx.now >= turn
        {
            return (ctx.now >= until).then_some(cause);
        }
        // Wait for our turn, and for the retry delay after another host's reply.
        let timing = ctx.timing;
        let retry = match (leaves_conflict_to_first, self.foreign) {
            (true, _) => Some(ctx.now + timing.conflict_retry_delay),
            (false, Some(_)) => self.replied_at.map(|at| at + timing.conflict_retry_delay),
            (false, None) => self.replied_at.map(|at| at + timing.retry_delay),
        };
        let until = retry.map_or(turn, |retry| retry.max(turn));
        if ctx.now < until {
            self.phase = Phase::Waiting { until };
            return None;
        }
        self.attempt(situation, history, ctx)
    }

    /// When the successor at `position` may take the IP.
    fn turn(
        &mut self,
        situation: &Situation,
        position: usize,
        is_fresh: bool,
        ctx: &Context<'_>,
    ) -> Instant {
        // Gossip may lose an owner long before the owner fails. The turns count from the failure, or
        // all successors would be due at once.
        let is_owner_up = situation.owner_state.may_be_up();
        if std::mem::replace(&mut self.was_owner_up, is_owner_up) && !is_owner_up {
            self.orphan_since = None;
        }
        let since = *self.orphan_since.get_or_insert(ctx.now);
        let rival = situation.rival.as_ref();
        let isolation_delay = if rival.is_some_and(|rival| rival.isolated && !rival.failed) {
            ctx.timing.isolation
        } else {
            Duration::ZERO
        };
        // Each earlier successor gets time to claim, and for a new IP also time to probe.
        let earlier = u32::try_from(position).unwrap_or(u32::MAX);
        let probe_queue = ctx.timing.probe_gap * if is_fresh { PROBE_QUEUE } else { 0 };
        since + isolation_delay + (ctx.timing.rank_backoff + probe_queue).saturating_mul(earlier)
    }

    /// Called when this node's turn has come. Returns a cause if no other host can have the IP;
    /// otherwise starts a probe.
    fn attempt(
        &mut self,
        situation: &Situation,
        history: &History,
        ctx: &mut Context<'_>,
    ) -> Option<Cause> {
        if situation.rival.as_ref().is_some_and(|rival| !rival.failed) {
            // The owner is alive and gives the IP up.
            return Some(Cause::HandOver);
        }
        let timing = ctx.timing;
        let owner = situation.owner_state;
        // An IP without any claim may belong to a speaker that only hellos reach.
        let is_new = history.is_fresh() && !(owner.may_be_up() && self.answered_by.is_some());
        self.phase = match owner {
            _ if is_new && timing.initial_probe.is_zero() => return Some(Cause::Fresh),
            // Only a foreign host needs the long probe, and we would not yield this IP to one.
            _ if is_new && history.was_announced() => probe(Cause::Fresh, timing.probe_time, ctx),
            _ if is_new => probe(Cause::Fresh, timing.initial_probe, ctx),
            OwnerState::Down => return Some(Cause::Failover),
            OwnerState::Unknown => probe(Cause::Failover, timing.probe_time, ctx),
            OwnerState::Up | OwnerState::Undecided => self.await_verdict(owner, ctx),
        };
        None
    }

    /// Waits for the former owner to go down. An owner that stays up may still have given this IP up,
    /// so we eventually probe the IP.
    fn await_verdict(&self, owner: OwnerState, ctx: &mut Context<'_>) -> Phase {
        let until = self.replied_at.or(self.orphan_since).unwrap_or(ctx.now) + REPROBE_AFTER;
        // An owner that sees no successor withdraws as soon as it is no longer eligible.
        let has_changed = self
            .changed_at
            .is_some_and(|at| ctx.now < at + CHANGE_WINDOW);
        if ctx.now >= until || (owner == OwnerState::Up && has_changed) {
            probe(Cause::Failover, ctx.timing.probe_time, ctx)
        } else {
            Phase::Waiting { until }
        }
    }

    /// A host that can own the IP answered for it or announced it.
    pub(super) fn claim_seen(&mut self, host: ForeignHost, source: ClaimSource, ctx: &Context<'_>) {
        if self.is_probing() {
            self.back_off((source == ClaimSource::ForeignHost).then_some(host), ctx);
            if let ClaimSource::DeadMember { node, .. } = source {
                self.answered_by = Some(node);
            }
        }
    }

    /// Leaves a new IP to a peer that probes it too. Returns false unless we were probing a new IP.
    /// We probe again unless the peer takes the IP or reports a foreign host.
    pub(in super::super) fn yield_new_ip(&mut self, ctx: &Context<'_>) -> bool {
        let is_new = matches!(self.phase, Phase::Probing { cause, .. } if cause == Cause::Fresh);
        if is_new {
            self.back_off(None, ctx);
        }
        is_new
    }

    fn back_off(&mut self, foreign: Option<ForeignHost>, ctx: &Context<'_>) {
        let until = ctx.now + ctx.timing.retry_delay;
        self.phase = Phase::Waiting { until };
        self.foreign = foreign;
        self.replied_at = Some(ctx.now);
    }

    /// Forgets the other hosts and all timers, except for a probe in progress.
    pub(in super::super) fn forget_obstacles(&mut self) {
        let phase = if self.is_probing() {
            self.phase
        } else {
            Phase::Idle
        };
        *self = Self {
            phase,
            ..Self::default()
        };
    }

    /// Whether a stall invalidates our progress: we probe the IP, or wait for our turn for a fresh IP.
    pub(in super::super) const fn is_undecided(&self, is_fresh: bool) -> bool {
        self.is_probing() || (is_fresh && self.orphan_since.is_some())
    }

    /// We stalled, and may have lost probes or replies. The earlier successors for a fresh IP may
    /// have stalled too, so their turns begin again.
    pub(in super::super) const fn start_over(&mut self, is_fresh: bool, now: Instant) {
        if is_fresh {
            self.orphan_since = Some(now);
        }
        if self.is_probing() {
            self.phase = Phase::Waiting { until: now };
        }
    }
}

/// Asks for new lists once it is our turn. Their arrival steps the IP again.
fn await_list(claimed_at: Instant, turn: Instant, ctx: &mut Context<'_>) -> Phase {
    let until = turn.max(claimed_at + WATCH_LAG);
    if ctx.now < until {
        return Phase::Waiting { until };
    }
    ctx.needs_list_after = Some(claimed_at);
    Phase::Idle
}

/// Begins to probe the IP for `time`, unless too many IPs are being probed.
fn probe(cause: Cause, time: Duration, ctx: &mut Context<'_>) -> Phase {
    if !ctx.may_probe {
        let until = ctx.now + PROBE_BACKOFF;
        return Phase::Waiting { until };
    }
    let ip = ctx.ip;
    let from = ctx.now;
    let until = ctx.now + time;
    ctx.act(Action::Probe { ip, from, until });
    Phase::Probing { until, cause }
}
