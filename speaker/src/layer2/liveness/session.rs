//! The probes to one peer: when to send the next, which were missed, and what that shows. Pure.

mod probe;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::method::{ArpProbes, Fallback, Method, Turn};
use super::paths::Paths;
use super::state::{Corroboration, Evidence, Status};
use super::targets::{Role, Target};
use super::timers::{
    DELAY_MEMORY, FAST_RETRY_INTERVAL, FIRST_REQUEST_AFTER, FRESH_SILENCE, HELLO_INTERVAL,
    MAX_ADAPTED_DETECT_TIME, MAX_POSTPONEMENT, Misses, RETRIES, RETRY_INTERVAL,
};

/// A peer that we probe.
#[derive(Debug)]
pub struct Session {
    /// Where and why we probe the peer.
    pub target: Target,
    /// The result at the last poll.
    pub status: Status,
    /// When the peer last replied.
    pub last_reply: Option<Instant>,
    pub(super) schedule: Schedule,
    pub misses: Misses,
    /// The missed probes that included ARP or NDP.
    arp: ArpProbes,
    pub fallback: Fallback,
    pub(super) paths: Paths,
    pub(super) gossip_loss: GossipLoss,
    longest_delay: LongestDelay,
    /// The peer has replied in its current role, so its full detect time applies.
    has_replied_in_role: bool,
}

/// The probes that were sent, and the next one.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// When to send the next probe; none means at once.
    pub(super) next: Option<Instant>,
    /// The index of the adjacency for the next probe.
    turn: usize,
    /// The index of the adjacency on which a trial is due. The trial may have to wait for the budget.
    trial_turn: Option<usize>,
    /// Where hellos are dropped: when the peer's next request as a witness is due.
    witness_turn: Option<Instant>,
    /// The nonce and time of the latest probes, oldest first.
    sent: VecDeque<(u64, Instant)>,
}

/// Timers that run only while the peer is dead in gossip.
#[derive(Debug, Default)]
pub(super) struct GossipLoss {
    /// Since when the peer has replied to requests without sending anything unsolicited.
    pub(super) replies_only_since: Option<Instant>,
    /// Since when frames that we dropped have postponed the verdict.
    postponed_since: Option<Instant>,
}

/// The longest recent silence that ended with a reply, and when it ended.
#[derive(Debug, Default)]
struct LongestDelay(Option<(Duration, Instant)>);

impl LongestDelay {
    fn record(&mut self, delay: Duration, now: Instant) {
        // A longer silence was an outage, not a busy peer.
        if (self.recent(now)..=MAX_ADAPTED_DETECT_TIME / 2).contains(&delay) {
            self.0 = Some((delay, now));
        }
    }

    fn recent(&self, now: Instant) -> Duration {
        let recent = self.0.filter(|delay| now < delay.1 + DELAY_MEMORY);
        recent.map(|(delay, _)| delay).unwrap_or_default()
    }
}

impl Schedule {
    pub(super) fn last_sent(&self) -> Option<Instant> {
        self.sent.back().map(|(_, at)| *at)
    }

    /// When the probe with this nonce was sent, if a reply to it still counts.
    pub(super) fn sent_at(&self, nonce: u64) -> Option<Instant> {
        let probe = self.sent.iter().find(|(sent, _)| *sent == nonce);
        probe.map(|(_, at)| *at)
    }

    /// Whether a probe is due at `at`. An urgent probe waits only for the retry interval.
    pub(super) fn is_due(&self, is_urgent: bool, at: Instant) -> bool {
        (is_urgent && self.may_retry(at)) || self.next.is_none_or(|next| next <= at)
    }

    fn may_retry(&self, now: Instant) -> bool {
        self.last_sent()
            .is_none_or(|sent| now >= sent + RETRY_INTERVAL)
    }
}

impl GossipLoss {
    /// Whether the replies come from a switch's cache. A cache never sends unsolicited frames, but a
    /// running owner announces its IPs at least once within `limit`; none means no limit.
    pub(super) fn is_cached(&self, limit: Option<Duration>, now: Instant) -> bool {
        let both = self.replies_only_since.zip(limit);
        both.is_some_and(|(since, limit)| now.saturating_duration_since(since) >= limit)
    }
}

impl Session {
    pub(super) fn new(target: Target, fallback: Fallback) -> Self {
        Self {
            target,
            status: Status::default(),
            last_reply: None,
            schedule: Schedule::default(),
            misses: Misses::default(),
            arp: ArpProbes::default(),
            fallback,
            paths: Paths::default(),
            gossip_loss: GossipLoss::default(),
            longest_delay: LongestDelay::default(),
            has_replied_in_role: false,
        }
    }

    /// The best kind of probe to which the peer replies.
    #[must_use]
    pub const fn method(&self) -> Method {
        self.fallback.method
    }

    /// Whether the peer replies, but not to plain hellos.
    #[must_use]
    pub fn are_hellos_dropped(&self) -> bool {
        !self.fallback.uses_hellos() && self.last_reply.is_some()
    }

    /// Whether neither gossip nor plain hellos reach the peer. Only then do we test its paths with
    /// hellos in ARP; doing that for all peers would send too much ARP.
    pub(super) fn has_only_arp(&self) -> bool {
        self.target.role == Role::GossipDead && self.are_hellos_dropped()
    }

    /// Whether we had to repeat the current probe.
    #[must_use]
    pub const fn is_retrying(&self) -> bool {
        self.misses.count > 1
    }

    /// Takes a new target for the same peer.
    pub(super) fn retarget(&mut self, target: Target) {
        let old = self.target.role;
        let new = target.role;
        // A failure report does not shorten the detect time if we already probe at full rate.
        let was_at_full_rate = self.fallback.uses_hellos() && old.is_judged();
        self.has_replied_in_role &= old == new || was_at_full_rate;
        let was_probed_rarely = old == Role::Witness && new != Role::Witness;
        let has_returned = !old.expects_reply() && new.expects_reply();
        if was_probed_rarely || has_returned {
            self.misses.reset();
        }
        if was_probed_rarely || has_returned || (old != new && new == Role::GossipDead) {
            self.schedule.next = None;
        }
        if new != Role::GossipDead {
            self.gossip_loss = GossipLoss::default();
        }
        self.target = target;
    }

    /// The peer replied to a plain hello from `sent`. The next hello is timed from `sent`, so that
    /// the hellos to all peers stay in step.
    pub(super) fn hello_replied(&mut self, sent: Instant, now: Instant) {
        let interval = self.target.hello_interval();
        self.fallback.hello_replied(now);
        self.replied(interval, now);
        self.schedule.next = Some(now.max(sent + interval));
    }

    /// The peer replied to a hello in ARP or to a request. `book_turn` books the next request.
    pub(super) fn fallback_replied(
        &mut self,
        book_turn: impl FnOnce(Turn) -> Duration,
        now: Instant,
    ) {
        let role = self.target.role;
        let had_hellos = self.fallback.fall_back(role.expects_reply(), now);
        let wait = match role {
            Role::Witness => {
                // A witness that was probed out of turn keeps its turn.
                let booked = self.schedule.witness_turn.filter(|at| *at > now);
                let turn = booked.unwrap_or_else(|| now + book_turn(Turn::Witness));
                self.schedule.witness_turn = Some(turn);
                turn - now
            }
            _ if had_hellos => book_turn(Turn::Recheck),
            _ => book_turn(Turn::Owner),
        };
        self.replied(wait, now);
    }

    fn replied(&mut self, interval: Duration, now: Instant) {
        if let Some(since) = self.misses.since.filter(|_| interval <= HELLO_INTERVAL) {
            let delay = now.saturating_duration_since(since);
            self.longest_delay.record(delay, now);
        }
        self.last_reply = Some(now);
        self.has_replied_in_role = true;
        self.misses.reset();
        self.schedule.next = Some(now + interval);
    }

    /// A frame on `link` claims an IP with the peer's MAC address. If the peer is dead in gossip, it
    /// may be back; if it misses plain hellos, a hello in ARP may work.
    pub(super) fn claim_seen(&mut self, link: u32, now: Instant) {
        let is_dead = self.target.role == Role::GossipDead;
        let misses_hellos = (is_dead && self.is_retrying()) || self.are_hellos_dropped();
        if misses_hellos && self.fallback.schedule_trial(now) {
            // The peer's other ports may be dead.
            let adjacencies = &self.target.adjacencies;
            let on_link = adjacencies
                .iter()
                .position(|adjacency| adjacency.link == link);
            self.schedule.trial_turn = on_link;
            self.schedule.turn = on_link.unwrap_or(self.schedule.turn);
        }
        if is_dead && self.schedule.may_retry(now) {
            self.schedule.next = None;
        }
    }

    /// When to look for a reply and send the next probe. An owner almost always replies to a hello
    /// at once, so we save a wake-up and first look when the next hello is due.
    pub(super) fn next_timeout(&self) -> Option<Instant> {
        let is_watched = self.target.role == Role::Watched && self.fallback.uses_hellos();
        let first_probe = self.schedule.last_sent();
        let first_probe = first_probe.filter(|_| is_watched && self.misses.count == 1);
        let next_hello = first_probe.map(|sent| sent + self.target.hello_interval());
        self.schedule.next.max(next_hello)
    }

    /// Whether we have repeated the current probe, or should have by now.
    pub(super) fn is_late(&self, now: Instant) -> bool {
        let next = self.schedule.next.filter(|_| self.fallback.uses_hellos());
        let is_retry_overdue = next.is_some_and(|next| now >= next + FAST_RETRY_INTERVAL);
        self.is_retrying() || (self.misses.count == 1 && is_retry_overdue)
    }

    /// Discards the silence so far and probes at once. A peer that has never replied keeps enough
    /// misses for the next probe to include a request.
    pub(super) fn start_over(&mut self) {
        let count = match self.last_reply {
            Some(_) => 0,
            None => self.misses.count.min(FIRST_REQUEST_AFTER),
        };
        self.misses = Misses { since: None, count };
        self.schedule.next = None;
    }

    /// Discards the misses. After many misses the next probe is far off, so it moves up.
    pub(super) fn discard_misses(&mut self) {
        if self.misses.count > RETRIES {
            self.schedule.next = None;
        }
        self.misses.reset();
    }

    /// Our probes since `doubt` prove nothing. Returns whether a long silence before that time still counts; otherwise the
    /// caller discards the misses. A busy node would seldom complete a detect time of seconds without an interruption.
    pub(super) fn keep_silence_before(&mut self, doubt: Instant, now: Instant) -> bool {
        let proven = doubt.saturating_duration_since(self.misses.since.unwrap_or(doubt));
        let kept = proven.min(self.detect_time(now).saturating_sub(FRESH_SILENCE));
        let is_long = kept > FRESH_SILENCE;
        if is_long {
            (self.misses.since, self.schedule.next) = (now.checked_sub(kept), None);
        }
        is_long
    }

    /// We dropped frames: returns whether that may still postpone the verdict about this peer.
    pub(super) fn may_postpone(&mut self) -> bool {
        let last_sent = self.schedule.last_sent();
        let Some(sent) = last_sent.filter(|_| self.target.role == Role::GossipDead) else {
            return true;
        };
        // If a failed peer seemed to be back, we could yield its former IPs to an impostor.
        if self.has_expired(sent) {
            return false;
        }
        let since = self.gossip_loss.postponed_since.get_or_insert(sent);
        if self.last_reply >= Some(*since) {
            *since = sent;
        }
        sent < *since + MAX_POSTPONEMENT
    }

    /// The input of the state machine. `corroboration` gets the time of the first missed probe.
    /// `last_hello_reply` is the latest reply of any peer to a plain hello.
    pub(super) fn evidence(
        &self,
        corroboration: impl FnOnce(Instant) -> Corroboration,
        last_hello_reply: Option<Instant>,
        now: Instant,
    ) -> Evidence {
        let last_reply = self.last_reply;
        let since = self.misses.since;
        match (self.target.role, since) {
            (Role::Restarting, _) => Evidence::Restarting,
            (role, Some(since))
                if role.is_judged()
                    && self.has_expired(now)
                    && self.is_filter_ruled_out(last_hello_reply, now) =>
            {
                Evidence::Expired(corroboration(since))
            }
            (_, Some(_)) if self.misses.count >= self.fallback.detect_mult() => Evidence::Missing,
            _ => Evidence::Quiet { last_reply },
        }
    }

    fn has_expired(&self, now: Instant) -> bool {
        self.misses
            .reached(self.fallback.detect_mult(), self.detect_time(now), now)
    }

    fn detect_time(&self, now: Instant) -> Duration {
        let configured = if self.has_replied_in_role {
            self.target.detect_time
        } else {
            self.target.first_detect_time
        };
        configured.max((self.longest_delay.recent(now) * 2).min(MAX_ADAPTED_DETECT_TIME))
    }
}
