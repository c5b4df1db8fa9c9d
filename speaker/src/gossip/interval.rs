//! The gossip interval, and which rounds are skipped. Pure.
//!
//! An exchange costs a digest of all members, so a large cluster exchanges less often. The
//! interval follows from the number of entries in the digest. All members have the same
//! ones, so one interval is in force in the whole cluster, and changes everywhere at once
//! when the cluster grows.
//!
//! chitchat's own interval cannot change while it runs. It is the shortest one, and of its
//! rounds only those that are due are sent.
//!
//! A speaker is **at rest** while hellos prove that its peers are alive. In a full mesh, the speaker
//! then skips two of three exchanges. An exchange that fails or carries a delta is still repeated in
//! the next round, and peers that are not at rest skip nothing.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// How many live members chitchat asks in each round.
const FANOUT: usize = 3;
const SHORTEST: Duration = Duration::from_millis(50);
/// The most members that gossip at the shortest interval.
const SMALL: usize = 5;
/// A member of a small cluster has died when it was silent for so many rounds.
const SILENT_ROUNDS: u32 = 4;
/// How many rounds a speaker at rest leaves out after an exchange without deltas.
const RESTING_ROUNDS: u32 = 2;

/// The time between two rounds of gossip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interval {
    /// Always this.
    Fixed(Duration),
    /// 50 ms with up to 5 members, 100 ms with up to 50, 200 ms beyond.
    BySize,
}

impl Interval {
    /// The interval of a cluster with so many members.
    #[must_use]
    pub fn of(self, members: usize) -> Duration {
        match (self, members) {
            (Self::Fixed(interval), _) => interval,
            (Self::BySize, 0..=SMALL) => SHORTEST,
            (Self::BySize, ..=50) => SHORTEST * 2,
            (Self::BySize, _) => SHORTEST * 4,
        }
    }

    /// The silence after which a member of a small cluster is dead. In a larger cluster, heartbeats
    /// arrive at random times, so only chitchat's failure detector decides.
    pub(super) fn longest_silence(self, members: usize) -> Option<Duration> {
        // Allow a quarter of a round for jitter.
        let interval = self.of(members);
        (members <= SMALL).then(|| interval * SILENT_ROUNDS + interval / 4)
    }

    /// The extra delay between exchanges while at rest.
    pub(super) fn rest(self, members: usize) -> Duration {
        match self.is_full_mesh(members) {
            true => self.shortest() * RESTING_ROUNDS,
            false => Duration::ZERO,
        }
    }

    /// Whether every member contacts every peer in each round, often enough to skip some exchanges.
    fn is_full_mesh(self, members: usize) -> bool {
        members <= FANOUT + 1 && self.shortest() <= SHORTEST
    }

    /// chitchat's interval.
    pub(super) fn shortest(self) -> Duration {
        self.of(0)
    }
}

/// Decides which rounds of chitchat are sent.
#[derive(Debug, Default)]
pub struct Rounds {
    last: Option<Instant>,
    /// The time of the last exchange without a delta, by peer.
    exchanged: BTreeMap<SocketAddr, Instant>,
    /// Whether this speaker is at rest.
    pub is_at_rest: bool,
}

impl Rounds {
    /// Records that this speaker has answered a peer without a delta. Such a short reply is rarely
    /// lost.
    pub fn answered(&mut self, member: SocketAddr, interval: Interval, now: Instant) {
        self.exchanged
            .retain(|_, at| now < *at + direct_window(interval));
        self.exchanged.insert(member, now);
    }

    /// Records a reply from a peer that is up to date. Only a speaker at rest skips a round for that.
    pub fn was_answered(&mut self, member: SocketAddr, interval: Interval, now: Instant) {
        if self.is_at_rest {
            self.answered(member, interval, now);
        }
    }

    /// Records a pushed delta. The delta may be lost, so the next round must run.
    pub fn published(&mut self) {
        self.exchanged.clear();
    }

    /// Whether an exchange would only repeat the last one. In a full mesh, each pair would otherwise
    /// exchange twice per round.
    #[must_use]
    pub fn is_redundant(
        &self,
        with: SocketAddr,
        interval: Interval,
        members: usize,
        now: Instant,
    ) -> bool {
        // Rest only if all peers reply directly: a relayed heartbeat would be delayed twice.
        let direct = self.exchanged.values();
        let direct = direct.filter(|at| now < **at + direct_window(interval));
        let rests = self.is_at_rest && direct.count() + 1 >= members;
        let lasts = duplicate_window(interval) + interval.rest(members) * u32::from(rests);
        let exchanged = self.exchanged.get(&with);
        interval.is_full_mesh(members) && exchanged.is_some_and(|at| now < *at + lasts)
    }

    /// Whether the current round is due. All messages of one round get the same answer.
    pub(super) fn is_due(&mut self, interval: Interval, members: usize, now: Instant) -> bool {
        let slack = interval.shortest() / 2;
        let since = self.last.map(|last| now.saturating_duration_since(last));
        if since.is_some_and(|since| since < slack) {
            return true;
        }
        let due = since.is_none_or(|since| since + slack >= interval.of(members));
        if due {
            self.last = Some(now);
        }
        due
    }
}

/// More than half a round, so that exactly one member of each pair keeps initiating.
fn duplicate_window(interval: Interval) -> Duration {
    interval.shortest() * 3 / 4
}

/// Longer than the time between two exchanges at rest, also if these are a round late.
fn direct_window(interval: Interval) -> Duration {
    interval.shortest() * (RESTING_ROUNDS + 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages sent in a second, with three in each of chitchat's rounds.
    fn sent(interval: Interval, members: usize) -> usize {
        let (mut rounds, start) = (Rounds::default(), Instant::now());
        let times = (0_u64..1_000).filter(|millis| millis % 50 < 3);
        let times = times.map(|millis| start + Duration::from_millis(millis));
        times
            .filter(|now| rounds.is_due(interval, members, *now))
            .count()
    }

    #[test]
    fn a_larger_cluster_gossips_less_often() {
        let sent = [5, 6, 50, 51].map(|members| sent(Interval::BySize, members));
        assert_eq!(sent, [60, 30, 30, 15]);
    }

    /// The most exchanges that the first two members begin with each other in three seconds, and the
    /// fewest, whenever the rounds of each are. Those between the pair `cut` get no answer.
    fn exchanges(are_at_rest: &[bool], cut: Option<[usize; 2]>) -> (usize, usize) {
        let counts = [0, 1, 12, 13, 24, 25, 26, 37, 38, 49].map(|delay| {
            let (interval, start, members) = (Interval::BySize, Instant::now(), are_at_rest.len());
            let address = |member| SocketAddr::from(([192, 0, 2, member as u8], 9618));
            let mut rounds: Vec<Rounds> = are_at_rest.iter().map(|_| Rounds::default()).collect();
            let pairs = (0..members).flat_map(|one| (0..members).map(move |other| (one, other)));
            let pairs = pairs.filter(|(one, other)| one != other);
            let turns = (0..4_000).flat_map(|at| pairs.clone().map(move |pair| (at, pair)));
            let turns = turns.filter(|(at, (one, _))| at % 50 == one * delay % 50);
            let begun = turns.filter(|&(at, (one, other))| {
                let now = start + Duration::from_millis(at as u64);
                rounds[one].is_at_rest = are_at_rest[one];
                let begins = !rounds[one].is_redundant(address(other), interval, members, now);
                if begins && cut != Some([one.min(other), one.max(other)]) {
                    rounds[other].answered(address(one), interval, now);
                    rounds[one].was_answered(address(other), interval, now);
                }
                begins && one + other == 1 && at >= 1_000
            });
            begun.count()
        });
        (*counts.iter().max().unwrap(), *counts.iter().min().unwrap())
    }

    #[test]
    fn every_two_members_of_a_small_cluster_exchange_once_in_each_round() {
        assert_eq!(exchanges(&[false; 2], None), (60, 60));
        assert_eq!(exchanges(&[false; 4], None), (60, 60));
        assert_eq!(exchanges(&[false; 5], None), (120, 120));
    }

    #[test]
    fn at_rest_they_exchange_in_every_third_round() {
        assert_eq!(exchanges(&[true; 3], None), (20, 20));
        assert_eq!(exchanges(&[true; 4], None), (20, 20));
        assert_eq!(exchanges(&[true; 5], None), (120, 120));
    }

    #[test]
    fn no_round_is_left_out_if_one_of_them_is_not_at_rest_or_gets_no_answer_from_somebody() {
        assert_eq!(exchanges(&[true, false, true], None), (60, 60));
        assert_eq!(exchanges(&[true; 3], Some([0, 1])), (120, 120));
        assert_eq!(exchanges(&[true; 3], Some([0, 2])), (60, 60));
    }

    #[test]
    fn a_fixed_interval_sends_every_round() {
        let interval = Interval::Fixed(SHORTEST);
        assert_eq!(sent(interval, 500), 60);
    }
}
