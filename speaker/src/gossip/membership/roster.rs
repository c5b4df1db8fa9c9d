//! Turns chitchat's node states into the speaker's [`View`]. Pure: time is passed in.
//!
//! `record` gathers the evidence about each incarnation, and `state` is the state machine that decides
//! whether the incarnation is alive.
//!
//! The view has one incarnation per node: a live one before a dead one, and then the highest
//! generation. A restarted speaker therefore replaces its predecessor at once, or, if the node's clock
//! went back, as soon as the predecessor is dead. On its own node, a speaker always lists itself.

mod observation;
mod record;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use self::observation::{Incarnation, Observation, Version};
use self::record::{Record, Tick};
use self::state::Path;
use super::echo::Echo;
use super::interval::Interval;
use super::rounds::Partners;
use super::view::View;
use crate::gossip::datagram::seal::Key;

/// A heartbeat stays fresh for this many intervals.
const FRESH_INTERVALS: u32 = 3;
/// The shortest silence after which a member is dead. A stalled speaker must stop answering within
/// this time, before a successor takes its IPs.
pub const LEAST_SILENCE: Duration = Duration::from_millis(150);
/// Updates come at least once per round, so a longer gap means that this process has stalled.
const STALL: Duration = Duration::from_millis(100);

/// The most silent peers that a round contacts.
const MAX_SILENT_CONTACTS: usize = 4;

/// What is known about every incarnation. Owned by the driver.
#[derive(Debug)]
pub struct Roster {
    own: Incarnation,
    interval: Interval,
    records: BTreeMap<Incarnation, Record>,
    updated: Option<Instant>,
    /// The number of entries in a digest, at the last update.
    members: usize,
    /// Our latest heartbeat that any peer has echoed.
    echo: Echo,
    /// Whether this speaker is at rest, as for its [`Rounds`](crate::gossip::Rounds).
    pub is_at_rest: bool,
    /// The key with which this speaker seals, if it does.
    pub seals_with: Option<Key>,
}

impl Roster {
    /// The roster of `own`, in a cluster that gossips at this interval.
    #[must_use]
    pub fn new(own: Incarnation, interval: Interval) -> Self {
        Self {
            own,
            interval,
            records: BTreeMap::new(),
            updated: None,
            members: 0,
            echo: Echo::default(),
            is_at_rest: false,
            seals_with: None,
        }
    }

    /// The version up to which this roster has the keys of `id`.
    #[must_use]
    pub fn version(&self, id: &Incarnation) -> Option<Version> {
        self.records.get(id).map(|record| record.version)
    }

    /// Records which of our heartbeats the peer at `from` has echoed.
    pub fn record_echo(&mut self, from: SocketAddr, heartbeat: Option<u64>) {
        // A bogus high value must not hide later echoes.
        let own = self.records.get(&self.own).map_or(0, |own| own.heartbeat);
        let heartbeat = heartbeat.map(|heartbeat| heartbeat.min(own));
        if let Some(heartbeat) = heartbeat {
            self.echo.record(heartbeat);
        }
        let members = self.records.len();
        for (_, record) in self.records.iter_mut().filter(|(id, _)| id.addr == from) {
            let heartbeat = heartbeat.unwrap_or_default();
            record.hearing.record(heartbeat, self.interval, members);
        }
    }

    /// Takes all of chitchat's node states at `now`. Returns the new view if it
    /// differs from the one before.
    pub fn update(&mut self, observations: Vec<Observation>, now: Instant) -> Option<View> {
        // Forget the incarnations that chitchat has deleted.
        let present: BTreeSet<&Incarnation> = observations.iter().map(|seen| &seen.id).collect();
        let before = self.records.len();
        self.records.retain(|id, _| present.contains(id));
        let mut changed = before != self.records.len();
        let members = observations
            .iter()
            .filter(|seen| !seen.scheduled_for_deletion)
            .count();
        self.members = members;

        // Advance the timers, without the time in which this process was stalled.
        let gap = now - self.updated.replace(now).unwrap_or(now);
        let stalled = self.stalled(gap);
        self.echo.advance(gap - stalled);
        let tick = Tick {
            now,
            stalled,
            running: gap - stalled,
            longest_rest: self.interval.rest(members) * u32::from(self.is_at_rest),
            fresh_for: LEAST_SILENCE.max(self.interval.of(members) * FRESH_INTERVALS),
            dead_after: self.interval.longest_silence(members),
            path_to_all: if self.echo.is_stale(self.interval, members) {
                Path::OneWay
            } else {
                Path::TwoWay
            },
            own: &self.own,
            sealing_key: self.seals_with.as_ref(),
        };
        for record in self.records.values_mut() {
            record.advance(&tick);
        }

        // Run each incarnation's state machine.
        for seen in observations {
            let record = self.records.entry(seen.id.clone());
            let record = record.or_insert_with(|| Record::new(&seen, now));
            changed |= record.observe(seen, &tick);
        }
        changed.then(|| self.view())
    }

    /// The part of a gap between updates in which this process was stalled.
    fn stalled(&self, gap: Duration) -> Duration {
        let round = self.interval.of(self.members);
        let gap = Some(gap).filter(|gap| *gap > STALL.max(round * 2));
        // Count one round as running time, so that a member can die even if every update is late.
        gap.map(|gap| gap - round).unwrap_or_default()
    }

    /// The live peers, and the interval of the rounds.
    #[must_use]
    pub fn partners(&self) -> Partners {
        let others = self
            .records
            .iter()
            .filter(|(id, _)| id.addr != self.own.addr);
        let live = others
            .map(|(_, record)| &record.member)
            .filter(|member| member.alive);
        let mut nodes = Vec::from_iter(self.records.keys().map(|id| &id.node));
        nodes.dedup();
        let mut live = Vec::from_iter(live.map(|member| member.addr));
        live.dedup();
        Partners {
            interval: self.interval,
            members: self.members,
            nodes: nodes.len(),
            live,
        }
    }

    /// Each incarnation with its key count.
    pub(in crate::gossip) fn key_counts(&self) -> BTreeMap<Incarnation, usize> {
        let records = self.records.iter();
        records
            .map(|(id, record)| (id.clone(), record.member.state.len()))
            .collect()
    }

    /// The incarnations that are not alive.
    pub(in crate::gossip) fn dead(&self) -> impl Iterator<Item = &Incarnation> {
        let records = self.records.iter();
        records.filter_map(|(id, record)| (!record.member.alive).then_some(id))
    }

    /// The keys of each incarnation.
    pub(in crate::gossip) fn states(
        &self,
    ) -> impl Iterator<Item = (&Incarnation, &BTreeMap<String, String>)> {
        let records = self.records.iter();
        records.map(|(id, record)| (id, &record.member.state))
    }

    fn view(&self) -> View {
        let current = self.current();
        let mut view = View::default();
        let listed = self.records.iter().filter(|(_, record)| record.is_listed);
        for (id, record) in listed {
            let member = Arc::clone(&record.member);
            match current.get(&*id.node) {
                Some(current) if *current == id => {
                    view.members.insert(id.node.clone(), member);
                }
                Some(_) => view.former.push(member),
                None => {}
            }
        }
        view
    }

    /// The incarnation that stands for each node: our own, else a live one, else the newest.
    fn current(&self) -> BTreeMap<&str, &Incarnation> {
        let mut best: BTreeMap<&str, ((bool, bool, u64), &Incarnation)> = BTreeMap::new();
        let listed = self.records.iter().filter(|(_, record)| record.is_listed);
        for (id, record) in listed {
            let merit = (id == &self.own, record.member.alive, id.generation);
            let (best_merit, best_id) = best.entry(&id.node).or_insert((merit, id));
            if merit > *best_merit {
                *best_merit = merit;
                *best_id = id;
            }
        }
        best.into_iter().map(|(node, (_, id))| (node, id)).collect()
    }

    /// Some addresses of `peers` and of dead members that have no live member. Successive
    /// rounds cycle through all such addresses.
    #[must_use]
    pub fn silent_peers(&self, peers: &BTreeSet<SocketAddr>, round: usize) -> Vec<SocketAddr> {
        let live: BTreeSet<SocketAddr> = self
            .records
            .iter()
            .filter(|(_, record)| record.member.alive)
            .map(|(id, _)| id.addr)
            .chain([self.own.addr])
            .collect();
        let known = self.records.keys().map(|id| id.addr);
        let wanted: BTreeSet<SocketAddr> = known.chain(peers.iter().copied()).collect();
        let silent: Vec<SocketAddr> = wanted.difference(&live).copied().collect();
        let start = round
            .wrapping_mul(MAX_SILENT_CONTACTS)
            .checked_rem(silent.len());
        let round = silent.iter().cycle().skip(start.unwrap_or_default());
        round
            .take(MAX_SILENT_CONTACTS.min(silent.len()))
            .copied()
            .collect()
    }
}

#[cfg(test)]
mod tests;
