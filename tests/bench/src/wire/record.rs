//! What a station on the LAN has heard of many IPs: who announces each, and who answers
//! for it. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Instant;

use ferrolb_core::mac::Mac;

/// Everything heard so far.
#[derive(Debug, Default)]
pub(crate) struct Record {
    /// In the order of arrival.
    announcements: Vec<Announcement>,
    /// The hosts that have answered the last question about an IP.
    answers: BTreeMap<Ipv4Addr, BTreeSet<Mac>>,
    /// The hosts that answered the question before.
    owners: BTreeMap<Ipv4Addr, BTreeSet<Mac>>,
    /// IPs for which two hosts answered the same question.
    contested: BTreeSet<Ipv4Addr>,
}

/// A host announced that an IP is at its MAC.
#[derive(Debug, Clone, Copy)]
struct Announcement {
    at: Instant,
    ip: Ipv4Addr,
    mac: Mac,
}

impl Record {
    /// A question was sent; all answers to the one before have arrived.
    pub(super) fn asked(&mut self, ip: Ipv4Addr) {
        if let Some(answered) = self.answers.insert(ip, BTreeSet::new()) {
            self.owners.insert(ip, answered);
        }
    }

    pub(super) fn answered(&mut self, ip: Ipv4Addr, mac: Mac) {
        if let Some(macs) = self.answers.get_mut(&ip) {
            macs.insert(mac);
            if macs.len() > 1 {
                self.contested.insert(ip);
            }
        }
    }

    /// A host announced an IP.
    pub(super) fn announced(&mut self, at: Instant, ip: Ipv4Addr, mac: Mac) {
        self.announcements.push(Announcement { at, ip, mac });
    }

    /// When each IP was first announced after a moment, by any host but one.
    pub(crate) fn first_announcements(
        &self,
        after: Instant,
        but: Option<Mac>,
    ) -> BTreeMap<Ipv4Addr, Instant> {
        let start = self.announcements.partition_point(|one| one.at < after);
        let mut first = BTreeMap::new();
        for one in &self.announcements[start..] {
            if but != Some(one.mac) {
                first.entry(one.ip).or_insert(one.at);
            }
        }
        first
    }

    /// The IPs for which this host, and no other, answered the last complete question.
    pub(crate) fn owned_by(&self, mac: Mac) -> BTreeSet<Ipv4Addr> {
        let only = BTreeSet::from([mac]);
        let owned = self.owners.iter().filter(|(_, macs)| **macs == only);
        owned.map(|(ip, _)| *ip).collect()
    }

    /// The number of IPs for which two hosts have ever answered the same question.
    pub(crate) fn contested(&self) -> usize {
        self.contested.len()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const A: Mac = Mac([2, 0, 0, 0, 0, 1]);
    const B: Mac = Mac([2, 0, 0, 0, 0, 2]);
    const ONE: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
    const TWO: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 2);

    #[test]
    fn an_ip_belongs_to_the_host_that_answered_the_last_complete_question() {
        let mut record = Record::default();
        record.asked(ONE);
        record.answered(ONE, A);
        assert!(record.owned_by(A).is_empty());
        record.asked(ONE);
        record.answered(ONE, B);
        assert_eq!(record.owned_by(A), BTreeSet::from([ONE]));
        record.asked(ONE);
        assert_eq!(record.owned_by(B), BTreeSet::from([ONE]));
        assert_eq!(record.contested(), 0);
    }

    #[test]
    fn an_ip_is_contested_if_two_hosts_answer_one_question() {
        let mut record = Record::default();
        for ip in [ONE, TWO, ONE] {
            record.asked(ip);
            record.answered(ip, A);
            record.answered(ip, A);
        }
        assert_eq!(record.contested(), 0);
        record.answered(TWO, B);
        record.asked(TWO);
        assert_eq!(record.contested(), 1);
        assert!(record.owned_by(A).iter().eq([&ONE]));
    }

    #[test]
    fn the_first_announcement_of_another_host_counts() {
        let start = Instant::now();
        let at = |milliseconds| start + Duration::from_millis(milliseconds);
        let mut record = Record::default();
        for (time, ip, mac) in [(1, ONE, B), (3, ONE, A), (4, ONE, B), (5, ONE, B)] {
            record.announced(at(time), ip, mac);
        }
        let first = record.first_announcements(at(2), Some(A));
        assert_eq!(first, BTreeMap::from([(ONE, at(4))]));
        let any = record.first_announcements(at(2), None);
        assert_eq!(any, BTreeMap::from([(ONE, at(3))]));
    }
}
