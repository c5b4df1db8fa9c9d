//! One member of the gossip cluster, behaving like chitchat and the driver: digests and
//! deltas in three messages, a heartbeat with each, contacts to peers that are not heard, and
//! own changes sent to all live members at once. What the speaker sees of that is decided by
//! the shipped roster.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::{Duration, Instant};

use ferrolb_speaker::gossip::{Incarnation, Interval, Observation, Roster, Rounds, View};
use ferrolb_speaker::layer2::gossip_keys::KeyChange;
use rand::RngExt;
use rand::seq::IteratorRandom;
use rand_xorshift::XorShiftRng;

use crate::detector::Detector;

/// The number of live members to gossip with in one round.
const FAN_OUT: usize = 3;
/// The most unheard peers contacted at once.
const CONTACT_MOST: usize = 8;
/// How long dead members are remembered. After half of it digests no longer mention them.
const DEAD_FOR: Duration = Duration::from_secs(600);

/// One start of one station's speaker.
pub(crate) type Who = (usize, u64);

#[derive(Debug, Default)]
pub(crate) struct State {
    version: u64,
    keys: BTreeMap<String, String>,
}

type Digest = Vec<(Who, u64, u64)>;
type Delta = Vec<(Who, Rc<State>)>;

/// The messages between members.
#[derive(Debug, Clone)]
pub(crate) enum Message {
    Syn(Rc<Digest>),
    SynAck(Rc<Digest>, Rc<Delta>),
    Ack(Rc<Delta>),
}

#[derive(Debug)]
struct Peer {
    heartbeat: u64,
    /// The newest version of its keys that anybody has named.
    newest: u64,
    state: Rc<State>,
    detector: Detector,
}

/// A member.
#[derive(Debug)]
pub(crate) struct Member {
    own: Who,
    heartbeat: u64,
    state: Rc<State>,
    interval: Duration,
    peers: BTreeMap<Who, Peer>,
    rounds: Rounds,
    roster: Roster,
}

impl Member {
    pub(crate) fn new(own: Who, interval: Duration) -> Self {
        Self {
            own,
            heartbeat: 0,
            state: Rc::default(),
            interval,
            peers: BTreeMap::new(),
            rounds: Rounds::default(),
            roster: Roster::new(incarnation(own), Interval::Fixed(interval)),
        }
    }

    /// Sets and deletes own keys; returns the members to inform at once.
    pub(crate) fn publish(&mut self, changes: &[KeyChange]) -> BTreeSet<usize> {
        let mut keys = self.state.keys.clone();
        for (key, value) in changes {
            match value {
                Some(value) => keys.insert(key.clone(), value.clone()),
                None => keys.remove(key),
            };
        }
        if keys == self.state.keys {
            return BTreeSet::new();
        }
        let version = self.state.version + 1;
        self.state = Rc::new(State { version, keys });
        self.rounds.published();
        self.live().collect()
    }

    /// Own keys, for all live members.
    pub(crate) fn news(&self) -> Message {
        Message::Ack(Rc::new(vec![(self.own, Rc::clone(&self.state))]))
    }

    /// Opens an exchange.
    pub(crate) fn syn(&self, now: Instant) -> Message {
        Message::Syn(Rc::new(self.digest(now)))
    }

    /// One round: the members to open an exchange with. Then decides who is alive, and forgets
    /// who was dead for long.
    pub(crate) fn round(&mut self, now: Instant, rng: &mut XorShiftRng) -> Vec<usize> {
        self.heartbeat += 1;
        let live: BTreeSet<usize> = self.live().collect();
        let known: BTreeSet<usize> = self.peers.keys().map(|(station, _)| *station).collect();
        let among = if live.is_empty() { &known } else { &live };
        let mut chosen = among.iter().copied().sample(rng, FAN_OUT);
        let (interval, members) = (Interval::Fixed(self.interval), self.digest(now).len());
        let is_even = |to| {
            let rounds = &self.rounds;
            rounds.is_redundant(gossip_address(to), interval, members, now)
        };
        chosen.retain(|to| !is_even(*to));
        let dead = self.peers.iter().filter(|(_, peer)| !peer.detector.live);
        let dead: Vec<usize> = dead.map(|((station, _), _)| *station).collect();
        let size = |count: usize| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        if size(dead.len()) / size(live.len() + 1) > rng.random::<f64>() {
            chosen.extend(dead.iter().copied().choose(rng));
        }
        for peer in self.peers.values_mut() {
            peer.detector.judge(now);
        }
        self.peers
            .retain(|_, peer| !peer.detector.is_dead_for(DEAD_FOR, now));
        chosen
    }

    /// The stations to contact, of `stations` expected ones.
    pub(crate) fn to_contact(&self, stations: usize, round: usize) -> Vec<usize> {
        let peers = (0..stations).map(gossip_address).collect();
        let addresses = self.roster.to_contact(&peers, round, CONTACT_MOST);
        addresses.into_iter().filter_map(station_at).collect()
    }

    /// Receives a message from a station; returns the answer.
    pub(crate) fn receive(
        &mut self,
        from: usize,
        message: &Message,
        now: Instant,
    ) -> Option<Message> {
        self.heartbeat += 1;
        let interval = Interval::Fixed(self.interval);
        match message {
            Message::Syn(digest) => {
                self.note_heartbeats(from, digest, now);
                let delta = self.delta(digest);
                if delta.is_empty() {
                    self.rounds.answered(gossip_address(from), interval, now);
                }
                Some(Message::SynAck(Rc::new(self.digest(now)), Rc::new(delta)))
            }
            Message::SynAck(digest, delta) => {
                self.note_heartbeats(from, digest, now);
                self.apply(delta);
                let delta = self.delta(digest);
                if delta.is_empty() {
                    self.rounds
                        .was_answered(gossip_address(from), interval, now);
                }
                Some(Message::Ack(Rc::new(delta)))
            }
            Message::Ack(delta) => {
                self.apply(delta);
                None
            }
        }
    }

    /// Whether hellos show that the others live.
    pub(crate) fn set_at_rest(&mut self, is_at_rest: bool) {
        (self.rounds.is_at_rest, self.roster.is_at_rest) = (is_at_rest, is_at_rest);
    }

    /// The new view, if it differs from the one before.
    pub(crate) fn refresh(&mut self, now: Instant) -> Option<View> {
        let peers = self.peers.iter().map(|(who, peer)| {
            let detector = &peer.detector;
            let verdict = (detector.live, detector.is_dead_for(DEAD_FOR / 2, now));
            (*who, peer.heartbeat, (&peer.state, peer.newest), verdict)
        });
        let own = (self.own, self.heartbeat, (&self.state, 0), (true, false));
        let all = peers.chain([own]);
        let observations = all.map(|(who, heartbeat, (state, newest), (alive, faded))| {
            let (who, version) = (incarnation(who), (0, state.version));
            let known = self.roster.version(&who) == Some(version);
            Observation {
                heartbeat,
                version,
                alive,
                scheduled_for_deletion: faded,
                behind: newest > state.version,
                complete: state.version > 0,
                state: (!known).then(|| state.keys.clone()),
                id: who,
            }
        });
        let observations = observations.collect();
        self.roster.update(observations, now)
    }

    fn live(&self) -> impl Iterator<Item = usize> {
        let live = self.peers.iter().filter(|(_, peer)| peer.detector.live);
        live.map(|((station, _), _)| *station)
    }

    fn digest(&self, now: Instant) -> Digest {
        let is_fading = |peer: &Peer| peer.detector.is_dead_for(DEAD_FOR / 2, now);
        let peers = self.peers.iter().filter(|(_, peer)| !is_fading(peer));
        let peers = peers.map(|(who, peer)| (*who, peer.heartbeat, peer.state.version));
        let own = (self.own, self.heartbeat, self.state.version);
        peers.chain([own]).collect()
    }

    /// What the sender of a digest does not have yet.
    fn delta(&self, digest: &Digest) -> Delta {
        let version = |who: Who| {
            let mut all = digest.iter();
            all.find(|(it, _, _)| *it == who)
                .map_or(0, |(_, _, it)| *it)
        };
        let peers = self.peers.iter().map(|(who, peer)| (*who, &peer.state));
        let all = peers.chain([(self.own, &self.state)]);
        let news = all.filter(|(who, state)| state.version > version(*who));
        news.map(|(who, state)| (who, Rc::clone(state))).collect()
    }

    fn note_heartbeats(&mut self, from: usize, digest: &Digest, now: Instant) {
        let own = self.own;
        let named = digest.iter().find(|(who, _, _)| *who == own);
        let beat = named.map(|(_, beat, _)| *beat);
        self.roster.echoed(gossip_address(from), beat);
        for (who, heartbeat, version) in digest.iter().filter(|(who, _, _)| *who != own) {
            let peer = self.peer(*who);
            peer.newest = peer.newest.max(*version);
            if *heartbeat > peer.heartbeat {
                peer.heartbeat = *heartbeat;
                peer.detector.heartbeat(now);
            }
        }
    }

    fn apply(&mut self, delta: &Delta) {
        let own = self.own;
        for (who, state) in delta.iter().filter(|(who, _)| *who != own) {
            // As in chitchat, a member is known by its heartbeat first.
            if let Some(peer) = self.peers.get_mut(who)
                && state.version > peer.state.version
            {
                peer.state = Rc::clone(state);
            }
        }
    }

    fn peer(&mut self, who: Who) -> &mut Peer {
        let interval = self.interval;
        self.peers.entry(who).or_insert_with(|| Peer {
            heartbeat: 0,
            newest: 0,
            state: Rc::default(),
            detector: Detector::new(interval),
        })
    }
}

fn incarnation((station, generation): Who) -> Incarnation {
    Incarnation {
        node: node_name(station),
        generation,
        addr: gossip_address(station),
    }
}

/// Where a station's speaker receives gossip.
pub(crate) fn gossip_address(station: usize) -> SocketAddr {
    let number = u16::try_from(station + 1).unwrap_or(u16::MAX);
    let [high, low] = number.to_be_bytes();
    SocketAddr::new(Ipv4Addr::new(127, 0, high, low).into(), 9618)
}

/// The station that receives gossip there.
fn station_at(address: SocketAddr) -> Option<usize> {
    let SocketAddr::V4(address) = address else {
        return None;
    };
    let [_, _, high, low] = address.ip().octets();
    usize::from(u16::from_be_bytes([high, low])).checked_sub(1)
}

/// The name of a station's Node.
pub(crate) fn node_name(station: usize) -> String {
    format!("node-{station}")
}
