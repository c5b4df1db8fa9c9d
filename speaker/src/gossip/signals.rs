//! What the transport and the driver tell each other.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tokio::sync::Notify;

use super::admission::Admission;
use super::interval::{Interval, Rounds};
use super::message::Message;
use super::roster::{Incarnation, Observation, Roster};

/// Shared by both.
#[derive(Debug)]
pub(super) struct Signals {
    /// Notified each time chitchat has handled a message, a round or a command.
    pub(super) settled: Notify,
    own: Incarnation,
    interval: Interval,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    admission: Admission,
    rounds: Rounds,
    /// The newest version of each speaker's keys that anybody has named.
    newest: BTreeMap<Incarnation, u64>,
    /// The newest own beat in the digests of each sender, since these were last taken out.
    echoes: BTreeMap<SocketAddr, Option<u64>>,
    /// Whom the driver wants to reach now, whatever the interval.
    contacts: BTreeSet<SocketAddr>,
    /// Members that refused what was sent to them, and will accept it now.
    greeted: BTreeSet<SocketAddr>,
}

impl Signals {
    /// For the speaker `own`.
    pub(super) fn new(own: Incarnation, interval: Interval) -> Self {
        let state = State {
            admission: Admission::new(own.clone()),
            rounds: Rounds::default(),
            newest: BTreeMap::new(),
            echoes: BTreeMap::new(),
            contacts: BTreeSet::new(),
            greeted: BTreeSet::new(),
        };
        Self {
            settled: Notify::new(),
            own,
            interval,
            state: Mutex::new(state),
        }
    }

    /// The driver is about to contact a speaker.
    pub(super) fn contact(&self, addr: SocketAddr) {
        self.state().contacts.insert(addr);
    }

    /// Whether an exchange with a speaker may begin now.
    pub(super) fn may_begin(&self, to: SocketAddr, members: usize) -> bool {
        let (mut state, now) = (self.state(), Instant::now());
        state.contacts.remove(&to)
            || (state.rounds.are_due(self.interval, members, now)
                && !state.rounds.are_even(to, self.interval, members, now))
    }

    /// A member gets an answer without news.
    pub(super) fn answered(&self, member: SocketAddr) {
        let now = Instant::now();
        self.state().rounds.answered(member, self.interval, now);
    }

    /// A member has answered, and needs no news.
    pub(super) fn was_answered(&self, member: SocketAddr) {
        let now = Instant::now();
        self.state().rounds.was_answered(member, self.interval, now);
    }

    /// Own keys have changed, and were sent to the live members.
    pub(super) fn published(&self) {
        self.state().rounds.published();
        self.settled.notify_one();
    }

    /// Whether this speaker is at rest from now on.
    pub(super) fn set_at_rest(&self, is_at_rest: bool) {
        self.state().rounds.is_at_rest = is_at_rest;
    }

    pub(super) fn is_at_rest(&self) -> bool {
        self.state().rounds.is_at_rest
    }

    /// Removes from a message what chitchat must not get. Returns whether it was too much.
    pub(super) fn restrict(&self, from: SocketAddr, message: &mut Message) -> bool {
        let mut state = self.state();
        let excessive = state.admission.restrict(message);
        if let Message::Syn { digest, .. } | Message::SynAck { digest, .. } = message {
            let own = digest.iter().find(|entry| entry.who == self.own);
            let echo = state.echoes.entry(from).or_default();
            *echo = own.map(|entry| entry.beat).max(*echo);
            // Beats of a speaker arrive through others, too.
            for entry in digest {
                let newest = state.newest.entry(entry.who.clone()).or_default();
                *newest = entry.newest.max(*newest);
            }
        }
        excessive
    }

    /// Takes out the newest own beat that each sender of a digest has named.
    pub(super) fn take_echoes(&self) -> BTreeMap<SocketAddr, Option<u64>> {
        std::mem::take(&mut self.state().echoes)
    }

    /// Notes which speakers have newer keys than these.
    pub(super) fn compare(&self, observations: &mut [Observation]) {
        let state = self.state();
        for seen in observations {
            let newest = state.newest.get(&seen.who);
            seen.behind = newest.is_some_and(|newest| *newest > seen.version.1);
        }
    }

    /// Takes the starts that chitchat holds, with the number of their keys.
    pub(super) fn known(&self, known: BTreeMap<Incarnation, usize>) {
        let mut state = self.state();
        state.newest.retain(|who, _| known.contains_key(who));
        state.admission.update(known);
    }

    /// Deleted keys of these starts take no room any more.
    pub(super) fn count(&self, roster: &Roster) {
        self.state().admission.count(roster.states());
    }

    /// A member can be contacted again.
    pub(super) fn greeted(&self, member: SocketAddr) {
        self.state().greeted.insert(member);
        self.settled.notify_one();
    }

    /// Takes out the members that can be contacted again.
    pub(super) fn take_greeted(&self) -> BTreeSet<SocketAddr> {
        std::mem::take(&mut self.state().greeted)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
