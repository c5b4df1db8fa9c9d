//! The state that the transport and the driver share.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tokio::sync::Notify;

use super::admission::Admission;
use super::message::{DigestEntry, Message};
use crate::gossip::membership::roster::{Incarnation, Observation, Roster};
use crate::gossip::membership::rounds::{Partners, Rounds};

/// What a peer's message has brought.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::gossip) enum Content {
    Heartbeats,
    Keys,
}

/// Carries events from the transport to the driver, and the driver's requests back.
#[derive(Debug)]
pub(in crate::gossip) struct Signals {
    /// Notified when chitchat has handled a peer's message, or the next round may be due sooner.
    pub(in crate::gossip) wake_driver: Notify,
    own: Incarnation,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    admission: Admission,
    rounds: Rounds,
    /// The highest version of each incarnation in any digest.
    max_version: BTreeMap<Incarnation, u64>,
    /// The incarnations that were not alive at the last round.
    dead: BTreeSet<Incarnation>,
    /// Our latest heartbeat that each peer has echoed since the last update.
    echoes: BTreeMap<SocketAddr, Option<u64>>,
    /// Peers with which the driver wants an exchange.
    contacts: BTreeSet<SocketAddr>,
    /// Peers that have sent a greeting, and wait for a new exchange.
    greeted: BTreeSet<SocketAddr>,
    /// Keys have arrived or were published since the driver last looked.
    has_new_keys: bool,
}

impl Signals {
    pub(in crate::gossip) fn new(own: Incarnation) -> Self {
        let state = State {
            admission: Admission::new(own.clone()),
            rounds: Rounds::new(own.addr),
            max_version: BTreeMap::new(),
            dead: BTreeSet::new(),
            echoes: BTreeMap::new(),
            contacts: BTreeSet::new(),
            greeted: BTreeSet::new(),
            has_new_keys: false,
        };
        Self {
            wake_driver: Notify::new(),
            own,
            state: Mutex::new(state),
        }
    }

    /// The driver is about to contact a speaker.
    pub(in crate::gossip) fn contact(&self, addr: SocketAddr) {
        self.state().contacts.insert(addr);
    }

    /// Whether the driver has asked for an exchange with this speaker.
    pub(in crate::gossip) fn take_contact(&self, to: SocketAddr) -> bool {
        self.state().contacts.remove(&to)
    }

    /// When the next round is due.
    pub(in crate::gossip) fn next_round(&self, partners: &Partners) -> Instant {
        self.state().rounds.next(partners, Instant::now())
    }

    /// Begins a round. Returns its number, and the live members to contact.
    pub(in crate::gossip) fn begin_round(&self, partners: &Partners) -> (usize, Vec<SocketAddr>) {
        let rounds = &mut self.state().rounds;
        (rounds.count(), rounds.begin(partners, Instant::now()))
    }

    /// Records a reply to a peer that is up to date.
    pub(in crate::gossip) fn reply_sent(&self, member: SocketAddr) {
        let now = Instant::now();
        self.state().rounds.reply_sent(member, now);
    }

    /// Records a reply from a peer that is up to date.
    pub(in crate::gossip) fn reply_received(&self, member: SocketAddr) {
        let now = Instant::now();
        self.state().rounds.reply_received(member, now);
    }

    /// Own keys have changed, and were sent to the live members.
    pub(in crate::gossip) fn published(&self) {
        let mut state = self.state();
        state.rounds.published();
        state.has_new_keys = true;
        self.wake_driver.notify_one();
    }

    /// Leaving the state of rest wakes the driver, because the next round is then due sooner.
    pub(in crate::gossip) fn set_at_rest(&self, is_at_rest: bool) {
        let was_at_rest = std::mem::replace(&mut self.state().rounds.is_at_rest, is_at_rest);
        if was_at_rest && !is_at_rest {
            self.wake_driver.notify_one();
        }
    }

    pub(in crate::gossip) fn is_at_rest(&self) -> bool {
        self.state().rounds.is_at_rest
    }

    /// Applies the admission limits, and records and completes the digest. Returns whether a limit was exceeded.
    pub(in crate::gossip) fn restrict(&self, from: SocketAddr, message: &mut Message) -> bool {
        let mut state = self.state();
        let excessive = state.admission.restrict(message);
        if let Message::Syn { digest, .. } | Message::SynAck { digest, .. } = message {
            let own = digest.iter().find(|entry| entry.id == self.own);
            let heartbeat = own.map(|entry| entry.heartbeat);
            let echo = state.echoes.entry(from).or_default();
            *echo = heartbeat.max(*echo);
            // Heartbeats also arrive through third members.
            for entry in &*digest {
                let max_version = state.max_version.entry(entry.id.clone()).or_default();
                *max_version = entry.max_version.max(*max_version);
            }
            // A peer that does not know us has just started, and needs the keys of dead incarnations too.
            if heartbeat.is_some() && !state.dead.is_empty() {
                add_forgotten(digest, &state.dead);
            }
        }
        excessive
    }

    /// chitchat has handled a peer's message.
    pub(in crate::gossip) fn handled(&self, content: Content) {
        self.state().has_new_keys |= content == Content::Keys;
        self.wake_driver.notify_one();
    }

    /// Whether keys have arrived or were published since the last call.
    pub(in crate::gossip) fn take_new_keys(&self) -> bool {
        std::mem::take(&mut self.state().has_new_keys)
    }

    /// Takes our latest heartbeat that each peer has echoed.
    pub(in crate::gossip) fn take_echoes(&self) -> BTreeMap<SocketAddr, Option<u64>> {
        std::mem::take(&mut self.state().echoes)
    }

    /// Marks the observations for which a digest has shown a newer version.
    pub(in crate::gossip) fn mark_behind(&self, observations: &mut [Observation]) {
        let state = self.state();
        for seen in observations {
            let max_version = state.max_version.get(&seen.id);
            seen.behind = max_version.is_some_and(|max_version| *max_version > seen.version.1);
        }
    }

    /// Records chitchat's incarnations, their key counts, and which of them are dead.
    pub(in crate::gossip) fn set_incarnations(&self, roster: &Roster) {
        let incarnations = roster.key_counts();
        let mut state = self.state();
        state.dead = roster.dead().cloned().collect();
        state
            .max_version
            .retain(|id, _| incarnations.contains_key(id));
        state.admission.update(incarnations);
    }

    /// Recounts the memory usage without deleted keys.
    pub(in crate::gossip) fn recount_usage(&self, roster: &Roster) {
        self.state().admission.recount(roster.states());
    }

    /// Records a greeting: the member waits for a new exchange.
    pub(in crate::gossip) fn greeted(&self, member: SocketAddr) {
        self.state().greeted.insert(member);
        self.wake_driver.notify_one();
    }

    /// Takes the members that have sent a greeting.
    pub(in crate::gossip) fn take_greeted(&self) -> BTreeSet<SocketAddr> {
        std::mem::take(&mut self.state().greeted)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Adds the `dead` incarnations that a peer's digest omits, as if the peer had all their keys.
///
/// Each new speaker learns the dead incarnations from its peers, and remembers them for longer than those peers do.
/// chitchat would send their keys first in every exchange, and leave no room for the keys of live members. A peer
/// that has not met such an incarnation yet finds it in our digest, and then requests its keys.
fn add_forgotten(digest: &mut Vec<DigestEntry>, dead: &BTreeSet<Incarnation>) {
    let listed = BTreeSet::from_iter(digest.iter().map(|entry| &entry.id));
    let omitted = dead.iter().filter(|id| !listed.contains(id));
    let entries = Vec::from_iter(omitted.map(|id| DigestEntry {
        id: id.clone(),
        heartbeat: 0,
        last_gc_version: 0,
        max_version: u64::MAX,
    }));
    digest.extend(entries);
}
