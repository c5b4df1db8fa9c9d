//! The frames of a session's next probe. Pure.
//!
//! Hellos are repeated every few milliseconds, but a switch counts ARP frames. So a silence includes only
//! a few of those, and they wait for the budget, and briefly for room on the switch port. The verdict waits
//! for them only if a filter for hellos could explain the silence.

use std::time::Instant;

use super::Session;
use crate::layer2::arp_budget::ArpBudget;
use crate::layer2::liveness::method::{ArpPace, ArpProbes, PeerProbe};
use crate::layer2::liveness::targets::{Adjacency, Role};
use crate::layer2::liveness::timers::{
    ARP_PROBES, FAST_RETRIES, FAST_RETRY_INTERVAL, FIRST_REQUEST_AFTER, GONE_REQUEST_INTERVAL,
    MAX_REQUEST_DELAY, OPEN_PROBES, REQUEST_AFTER, RETRIES, RETRY_INTERVAL, ROOM_WAIT,
    SLOW_INTERVAL, WITNESS_MARGIN, WITNESS_REQUEST_INTERVAL,
};
use crate::layer2::wire::hello::HelloForm;

/// The ARP frames that a probe includes.
struct ArpFrames {
    hello: bool,
    request: bool,
}

impl Session {
    /// Counts a probe that is sent now. Returns its adjacency and its frames.
    pub(in crate::layer2::liveness) fn probe(
        &mut self,
        nonce: u64,
        budget: &mut ArpBudget,
        is_port_crowded: bool,
        now: Instant,
    ) -> Option<(Adjacency, [Option<PeerProbe>; 3])> {
        let adjacencies = &self.target.adjacencies;
        let turn = self.schedule.turn.checked_rem(adjacencies.len())?;
        let adjacency = *adjacencies.get(turn)?;
        self.schedule.turn = turn + 1;
        self.schedule.sent.push_back((nonce, now));
        if self.schedule.sent.len() > OPEN_PROBES {
            self.schedule.sent.pop_front();
        }
        if self.misses.since.is_none() {
            self.arp = ArpProbes::default();
        }
        let needs_arp = self.needs_arp(now);
        let trial_turn = self
            .schedule
            .trial_turn
            .filter(|at| *at < adjacencies.len());
        let is_trial = self.fallback.is_trial_due && trial_turn.is_none_or(|at| at == turn);
        let ArpFrames {
            hello: arp_hello,
            request,
        } = self.arp_frames(needs_arp, is_trial);
        let can_wait = (self.fallback.last_hello_reply).is_some_and(|at| now < at + ROOM_WAIT);
        let has_room = !(is_port_crowded && can_wait)
            && budget.take(usize::from(arp_hello) + usize::from(request), now);
        if is_trial && has_room {
            (self.fallback.is_trial_due, self.schedule.trial_turn) = (false, None);
        }
        if needs_arp && has_room {
            self.arp.sent(now);
        }
        self.schedule.next = Some(self.next_probe(needs_arp && has_room, now));
        // The responder drops a reply that follows the reply to a later hello, so the preferred
        // plain hello goes second.
        let frames = [
            (arp_hello && has_room).then_some(PeerProbe::Hello(HelloForm::Arp, nonce)),
            Some(PeerProbe::Hello(HelloForm::Plain, nonce)),
            (request && has_room).then_some(PeerProbe::Request),
        ];
        Some((adjacency, frames))
    }

    /// Counts the probe as missed, and returns when to repeat it.
    fn next_probe(&mut self, has_arp: bool, now: Instant) -> Instant {
        let is_judged = self.target.role.is_judged();
        let interval = match self.misses.count {
            _ if !is_judged && has_arp => WITNESS_REQUEST_INTERVAL,
            _ if !is_judged => SLOW_INTERVAL,
            0..FAST_RETRIES => FAST_RETRY_INTERVAL,
            FAST_RETRIES..RETRIES => RETRY_INTERVAL,
            _ => SLOW_INTERVAL,
        };
        // The verdict needs a poll, so a probe is due when the detect time expires. Until then we
        // keep retrying, however long that time is.
        let expiry = self.misses.probe_sent(now) + self.detect_time(now);
        let next = if is_judged && now < expiry {
            expiry.min(now + interval.min(RETRY_INTERVAL))
        } else {
            now + interval
        };
        match self.arp.next(self.arp_pace()) {
            Some(next_arp) if is_judged && self.is_filtered() && next_arp > now => {
                next_arp.min(next)
            }
            _ => next,
        }
    }

    fn arp_frames(&self, needs_arp: bool, is_trial: bool) -> ArpFrames {
        let is_dead = self.target.role == Role::GossipDead;
        if self.fallback.uses_arp_hellos() {
            let suffices = is_dead || self.arp.count < REQUEST_AFTER;
            return ArpFrames {
                hello: needs_arp && suffices,
                request: needs_arp && !suffices,
            };
        }
        // The detect time may expire before a reply to the request could trigger a trial.
        let last_chance = if self.is_filtered() { REQUEST_AFTER } else { 0 };
        let is_last_chance = is_dead && needs_arp && self.arp.count == last_chance;
        ArpFrames {
            hello: is_trial || is_last_chance,
            request: needs_arp,
        }
    }

    /// Whether the next probe needs more than a plain hello.
    fn needs_arp(&self, now: Instant) -> bool {
        let has_begun = if self.is_filtered() {
            true
        } else if self.fallback.uses_hellos() {
            let delay = (self.detect_time(now) / 2).min(MAX_REQUEST_DELAY);
            self.misses.reached(REQUEST_AFTER, delay, now)
        } else {
            self.misses.count >= FIRST_REQUEST_AFTER
        };
        has_begun && self.arp.next(self.arp_pace()) <= Some(now)
    }

    fn arp_pace(&self) -> ArpPace {
        let burst = match self.target.role {
            _ if self.is_filtered() => ARP_PROBES,
            // Only a hello can revive this peer. A single request reveals an ARP cache.
            Role::GossipDead if self.fallback.uses_hellos() => 1,
            _ => 2,
        };
        let slow_gap = match self.target.role {
            // A peer that is alive in gossip may be back at any moment.
            Role::Watched | Role::Late | Role::Reported => SLOW_INTERVAL,
            Role::GossipDead | Role::Restarting | Role::Witness => GONE_REQUEST_INTERVAL,
        };
        ArpPace {
            burst,
            gap: self.target.detect_time / ARP_PROBES,
            slow_gap,
        }
    }

    fn is_filtered(&self) -> bool {
        self.are_hellos_dropped() || self.fallback.is_filtered
    }

    /// Whether the peer has missed its probes by ARP too, or other peers show that hellos pass. So the
    /// budget delays no failover where hellos work, however many nodes fail at once.
    pub(super) fn is_filter_ruled_out(
        &self,
        last_hello_reply: Option<Instant>,
        now: Instant,
    ) -> bool {
        let hellos_pass = last_hello_reply > self.misses.since.map(|since| since + WITNESS_MARGIN);
        self.arp.is_burst_missed(self.arp_pace(), now) || (hellos_pass && !self.is_filtered())
    }
}
