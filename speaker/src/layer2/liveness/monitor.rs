//! Drives the neighbour table: takes replies and time, returns probes and transitions. Pure.
//!
//! One probe covers a peer and all of its IPs. A silent peer is down only if something shows that
//! our own port works: a witness that replies on the same link, or gossip that has lost the peer too.

mod probes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;

use super::link_health::LinkHealth;
use super::method::RequestTurns;
use super::rounds::{self, Rounds};
use super::session::Session;
use super::state::{Corroboration, State, Transition};
use super::table::Neighbours;
use super::targets::{Role, Targets};
use super::timers::{SLOW_INTERVAL, tolerated_outage};
use crate::layer2::arp_budget::{ArpBudget, ArpLimit, Share};
use crate::layer2::election::FailedOn;
use crate::layer2::wire::hello::HelloForm;

/// Replies that we may have lost ourselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// Any reply: the process stalled, or a link flapped.
    Stall,
    /// Hellos, perhaps in a flood of forged ones. Port checks use other sockets.
    Hellos,
    /// The replies to the probes that a late poll has not sent between these times.
    Probes { from: Instant, until: Instant },
    /// Only ARP or NDP replies. A flood of ARP must not hide that an owner misses hellos.
    ArpReplies,
}

/// Probes peers and judges their silence.
#[derive(Debug)]
pub struct Monitor {
    /// The records of the peers.
    pub table: Neighbours,
    links: BTreeMap<u32, LinkHealth>,
    rounds: Rounds,
    request_turns: RequestTurns,
    /// When a witness that misses plain hellos may next be probed out of turn.
    next_urgent_request: Option<Instant>,
    budget: ArpBudget,
    /// Announcements and replies have filled this node's switch port with ARP frames.
    pub is_port_crowded: bool,
    /// How long we trust a peer that is dead in gossip and only replies to requests; none is for ever.
    cached_arp_limit: Option<Duration>,
    /// During an outage of our own port all peers seem dead, so we give each peer at least this long.
    tolerated_outage: Duration,
    /// The nonce of the last probe. No earlier process used it, so a replayed reply does not count.
    nonce: u64,
}

impl Monitor {
    /// Probes no peer yet. Owners repeat their announcements every `refresh`; `mute_after` is our
    /// own configured mute time.
    #[must_use]
    pub fn new(
        nonce: u64,
        refresh: Option<Duration>,
        mute_after: Duration,
        arp_limit: Option<ArpLimit>,
    ) -> Self {
        Self {
            table: Neighbours::default(),
            links: BTreeMap::new(),
            rounds: Rounds::default(),
            request_turns: RequestTurns::default(),
            next_urgent_request: None,
            budget: ArpBudget::new(Share::Speakers, arp_limit),
            is_port_crowded: false,
            // One announcement may be lost.
            cached_arp_limit: refresh.map(|refresh| refresh.saturating_mul(5) / 2),
            tolerated_outage: tolerated_outage(mute_after),
            nonce,
        }
    }

    /// Probes these peers from now on. `is_member` says which other peers gossip still knows.
    pub fn set_targets(&mut self, mut targets: Targets, is_member: impl Fn(&NodeName) -> bool) {
        for target in targets.values_mut() {
            target.raise_detect_time(self.tolerated_outage);
        }
        let adjacencies = targets.values().flat_map(|target| &target.adjacencies);
        let links: BTreeSet<u32> = adjacencies.map(|adjacency| adjacency.link).collect();
        let was_alone = self.live_sessions().next().is_none();
        self.table.set_targets(targets, links.len() > 1, is_member);
        // The first peer that returns to gossip may end our own outage, so the others may be back too.
        if was_alone && self.live_sessions().next().is_some() {
            let sessions = self.table.sessions_mut().map(|(_, session)| session);
            sessions
                .filter(|session| session.misses.count > 0)
                .for_each(Session::start_over);
        }
        self.links.retain(|link, _| links.contains(link));
        for link in links {
            self.links.entry(link).or_default();
        }
    }

    /// Discards the misses that our own `loss` of frames could explain.
    pub fn discard_misses(&mut self, loss: Loss) {
        let outages = self.links.values().filter_map(|link| link.misses.since);
        let outage = outages.min();
        for (_, session) in self.table.sessions_mut() {
            match loss {
                Loss::Stall => session.discard_misses(),
                Loss::Hellos if session.may_postpone() => session.discard_misses(),
                Loss::Probes { from, until } if session.may_postpone() => {
                    if !session.keep_silence_before(from.min(outage.unwrap_or(from)), until) {
                        session.discard_misses();
                    }
                }
                Loss::ArpReplies if !session.fallback.uses_hellos() && session.may_postpone() => {
                    session.misses.reset();
                }
                Loss::Hellos | Loss::Probes { .. } | Loss::ArpReplies => {}
            }
        }
        match loss {
            Loss::Stall => (self.table.watches_mut()).for_each(|(_, watch)| watch.discard_misses()),
            Loss::Hellos | Loss::Probes { .. } => self.rounds.discard_current(&mut self.table),
            Loss::ArpReplies => return,
        }
        self.links.values_mut().for_each(|link| link.misses.reset());
    }

    /// Probes all peers at once after a stall of length `gap`; gossip shows `live` peers running.
    /// Returns the peers whose hellos will tell whether they took an IP over, or none if hellos
    /// cannot tell that for every peer.
    pub fn probe_all(&mut self, live: usize, gap: Duration, now: Instant) -> Option<Vec<NodeName>> {
        let mut is_complete = self.live_sessions().count() >= live;
        let mut awaited = Vec::new();
        for (node, session) in self.table.sessions_mut() {
            // A node takes nothing over while its speaker restarts.
            if session.target.role == Role::Restarting {
                continue;
            }
            session.schedule.next = None;
            // With requests only, the last probe may be older than the stall.
            let is_current = |reply: Instant| {
                session.schedule.last_sent() <= Some(reply)
                    || now <= reply + gap + SLOW_INTERVAL * 2
            };
            if session.last_reply.is_some_and(is_current) {
                is_complete &= session.fallback.uses_hellos();
                awaited.push(node.clone());
            } else {
                // A silent peer can have returned during a long stall.
                is_complete &= gap <= SLOW_INTERVAL;
            }
        }
        is_complete.then_some(awaited)
    }

    /// A peer replied to a hello on `link`. Returns false if the nonce is not of a recent probe.
    pub fn hello_replied(
        &mut self,
        node: &str,
        link: u32,
        form: HelloForm,
        nonce: u64,
        now: Instant,
    ) -> bool {
        let session = self.table.session(node);
        let sent = session.and_then(|session| session.schedule.sent_at(nonce));
        let was_awaited = session.is_some_and(|session| session.misses.count > 0);
        if let Some(sent) = sent {
            // The link first: an outage of our own port must not count as the peer's delay.
            self.link_replied(link, sent, now);
        }
        let peers = self.table.sessions().count();
        let Some(session) = self.table.session_mut(node) else {
            return false;
        };
        match (sent, form) {
            (Some(sent), HelloForm::Plain) => session.hello_replied(sent, now),
            (Some(_), HelloForm::Arp) if was_awaited || !session.fallback.uses_hellos() => {
                session.fallback.arp_hello_replied();
                session.gossip_loss.replies_only_since = None;
                if was_awaited {
                    session.fallback_replied(|turn| self.request_turns.book(turn, peers, now), now);
                }
            }
            _ => {}
        }
        if form == HelloForm::Plain || session.has_only_arp() {
            session.paths.hello_replied(link, now);
        }
        sent.is_some()
    }

    /// An ARP or NDP reply with a peer's MAC address arrived on `link`. Switches, access points and
    /// other hosts can send such replies too. So for a peer that is dead in gossip, the reply counts
    /// only where hellos are filtered, and only for a limited time.
    pub fn request_replied(&mut self, node: &str, link: u32, now: Instant) {
        let peers = self.table.sessions().count();
        let mut session = self.table.session_mut(node);
        if (session.as_mut()).is_some_and(|session| session.paths.request_replied(link, peers, now))
        {
            return;
        }
        let misses = session.map(|session| session.misses).unwrap_or_default();
        self.link_replied(link, misses.since.unwrap_or(now), now);
        let may_be_filtered = self.may_be_filtered(node, link);
        let Some(session) = self.table.session_mut(node) else {
            return;
        };
        let is_dead = session.target.role == Role::GossipDead;
        let is_trusted = !is_dead || {
            let loss = &mut session.gossip_loss;
            loss.replies_only_since = loss.replies_only_since.or(may_be_filtered.then_some(now));
            may_be_filtered && !loss.is_cached(self.cached_arp_limit, now)
        };
        // Without a miss, the peer has already replied to the hello of the same probe.
        if is_trusted && misses.count > 0 {
            if !is_dead {
                session.fallback.spend_credit();
            }
            session.fallback_replied(|turn| self.request_turns.book(turn, peers, now), now);
        }
    }

    /// A peer sent an unsolicited frame, which an ARP cache never does.
    pub fn unsolicited_seen(&mut self, node: &str) {
        if let Some(session) = self.table.session_mut(node)
            && session.gossip_loss.replies_only_since.take().is_some()
            && session.misses.count > 0
        {
            session.start_over();
        }
    }

    /// A frame on `link` claims an IP with a peer's MAC address.
    pub fn claim_seen(&mut self, node: &str, link: u32, now: Instant) {
        if let Some(session) = self.table.session_mut(node) {
            session.claim_seen(link, now);
        }
    }

    /// Runs the state machine of every peer, and returns the transitions.
    pub fn poll(&mut self, now: Instant) -> Vec<Transition> {
        let mut transitions = Vec::new();
        let mut dead = Vec::new();
        let sessions = self.table.sessions();
        let last_hello_reply = sessions
            .filter_map(|(_, session)| session.fallback.last_hello_reply)
            .max();
        for (node, session) in self.table.sessions_mut() {
            let is_dead = session.target.role == Role::GossipDead;
            let links = session.target.adjacencies.iter();
            let mut links = links.filter_map(|adjacency| self.links.get(&adjacency.link));
            let corroboration = |since| {
                if is_dead && session.gossip_loss.is_cached(self.cached_arp_limit, now) {
                    Corroboration::GossipDespiteCachedArp
                } else if is_dead {
                    Corroboration::Gossip
                } else if links.any(|health| health.has_worked_since(since, now)) {
                    Corroboration::Witness
                } else {
                    Corroboration::None
                }
            };
            let evidence = session.evidence(corroboration, last_hello_reply, now);
            if let Some(next) = session.status.next(evidence, now) {
                transitions.push(Transition {
                    peer: node.clone(),
                    from: std::mem::replace(&mut session.status, next).state,
                    to: next.state,
                    cause: next.cause,
                });
            }
            if is_dead && session.status.state == State::Down {
                dead.push(node.clone());
            }
        }
        dead.iter().for_each(|node| self.table.peer_died(node, now));
        self.table.expire(now);
        transitions
    }

    /// When to poll and send probes again at the latest.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Instant> {
        let sessions = self
            .table
            .sessions()
            .map(|(_, session)| session.next_timeout());
        let others = [
            self.rounds.next_timeout(&self.table),
            self.table.next_port_check(),
        ];
        sessions.chain(others).flatten().min()
    }

    /// The peers that are down on only some of our links, with those links.
    #[must_use]
    pub fn failed_paths(&self) -> FailedOn {
        rounds::failed(&self.table)
    }

    /// Our links on which no peer replies, although peers reply on our other links.
    #[must_use]
    pub fn silent_links(&self) -> BTreeSet<u32> {
        rounds::silent_links(&self.table)
    }

    /// Whether hellos alone would detect a failure: all live peers reply promptly, and each link has
    /// two of them, so that one can be the witness for the other.
    #[must_use]
    pub fn needs_no_gossip(&self) -> bool {
        let mut live = self.live_sessions();
        let has_witness = |link: &u32| {
            live.clone()
                .filter(|session| session.target.is_on(*link))
                .count()
                > 1
        };
        let have_witnesses = !self.links.is_empty() && self.links.keys().all(has_witness);
        have_witnesses
            && live.all(|session| session.fallback.uses_hellos() && !session.is_retrying())
    }

    /// Whether an ARP cache replies for a peer that is dead in gossip.
    #[must_use]
    pub fn is_cached(&self, node: &str, now: Instant) -> bool {
        let session = self.table.session(node);
        session.is_some_and(|session| session.gossip_loss.is_cached(self.cached_arp_limit, now))
    }

    /// Whether our own LAN ports are dead: gossip shows live peers, but none replies on any link.
    #[must_use]
    pub fn is_isolated(&self, now: Instant) -> bool {
        let adjacencies = self
            .live_sessions()
            .flat_map(|session| &session.target.adjacencies);
        let mut links = adjacencies
            .map(|adjacency| self.links.get(&adjacency.link))
            .peekable();
        let is_isolated = |link: &LinkHealth| link.is_isolated(self.tolerated_outage, now);
        links.peek().is_some() && links.all(|link| link.is_some_and(is_isolated))
    }

    fn live_sessions(&self) -> impl Iterator<Item = &Session> + Clone {
        let sessions = self.table.sessions().map(|(_, session)| session);
        sessions.filter(|session| session.target.role.expects_reply())
    }

    /// Whether a filter may drop all hellos to a peer on `link`. Either we saw that while the peer was
    /// alive in gossip, or neither this peer nor any other on the link has replied to a hello.
    fn may_be_filtered(&self, node: &str, link: u32) -> bool {
        let mut sessions = self.table.sessions();
        let pass = sessions
            .any(|(_, session)| session.target.is_on(link) && session.fallback.uses_hellos());
        self.table.session(node).is_some_and(|session| {
            let fallback = &session.fallback;
            let is_untested = fallback.last_hello_reply.is_none() && !pass;
            (fallback.is_filtered || is_untested) && !fallback.uses_arp_hellos()
        })
    }

    /// Records a reply on `link`. If that ends an outage of the link, the misses in that outage prove nothing.
    fn link_replied(&mut self, link: u32, sent: Instant, now: Instant) {
        let health = self.links.get_mut(&link);
        if let Some(outage) = health.and_then(|health| health.replied(sent, now)) {
            for (_, session) in self.table.sessions_mut() {
                let is_affected = session.target.is_on(link) && session.misses.count > 0;
                if is_affected && !session.keep_silence_before(outage, now) {
                    session.start_over();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
