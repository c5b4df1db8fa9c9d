//! Which nodes answer for some IPs, and since when, as a station on the LAN hears it. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

/// How long a node must have been the only one that answers.
const STEADY: Duration = Duration::from_secs(2);

/// The node that answers for each IP.
pub(super) type Owners = BTreeMap<Ipv4Addr, u8>;

/// What was heard so far.
#[derive(Debug, Default)]
pub(super) struct Record {
    ips: BTreeMap<Ipv4Addr, Watched>,
    /// The longest time in which no node answered for an IP, and in which several did.
    silence: Duration,
    overlap: Duration,
}

#[derive(Debug)]
struct Watched {
    /// When the open question was sent, and which nodes have answered it.
    asked: Instant,
    answered: BTreeSet<u8>,
    /// The nodes that answered the previous request, and since when exactly these nodes have answered.
    nodes: BTreeSet<u8>,
    since: Instant,
}

impl Record {
    /// A question is sent; all answers to the one before have arrived.
    pub(super) fn asked(&mut self, ip: Ipv4Addr, now: Instant) {
        let watched = self.ips.entry(ip).or_insert_with(|| Watched {
            asked: now,
            answered: BTreeSet::new(),
            nodes: BTreeSet::new(),
            since: now,
        });
        let answered = take(&mut watched.answered);
        if answered != watched.nodes {
            (watched.nodes, watched.since) = (answered, watched.asked);
        }
        watched.asked = now;
        let lasted = now - watched.since;
        match watched.nodes.len() {
            0 => self.silence = self.silence.max(lasted),
            1 => {}
            _ => self.overlap = self.overlap.max(lasted),
        }
    }

    /// A node is about to fail. Silence counts from now on for all of its IPs, however long it
    /// takes until each is asked for again.
    pub(super) fn fails(&mut self, node: u8, now: Instant) {
        let theirs = self
            .ips
            .iter()
            .filter(|(_, record)| record.nodes.contains(&node));
        let theirs: Vec<Ipv4Addr> = theirs.map(|(ip, _)| *ip).collect();
        theirs.into_iter().for_each(|ip| self.asked(ip, now));
    }

    /// Whether nobody has answered the open question about an IP.
    pub(super) fn is_silent(&self, ip: Ipv4Addr) -> bool {
        self.ips
            .get(&ip)
            .is_some_and(|record| record.answered.is_empty())
    }

    /// Whether each IP got an answer to the last complete question; from one node, unless the LAN
    /// `is_split`.
    pub(super) fn is_served(&self, is_split: bool) -> bool {
        let mut answers = self.ips.values().map(|record| record.nodes.len());
        answers.all(|nodes| nodes == 1 || (is_split && nodes > 1))
    }

    pub(super) fn answered(&mut self, ip: Ipv4Addr, node: u8) {
        if let Some(watched) = self.ips.get_mut(&ip) {
            watched.answered.insert(node);
        }
    }

    /// The longest silence and the longest overlap since the last call.
    pub(super) fn take_worst(&mut self) -> (Duration, Duration) {
        (take(&mut self.silence), take(&mut self.overlap))
    }

    /// Two nodes were right to answer until now.
    pub(super) fn forgive_overlap(&mut self, now: Instant) {
        self.overlap = Duration::ZERO;
        let several = |watched: &&mut Watched| watched.nodes.len() > 1;
        for watched in self.ips.values_mut().filter(several) {
            watched.since = now;
        }
    }

    /// The owners, if each IP has had the same one for a while.
    pub(super) fn owners(&self, now: Instant) -> Result<Owners, String> {
        let owner = |(ip, watched): (&Ipv4Addr, &Watched)| match watched.nodes.first() {
            Some(node) if watched.nodes.len() == 1 && now >= watched.since + STEADY => {
                Ok((*ip, *node))
            }
            _ => Err(format!("nodes {:?} answer for {ip}", watched.nodes)),
        };
        self.ips.iter().map(owner).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_and_overlap_last_from_the_first_such_question_to_the_next_other_one() {
        let (ip, start) = (Ipv4Addr::new(192, 0, 2, 1), Instant::now());
        let mut record = Record::default();
        let answers: [&[u8]; 8] = [&[1], &[], &[], &[2], &[1, 2], &[1, 2], &[1, 2], &[1]];
        for (second, nodes) in (0..).zip(answers) {
            record.asked(ip, start + Duration::from_secs(second));
            nodes.iter().for_each(|node| record.answered(ip, *node));
        }
        let last = start + Duration::from_secs(8);
        record.asked(ip, last);
        let [silence, overlap] = [2, 3].map(Duration::from_secs);
        assert_eq!(record.take_worst(), (silence, overlap));
        assert!(record.owners(last).is_err(), "not steady yet");
        assert_eq!(record.owners(last + STEADY), Ok(Owners::from([(ip, 1)])));
    }

    #[test]
    fn silence_after_a_failure_is_exact_although_each_ip_has_its_turn_once_a_second() {
        let (ip, start) = (Ipv4Addr::new(192, 0, 2, 1), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let mut record = Record::default();
        for turn in [0, 1_000] {
            record.asked(ip, at(turn));
            record.answered(ip, 1);
        }
        assert!(!record.is_silent(ip));
        record.fails(1, at(1_300));
        assert!(record.is_silent(ip));
        // Its next owner has announced it.
        record.asked(ip, at(1_500));
        record.answered(ip, 2);
        record.asked(ip, at(2_000));
        assert_eq!(record.take_worst().0, Duration::from_millis(200));
    }
}
