//! Detects a peer that replies on one link and not on another. Pure.
//!
//! A session probes the links in turn and accepts any reply, so it cannot detect one dead port of
//! several. A path becomes suspect when the peer skips a probe on it. We then probe in rounds: the
//! peer on all links, and some witnesses on the suspect link. A round is conclusive only if the peer
//! replies elsewhere and a witness replies, which rules out a stall and a fault of our own port. A
//! filter for hellos would look the same, so the last rounds add an ARP or NDP request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::targets::{Role, Target};
use super::timers::{
    PATH_DETECT_MULT, PATH_FAST_ROUNDS, PATH_REQUEST_ROUNDS, REQUEST_EVERY, REQUEST_INTERVAL,
    RETRY_INTERVAL,
};

/// The paths to one peer, by the index of our link; empty unless we probe on several links.
#[derive(Debug, Default)]
pub(super) struct Paths(BTreeMap<u32, Path>);

#[derive(Debug, Default)]
struct Path {
    /// The peer has an address on this link for which we can send a request.
    has_address: bool,
    /// The conclusive rounds that cover the peer's detect time.
    detect_mult: u32,
    last_hello_reply: Option<Instant>,
    /// The session's last hello on this path has no reply yet.
    awaits_reply: bool,
    /// The peer replied only to a request; we do not suspect the path again before this time.
    filtered_until: Option<Instant>,
    suspicion: Option<Suspicion>,
}

/// Counts the rounds since the peer last replied on a path.
#[derive(Debug, Default)]
pub(super) struct Suspicion {
    /// The path is down after this many conclusive rounds.
    detect_mult: u32,
    rounds: u32,
    /// Rounds in which a witness replied.
    witnessed: u32,
    /// The latest consecutive rounds in which no witness replied.
    unwitnessed: u32,
    /// Rounds since gossip lost the peer. These need no witness: a cluster of two has none.
    gossip_dead: u32,
    was_last_conclusive: bool,
}

impl Paths {
    /// Follows a new target, and keeps the state of the paths that remain.
    pub(super) fn set(&mut self, target: &Target) {
        self.0.retain(|link, _| target.is_on(*link));
        let rounds = target.detect_time.as_millis() / RETRY_INTERVAL.as_millis();
        for adjacency in &target.adjacencies {
            let path = self.0.entry(adjacency.link).or_default();
            path.has_address = adjacency.address.is_some();
            path.detect_mult = u32::try_from(rounds).unwrap_or(0).max(PATH_DETECT_MULT);
            if let Some(suspicion) = &mut path.suspicion
                && target.role != Role::GossipDead
            {
                suspicion.gossip_dead = 0;
            }
        }
    }

    pub(super) fn hello_sent(&mut self, link: u32) {
        if let Some(path) = self.0.get_mut(&link) {
            path.awaits_reply = true;
        }
    }

    /// The peer replied to a hello on `link`. Paths on which it skipped a hello become suspect.
    pub(super) fn hello_replied(&mut self, link: u32, now: Instant) {
        for (index, path) in &mut self.0 {
            let is_testable = path.has_address || path.last_hello_reply.is_some();
            if *index == link {
                path.last_hello_reply = Some(now);
                path.awaits_reply = false;
                path.suspicion = None;
                path.filtered_until = None;
            } else if path.awaits_reply && is_testable && path.filtered_until <= Some(now) {
                path.suspicion.get_or_insert(Suspicion {
                    detect_mult: path.detect_mult,
                    ..Suspicion::default()
                });
            }
        }
    }

    /// The peer, one of `peers`, replied to a request. Returns false if no round sent that request.
    pub(super) fn request_replied(&mut self, link: u32, peers: usize, now: Instant) -> bool {
        let Some(path) = self.0.get_mut(&link) else {
            return false;
        };
        let is_ours = path
            .suspicion
            .take_if(|suspicion| suspicion.is_nearly_down())
            .is_some();
        if is_ours {
            // The ARP rate must not grow with the number of filtered peers.
            let pause = REQUEST_INTERVAL * u32::try_from(peers).unwrap_or(1);
            path.filtered_until = Some(now + pause);
        }
        is_ours
    }

    /// The suspect paths, by the index of our link.
    pub(super) fn suspects(&self) -> impl Iterator<Item = (u32, &Suspicion)> {
        let paths = self.0.iter();
        paths.filter_map(|(link, path)| Some((*link, path.suspicion.as_ref()?)))
    }

    /// When the peer last replied to a hello on `link`; the outer none means that there is no path.
    pub(super) fn last_hello_reply(&self, link: u32) -> Option<Option<Instant>> {
        self.0.get(&link).map(|path| path.last_hello_reply)
    }

    /// Discards the replies to hellos that arrived after `time`.
    pub(super) fn discard_replies_after(&mut self, time: Instant) {
        for path in self.0.values_mut() {
            path.last_hello_reply = path.last_hello_reply.min(Some(time));
        }
    }

    /// Counts the round that `began` then; `working` are the links on which any peer replied.
    pub(super) fn end_round(&mut self, began: Instant, working: &BTreeSet<u32>, role: Role) {
        let is_alive = self.replied_since(began).next().is_some();
        for (link, path) in &mut self.0 {
            let Some(suspicion) = &mut path.suspicion else {
                continue;
            };
            let was_probed = suspicion.rounds > 0;
            suspicion.rounds = suspicion.rounds.saturating_add(1);
            suspicion.was_last_conclusive = false;
            if was_probed && is_alive {
                suspicion.replied_elsewhere(working.contains(link), role == Role::GossipDead);
            }
        }
    }

    pub(super) fn replied_since(&self, since: Instant) -> impl Iterator<Item = u32> {
        let paths = self.0.iter();
        let replied = paths.filter(move |(_, path)| path.last_hello_reply > Some(since));
        replied.map(|(link, _)| *link)
    }
}

impl Suspicion {
    /// In one more round, the peer replied on other links only.
    fn replied_elsewhere(&mut self, has_witness: bool, is_gossip_dead: bool) {
        self.witnessed = self.witnessed.saturating_add(has_witness.into());
        self.gossip_dead = self.gossip_dead.saturating_add(is_gossip_dead.into());
        self.unwitnessed = if has_witness {
            0
        } else {
            self.unwitnessed.saturating_add(1)
        };
        self.was_last_conclusive = has_witness || is_gossip_dead;
    }

    fn conclusive(&self) -> u32 {
        self.witnessed.max(self.gossip_dead)
    }

    pub(super) fn is_down(&self) -> bool {
        self.conclusive() >= self.detect_mult
    }

    /// Whether no witness replies on the link either, so that our own port may be dead.
    pub(super) const fn is_link_silent(&self) -> bool {
        self.unwitnessed >= self.detect_mult
    }

    fn is_nearly_down(&self) -> bool {
        self.conclusive() + PATH_REQUEST_ROUNDS >= self.detect_mult
    }

    pub(super) fn is_urgent(&self) -> bool {
        let is_early = self.rounds < PATH_FAST_ROUNDS.max(self.detect_mult * 2);
        !self.is_down() && (self.was_last_conclusive || is_early)
    }

    /// A path that is down still gets an occasional request: the port may be back behind a filter.
    pub(super) fn needs_request(&self) -> bool {
        if self.is_down() {
            self.rounds.is_multiple_of(REQUEST_EVERY)
        } else {
            self.is_nearly_down() && self.was_last_conclusive
        }
    }
}
