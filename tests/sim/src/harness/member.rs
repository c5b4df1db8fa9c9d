//! One member of the gossip cluster, behaving like chitchat and the driver: digests and
//! deltas in three messages, a heartbeat with each, contacts to peers that are not heard, and
//! own changes sent to all live members at once. The shipped code schedules the rounds, and decides
//! what the speaker sees.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::time::{Duration, Instant};

use ferrolb_speaker::gossip::{
    HeartbeatHistory, Incarnation, Interval, Observation, Roster, Rounds, View,
};
use ferrolb_speaker::layer2::gossip_keys::KeyChange;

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
    heartbeat_at: Instant,
}

impl Peer {
    fn is_dead_for(&self, time: Duration, now: Instant) -> bool {
        now >= self.heartbeat_at + time
    }
}

#[derive(Debug)]
pub(crate) struct Member {
    own: Who,
    heartbeat: u64,
    state: Rc<State>,
    heartbeats: HeartbeatHistory,
    peers: BTreeMap<Who, Peer>,
    rounds: Rounds,
    roster: Roster,
}

impl Member {
    pub(crate) fn new(own: Who) -> Self {
        Self {
            own,
            heartbeat: 0,
            state: Rc::default(),
            heartbeats: HeartbeatHistory::default(),
            peers: BTreeMap::new(),
            rounds: Rounds::new(gossip_address(own.0)),
            roster: Roster::new(incarnation(own), Interval::BySize),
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
        let live = self.roster.partners().live.into_iter();
        live.filter_map(station_at).collect()
    }

    /// Own keys, for all live members.
    pub(crate) fn news(&self) -> Message {
        Message::Ack(Rc::new(vec![(self.own, Rc::clone(&self.state))]))
    }

    pub(crate) fn syn(&self, now: Instant) -> Message {
        Message::Syn(Rc::new(self.digest(now)))
    }

    pub(crate) fn next_round(&self, now: Instant) -> Instant {
        self.rounds.next(&self.roster.partners(), now)
    }

    /// One round: the stations to open an exchange with, of `stations` expected ones. Forgets who was dead
    /// for long.
    pub(crate) fn round(&mut self, stations: usize, now: Instant) -> Vec<usize> {
        self.heartbeat += 1;
        self.peers
            .retain(|_, peer| !peer.is_dead_for(DEAD_FOR, now));
        let peers = (0..stations).map(gossip_address).collect();
        let silent = self.roster.silent_peers(&peers, self.rounds.count());
        let live = self.rounds.begin(&self.roster.partners(), now);
        live.into_iter()
            .chain(silent)
            .filter_map(station_at)
            .collect()
    }

    /// Receives a message from a station; returns the answer.
    pub(crate) fn receive(
        &mut self,
        from: usize,
        message: &Message,
        now: Instant,
    ) -> Option<Message> {
        self.heartbeat += 1;
        match message {
            Message::Syn(digest) => {
                self.note_heartbeats(from, digest, now);
                let delta = self.delta(digest);
                if delta.is_empty() {
                    self.rounds.reply_sent(gossip_address(from), now);
                }
                Some(Message::SynAck(Rc::new(self.digest(now)), Rc::new(delta)))
            }
            Message::SynAck(digest, delta) => {
                self.note_heartbeats(from, digest, now);
                self.apply(delta);
                let delta = self.delta(digest);
                if delta.is_empty() {
                    self.rounds.reply_received(gossip_address(from), now);
                }
                Some(Message::Ack(Rc::new(delta)))
            }
            Message::Ack(delta) => {
                self.apply(delta);
                None
            }
        }
    }

    /// Whether hellos show that the others live. Returns the value before.
    pub(crate) fn set_at_rest(&mut self, is_at_rest: bool) -> bool {
        self.roster.is_at_rest = is_at_rest;
        std::mem::replace(&mut self.rounds.is_at_rest, is_at_rest)
    }

    /// The new view, if it differs from the one before.
    pub(crate) fn refresh(&mut self, now: Instant) -> Option<View> {
        let peers = self.peers.iter().map(|(who, peer)| {
            let faded = peer.is_dead_for(DEAD_FOR / 2, now);
            (*who, peer.heartbeat, (&peer.state, peer.newest), faded)
        });
        let own = (self.own, self.heartbeat, (&self.state, 0), false);
        let all = peers.chain([own]);
        let observations = all.map(|(who, heartbeat, (state, newest), faded)| {
            let (who, version) = (incarnation(who), (0, state.version));
            let known = self.roster.version(&who) == Some(version);
            Observation {
                heartbeat,
                version,
                is_regular: false,
                scheduled_for_deletion: faded,
                behind: newest > state.version,
                complete: state.version > 0,
                state: (!known).then(|| state.keys.clone()),
                id: who,
            }
        });
        let mut observations: Vec<_> = observations.collect();
        self.heartbeats
            .update(&mut observations, Interval::BySize, now);
        self.roster.update(observations, now)
    }

    fn digest(&self, now: Instant) -> Digest {
        let is_fading = |peer: &Peer| peer.is_dead_for(DEAD_FOR / 2, now);
        let peers = self.peers.iter().filter(|(_, peer)| !is_fading(peer));
        let peers = peers.map(|(who, peer)| (*who, peer.heartbeat, peer.state.version));
        let own = (self.own, self.heartbeat, self.state.version);
        peers.chain([own]).collect()
    }

    /// What the sender of a digest does not have yet.
    fn delta(&self, digest: &Digest) -> Delta {
        let version = |who: Who| {
            let mut all = digest.iter();
            all.find(|(member, _, _)| *member == who)
                .map_or(0, |(_, _, heartbeat)| *heartbeat)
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
        self.roster.record_echo(gossip_address(from), beat);
        for (who, heartbeat, version) in digest.iter().filter(|(who, _, _)| *who != own) {
            let peer = self.peer(*who, now);
            peer.newest = peer.newest.max(*version);
            if *heartbeat > peer.heartbeat {
                peer.heartbeat = *heartbeat;
                peer.heartbeat_at = now;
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

    fn peer(&mut self, who: Who, now: Instant) -> &mut Peer {
        self.peers.entry(who).or_insert_with(|| Peer {
            heartbeat: 0,
            newest: 0,
            state: Rc::default(),
            heartbeat_at: now,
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

pub(crate) fn node_name(station: usize) -> String {
    format!("node-{station}")
}

pub(crate) fn station_of(node: &str) -> usize {
    let number = node.trim_start_matches("node-");
    number.parse().expect("the name of a station")
}
