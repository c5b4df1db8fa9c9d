//! The IPs to answer for and those to watch: written by the engine, read by the
//! responder's thread. A change costs what changed. Reads never wait, not even for a
//! writer that was interrupted in the middle: that is why these are no maps behind a
//! lock, nor copied whole for each change.

use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use papaya::HashMap;

use super::groups::GroupChange;
use crate::layer2::wire::frame::group_of;

/// How long after this node's request a claim on the IP counts as an answer. This exceeds any real
/// delay, including queues.
const ANSWERS: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Tables {
    /// Each with the links to answer on.
    owned: HashMap<IpAddr, Arc<[u32]>>,
    /// The IPs to answer for on behalf of their owners, each with the links and the owner's
    /// hardware address there.
    on_behalf: HashMap<IpAddr, Box<[(u32, Mac)]>>,
    watched: HashMap<IpAddr, Questions>,
    start: Instant,
}

/// The questions for a watched IP. Times are microseconds after the start of the tables; zero is
/// none.
#[derive(Debug, Default)]
struct Questions {
    /// Until when claims count as answers to the last one of this node.
    open_until: AtomicU64,
    /// When the last one of another host arrived.
    requested: AtomicU64,
    /// When the last request arrived whose sender has an address, unlike the sender of a probe.
    resolved: AtomicU64,
    /// The MAC address of that sender.
    resolver: AtomicU64,
}

/// How a claim on a watched IP is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Watched {
    Passively,
    /// As an answer to a question of this node.
    Asked,
}

impl Default for Tables {
    fn default() -> Self {
        Self {
            owned: HashMap::new(),
            on_behalf: HashMap::new(),
            watched: HashMap::new(),
            start: Instant::now(),
        }
    }
}

impl Tables {
    /// Answers for these IPs on these links from now on, or no longer; returns what
    /// that changes for the groups.
    pub(super) fn set_owned(&self, changes: Vec<(IpAddr, Arc<[u32]>)>) -> Vec<GroupChange> {
        let owned = self.owned.pin();
        let mut groups = Vec::new();
        for (ip, links) in changes {
            let before = if links.is_empty() {
                owned.remove(&ip)
            } else {
                owned.insert(ip, Arc::clone(&links))
            };
            let before = before.map(|links| &**links).unwrap_or_default();
            if let Some(group) = group_of(ip) {
                groups.extend(changed(group, before, &links));
            }
        }
        groups
    }

    /// Answers for these IPs on behalf of their owners from now on, or no longer; returns
    /// what that changes for the groups.
    pub(super) fn set_on_behalf(
        &self,
        changes: Vec<(IpAddr, Vec<(u32, Mac)>)>,
    ) -> Vec<GroupChange> {
        let on_behalf = self.on_behalf.pin();
        let indices =
            |links: &[(u32, Mac)]| links.iter().map(|(link, _)| *link).collect::<Vec<_>>();
        let mut groups = Vec::new();
        for (ip, links) in changes {
            let after = indices(&links);
            let before = if links.is_empty() {
                on_behalf.remove(&ip)
            } else {
                on_behalf.insert(ip, links.into())
            };
            let before = before.map(|links| indices(links)).unwrap_or_default();
            if let Some(group) = group_of(ip) {
                groups.extend(changed(group, &before, &after));
            }
        }
        groups
    }

    /// The hardware address with which this node answers for an IP on a link, if any. `own` is the
    /// link's address.
    pub(super) fn mac_of(&self, ip: IpAddr, link: u32, own: Mac) -> Option<Mac> {
        if self.owns(ip, link) {
            return Some(own);
        }
        let on_behalf = self.on_behalf.pin();
        let mut links = on_behalf.get(&ip)?.iter();
        links
            .find(|(answered, _)| *answered == link)
            .map(|(_, mac)| *mac)
    }

    /// Whether this node owns an IP and answers for it on a link.
    pub(super) fn owns(&self, ip: IpAddr, link: u32) -> bool {
        let owned = self.owned.pin();
        owned.get(&ip).is_some_and(|links| links.contains(&link))
    }

    /// Watches these IPs from now on, or no longer.
    pub(super) fn set_watched(&self, changes: Vec<(IpAddr, bool)>) {
        let watched = self.watched.pin();
        for (ip, watch) in changes {
            if watch {
                watched.get_or_insert_with(ip, Questions::default);
            } else {
                watched.remove(&ip);
            }
        }
    }

    /// This node asks for an IP.
    pub(super) fn asked(&self, ip: IpAddr, now: Instant) {
        if let Some(questions) = self.watched.pin().get(&ip) {
            let until = self.microseconds(now + ANSWERS);
            questions.open_until.store(until, Ordering::Relaxed);
        }
    }

    /// Another host asks for an IP.
    pub(super) fn requested(&self, ip: IpAddr, now: Instant) {
        if let Some(questions) = self.watched.pin().get(&ip) {
            let now = self.microseconds(now);
            questions.requested.store(now, Ordering::Relaxed);
        }
    }

    /// When another host last asked for an IP since it is watched.
    pub(super) fn last_request(&self, ip: IpAddr) -> Option<Instant> {
        let watched = self.watched.pin();
        let at = watched.get(&ip)?.requested.load(Ordering::Relaxed);
        (at > 0).then(|| self.start + Duration::from_micros(at))
    }

    /// Records that a host has resolved an IP in order to send traffic.
    pub(super) fn resolved(&self, ip: IpAddr, Mac([a, b, c, d, e, f]): Mac, now: Instant) {
        if let Some(questions) = self.watched.pin().get(&ip) {
            let mac = u64::from_be_bytes([0, 0, a, b, c, d, e, f]);
            questions.resolver.store(mac, Ordering::Relaxed);
            questions
                .resolved
                .store(self.microseconds(now), Ordering::Release);
        }
    }

    /// The last host that resolved a watched IP, and the time.
    pub(super) fn last_resolver(&self, ip: IpAddr) -> Option<(Mac, Instant)> {
        let watched = self.watched.pin();
        let questions = watched.get(&ip)?;
        let at = questions.resolved.load(Ordering::Acquire);
        let [_, _, mac @ ..] = questions.resolver.load(Ordering::Relaxed).to_be_bytes();
        (at > 0).then(|| (Mac(mac), self.start + Duration::from_micros(at)))
    }

    pub(super) fn watched(&self, ip: IpAddr, now: Instant) -> Option<Watched> {
        let watched = self.watched.pin();
        let until = watched.get(&ip)?.open_until.load(Ordering::Relaxed);
        Some(if self.microseconds(now) < until {
            Watched::Asked
        } else {
            Watched::Passively
        })
    }

    fn microseconds(&self, at: Instant) -> u64 {
        let since = at.saturating_duration_since(self.start);
        u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
    }
}

fn changed(group: Ipv6Addr, before: &[u32], after: &[u32]) -> Vec<GroupChange> {
    let without = |links: &[u32], others: &[u32], needed| {
        let rest = links.iter().filter(|link| !others.contains(link));
        rest.map(|link| GroupChange {
            membership: (*link, group),
            needed,
        })
        .collect::<Vec<_>>()
    };
    let mut changes = without(after, before, true);
    changes.extend(without(before, after, false));
    changes
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
    use std::time::Instant;

    use super::{ANSWERS, Mac, Tables, Watched};

    const V4: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 7));
    const V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 7));

    fn on(tables: &Tables, ip: IpAddr, links: &[u32]) -> Vec<(u32, bool)> {
        let groups = tables.set_owned(vec![(ip, links.into())]);
        let change = |change: &super::GroupChange| (change.membership.0, change.needed);
        groups.iter().map(change).collect()
    }

    #[test]
    fn a_change_concerns_only_the_ips_in_it() {
        let tables = Tables::default();
        on(&tables, V4, &[1, 2]);
        on(&tables, V6, &[1]);
        on(&tables, V4, &[2]);
        assert!(!tables.owns(V4, 1) && tables.owns(V4, 2) && tables.owns(V6, 1));
        on(&tables, V4, &[]);
        assert!(!tables.owns(V4, 2) && tables.owns(V6, 1));
    }

    #[test]
    fn an_owned_ip_is_at_this_node_and_others_at_their_owners() {
        let (tables, own, owner) = (Tables::default(), Mac([2; 6]), Mac([4; 6]));
        let groups = tables.set_on_behalf(vec![(V4, vec![(1, owner)]), (V6, vec![(1, owner)])]);
        assert_eq!(groups.len(), 1);
        assert_eq!(tables.mac_of(V4, 1, own), Some(owner));
        assert_eq!(tables.mac_of(V4, 2, own), None);
        on(&tables, V4, &[1]);
        assert_eq!(tables.mac_of(V4, 1, own), Some(own));
        assert!(!tables.owns(V6, 1), "claims on it do not concern this node");
        assert_eq!(tables.set_on_behalf(vec![(V6, Vec::new())]).len(), 1);
        assert_eq!(tables.mac_of(V6, 1, own), None);
    }

    #[test]
    fn groups_follow_the_links_of_an_ipv6_address() {
        let tables = Tables::default();
        assert_eq!(on(&tables, V4, &[1, 2]), []);
        assert_eq!(on(&tables, V6, &[1, 2]), [(1, true), (2, true)]);
        assert_eq!(on(&tables, V6, &[2, 3]), [(3, true), (1, false)]);
        assert_eq!(on(&tables, V6, &[2, 3]), []);
        assert_eq!(on(&tables, V6, &[]), [(2, false), (3, false)]);
        assert_eq!(on(&tables, V6, &[]), []);
    }

    #[test]
    fn claims_count_as_answers_for_a_while_after_a_question() {
        let (tables, now) = (Tables::default(), Instant::now());
        tables.asked(V4, now);
        assert_eq!(tables.watched(V4, now), None);
        tables.set_watched(vec![(V4, true)]);
        assert_eq!(tables.watched(V4, now), Some(Watched::Passively));
        tables.asked(V4, now);
        tables.set_watched(vec![(V4, true), (V6, true)]);
        assert_eq!(tables.watched(V4, now), Some(Watched::Asked));
        assert_eq!(tables.watched(V6, now), Some(Watched::Passively));
        let later = tables.watched(V4, now + ANSWERS);
        assert_eq!(later, Some(Watched::Passively));
        tables.set_watched(vec![(V4, false)]);
        assert_eq!(tables.watched(V4, now), None);
    }
}
