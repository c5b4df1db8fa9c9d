//! Detects a peer that replies on one link and not on another. Pure.
//!
//! A session probes the links in turn and accepts any reply, so it cannot detect one dead port of
//! several. A path becomes suspect when the peer skips a probe on it. We then probe in rounds: the
//! peer on all links, and some witnesses on the suspect link. A round is conclusive only if the peer
//! replies elsewhere and a witness replies, which rules out a stall and a fault of our own port. A
//! filter for hellos would look the same, so the last rounds add an ARP or NDP request.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use ferrolb_core::key::NodeName;

use super::method::Probe;
use super::table::Neighbours;
use super::targets::{Adjacency, Role, Target};
use super::timers::{
    PATH_DETECT_MULT, PATH_FAST_ROUNDS, PATH_REQUEST_AFTER, REQUEST_EVERY, REQUEST_INTERVAL,
    RETRY_INTERVAL, SLOW_INTERVAL,
};
use crate::layer2::election::FailedOn;
use crate::layer2::wire::hello::HelloForm;

/// The most witnesses that a round probes on one link.
const WITNESSES: usize = 3;
/// Any fresh reply proves a path, so rounds use a nonce that no session has.
const HELLO: Probe = Probe::Hello(HelloForm::Plain, 0);

/// The paths to one peer, by the index of our link; empty unless we probe on several links.
#[derive(Debug, Default)]
pub(super) struct Paths(BTreeMap<u32, Path>);

#[derive(Debug, Default)]
struct Path {
    /// The peer has an address on this link for which we can send a request.
    has_address: bool,
    last_hello_reply: Option<Instant>,
    /// The session's last hello on this path has no reply yet.
    awaits_reply: bool,
    /// The peer replied only to a request; we do not suspect the path again before this time.
    filtered_until: Option<Instant>,
    suspicion: Option<Suspicion>,
}

/// Counts the rounds since the peer last replied on a path.
#[derive(Debug, Default)]
struct Suspicion {
    rounds: u32,
    /// Rounds in which a witness replied.
    witnessed: u32,
    /// The latest consecutive rounds in which no witness replied.
    unwitnessed: u32,
    /// Rounds since gossip lost the peer. These need no witness: a cluster of two has none.
    gossip_dead: u32,
    was_last_conclusive: bool,
}

impl Paths {
    /// Follows a new target, and keeps the state of the paths that remain.
    pub(super) fn set(&mut self, target: &Target) {
        self.0.retain(|link, _| target.is_on(*link));
        for adjacency in &target.adjacencies {
            let path = self.0.entry(adjacency.link).or_default();
            path.has_address = adjacency.address.is_some();
            if let Some(suspicion) = &mut path.suspicion
                && target.role != Role::GossipDead
            {
                suspicion.gossip_dead = 0;
            }
        }
    }

    pub(super) fn hello_sent(&mut self, link: u32) {
        if let Some(path) = self.0.get_mut(&link) {
            path.awaits_reply = true;
        }
    }

    /// The peer replied to a hello on `link`. Paths on which it skipped a hello become suspect.
    pub(super) fn hello_replied(&mut self, link: u32, now: Instant) {
        for (index, path) in &mut self.0 {
            let is_testable = path.has_address || path.last_hello_reply.is_some();
            if *index == link {
                (path.last_hello_reply, path.awaits_reply) = (Some(now), false);
                (path.suspicion, path.filtered_until) = (None, None);
            } else if path.awaits_reply && is_testable && path.filtered_until <= Some(now) {
                path.suspicion.get_or_insert_default();
            }
        }
    }

    /// The peer, one of `peers`, replied to a request. Returns false if no round sent that request.
    pub(super) fn request_replied(&mut self, link: u32, peers: usize, now: Instant) -> bool {
        let Some(path) = self.0.get_mut(&link) else {
            return false;
        };
        let had_request = |it: &mut Suspicion| it.conclusive() >= PATH_REQUEST_AFTER;
        let is_ours = path.suspicion.take_if(had_request).is_some();
        if is_ours {
            // The ARP rate must not grow with the number of filtered peers.
            let pause = REQUEST_INTERVAL * u32::try_from(peers).unwrap_or(1);
            path.filtered_until = Some(now + pause);
        }
        is_ours
    }

    /// Counts the round that `began` then; `working` are the links on which any peer replied.
    fn end_round(&mut self, began: Instant, working: &BTreeSet<u32>, role: Role) {
        let is_alive = self.replied_since(began).next().is_some();
        for (link, path) in &mut self.0 {
            let Some(suspicion) = &mut path.suspicion else {
                continue;
            };
            let was_probed = suspicion.rounds > 0;
            suspicion.rounds = suspicion.rounds.saturating_add(1);
            suspicion.was_last_conclusive = false;
            if was_probed && is_alive {
                suspicion.replied_elsewhere(working.contains(link), role == Role::GossipDead);
            }
        }
    }

    fn replied_since(&self, since: Instant) -> impl Iterator<Item = u32> {
        let paths = self.0.iter();
        let replied = paths.filter(move |(_, path)| path.last_hello_reply > Some(since));
        replied.map(|(link, _)| *link)
    }
}

impl Suspicion {
    /// In one more round, the peer replied on other links only.
    fn replied_elsewhere(&mut self, has_witness: bool, is_gossip_dead: bool) {
        self.witnessed = self.witnessed.saturating_add(has_witness.into());
        self.gossip_dead = self.gossip_dead.saturating_add(is_gossip_dead.into());
        self.unwitnessed = match has_witness {
            true => 0,
            false => self.unwitnessed.saturating_add(1),
        };
        self.was_last_conclusive = has_witness || is_gossip_dead;
    }

    fn conclusive(&self) -> u32 {
        self.witnessed.max(self.gossip_dead)
    }

    fn is_down(&self) -> bool {
        self.conclusive() >= PATH_DETECT_MULT
    }

    fn is_urgent(&self) -> bool {
        !self.is_down() && (self.was_last_conclusive || self.rounds < PATH_FAST_ROUNDS)
    }

    /// A path that is down still gets an occasional request: the port may be back behind a filter.
    fn needs_request(&self) -> bool {
        match self.is_down() {
            true => self.rounds.is_multiple_of(REQUEST_EVERY),
            false => self.conclusive() >= PATH_REQUEST_AFTER && self.was_last_conclusive,
        }
    }
}

/// The rounds in which we probe all suspect paths together.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// When the current round began.
    began: Option<Instant>,
}

impl Rounds {
    /// We dropped hellos: discards the replies of the current round, which makes it inconclusive.
    pub(super) fn discard_current(&self, table: &mut Neighbours) {
        let Some(began) = self.began else { return };
        for (_, session) in table.sessions_mut() {
            for path in session.paths.0.values_mut() {
                path.last_hello_reply = path.last_hello_reply.min(Some(began));
            }
        }
    }

    /// When the next round is due. The first round needs no timer, because a reply triggers it.
    pub(super) fn next_timeout(&self, table: &Neighbours) -> Option<Instant> {
        let began = self.began?;
        match suspects(table).any(|(.., it)| it.is_urgent()) {
            true => Some(began + RETRY_INTERVAL),
            false => Some(began + SLOW_INTERVAL),
        }
    }

    /// Ends the current round if it is time, and returns the probes of the next one.
    pub(super) fn due(
        &mut self,
        table: &mut Neighbours,
        now: Instant,
    ) -> Vec<(NodeName, Adjacency, Probe)> {
        if suspects(table).next().is_none() {
            self.began = None;
            return Vec::new();
        }
        if self.next_timeout(table).is_some_and(|next| now < next) {
            return Vec::new();
        }
        let began = self.began.replace(now).unwrap_or(now);
        let sessions = table.sessions();
        let working = sessions.flat_map(|(_, it)| it.paths.replied_since(began));
        let working: BTreeSet<u32> = working.collect();
        for (_, it) in table.sessions_mut() {
            it.paths.end_round(began, &working, it.target.role);
        }
        probes(table)
    }
}

/// The peers that are down on some of our links, with those links.
pub(super) fn failed(table: &Neighbours) -> FailedOn {
    let mut failed = FailedOn::new();
    for (node, link, _) in suspects(table).filter(|(.., it)| it.is_down()) {
        failed.entry(node.clone()).or_default().insert(link);
    }
    failed
}

/// Our links on which no peer replies, although peers reply on our other links.
pub(super) fn silent_links(table: &Neighbours) -> BTreeSet<u32> {
    let silent = suspects(table).filter(|(.., it)| it.unwitnessed >= PATH_DETECT_MULT);
    silent.map(|(_, link, _)| link).collect()
}

fn suspects(table: &Neighbours) -> impl Iterator<Item = (&NodeName, u32, &Suspicion)> {
    table.sessions().flat_map(|(node, session)| {
        let paths = session.paths.0.iter();
        paths.filter_map(move |(link, path)| Some((node, *link, path.suspicion.as_ref()?)))
    })
}

/// The probes of one round.
fn probes(table: &Neighbours) -> Vec<(NodeName, Adjacency, Probe)> {
    let mut probes = Vec::new();
    let mut send = |node: &NodeName, link: Option<u32>, probe| {
        let session = table.session(node);
        let all = session.into_iter().flat_map(|it| &it.target.adjacencies);
        let chosen = all.filter(|it| link.is_none_or(|link| it.link == link));
        probes.extend(chosen.map(|adjacency| (node.clone(), *adjacency, probe)));
    };
    let (peers, links): (BTreeSet<&NodeName>, BTreeSet<u32>) =
        suspects(table).map(|(node, link, _)| (node, link)).unzip();
    for node in &peers {
        send(node, None, HELLO);
    }
    for link in links {
        for node in witnesses(table, link).filter(|it| !peers.contains(it)) {
            send(node, Some(link), HELLO);
        }
    }
    for (node, link, _) in suspects(table).filter(|(.., it)| it.needs_request()) {
        send(node, Some(link), Probe::KernelRequest);
    }
    probes
}

/// The peers that replied most recently on a link.
fn witnesses(table: &Neighbours, link: u32) -> impl Iterator<Item = &NodeName> {
    let sessions = table.sessions();
    let paths = sessions.filter_map(|(node, it)| Some((it.paths.0.get(&link)?, node)));
    let mut paths: Vec<_> = paths.collect();
    paths.sort_by_key(|(path, _)| Reverse(path.last_hello_reply));
    paths.into_iter().map(|(_, node)| node).take(WITNESSES)
}
