//! How often members exchange what they know. Pure.
//!
//! An exchange costs a digest of all members, so a large cluster exchanges less often. The
//! interval follows from the number of entries in the digest. All members have the same
//! ones, so one interval is in force in the whole cluster, and changes everywhere at once
//! when the cluster grows.
//!
//! chitchat's own interval cannot change while it runs. It is the shortest one, and of its
//! rounds only those that are due are sent.
//!
//! A speaker is **at rest** while hellos show it that the others live. It needs their beats less
//! then. Where all ask all others in each round, and all answer, it leaves out two of three exchanges.
//! The interval stays: an exchange that gets no answer or has news is repeated in the next round, and a
//! member that is not at rest goes on asking in each one.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// How many live members chitchat asks in each round.
const ASKED: usize = 3;
const SHORTEST: Duration = Duration::from_millis(50);
/// The most members that gossip at the shortest interval.
const SMALL: usize = 5;
/// A member of a small cluster has died when it was silent for so many rounds.
const SILENT_ROUNDS: u32 = 4;
/// How many rounds a speaker at rest leaves out after an exchange without news.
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

    /// How long the silence of a member is that has died. Only in small clusters is there a limit:
    /// with more members it depends on chance how often beats arrive, and chitchat knows the usual
    /// gap.
    pub(super) fn longest_silence(self, members: usize) -> Option<Duration> {
        // Beats that arrive a moment late are no silence.
        let interval = self.of(members);
        (members <= SMALL).then(|| interval * SILENT_ROUNDS + interval / 4)
    }

    /// By how much later than usual a speaker at rest begins its next exchange with a member.
    pub(super) fn rest(self, members: usize) -> Duration {
        match self.all_ask_all(members) {
            true => self.shortest() * RESTING_ROUNDS,
            false => Duration::ZERO,
        }
    }

    /// Whether each member asks all others in each round, at an interval that makes it worth saving
    /// some of that. At longer ones each beat counts.
    fn all_ask_all(self, members: usize) -> bool {
        members <= ASKED + 1 && self.shortest() <= SHORTEST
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
    /// With whom this speaker has had an exchange without news lately.
    exchanged: BTreeMap<SocketAddr, Instant>,
    /// Whether this speaker is at rest.
    pub is_at_rest: bool,
}

impl Rounds {
    /// A member began an exchange, and this speaker has answered without news: a short message, that
    /// hardly any network drops.
    pub fn answered(&mut self, member: SocketAddr, interval: Interval, now: Instant) {
        self.exchanged.retain(|_, at| now < *at + lately(interval));
        self.exchanged.insert(member, now);
    }

    /// A member has answered this speaker, and lacks nothing. Unless this one is at rest, that is no
    /// reason to leave out the next round, however late the answer came.
    pub fn was_answered(&mut self, member: SocketAddr, interval: Interval, now: Instant) {
        if self.is_at_rest {
            self.answered(member, interval, now);
        }
    }

    /// This speaker has sent news, which may be lost: the next round shows that.
    pub fn published(&mut self) {
        self.exchanged.clear();
    }

    /// Whether an exchange with a member would only repeat the last one. Where all ask all others
    /// in each round, every two would otherwise exchange twice.
    #[must_use]
    pub fn are_even(
        &self,
        with: SocketAddr,
        interval: Interval,
        members: usize,
        now: Instant,
    ) -> bool {
        // Beats that come through a third member would wait for two rests.
        let direct = self.exchanged.values();
        let direct = direct.filter(|at| now < **at + lately(interval));
        let rests = self.is_at_rest && direct.count() + 1 >= members;
        let lasts = just_now(interval) + interval.rest(members) * u32::from(rests);
        let exchanged = self.exchanged.get(&with);
        interval.all_ask_all(members) && exchanged.is_some_and(|at| now < *at + lasts)
    }

    /// Whether a message that belongs to a round, one of a few in quick succession, is due
    /// in a cluster with so many members.
    pub(super) fn are_due(&mut self, interval: Interval, members: usize, now: Instant) -> bool {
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

/// More than half a round, so that of two members that ask each other one goes on and one stops.
fn just_now(interval: Interval) -> Duration {
    interval.shortest() * 3 / 4
}

/// Longer than the time between two exchanges at rest, also if these are a round late.
fn lately(interval: Interval) -> Duration {
    interval.shortest() * (RESTING_ROUNDS + 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages sent in a second, with three in each of chitchat's rounds.
    fn sent(interval: Interval, members: usize) -> usize {
        let (mut rounds, start) = (Rounds::default(), Instant::now());
        let times = (0_u64..1_000).filter(|it| it % 50 < 3);
        let times = times.map(|it| start + Duration::from_millis(it));
        times
            .filter(|now| rounds.are_due(interval, members, *now))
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
                let begins = !rounds[one].are_even(address(other), interval, members, now);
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
