//! Decides which IPs we own, with one small state machine per IP. Pure: inputs and time in, actions
//! out.
//!
//! `verdict` says where each IP belongs. The other files find the facts, and carry the verdict out.
//!
//! The owner of an IP is the live claimant with the highest (epoch, rank). If there is no owner,
//! all nodes with the same input compute the same first successor. Once the former owner is down,
//! that successor claims the IP with the next epoch and announces it. A claimant that sees a higher
//! claim withdraws.
//!
//! Our view of the API server may be stale. So we take an IP from a live owner only if we saw that owner
//! lose its eligibility, if the owner steps down, or if we have listed since its claim.
//!
//! A step visits only the IPs that changed, are due, or have no owner. When a node comes or goes,
//! we classify every IP, and step only the affected ones.

mod action;
mod balance;
mod context;
mod eligible;
mod following;
mod index;
mod inputs;
mod ip_state;
mod members;
mod orphans;
mod rank;
mod resume;
mod returned;
mod sightings;
mod situation;
#[cfg(test)]
mod tests;
mod unclaimed;
mod verdict;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

pub use action::{Action, Cause};
use balance::Balance;
use context::Context;
use eligible::EligibleSets;
use ferrolb_core::announcement::ForeignHost;
use ferrolb_core::key::NodeName;
pub use following::Following;
use index::{Index, Snapshot};
pub use inputs::{
    Candidates, ElectionInput, FLAP_LIMIT, FailedOn, LanState, Preference, Reachability, Timing,
    Touched,
};
use ip_state::IpState;
pub use members::{Claim, Claims, Epoch, MemberState, Members};
use members::{DeadMembers, YIELDING};
use orphans::Orphans;
pub use rank::{pair_rank, rank};
pub use resume::KeptClaims;
use returned::ReturnedMembers;
use situation::loads;
use unclaimed::Unclaimed;

/// The IPs of one node.
#[derive(Debug)]
pub struct Election {
    me: NodeName,
    timing: Timing,
    /// Boxed, because the map has spare capacity.
    ips: BTreeMap<IpAddr, Box<IpState>>,
    index: Index,
    eligible: EligibleSets,
    orphans: Orphans,
    balance: Balance,
    pub following: Following,
    /// The dead members at the last step.
    dead: DeadMembers,
    returned: ReturnedMembers,
    unclaimed: Unclaimed,
    /// When the next probe may begin.
    next_probe: Option<Instant>,
    needs_list_after: Option<Instant>,
}

impl Election {
    /// A node that owns nothing yet.
    #[must_use]
    pub fn new(me: NodeName, timing: Timing) -> Self {
        Self {
            me,
            timing,
            ips: BTreeMap::new(),
            index: Index::default(),
            eligible: EligibleSets::default(),
            orphans: Orphans::default(),
            balance: Balance::default(),
            following: Following::default(),
            dead: DeadMembers::default(),
            returned: ReturnedMembers::default(),
            unclaimed: Unclaimed::default(),
            next_probe: None,
            needs_list_after: None,
        }
    }

    /// For how long an IP is probed before it is taken over or answered for again.
    #[must_use]
    pub fn probe_time(&self) -> Duration {
        self.timing.probe_time
    }

    /// Whether this node answers for an IP now. An IP that is being verified is claimed,
    /// but not answered for.
    #[must_use]
    pub fn answers(&self, ip: IpAddr) -> bool {
        self.ips.get(&ip).is_some_and(|state| state.answers())
    }

    /// The IPs this node answers for now.
    pub fn answering(&self) -> impl Iterator<Item = IpAddr> {
        let ips = self.ips.iter().filter(|(_, state)| state.answers());
        ips.map(|(ip, _)| *ip)
    }

    /// The number of IPs that this node claims.
    #[must_use]
    pub fn owned(&self) -> usize {
        self.index.owned
    }

    /// How often we have stepped an IP.
    #[must_use]
    pub fn decisions(&self) -> u64 {
        self.index.decisions
    }

    /// The epoch of this node's claim on an IP.
    #[must_use]
    pub fn epoch(&self, ip: IpAddr) -> Option<Epoch> {
        self.ips.get(&ip).and_then(|state| state.epoch())
    }

    /// The claims of this node on the IPs from `first` to `last`.
    pub fn claims(&self, first: IpAddr, last: IpAddr) -> impl Iterator<Item = (IpAddr, Epoch)> {
        let ips = self.ips.range(first..=last);
        ips.filter_map(|(ip, state)| Some((*ip, state.epoch()?)))
    }

    /// The foreign host that uses or tests an IP which this node would announce otherwise.
    #[must_use]
    pub fn foreign_host(&self, ip: IpAddr) -> Option<ForeignHost> {
        let state = self.ips.get(&ip);
        state.and_then(|state| state.foreign_host())
    }

    /// Our count of recent forced takeovers of an IP in quick succession. A takeover is forced if
    /// the owner is down on the LAN but alive in gossip.
    #[must_use]
    pub fn forced_takeovers(&self, ip: IpAddr) -> Option<u32> {
        let (_, times) = self.ips.get(&ip)?.history.forced()?;
        Some(times)
    }

    /// Whether probing an IP can still change a decision.
    #[must_use]
    pub fn is_probing(&self, ip: IpAddr) -> bool {
        self.ips.get(&ip).is_some_and(|state| state.is_probing())
    }

    /// The latest claim for which an IP has had to wait for new lists.
    #[must_use]
    pub fn needs_list_after(&self) -> Option<Instant> {
        self.needs_list_after
    }

    /// The IPs whose claim, conflict or forced takeovers have changed since the last call.
    pub fn take_changed(&mut self) -> BTreeSet<IpAddr> {
        std::mem::take(&mut self.index.changed)
    }

    /// When to call [`step`](Self::step) at the latest, even if nothing changed.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        let all = [
            self.index.next_timeout(),
            self.balance.next_timeout(),
            self.following.next_timeout(),
            self.returned.next_timeout(),
        ];
        all.into_iter().flatten().min()
    }

    /// Steps every IP that has changed or is due.
    pub fn step(
        &mut self,
        input: &ElectionInput<'_>,
        touched: Touched,
        now: Instant,
    ) -> Vec<Action> {
        let is_back_in_gossip = touched.nodes && self.dead.update(input.members);
        let is_back_on_lan = self.returned.update(input.lan, now);

        // Collect the IPs to step, and update the orphans.
        let mut due = self.index.take_due(now);
        for ip in &touched.ips {
            if let Some(candidate) = self.ips.get_mut(ip).and_then(|state| state.candidate_mut()) {
                candidate.changed_at = Some(now);
            }
        }
        due.extend(touched.ips);
        if touched.nodes {
            self.eligible.clear();
            let known = self.ips.keys().chain(input.candidates.keys());
            let mut all: Vec<IpAddr> = due.iter().chain(known).copied().collect();
            // The stable sort is fast on input that is partly sorted.
            all.sort();
            all.dedup();
            due.extend(all.into_iter().filter(|ip| self.classify(*ip, input)));
        } else {
            for ip in &due {
                self.classify(*ip, input);
            }
        }

        // An orphan needs a step too if our position among its successors has changed.
        due.extend(
            self.orphans
                .arrange(&self.me, loads(&self.me, self.index.owned, input)),
        );

        let mut actions = Vec::new();
        for ip in due {
            self.index.decisions += 1;
            let situation = self.situation(ip, input);
            let change = |state: &mut IpState, ctx: &mut Context<'_>| state.step(&situation, ctx);
            self.change(ip, now, &mut actions, change);
            self.forget_if_unused(ip, situation.desired);
        }

        if is_back_in_gossip || is_back_on_lan {
            // An IP with a yielding claim may belong to a peer that is about to return.
            let firm = |ip: &IpAddr| self.epoch(*ip) != Some(YIELDING);
            announce_again(self.answering().filter(firm), &mut actions);
        }
        if let Some(chosen) = self.next_preemption(input, now) {
            self.take_from(chosen.from, chosen.ip, chosen.cause, &mut actions, now);
        }
        actions
    }

    /// Takes an IP from a working owner, which needs no probe.
    fn take_from(
        &mut self,
        owner: NodeName,
        ip: IpAddr,
        cause: Cause,
        actions: &mut Vec<Action>,
        now: Instant,
    ) {
        self.change(ip, now, actions, |state, ctx| {
            state.take_over(cause, Some(owner), true, ctx);
        });
    }

    /// We may have lost our IPs without noticing. Stops answering for each IP until probes show no
    /// other owner. The probes go out in batches.
    pub fn verify(&mut self, now: Instant) -> Vec<Action> {
        let mut actions = Vec::new();
        let ips: Vec<IpAddr> = self.ips.keys().copied().collect();
        let at_once = self.timing.probes_at_once.max(1);
        let paced = self.timing.probe_gap * u32::try_from(at_once).unwrap_or(1);
        let mut from = now;
        for ip in ips {
            let before = actions.len();
            self.change(ip, now, &mut actions, |state, ctx| state.verify(from, ctx));
            // Each claimed IP adds one probe. After a full batch, the next batch starts later.
            if actions.len() > before && actions.len().is_multiple_of(at_once) {
                from += self.timing.probe_time.max(paced);
            }
        }
        actions
    }

    /// We stalled: discards our progress towards the IPs that we may take.
    pub fn start_over(&mut self, now: Instant) {
        let undecided = self.ips.iter().filter(|(_, state)| {
            let candidate = state.candidate();
            candidate.is_some_and(|candidate| candidate.is_undecided(state.history.is_fresh()))
        });
        for ip in undecided.map(|(ip, _)| *ip).collect::<Vec<_>>() {
            self.change(ip, now, &mut Vec::new(), |state, _| {
                let is_fresh = state.history.is_fresh();
                if let Some(candidate) = state.candidate_mut() {
                    candidate.start_over(is_fresh, now);
                }
            });
        }
    }

    /// Changes the state of one IP, and updates the index.
    fn change(
        &mut self,
        ip: IpAddr,
        now: Instant,
        actions: &mut Vec<Action>,
        change: impl FnOnce(&mut IpState, &mut Context<'_>),
    ) {
        let timing = self.timing;
        let probing = self.index.probing;
        let may_probe =
            probing < timing.probes_at_once && self.next_probe.is_none_or(|at| at <= now);
        let state: &mut IpState = self.ips.entry(ip).or_default();
        let before = Snapshot::of(state);
        let mut ctx = Context::new(ip, now, timing, may_probe, actions);
        change(state, &mut ctx);
        self.needs_list_after = self.needs_list_after.max(ctx.needs_list_after);
        self.index.update(ip, &before, state, &timing, now);
        // The change has started a probe, so the next probe must wait.
        if self.index.probing > probing && !timing.probe_gap.is_zero() {
            self.next_probe = Some(now + timing.probe_gap);
        }
    }

    /// Drops the state of an IP that is idle and no longer desired.
    fn forget_if_unused(&mut self, ip: IpAddr, desired: bool) {
        let state = self.ips.get(&ip);
        if !desired && state.is_some_and(|state| state.is_idle()) {
            self.ips.remove(&ip);
            self.unclaimed.forget(ip);
        }
    }
}

/// A peer that was cut off may have announced one of our IPs and withdrawn before we noticed. Its
/// neighbours would keep sending to that peer.
fn announce_again(answering: impl Iterator<Item = IpAddr>, actions: &mut Vec<Action>) {
    let announced: BTreeSet<IpAddr> = actions.iter().filter_map(announced).collect();
    let silent = answering.filter(|ip| !announced.contains(ip));
    actions.extend(silent.map(|ip| Action::Announce { ip }));
}

fn announced(action: &Action) -> Option<IpAddr> {
    match action {
        Action::Announce { ip } | Action::TakeOver { ip, .. } => Some(*ip),
        _ => None,
    }
}
