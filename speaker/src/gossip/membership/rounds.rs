//! When a speaker begins an exchange, and with whom. Pure.
//!
//! A speaker is **at rest** while hellos prove that its peers are alive. In a full mesh, the speaker then
//! exchanges with each peer only twice a second, and sleeps in between. An exchange that fails or carries
//! a delta is still repeated in the next round, and peers that are not at rest skip nothing.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::interval::{AT_REST, FANOUT, Interval, MESH};

/// Longer than the time between two exchanges at rest, also if these are a round late.
const DIRECT_WINDOW: Duration = AT_REST.saturating_add(Duration::from_millis(200));

/// The cluster's size and live members, from which the rounds are scheduled.
#[derive(Debug, Clone)]
pub struct Partners {
    /// The interval that all live members accept.
    pub interval: Interval,
    /// The number of entries in a digest.
    pub members: usize,
    /// The number of nodes among them. A restarted speaker has two entries for some minutes.
    pub nodes: usize,
    /// The other members that are alive.
    pub live: Vec<SocketAddr>,
}

impl Partners {
    /// Whether new heartbeats can wait for the next round. They can if all nodes are alive, and are so
    /// many that a scan after each message would dominate an idle speaker's work.
    #[must_use]
    pub fn heartbeats_can_wait(&self) -> bool {
        self.members > MESH && self.live.len() + 1 >= self.nodes
    }
}

/// The schedule of one speaker.
#[derive(Debug)]
pub struct Rounds {
    own: SocketAddr,
    count: usize,
    last: Option<Instant>,
    /// The time of the last exchange without a delta, by peer.
    exchanged: BTreeMap<SocketAddr, Instant>,
    /// Whether this speaker is at rest.
    pub is_at_rest: bool,
}

impl Rounds {
    /// The first round is due at once.
    #[must_use]
    pub const fn new(own: SocketAddr) -> Self {
        Self {
            own,
            count: 0,
            last: None,
            exchanged: BTreeMap::new(),
            is_at_rest: false,
        }
    }

    /// The number of rounds so far.
    #[must_use]
    pub const fn count(&self) -> usize {
        self.count
    }

    /// Records that this speaker has answered a peer without a delta. Such a short reply is rarely
    /// lost.
    pub fn reply_sent(&mut self, member: SocketAddr, now: Instant) {
        self.exchanged.retain(|_, at| now < *at + DIRECT_WINDOW);
        self.exchanged.insert(member, now);
    }

    /// Records a reply from a peer that is up to date. Only a speaker at rest skips a round for that.
    pub fn reply_received(&mut self, member: SocketAddr, now: Instant) {
        if self.is_at_rest {
            self.reply_sent(member, now);
        }
    }

    /// Records a pushed delta. The delta may be lost, so the next round must run.
    pub fn published(&mut self) {
        self.exchanged.clear();
    }

    /// When the next round is due. At rest, that is the first round with an exchange to begin. The rounds
    /// keep their phase, so that two peers rarely begin at the same moment.
    #[must_use]
    pub fn next(&self, partners: &Partners, now: Instant) -> Instant {
        let Some(last) = self.last else { return now };
        let round = partners.interval.of(partners.members);
        let mut next = last + round;
        while self.may_rest(partners, next)
            && partners
                .live
                .iter()
                .all(|peer| self.is_redundant(*peer, partners, next))
        {
            next += round;
        }
        next
    }

    /// Begins a round, and returns the live members to contact.
    pub fn begin(&mut self, partners: &Partners, now: Instant) -> Vec<SocketAddr> {
        self.last = Some(now);
        self.count = self.count.wrapping_add(1);
        let mut chosen = partners.live.clone();
        if partners.interval.is_full_mesh(partners.members) {
            chosen.retain(|peer| !self.is_redundant(*peer, partners, now));
        } else {
            // A pseudo-random choice that differs by speaker and round.
            let hasher = BuildHasherDefault::<DefaultHasher>::default();
            chosen.sort_by_cached_key(|peer| hasher.hash_one((self.own, self.count, peer)));
            chosen.truncate(FANOUT);
        }
        chosen
    }

    /// Whether this speaker may skip rounds. All peers must reply directly, because a relayed
    /// heartbeat would be delayed twice.
    fn may_rest(&self, partners: &Partners, now: Instant) -> bool {
        let direct = self
            .exchanged
            .values()
            .filter(|at| now < **at + DIRECT_WINDOW);
        let is_mesh = partners.interval.is_full_mesh(partners.members) && !partners.live.is_empty();
        self.is_at_rest
            && is_mesh
            && direct.count() >= partners.live.len()
            && partners.live.len() + 1 >= partners.nodes
    }

    /// Whether an exchange would only repeat the last one. Each pair would otherwise exchange twice per round.
    fn is_redundant(&self, peer: SocketAddr, partners: &Partners, now: Instant) -> bool {
        let Partners {
            interval, members, ..
        } = *partners;
        // More than half a round, so that exactly one member of each pair keeps initiating.
        let duplicate = interval.of(members) * 3 / 4;
        let skip_for = duplicate + interval.rest(members) * u32::from(self.may_rest(partners, now));
        self.exchanged
            .get(&peer)
            .is_some_and(|at| now < *at + skip_for)
    }
}

#[cfg(test)]
mod tests;
