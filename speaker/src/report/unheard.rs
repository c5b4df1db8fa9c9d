//! Finds unheard speakers: the API server lists their pods, but gossip does not show them. The
//! usual cause is a firewall. If hellos are dropped too, only its address tells such a speaker from
//! a foreign host. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;
use ferrolb_runtime::kube::events::EventNote;

use super::events::node_warning;

/// How long a speaker waits for its peers after its own start, since all speakers may be starting.
const STARTUP_DELAY: Duration = Duration::from_secs(30);

/// The most speakers that are named.
const NAMED: usize = 3;

/// How long the MAC addresses of unheard speakers are cached. Any host can trigger a lookup.
const CACHE_LIFETIME: Duration = Duration::from_secs(1);

/// The time of the next check, and the MAC addresses of unheard speakers.
#[derive(Debug, Default)]
pub struct UnheardCheck {
    due: Option<Instant>,
    nodes: BTreeMap<Mac, NodeName>,
    looked_at: Option<Instant>,
}

impl UnheardCheck {
    pub fn started(&mut self, now: Instant) {
        self.due = Some(now + STARTUP_DELAY);
    }

    /// Whether to look now; once for each start.
    pub fn is_due(&mut self, now: Instant) -> bool {
        self.due.take_if(|due| *due <= now).is_some()
    }

    /// Whether the cached MAC addresses have expired.
    #[must_use]
    pub fn is_look_due(&self, now: Instant) -> bool {
        self.looked_at.is_none_or(|at| now >= at + CACHE_LIFETIME)
    }

    /// Caches the nodes of unheard speakers by MAC address.
    pub fn looked(&mut self, found: BTreeMap<Mac, NodeName>, now: Instant) {
        self.nodes = found;
        self.looked_at = Some(now);
    }

    /// The node of the unheard speaker with this MAC address. A match schedules another Event.
    pub fn node_of(&mut self, mac: Mac, now: Instant) -> Option<NodeName> {
        let node = self.nodes.get(&mac).cloned()?;
        self.due.get_or_insert(now + STARTUP_DELAY);
        Some(node)
    }

    /// Whether the cache has this MAC address.
    #[must_use]
    pub fn knows(&self, mac: Mac) -> bool {
        self.nodes.contains_key(&mac)
    }
}

/// Finds the speakers' MAC addresses in the neighbour table. Skips a MAC address with several IPv4
/// addresses, which may be a router's. Every host has several IPv6 addresses.
#[must_use]
pub fn macs(
    speakers: &BTreeMap<SocketAddr, NodeName>,
    neighbours: &[(IpAddr, Mac)],
) -> BTreeMap<Mac, NodeName> {
    let speakers = speakers.iter();
    let nodes: BTreeMap<IpAddr, &NodeName> =
        speakers.map(|(socket, node)| (socket.ip(), node)).collect();
    let mut addresses: BTreeMap<Mac, BTreeSet<IpAddr>> = BTreeMap::new();
    for (ip, mac) in neighbours {
        addresses.entry(*mac).or_default().insert(*ip);
    }
    let speaker = |(mac, ips): (Mac, BTreeSet<IpAddr>)| {
        let mut nodes = ips.iter().filter_map(|ip| nodes.get(ip));
        let node = nodes.next()?;
        let is_router = nodes.next().is_some() || ips.iter().filter(|ip| ip.is_ipv4()).count() > 1;
        (!is_router).then(|| (mac, (*node).clone()))
    };
    addresses.into_iter().filter_map(speaker).collect()
}

/// The Event about the speakers that are `expected` and not `heard`, on this node.
#[must_use]
pub fn event(
    node: &str,
    expected: &BTreeSet<SocketAddr>,
    heard: &BTreeSet<SocketAddr>,
) -> Option<EventNote> {
    let unheard: Vec<&SocketAddr> = expected.difference(heard).collect();
    let port = unheard.first()?.port();
    let named = unheard
        .iter()
        .take(NAMED)
        .map(|socket| socket.ip().to_string());
    let named = named.collect::<Vec<_>>().join(", ");
    let count = unheard.len();
    let more = if count > NAMED { ", …" } else { "" };
    let note = format!(
        "Node {node} hears no gossip from {count} of the speakers that the API server lists \
         ({named}{more}); if their nodes are up, open UDP and TCP port {port} between all nodes"
    );
    Some(node_warning(node, "GossipBlocked", "Gossip", note))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};
    use std::net::{IpAddr, SocketAddr};
    use std::time::{Duration, Instant};

    use super::{CACHE_LIFETIME, Mac, STARTUP_DELAY, UnheardCheck, event, macs};

    fn speakers(last: impl IntoIterator<Item = u8>) -> BTreeSet<SocketAddr> {
        let all = last.into_iter();
        all.map(|last| ([192, 0, 2, last], 9700).into()).collect()
    }

    #[test]
    fn a_closed_port_is_named_with_the_speakers_behind_it_and_what_to_do() {
        let event = event("a", &speakers(1..=5), &speakers([1])).unwrap();
        let expected = "Node a hears no gossip from 4 of the speakers that the API server lists \
                        (192.0.2.2, 192.0.2.3, 192.0.2.4, …); if their nodes are up, open UDP \
                        and TCP port 9700 between all nodes";
        assert_eq!(event.note, expected);
        assert!(event.warning);
    }

    #[test]
    fn where_all_are_heard_there_is_nothing_to_report() {
        assert!(event("a", &speakers(1..=5), &speakers(1..=9)).is_none());
    }

    #[test]
    fn others_that_start_at_the_same_time_have_a_while_to_be_heard() {
        let (mut check, now) = (UnheardCheck::default(), Instant::now());
        assert!(!check.is_due(now + STARTUP_DELAY * 9), "it has not started");
        check.started(now);
        assert!(!check.is_due(now + STARTUP_DELAY - Duration::from_secs(1)));
        assert!(check.is_due(now + STARTUP_DELAY));
        assert!(!check.is_due(now + STARTUP_DELAY * 9), "only once");
    }

    const SPEAKER: Mac = Mac([2, 0, 0, 0, 0, 2]);
    const ROUTER: Mac = Mac([2, 0, 0, 0, 0, 9]);

    #[test]
    fn a_claimant_at_the_address_of_a_listed_speaker_is_no_foreign_host() {
        let (mut check, now) = (UnheardCheck::default(), Instant::now());
        assert!(check.is_look_due(now));
        check.looked(BTreeMap::from([(SPEAKER, "b".to_owned())]), now);
        assert_eq!(check.node_of(SPEAKER, now), Some("b".to_owned()));
        assert!(check.knows(SPEAKER));
        assert_eq!(check.node_of(ROUTER, now), None);
        assert!(check.is_due(now + STARTUP_DELAY), "it is named again");
        assert!(!check.is_look_due(now), "any host can cause a look");
        assert!(check.is_look_due(now + CACHE_LIFETIME));
    }

    #[test]
    fn a_speaker_is_known_by_its_address_of_either_family() {
        let own = ["192.0.2.2", "2001:db8::2", "2001:db8::2:2", "fe80::2"];
        let own = own.map(|ip| (ip.parse::<IpAddr>().unwrap(), SPEAKER));
        for (ip, _) in &own[..2] {
            let speakers = BTreeMap::from([((*ip, 9700).into(), "b".to_owned())]);
            let expected = BTreeMap::from([(SPEAKER, "b".to_owned())]);
            assert_eq!(macs(&speakers, &own), expected, "{ip}");
        }
    }

    #[test]
    fn a_router_that_answers_for_speakers_is_none() {
        let at = |last: u8, mac| (IpAddr::from([192, 0, 2, last]), mac);
        let found = |last: &[u8]| {
            let all = speakers(last.iter().copied()).into_iter();
            let all = all
                .map(|socket| (socket, format!("at {}", socket.ip())))
                .collect();
            macs(&all, &[at(2, SPEAKER), at(3, ROUTER), at(4, ROUTER)])
        };
        let expected = BTreeMap::from([(SPEAKER, "at 192.0.2.2".to_owned())]);
        assert_eq!(found(&[2, 3, 4]), expected);
        assert_eq!(found(&[2, 3]), expected, "the router has an address, too");
        assert!(found(&[9]).is_empty());
    }
}
