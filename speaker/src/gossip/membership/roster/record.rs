//! The timers of one incarnation, which supply the inputs of its state machine. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::observation::{Incarnation, Observation, Version};
use super::state::{Heartbeats, Keys, Path, State};
use crate::gossip::datagram::seal::Key;
use crate::gossip::membership::echo::Hearing;
use crate::gossip::membership::key_store::has_key;
use crate::gossip::membership::view::Member;

/// The longest wait for a member's newer keys. With one-way loss, the keys never arrive.
pub(super) const KEYS_TIMEOUT: Duration = Duration::from_secs(5);

/// The values that all records share in one update.
pub(super) struct Tick<'a> {
    pub(super) now: Instant,
    /// The time since the last update in which this process ran.
    pub(super) running: Duration,
    /// The rest of that time. Heartbeats may be waiting in the socket.
    pub(super) stalled: Duration,
    /// The longest silence that our own skipped rounds can explain.
    pub(super) longest_rest: Duration,
    pub(super) fresh_for: Duration,
    pub(super) dead_after: Duration,
    /// `OneWay` if no peer at all echoes our heartbeats.
    pub(super) path_to_all: Path,
    pub(super) own: &'a Incarnation,
    pub(super) sealing_key: Option<&'a Key>,
}

#[derive(Debug)]
pub(super) struct Record {
    state: State,
    /// Views omit a member until its first keys arrive, because it would seem to own no IP.
    pub(super) is_listed: bool,
    pub(super) heartbeat: u64,
    heartbeat_at: Instant,
    /// Our own stalls since the last heartbeat, which do not count as silence.
    stalled: Duration,
    /// Our skipped rounds since the last heartbeat, which do not count either.
    rested: Duration,
    pub(super) version: Version,
    keys_awaited_since: Option<Instant>,
    pub(super) hearing: Hearing,
    pub(super) member: Arc<Member>,
}

impl Record {
    pub(super) fn new(seen: &Observation, now: Instant) -> Self {
        let member = Member {
            node: seen.id.node.clone(),
            generation: seen.id.generation,
            addr: seen.id.addr,
            alive: false,
            deaf: false,
            silent_since: Some(now),
            state: BTreeMap::new(),
        };
        Self {
            state: State::Dead,
            is_listed: false,
            heartbeat: seen.heartbeat,
            heartbeat_at: now,
            stalled: Duration::ZERO,
            rested: Duration::ZERO,
            version: (0, 0),
            keys_awaited_since: None,
            hearing: Hearing::default(),
            member: Arc::new(member),
        }
    }

    /// Accounts for the time since the last update.
    pub(super) fn advance(&mut self, tick: &Tick<'_>) {
        self.stalled += tick.stalled;
        self.rested += tick
            .longest_rest
            .saturating_sub(self.rested)
            .min(tick.running);
        match tick.path_to_all {
            Path::TwoWay => self.hearing.advance(tick.running),
            // No peer hears us, so the fault is local: reset every peer's echo timer.
            Path::OneWay => self.hearing = Hearing::default(),
        }
    }

    /// Runs the state machine. Returns whether the view has changed.
    pub(super) fn observe(&mut self, seen: Observation, tick: &Tick<'_>) -> bool {
        if self.heartbeat != seen.heartbeat {
            self.heartbeat = seen.heartbeat;
            self.heartbeat_at = tick.now;
            self.stalled = Duration::ZERO;
            self.rested = Duration::ZERO;
        }
        let was_listed = self.is_listed;
        let next = if seen.id == *tick.own {
            self.is_listed = true;
            State::Alive
        } else {
            let path = self.path(tick);
            let keys = self.await_keys(&seen, path, tick);
            self.is_listed = seen.complete && (was_listed || keys == Keys::Usable);
            self.state.next(self.heartbeats(&seen, tick), path, keys)
        };
        // Both calls must run, so `|` and not `||`.
        let has_changed = self.enter(next) | self.store_keys(seen);
        was_listed != self.is_listed || (self.is_listed && has_changed)
    }

    /// The time since the last heartbeat, without our own stalls and skipped rounds.
    fn silence(&self, tick: &Tick<'_>) -> Duration {
        tick.now
            .saturating_duration_since(self.heartbeat_at + self.stalled + self.rested)
    }

    fn heartbeats(&self, seen: &Observation, tick: &Tick<'_>) -> Heartbeats {
        let silence = self.silence(tick);
        let is_trusted = seen.is_regular && silence < tick.dead_after;
        match (silence < tick.fresh_for, is_trusted) {
            (true, true) => Heartbeats::Arriving,
            (false, false) => Heartbeats::Stopped,
            _ => Heartbeats::Uncertain,
        }
    }

    fn path(&self, tick: &Tick<'_>) -> Path {
        let path = if self.hearing.is_deaf() {
            Path::OneWay
        } else {
            tick.path_to_all
        };
        match (path, self.state, tick.sealing_key) {
            // The member merely lacks our sealing key, so the network is not at fault.
            (Path::OneWay, State::Alive, Some(key)) if !has_key(&self.member, key) => Path::TwoWay,
            _ => path,
        }
    }

    /// Times the wait for newer keys. For a listed member, the timeout runs only while the keys can arrive.
    fn await_keys(&mut self, seen: &Observation, path: Path, tick: &Tick<'_>) -> Keys {
        let is_reachable = path == Path::TwoWay && self.silence(tick) < tick.fresh_for;
        let are_missing = seen.behind && (is_reachable || !self.is_listed);
        self.keys_awaited_since = are_missing.then(|| self.keys_awaited_since.unwrap_or(tick.now));
        match self.keys_awaited_since {
            Some(since) if tick.now < since + KEYS_TIMEOUT => Keys::Awaited,
            _ => Keys::Usable,
        }
    }

    /// Returns whether the state has changed.
    fn enter(&mut self, next: State) -> bool {
        if std::mem::replace(&mut self.state, next) == next {
            return false;
        }
        let member = Arc::make_mut(&mut self.member);
        member.alive = next == State::Alive;
        member.deaf = next == State::Deaf;
        member.silent_since = match next {
            State::Alive => None,
            State::Dead | State::Deaf => member.silent_since.or(Some(self.heartbeat_at)),
        };
        true
    }

    /// Returns whether the keys have changed.
    fn store_keys(&mut self, seen: Observation) -> bool {
        let Some(keys) = seen.state else { return false };
        self.version = seen.version;
        let differ = keys != self.member.state;
        if differ {
            Arc::make_mut(&mut self.member).state = keys;
        }
        differ
    }
}
