//! Preempts an owner that is alive and eligible: because we are preferred for the IP or, with
//! rebalancing, because the spread is uneven.
//!
//! We take one IP at a time, and only after the membership has been stable for a while, so a
//! flapping node takes nothing. We also need lists that are newer than the owner's claim, because the
//! owner may know that we are no longer eligible.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::rank::rank;
use super::verdict::{Facts, Verdict, verdict};
use super::{Cause, Election, ElectionInput, Timing};

/// An IP to take from its owner.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Preemption {
    pub(super) ip: IpAddr,
    pub(super) from: NodeName,
    pub(super) cause: Cause,
}

/// The live peers at the last step, and when we may take the next IP.
#[derive(Debug, Default)]
pub(super) struct Balance {
    members: BTreeSet<NodeName>,
    not_before: Option<Instant>,
}

impl Balance {
    /// When the next preemption may be due.
    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.not_before
    }

    /// Whether we may take an IP now. `wanted` says whether any IP could qualify.
    fn is_due(
        &mut self,
        wanted: bool,
        input: &ElectionInput<'_>,
        timing: &Timing,
        now: Instant,
    ) -> bool {
        let live = || input.members.live().map(|(node, _)| node);
        let unchanged =
            live().count() == self.members.len() && live().all(|node| self.members.contains(node));
        // The stabilization window starts again with each change of members.
        if !unchanged || (wanted && self.not_before.is_none()) {
            self.members = live().cloned().collect();
            self.not_before = Some(now + timing.stabilization_window);
        }
        if !wanted {
            self.not_before = None;
        }
        let due = self.not_before.is_some_and(|not_before| now >= not_before);
        if due {
            self.not_before = Some(now + timing.rebalance_interval);
        }
        due
    }
}

/// Orders the IPs to take: by gain in preference, then by difference in load, then by our rank.
type Merit = (i64, usize, u64);

impl Election {
    /// The IP to take now, if any.
    pub(super) fn next_preemption(
        &mut self,
        input: &ElectionInput<'_>,
        now: Instant,
    ) -> Option<Preemption> {
        let loads = input
            .members
            .live()
            .map(|(node, _)| input.members.owned(node));
        let uneven = self.timing.rebalance && loads.max() >= Some(self.index.owned + 2);
        let wanted = uneven || !input.preferring.is_empty();
        if !self.balance.is_due(wanted, input, &self.timing, now) {
            return None;
        }
        let ips: Vec<IpAddr> = if uneven {
            input.candidates.keys().copied().collect()
        } else {
            input.preferring.iter().copied().collect()
        };
        let candidates = ips
            .into_iter()
            .filter_map(|ip| self.preemption_of(ip, input));
        let best = candidates.max_by_key(|(merit, _)| *merit);
        best.map(|(_, preemption)| preemption)
    }

    /// Whether we may take this IP from its owner, and what that would gain.
    fn preemption_of(
        &mut self,
        ip: IpAddr,
        input: &ElectionInput<'_>,
    ) -> Option<(Merit, Preemption)> {
        if self.epoch(ip).is_some() {
            return None;
        }
        let owner = input.members.claims_on(ip).live?.node;
        let eligible = &self.eligible(ip, input).nodes;
        let load = |node: &str| {
            if node == self.me {
                self.index.owned
            } else {
                input.members.owned(node)
            }
        };
        let (verdict, _) = verdict(&Facts {
            load: Some(&load),
            ..self.facts(ip, Some(owner), eligible, input)
        });
        let cause = match verdict {
            Verdict::Move(node, cause) if *node == self.me => cause,
            _ => return None,
        };
        let gain = eligible.get(&self.me)?.number() - eligible.get(owner)?.number();
        let merit = (
            gain,
            load(owner).saturating_sub(self.index.owned),
            rank(ip, &self.me),
        );
        let claimed_at = self.ips.get(&ip)?.history.claimed_at();
        // The owner may know that we are no longer eligible, so our lists must be newer than its claim.
        if input.listed_at < claimed_at {
            self.needs_list_after = self.needs_list_after.max(claimed_at);
            return None;
        }
        let from = owner.clone();
        Some((merit, Preemption { ip, from, cause }))
    }
}
