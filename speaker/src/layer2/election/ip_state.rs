//! The state machine of one IP on one node.
//!
//! We are either a candidate for the IP or its owner, and each role has its own fields. This file
//! has the transitions between the roles; only the history of the IP survives them.

mod candidate;
mod dispute;
mod history;
mod owner;
mod unserved;

use std::time::Instant;

use super::context::{ClaimSource, Context, Situation};
use super::{Action, Cause, Claims, Epoch, Timing};
use candidate::Candidate;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;
use history::History;
use owner::{Owner, Withdrawal};

#[derive(Debug)]
enum Role {
    /// We do not claim the IP.
    Candidate(Candidate),
    /// We claim the IP.
    Owner(Owner),
}

impl Default for Role {
    fn default() -> Self {
        Self::Candidate(Candidate::default())
    }
}

/// One IP as this node sees it.
#[derive(Debug, Default)]
pub(super) struct IpState {
    role: Role,
    pub(super) history: History,
}

/// What gossip, the responder and the reports know about an IP.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Published {
    pub(super) epoch: Option<Epoch>,
    answers: bool,
    foreign: Option<ForeignHost>,
    forced: Option<(Instant, u32)>,
}

impl IpState {
    /// Our state as a candidate; none while we claim the IP.
    pub(super) const fn candidate(&self) -> Option<&Candidate> {
        match &self.role {
            Role::Candidate(candidate) => Some(candidate),
            Role::Owner(_) => None,
        }
    }

    pub(super) const fn candidate_mut(&mut self) -> Option<&mut Candidate> {
        match &mut self.role {
            Role::Candidate(candidate) => Some(candidate),
            Role::Owner(_) => None,
        }
    }

    pub(super) fn published(&self) -> Published {
        Published {
            epoch: self.epoch(),
            answers: self.answers(),
            foreign: self.foreign_host(),
            forced: self.history.forced(),
        }
    }

    /// Whether we neither claim nor probe the IP.
    pub(super) fn is_idle(&self) -> bool {
        self.candidate()
            .is_some_and(|candidate| !candidate.is_probing())
    }

    pub(super) fn answers(&self) -> bool {
        matches!(&self.role, Role::Owner(owner) if owner.answers())
    }

    /// Whether a reply to a probe for the IP can still change a decision.
    pub(super) fn is_probing(&self) -> bool {
        match &self.role {
            Role::Candidate(candidate) => candidate.is_probing(),
            Role::Owner(owner) => owner.is_probing(),
        }
    }

    pub(super) fn foreign_host(&self) -> Option<ForeignHost> {
        self.candidate()?.foreign
    }

    pub(super) const fn epoch(&self) -> Option<Epoch> {
        match &self.role {
            Role::Candidate(_) => None,
            Role::Owner(owner) => Some(owner.epoch),
        }
    }

    /// Whether a step would change nothing. The caller has checked that the IP has an eligible owner
    /// and, if that is us, that we can announce the IP and hear our peers.
    pub(super) fn is_at_rest(&self, claims: &Claims<'_>) -> bool {
        let is_settled = match &self.role {
            Role::Candidate(candidate) => {
                claims.live.is_some() && *candidate == Candidate::default()
            }
            Role::Owner(owner) => claims.live.is_none() && owner.is_settled(),
        };
        is_settled && self.history.is_unchanged_by(claims, self.answers())
    }

    /// When to step at the latest.
    pub(super) fn timeout(&self, timing: &Timing) -> Option<Instant> {
        let role = match &self.role {
            Role::Candidate(candidate) => candidate.timeout(),
            Role::Owner(owner) => owner.timeout(&self.history, timing),
        };
        let forced = self.history.forced();
        let damping_ends = forced.map(|(at, _)| at + timing.suppress_time);
        role.into_iter().chain(damping_ends).min()
    }

    /// Advances the current role, which may end in a takeover or a withdrawal.
    pub(super) fn step(&mut self, situation: &Situation, ctx: &mut Context<'_>) {
        self.history
            .forget_forced(ctx.timing.suppress_time, ctx.now);
        self.history.record(situation, ctx.now);
        match &mut self.role {
            Role::Candidate(candidate) => {
                if let Some(cause) = candidate.step(situation, &self.history, ctx) {
                    let rival = situation.rival.as_ref();
                    let window = ctx.timing.flap_window;
                    let forced = self.history.forced_by(rival, window, ctx.now);
                    let from = self.history.previous().cloned();
                    self.take_over(cause, from, rival.is_some(), ctx);
                    self.history.set_forced_takeovers(forced);
                }
            }
            Role::Owner(owner) => {
                if let Some(withdrawal) = owner.step(situation, ctx) {
                    self.withdraw(withdrawal, ctx);
                }
            }
        }
        if let Role::Owner(owner) = &mut self.role
            && owner.answers()
        {
            owner.epoch = self.history.update_epoch(owner.epoch, situation, ctx);
        }
    }

    /// Continues a claim of the previous speaker on this node.
    pub(super) fn resume(&mut self, epoch: Epoch, ctx: &mut Context<'_>) {
        self.role = Role::Owner(Owner::new(epoch, false));
        self.history = History::resumed(epoch);
        ctx.act(Action::Resume { ip: ctx.ip, epoch });
    }

    /// Claims the IP with the next epoch. `is_contested` says whether a live peer still claims it.
    pub(super) fn take_over(
        &mut self,
        cause: Cause,
        from: Option<NodeName>,
        is_contested: bool,
        ctx: &mut Context<'_>,
    ) {
        let (epoch, history) = self.history.next_epoch();
        self.role = Role::Owner(Owner::new(epoch, is_contested));
        self.history = history;
        ctx.act(Action::TakeOver {
            ip: ctx.ip,
            epoch,
            cause,
            from,
        });
    }

    fn withdraw(&mut self, withdrawal: Withdrawal, ctx: &mut Context<'_>) {
        let (to, candidate) = match withdrawal {
            Withdrawal::Yield(to) => (to, Candidate::default()),
            Withdrawal::InUse(by) => (by, Candidate::after_reply(None, ctx.now)),
        };
        self.role = Role::Candidate(candidate);
        self.history = self.history.after_withdrawal(to.clone());
        ctx.act(Action::Withdraw { ip: ctx.ip, to });
    }

    /// If we own the IP, stops answering until probes that begin at `from` show no other owner.
    pub(super) fn verify(&mut self, from: Instant, ctx: &mut Context<'_>) {
        if let Role::Owner(owner) = &mut self.role {
            owner.verify(from, ctx);
        }
    }

    /// Another host answered for the IP, or announced it.
    pub(super) fn claim_seen(
        &mut self,
        host: ForeignHost,
        source: ClaimSource,
        ctx: &mut Context<'_>,
    ) {
        if source == ClaimSource::ForeignHost && !self.is_idle() {
            let ip = ctx.ip;
            let mac = host.mac;
            ctx.act(if host.tests {
                Action::Tested { ip, mac }
            } else {
                Action::Conflict { ip, mac }
            });
        }
        let can_own = source.can_own(self.history.was_announced());
        match &mut self.role {
            Role::Candidate(candidate) if can_own => candidate.claim_seen(host, source, ctx),
            Role::Candidate(_) => {}
            Role::Owner(owner) => {
                if let Some(withdrawal) = owner.claim_seen(source, can_own, ctx) {
                    self.withdraw(withdrawal, ctx);
                }
            }
        }
    }

    /// The foreign `host` is the speaker of `node`, which neither gossip nor hellos reach.
    ///
    /// A node that has the IP wins against a node that only probes it; otherwise the higher rank
    /// wins. But a peer that hears other speakers never backs off here. So if the peer keeps
    /// announcing, we yield whatever our rank, and treat the IP as used by a foreign host.
    pub(super) fn unheard_peer_seen(
        &mut self,
        node: &NodeName,
        host: ForeignHost,
        is_outranked: bool,
        ctx: &mut Context<'_>,
    ) {
        let yields = !host.tests
            && match &mut self.role {
                Role::Candidate(candidate) => candidate.is_probing(),
                Role::Owner(owner) => is_outranked || owner.yields_to_unheard_peer(ctx),
            };
        if yields {
            if self.epoch().is_some() {
                let ip = ctx.ip;
                let to = Some(node.clone());
                ctx.act(Action::Withdraw { ip, to });
            }
            self.role = Role::Candidate(Candidate::after_reply(Some(host), ctx.now));
            self.history = History::default();
        } else if let Role::Candidate(candidate) = &mut self.role
            && !is_outranked
            && host.tests
            && candidate.foreign == Some(host)
        {
            // The peer has the lower rank and waits.
            candidate.forget_obstacles();
        }
    }
}
