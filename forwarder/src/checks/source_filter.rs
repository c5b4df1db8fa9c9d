//! Finds a network that drops the packets that we pass: by their foreign source address, on the ports of Services, or
//! for lack of a handshake. Pure.
//!
//! A node asks a peer twice from the same port: first with a foreign source, then with its own. The peer
//! answers whether the first question has arrived too. So a peer that is away, or a closed port, proves
//! nothing. A filter is in front of the node on which all its peers agree.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Lan, ProbePeers};
use ferrolb_core::range::Family;
use ipnet::IpNet;

/// The time between two rounds of questions, unless the answers have begun to report a filter.
const INTERVAL: Duration = Duration::from_secs(10);
/// The peers that are asked on each network.
const PEERS: usize = 2;
/// So many answers in a row rule out lost frames.
const DROPS: u8 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Question,
    /// The answer if the question with the foreign source has arrived.
    Arrived,
    Dropped,
}

impl Kind {
    pub(crate) const ALL: [Self; 3] = [Self::Question, Self::Arrived, Self::Dropped];

    /// Nodes of all releases must agree on these bytes.
    pub(crate) const fn payload(self) -> [u8; 4] {
        match self {
            Self::Question => *b"FLB?",
            Self::Arrived => *b"FLB+",
            Self::Dropped => *b"FLB-",
        }
    }
}

/// A datagram from another forwarder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Datagram {
    pub(crate) source: SocketAddr,
    pub(crate) kind: Kind,
}

/// What a question imitates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// Any passed packet. Answers have this form too.
    Datagram,
    /// A segment of a kept connection to this port of a Service.
    Kept(u16),
    /// A spread connection to this port: the SYN and then a segment, without the replies.
    Spread(u16),
}

/// A datagram for another forwarder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outgoing {
    /// This node's address on the peer's network.
    pub(crate) from: IpAddr,
    pub(crate) to: SocketAddr,
    pub(crate) kind: Kind,
    pub(crate) form: Form,
}

/// No host has these addresses: IPv4's dummy address (RFC 7600), and IPv6's discard prefix (RFC 6666).
pub(crate) const fn foreign_source(family: Family) -> IpAddr {
    match family {
        Family::V4 => IpAddr::V4(Ipv4Addr::new(192, 0, 0, 8)),
        Family::V6 => IpAddr::V6(Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 1)),
    }
}

#[derive(Debug, Default)]
pub(crate) struct SourceFilter {
    networks: BTreeSet<IpNet>,
    /// For each peer that we ask, its answers in a row that have reported a drop.
    outgoing: BTreeMap<IpAddr, u8>,
    /// The same for our answers to each peer that asks us.
    incoming: BTreeMap<IpAddr, u8>,
    /// The kernel shows a datagram for several seconds.
    handled: BTreeSet<Datagram>,
    last_round: Option<Instant>,
    /// The forms take turns, but a form stays while it is being dropped.
    turn: usize,
}

impl SourceFilter {
    /// Counts the peers' answers, and returns our answers to their questions.
    pub(crate) fn receive(
        &mut self,
        heard: &BTreeSet<Datagram>,
        lan: &Lan,
        peers: &ProbePeers,
    ) -> Vec<Outgoing> {
        let peer_at = |ip: IpAddr| peers.values().flatten().find(|peer| peer.ip() == ip);
        self.handled.retain(|datagram| heard.contains(datagram));
        self.incoming.retain(|ip, _| peer_at(*ip).is_some());
        let mut answers = Vec::new();
        for datagram in heard {
            let ip = datagram.source.ip();
            let Some(&peer) = peer_at(ip).filter(|_| self.handled.insert(*datagram)) else {
                continue;
            };
            let (kind, drops) = match datagram.kind {
                Kind::Question => {
                    let kind = answer(*datagram, heard);
                    answers.extend(outgoing(lan, peer, kind, Form::Datagram));
                    (kind, self.incoming.entry(ip).or_default())
                }
                kind => (kind, self.outgoing.entry(ip).or_default()),
            };
            *drops = if kind == Kind::Dropped {
                drops.saturating_add(1)
            } else {
                0
            };
        }
        answers
    }

    pub(crate) fn is_due(&self, now: Instant) -> bool {
        let is_unsure = self
            .outgoing
            .values()
            .any(|drops| (1..DROPS).contains(drops));
        is_unsure || self.last_round.is_none_or(|last| now >= last + INTERVAL)
    }

    /// The questions of one round. On each network, they go to the peers that follow this node by name. `segments`
    /// has the forms other than the datagram.
    pub(crate) fn ask(
        &mut self,
        networks: BTreeSet<IpNet>,
        segments: &[Form],
        lan: &Lan,
        peers: &ProbePeers,
        now: Instant,
    ) -> Vec<Outgoing> {
        if self.last_round.is_some() && self.outgoing.values().all(|drops| *drops == 0) {
            self.turn = (self.turn + 1) % (segments.len() + 1);
        }
        let form = self
            .turn
            .checked_sub(1)
            .and_then(|index| segments.get(index));
        let form = form.copied().unwrap_or(Form::Datagram);
        let (before, after): (Vec<_>, Vec<_>) = peers.iter().partition(|(node, _)| **node < lan.me);
        let mut questions = Vec::new();
        for net in &networks {
            let near = after.iter().chain(&before).filter_map(|(_, addresses)| {
                addresses.iter().find(|peer| net.contains(&peer.ip()))
            });
            questions.extend(
                near.take(PEERS)
                    .filter_map(|peer| outgoing(lan, *peer, Kind::Question, form)),
            );
        }
        self.networks = networks;
        if !questions.is_empty() {
            self.last_round = Some(now);
            self.outgoing
                .retain(|ip, _| questions.iter().any(|question| question.to.ip() == *ip));
        }
        questions
    }

    /// A network that drops this node's packets, or the packets for this node. A single peer whose packets do not
    /// arrive stops passing by itself.
    pub(crate) fn filtered(&self) -> Option<IpNet> {
        self.networks.iter().copied().find(|net| {
            [(&self.outgoing, 1), (&self.incoming, PEERS)]
                .into_iter()
                .any(|(drops, quorum)| {
                    let mut near = drops.iter().filter(|(ip, _)| net.contains(*ip));
                    near.clone().count() >= quorum && near.all(|(_, drops)| *drops >= DROPS)
                })
        })
    }
}

fn answer(question: Datagram, heard: &BTreeSet<Datagram>) -> Kind {
    let mut twin = question;
    twin.source
        .set_ip(foreign_source(Family::of(question.source.ip())));
    if heard.contains(&twin) {
        Kind::Arrived
    } else {
        Kind::Dropped
    }
}

fn outgoing(lan: &Lan, to: SocketAddr, kind: Kind, form: Form) -> Option<Outgoing> {
    let net = lan.networks().find(|net| net.contains(&to.ip()))?;
    let from = *lan.addresses.iter().find(|own| net.contains(*own))?;
    Some(Outgoing {
        from,
        to,
        kind,
        form,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What the network does in one round of two seconds.
    #[derive(Clone, Copy, PartialEq)]
    enum Network {
        Open,
        Filters,
        Down,
    }
    use Network::{Down, Filters, Open};

    fn node(name: &str, host: u8, peer: &str, peer_host: u8) -> (Lan, ProbePeers) {
        let lan = Lan {
            me: name.to_owned(),
            links: [(1, vec!["10.0.0.0/24".parse().unwrap()])].into(),
            addresses: vec![[10, 0, 0, host].into()],
            ..Lan::default()
        };
        let address = ([10, 0, 0, peer_host], 9618).into();
        (lan, [(peer.to_owned(), vec![address])].into())
    }

    /// The rounds after which node `a` stops passing. The kernels never forget a datagram here.
    fn stops(rounds: &[Network]) -> Vec<usize> {
        let (lan_a, peers_a) = node("a", 1, "b", 2);
        let (lan_b, peers_b) = node("b", 2, "a", 1);
        let [mut a, mut b] = [(); 2].map(|()| SourceFilter::default());
        let [mut heard_a, mut heard_b] = [(); 2].map(|()| BTreeSet::new());
        let networks = BTreeSet::from_iter(lan_a.networks().copied());
        let start = Instant::now();
        let mut is_stopped = |round: &usize| {
            let now = start + Duration::from_secs(2 * *round as u64);
            let datagram = |ip, kind| Datagram {
                source: SocketAddr::new(ip, *round as u16),
                kind,
            };
            if a.is_due(now) && rounds[*round] != Down {
                for question in a.ask(networks.clone(), &[], &lan_a, &peers_a, now) {
                    heard_b.insert(datagram(question.from, question.kind));
                    if rounds[*round] == Open {
                        heard_b.insert(datagram(foreign_source(Family::V4), question.kind));
                    }
                }
            }
            let answers = b.receive(&heard_b, &lan_b, &peers_b).into_iter();
            heard_a.extend(answers.map(|answer| datagram(answer.from, answer.kind)));
            assert_eq!(a.receive(&heard_a, &lan_a, &peers_a), []);
            a.filtered().is_some()
        };
        (0..rounds.len()).filter(&mut is_stopped).collect()
    }

    #[test]
    fn a_filter_stops_passing_until_a_foreign_source_arrives_again() {
        let rounds = [&[Filters; 3][..], &[Down; 5], &[Open; 2]].concat();
        assert_eq!(stops(&rounds), [2, 3, 4, 5, 6, 7]);
    }

    #[test]
    fn lost_frames_and_an_absent_peer_prove_nothing() {
        let rounds = [&[Filters; 2][..], &[Down; 9], &[Open; 5], &[Filters; 2]].concat();
        assert_eq!(stops(&rounds), [0; 0]);
    }

    #[test]
    fn a_node_stops_if_the_packets_of_both_its_peers_are_filtered_but_not_for_one_peer() {
        for (filtered_hosts, stops) in [(&[2, 3][..], true), (&[2], false)] {
            let (lan, mut peers) = node("a", 1, "b", 2);
            peers.extend(node("a", 1, "c", 3).1);
            let mut filter = SourceFilter::default();
            filter.ask(
                lan.networks().copied().collect(),
                &[],
                &lan,
                &peers,
                Instant::now(),
            );
            let mut heard = BTreeSet::new();
            for (round, host) in (0..u16::from(DROPS)).flat_map(|round| [(round, 2), (round, 3)]) {
                let twin = (!filtered_hosts.contains(&host)).then(|| foreign_source(Family::V4));
                heard.extend(twin.into_iter().chain([[10, 0, 0, host].into()]).map(|ip| {
                    Datagram {
                        source: SocketAddr::new(ip, round * 10 + u16::from(host)),
                        kind: Kind::Question,
                    }
                }));
            }
            filter.receive(&heard, &lan, &peers);
            assert_eq!(filter.filtered().is_some(), stops);
        }
    }

    #[test]
    fn a_stranger_gets_no_answer() {
        let (lan, peers) = node("a", 1, "b", 2);
        let question = Datagram {
            source: ([10, 0, 0, 99], 1).into(),
            kind: Kind::Question,
        };
        assert_eq!(
            SourceFilter::default().receive(&[question].into(), &lan, &peers),
            []
        );
    }
}
