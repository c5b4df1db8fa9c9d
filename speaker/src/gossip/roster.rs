//! From what chitchat holds to the view of the speaker: which start of each
//! node counts, who is alive, and whom to contact. Pure: time is passed in.
//!
//! Eight rules are added to chitchat's verdicts.
//!
//! **A silence must be long in absolute terms.** chitchat calls a member dead
//! when it is silent for eight times the usual gap between its beats. Every
//! message carries a beat, so a burst of pushed messages shrinks that usual gap
//! for a while, and an ordinary pause would look like death. A live member is
//! not shown as dead before its last beat is `quiet` old.
//!
//! **In a small cluster four silent rounds are a death.** There two members exchange about once in
//! each round, so that eight times the usual gap would be twice as long. Whoever died returns with
//! a beat only.
//!
//! **Time in which this node did not read is no silence.** Beats may have arrived meanwhile. Nor are
//! the rounds in which it did not ask because it was at rest.
//!
//! **One start of a node counts**: of those alive the one with the highest
//! generation, and only if none is alive, of the dead likewise. So a restarted
//! speaker replaces its former self as soon as its first message arrives; if its
//! clock has gone back, when the former self is considered dead; and if two
//! processes act for one node (which the fixed gossip port prevents on one
//! machine), all members follow the same one. For the speaker's own node its own
//! start counts.
//!
//! **A member is shown once its keys are here.** Beats arrive before keys do, and a member
//! that seems to own nothing is worse than none.
//!
//! **A dead member lives again once the keys are here that it has set meanwhile.** After an outage its
//! beats may arrive a second before they do: the kernel can take that long to find out again where
//! it sends to. By what it had before, IPs that it has taken over would seem free. That has an end:
//! where datagrams pass one way only, or it does not have the newest gossip key, they never arrive.
//!
//! **To a speaker that nobody hears, all others are dead.** Their digests show the last of its beats
//! that has arrived. A node that receives nothing goes on sending beats; if it is the only other one,
//! nothing else shows that it serves no client. Whoever answers on the LAN keeps its IPs. A live member
//! that lacks the key with which this speaker seals stays alive: its fault is not the network's.
//!
//! **A member that does not hear this speaker is dead,** with the same exception. It takes this one for
//! dead, and nobody can ask it for its new claims. Two owners of an IP settle that on the LAN, but only
//! if neither waits for gossip.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::echo::{Echo, Hearing};
use super::held_keys::holds;
use super::interval::Interval;
use super::seal::Key;
use super::view::{Member, View};

/// A live member is not shown as dead before its last heartbeat is so many intervals old.
const QUIET_INTERVALS: u32 = 3;
/// Nor before it is so old, however short the interval: successors count on that, so that a speaker
/// that stalls is mute before they take its IPs.
pub const LEAST_SILENCE: Duration = Duration::from_millis(150);
/// A longer time between two updates is a stall; there is one in each round at least.
const STALL: Duration = Duration::from_millis(100);
/// For how long a member that is heard is not shown as alive because newer keys of it exist.
const KEYS_LATE: Duration = Duration::from_secs(5);

/// One start of one node's speaker.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incarnation {
    /// The node's name.
    pub node: String,
    /// The number of the start.
    pub generation: u64,
    /// Where it receives gossip.
    pub addr: SocketAddr,
}

/// Changes whenever a key is set or deleted: the version up to which deletions
/// are forgotten, and the version of the newest change.
pub type Version = (u64, u64);

/// What chitchat holds about one incarnation at one moment.
#[derive(Debug, Clone)]
pub struct Observation {
    /// The start of a speaker that this is about.
    pub who: Incarnation,
    /// Its heartbeat counter.
    pub beat: u64,
    /// The version of its keys.
    pub version: Version,
    /// chitchat's own verdict.
    pub alive: bool,
    /// Whether all that it had published at some time is here.
    pub complete: bool,
    /// It has been dead for so long that members no longer mention it.
    pub faded: bool,
    /// It has a newer version of its keys.
    pub behind: bool,
    /// Its keys; left out where the roster knows this version.
    pub state: Option<BTreeMap<String, String>>,
}

#[derive(Debug)]
struct Record {
    beat: u64,
    beat_at: Instant,
    /// For how long this node has not read since then.
    asleep: Duration,
    /// For how long it has not asked since then, because it was at rest.
    rest: Duration,
    version: Version,
    complete: bool,
    /// Since when newer keys of it are missing; of a member that is shown, only while it is heard.
    behind_since: Option<Instant>,
    /// Whether it hears this speaker.
    hearing: Hearing,
    /// As shown in views.
    member: Arc<Member>,
}

/// What is known about every incarnation. Owned by the driver.
#[derive(Debug)]
pub struct Roster {
    own: Incarnation,
    interval: Interval,
    records: BTreeMap<Incarnation, Record>,
    updated: Option<Instant>,
    /// The beats of this speaker that any member has named.
    echo: Echo,
    /// Whether this speaker is at rest, as for its [`Rounds`](super::Rounds).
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
            echo: Echo::default(),
            is_at_rest: false,
            seals_with: None,
        }
    }

    /// The version up to which this roster has the keys of `who`.
    #[must_use]
    pub fn version(&self, who: &Incarnation) -> Option<Version> {
        self.records.get(who).map(|record| record.version)
    }

    /// The digest of the member at `from` has named this beat of this speaker, or none.
    pub fn echoed(&mut self, from: SocketAddr, beat: Option<u64>) {
        // One from the future must not hide those that follow.
        let own = self.records.get(&self.own).map_or(0, |own| own.beat);
        let beat = beat.map(|beat| beat.min(own));
        if let Some(beat) = beat {
            self.echo.named(beat);
        }
        let members = self.records.len();
        for (_, record) in self.records.iter_mut().filter(|(who, _)| who.addr == from) {
            let beat = beat.unwrap_or_default();
            record.hearing.named(beat, self.interval, members);
        }
    }

    /// Takes everything that chitchat holds at `now`. Returns the new view if it
    /// differs from the one before.
    pub fn update(&mut self, observations: Vec<Observation>, now: Instant) -> Option<View> {
        let present: BTreeSet<&Incarnation> = observations.iter().map(|it| &it.who).collect();
        let before = self.records.len();
        self.records.retain(|who, _| present.contains(who));
        let mut changed = before != self.records.len();
        let members = observations.iter().filter(|it| !it.faded).count();
        let quiet = LEAST_SILENCE.max(self.interval.of(members) * QUIET_INTERVALS);
        let longest = self.interval.longest_silence(members);
        let gap = now - self.updated.replace(now).unwrap_or(now);
        let asleep = self.asleep(gap);
        self.echo.pass(gap - asleep);
        let is_unheard = self.echo.is_old(self.interval, members);
        let rest = self.interval.rest(members) * u32::from(self.is_at_rest);
        for record in self.records.values_mut() {
            record.asleep += asleep;
            record.rest += rest.saturating_sub(record.rest).min(gap - asleep);
            record.hearing.pass(gap - asleep);
            // The fault is here then, and its end concerns all at once.
            if is_unheard {
                record.hearing = Hearing::default();
            }
        }
        for observation in observations {
            let who = &observation.who;
            let is_deaf = self.records.get(who).is_some_and(|it| it.hearing.is_deaf());
            let is_unheard = (is_unheard || is_deaf) && !self.is_excused(who);
            changed |= self.note(observation, (quiet, longest), is_unheard, now);
        }
        changed.then(|| self.view())
    }

    /// Whether a live member cannot open what this speaker seals.
    fn is_excused(&self, who: &Incarnation) -> bool {
        let both = self.records.get(who).zip(self.seals_with.as_ref());
        both.is_some_and(|(record, key)| record.member.alive && !holds(&record.member, key))
    }

    /// For how much of a gap between two updates this node has not read what arrives.
    fn asleep(&self, gap: Duration) -> Duration {
        let round = self.interval.of(0);
        let gap = Some(gap).filter(|gap| *gap > STALL.max(round * 2));
        // A dead member is noticed also where all updates are late.
        gap.map(|gap| gap - round).unwrap_or_default()
    }

    /// Returns whether the view changed.
    fn note(
        &mut self,
        seen: Observation,
        (quiet, longest): (Duration, Option<Duration>),
        is_unheard: bool,
        now: Instant,
    ) -> bool {
        let own = seen.who == self.own;
        let record = self.records.entry(seen.who);
        let record = record.or_insert_with_key(|who| Record::new(who, seen.beat, now));
        if record.beat != seen.beat {
            (record.beat, record.beat_at) = (seen.beat, now);
            (record.asleep, record.rest) = (Duration::ZERO, Duration::ZERO);
        }
        let silence = record.silence(now);
        let is_over = longest.is_some_and(|longest| silence >= longest);
        let (was_alive, heard) = (record.member.alive, silence < quiet);
        let (was_shown, was_deaf) = (record.complete, record.member.deaf);
        let waits = record.waits(seen.behind && ((heard && !is_unheard) || !was_shown), now);
        record.complete = own || (seen.complete && (was_shown || !waits));
        // Whether its beats arrive, given whether they did before.
        let arrive = |before| (seen.alive && !is_over && (before || heard)) || (before && heard);
        let alive = own || (!is_unheard && arrive(was_alive) && (was_alive || !waits));
        // Its newer keys are not waited for: it may have to hear this speaker to send them.
        let deaf = !alive && (is_unheard || was_deaf) && arrive(was_alive || was_deaf);
        let mut changed = was_shown != record.complete;
        if (alive, deaf) != (was_alive, was_deaf) {
            let member = Arc::make_mut(&mut record.member);
            (member.alive, member.deaf) = (alive, deaf);
            member.silent_since = (!alive).then(|| member.silent_since.unwrap_or(record.beat_at));
            changed |= record.complete;
        }
        if let Some(state) = seen.state {
            record.version = seen.version;
            if state != record.member.state {
                Arc::make_mut(&mut record.member).state = state;
                changed |= record.complete;
            }
        }
        changed
    }

    /// What is known, with the number of keys of each.
    pub(super) fn known(&self) -> BTreeMap<Incarnation, usize> {
        let records = self.records.iter();
        records
            .map(|(who, record)| (who.clone(), record.member.state.len()))
            .collect()
    }

    /// The keys of each start.
    pub(super) fn states(&self) -> impl Iterator<Item = (&Incarnation, &BTreeMap<String, String>)> {
        let records = self.records.iter();
        records.map(|(who, record)| (who, &record.member.state))
    }

    fn view(&self) -> View {
        let shown = self.shown();
        let mut view = View::default();
        let complete = self.records.iter().filter(|(_, record)| record.complete);
        for (who, record) in complete {
            let member = Arc::clone(&record.member);
            match shown.get(&*who.node) {
                Some(it) if *it == who => drop(view.members.insert(who.node.clone(), member)),
                Some(_) => view.former.push(member),
                None => {}
            }
        }
        view
    }

    fn shown(&self) -> BTreeMap<&str, &Incarnation> {
        let mut best: BTreeMap<&str, ((bool, bool, u64), &Incarnation)> = BTreeMap::new();
        let complete = self.records.iter().filter(|(_, record)| record.complete);
        for (who, record) in complete {
            let merit = (who == &self.own, record.member.alive, who.generation);
            let held = best.entry(&who.node).or_insert((merit, who));
            if merit > held.0 {
                *held = (merit, who);
            }
        }
        best.into_iter()
            .map(|(node, (_, who))| (node, who))
            .collect()
    }

    /// Addresses to contact in this `round`: those of `peers` and of dead members
    /// at which no live member is, at most `most` of them. Later rounds go on
    /// where the earlier ones stopped.
    #[must_use]
    pub fn to_contact(
        &self,
        peers: &BTreeSet<SocketAddr>,
        round: usize,
        most: usize,
    ) -> Vec<SocketAddr> {
        let live: BTreeSet<SocketAddr> = self
            .records
            .iter()
            .filter(|(_, record)| record.member.alive)
            .map(|(who, _)| who.addr)
            .chain([self.own.addr])
            .collect();
        let known = self.records.keys().map(|who| who.addr);
        let wanted: BTreeSet<SocketAddr> = known.chain(peers.iter().copied()).collect();
        let silent: Vec<SocketAddr> = wanted.difference(&live).copied().collect();
        let start = round.wrapping_mul(most).checked_rem(silent.len());
        let round = silent.iter().cycle().skip(start.unwrap_or_default());
        round.take(most.min(silent.len())).copied().collect()
    }
}

impl Record {
    /// A speaker that was not heard before.
    fn new(who: &Incarnation, beat: u64, now: Instant) -> Self {
        let member = Member {
            node: who.node.clone(),
            generation: who.generation,
            addr: who.addr,
            alive: false,
            deaf: false,
            silent_since: Some(now),
            state: BTreeMap::new(),
        };
        Self {
            beat,
            beat_at: now,
            asleep: Duration::ZERO,
            rest: Duration::ZERO,
            version: (0, 0),
            complete: false,
            behind_since: None,
            hearing: Hearing::default(),
            member: Arc::new(member),
        }
    }

    /// Whether its newer keys have to be here first, if any are missing.
    fn waits(&mut self, missing: bool, now: Instant) -> bool {
        self.behind_since = missing.then(|| self.behind_since.unwrap_or(now));
        self.behind_since
            .is_some_and(|since| now < since + KEYS_LATE)
    }

    fn silence(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.beat_at + self.asleep + self.rest)
    }
}

#[cfg(test)]
mod tests;
