//! The simulated cluster: one queue of events in virtual time, so that a seed and a
//! script of faults replay a run.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_eligibility::Placement;
use ferrolb_speaker::layer2::election::{Action, Cause, Election};
use ferrolb_speaker::layer2::liveness::restart::PortState;
use ferrolb_speaker::layer2::policy::DesiredIps;
use ferrolb_speaker::layer2::wire::frame::Frame;
use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use crate::harness::access_point::AccessPoint;
use crate::harness::digest::Digest;
use crate::harness::fault::Fault;
use crate::harness::hello::Hello;
use crate::harness::host::Host;
use crate::harness::member::Message;
use crate::harness::net::Net;
use crate::harness::oracle::{Oracle, Scene};
use crate::harness::probe_meter::ProbeMeter;
use crate::harness::scene;
use crate::harness::silence::Verdicts;
use crate::harness::size::{Mode, Size};

/// How often the oracle checks.
const LOOK: Duration = Duration::from_millis(2);

/// An event at a moment.
#[derive(Debug)]
pub(crate) enum Event {
    Datagram(usize, usize, Message),
    Frame(usize, Frame),
    Hello(usize, usize, Hello),
    /// A connection to the port of a speaker arrives.
    PortCheck(usize, usize, SocketAddr),
    /// The answer of the kernel there arrives.
    PortAnswer(usize, usize, SocketAddr, PortState),
    /// An agent is to be polled.
    Wake(usize, u64),
    /// A member's next round of gossip.
    Round(usize, u64),
    /// A responder passes on the sightings that it held back.
    Flush(usize, u64),
    /// The oracle checks all IPs.
    Look,
}

struct Scheduled {
    at: Instant,
    number: u64,
    event: Event,
}

impl PartialEq for Scheduled {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl Eq for Scheduled {}

impl PartialOrd for Scheduled {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Scheduled {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

/// An IP taken by a station.
#[derive(Debug, Clone)]
pub(crate) struct Taken {
    pub(crate) at: Instant,
    pub(crate) by: usize,
    pub(crate) ip: IpAddr,
    pub(crate) cause: Cause,
}

pub(crate) struct World {
    pub(crate) start: Instant,
    pub(crate) now: Instant,
    queue: BinaryHeap<Reverse<Scheduled>>,
    number: u64,
    pub(crate) rng: XorShiftRng,
    pub(crate) size: Size,
    pub(crate) mode: Mode,
    pub(crate) ips: Vec<IpAddr>,
    pub(crate) hosts: Vec<Host>,
    pub(crate) gossip: Net,
    pub(crate) lan: Net,
    pub(crate) access_point: AccessPoint,
    pub(crate) desired: DesiredIps,
    pub(crate) placements: BTreeMap<IpAddr, Option<Placement>>,
    pub(crate) oracle: Oracle,
    /// Every takeover so far.
    pub(crate) taken: Vec<Taken>,
    /// How many frames of ARP and neighbour discovery each station has sent.
    pub(crate) frames: Vec<usize>,
    /// Every decision so far to announce an IP.
    pub(crate) announced: Vec<(Instant, usize, IpAddr)>,
    pub(crate) verdicts: Verdicts,
    pub(crate) probes: ProbeMeter,
    log: Vec<(Instant, String)>,
    pub(crate) digest: Digest,
}

impl World {
    /// A cluster whose speakers start shortly after each other.
    pub(crate) fn new(size: Size, seed: u64) -> Self {
        let now = Instant::now();
        let ips = scene::ips(size.ips);
        let mut world = Self {
            start: now,
            now,
            queue: BinaryHeap::new(),
            number: 0,
            rng: XorShiftRng::seed_from_u64(seed),
            size,
            mode: size.mode.unwrap_or_else(|| Mode::of_seed(seed)),
            hosts: (0..size.stations).map(Host::new).collect(),
            gossip: Net::new(size.stations, size.loss),
            lan: Net::new(size.stations, size.loss),
            access_point: AccessPoint::default(),
            desired: scene::desired(size.stations, &ips),
            placements: BTreeMap::new(),
            ips,
            oracle: Oracle::new(now),
            taken: Vec::new(),
            frames: vec![0; size.stations],
            announced: Vec::new(),
            verdicts: Verdicts::new(size.stations),
            probes: ProbeMeter::default(),
            log: Vec::new(),
            digest: Digest::new(seed, now),
        };
        for station in (0..size.stations).filter(|_| size.closed) {
            world.gossip.put(station, station);
        }
        world.schedule(now, Event::Look);
        for station in 0..size.stations {
            let pause = world.rng.random_range(0..50);
            world.run(Duration::from_millis(pause));
            world.apply(Fault::Start(station));
        }
        world
    }

    /// A cluster without loss, in which every IP has its owner.
    pub(crate) fn settled(stations: usize, ips: usize, seed: u64) -> Self {
        Self::settled_as(Size::of(stations, ips), seed)
    }

    /// A settled world with other settings.
    pub(crate) fn settled_as(size: Size, seed: u64) -> Self {
        let mut world = Self::new(size, seed);
        world.settle();
        world
    }

    /// Runs until every IP has its owner; the oracle forgets what happened before.
    pub(crate) fn settle(&mut self) {
        for _ in 0..40 {
            self.run(Duration::from_millis(100));
            if self.each_has_owners(1) {
                break;
            }
        }
        self.run(Duration::from_millis(500));
        self.oracle.forget();
    }

    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(Reverse(next)) = self.queue.peek()
            && next.at <= end
        {
            if let Some(Reverse(next)) = self.queue.pop() {
                self.now = next.at;
                self.handle(next.event);
            }
        }
        self.now = end;
    }

    /// Plays a script of faults from now on.
    pub(crate) fn play(&mut self, script: &[(Duration, Fault)]) {
        let begin = self.now;
        for (at, fault) in script {
            self.run((begin + *at).saturating_duration_since(self.now));
            self.apply(*fault);
        }
    }

    pub(crate) fn schedule(&mut self, at: Instant, event: Event) {
        self.number += 1;
        let number = self.number;
        self.queue.push(Reverse(Scheduled { at, number, event }));
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Datagram(from, to, message) => self.datagram(from, to, message),
            Event::Frame(to, frame) => self.frame(to, frame),
            Event::Hello(from, to, hello) => self.hello(from, to, hello),
            Event::PortCheck(from, to, address) => self.port_check(from, to, address),
            Event::PortAnswer(from, to, address, state) => {
                self.port_answer(from, to, address, state)
            }
            Event::Wake(station, start) => self.wake(station, start),
            Event::Round(station, start) => self.round(station, start),
            Event::Flush(station, start) => self.flush(station, start),
            Event::Look => {
                self.look();
                self.note_marks();
                self.schedule(self.now + LOOK, Event::Look);
            }
        }
    }

    pub(crate) fn send_datagram(&mut self, from: usize, to: usize, message: &Message) {
        for delay in self.gossip.carry(from, to, &mut self.rng) {
            let event = Event::Datagram(from, to, message.clone());
            self.schedule(self.now + delay, event);
        }
    }

    pub(crate) fn record(&mut self, station: usize, action: &Action) {
        if let Action::TakeOver { ip, cause, .. } = action {
            let (at, by) = (self.now, station);
            let (ip, cause) = (*ip, *cause);
            self.taken.push(Taken { at, by, ip, cause });
            if !matches!(cause, Cause::Fresh | Cause::Failover) {
                self.oracle.plan(ip, self.now);
            }
        }
        if let Action::Announce { ip } | Action::TakeOver { ip, .. } = action {
            self.announced.push((self.now, station, *ip));
        }
        if !matches!(action, Action::Probe { .. }) {
            self.note(format!("node-{station}: {action:?}"));
        }
    }

    pub(crate) fn note(&mut self, line: String) {
        self.log.push((self.now, line));
    }

    fn look(&mut self) {
        let sides = 1
            + (0..self.size.stations)
                .map(|side| self.lan.side(side))
                .max()
                .unwrap_or(0);
        let mut owners = vec![Vec::new(); sides * self.ips.len()];
        for host in self.hosts.iter().filter(|host| self.answers(host)) {
            let side = self.lan.side(host.station);
            let Some(process) = host.awake_ref() else {
                continue;
            };
            let table = &process.speaker.table;
            let own = table.owned.keys().map(|ip| (ip, host.station));
            let others = table.on_behalf.iter();
            let others = others.filter_map(|(ip, mac)| Some((ip, scene::station(*mac)?)));
            for (ip, station) in own.chain(others.filter(|(_, other)| self.forwards(*other, side)))
            {
                let owners: &mut Vec<usize> =
                    &mut owners[side * self.ips.len() + scene::index(*ip)];
                if !owners.contains(&station) {
                    owners.push(station);
                }
            }
        }
        let now = self.now;
        for (place, owners) in owners.into_iter().enumerate() {
            let (side, ip) = (place / self.ips.len(), self.ips[place % self.ips.len()]);
            if owners.len() == 1 {
                self.oracle.sees_one((side, ip));
                continue;
            }
            let possible = owners.is_empty() && self.is_possible(side, ip);
            let scene = Scene {
                place: (side, ip),
                owners,
                possible,
            };
            self.oracle.look(&scene, now);
        }
    }

    /// Whether what is sent to a station from this partition of the LAN is forwarded.
    fn forwards(&self, station: usize, side: usize) -> bool {
        self.hosts[station].forwards() && self.lan.works(station) && self.lan.side(station) == side
    }

    fn answers(&self, host: &Host) -> bool {
        host.may_answer(self.now) && self.lan.works(host.station)
    }

    /// Whether a station on a partition of the LAN may and can answer for an IP.
    fn is_possible(&self, side: usize, ip: IpAddr) -> bool {
        self.hosts.iter().any(|host| {
            let station = host.station;
            self.lan.side(station) == side
                && host
                    .awake_ref()
                    .is_some_and(|process| process.speaker.is_willing())
                && self.answers(host)
                && self
                    .desired
                    .get(&ip)
                    .is_some_and(|desired| scene::may_announce(desired, station))
        })
    }

    /// How many IPs each station claims.
    pub(crate) fn loads(&self) -> Vec<usize> {
        let elections = (0..self.hosts.len()).map(|station| self.election(station));
        elections
            .map(|election| election.map_or(0, Election::owned))
            .collect()
    }

    pub(crate) fn claimed_by(&self, station: usize) -> BTreeSet<IpAddr> {
        let ips = self.ips.iter().copied();
        ips.filter(|ip| self.claims(station, *ip)).collect()
    }

    /// The stations that claim an IP.
    pub(crate) fn owners(&self, ip: IpAddr) -> Vec<usize> {
        let stations = 0..self.hosts.len();
        stations
            .filter(|station| self.claims(*station, ip))
            .collect()
    }

    fn claims(&self, station: usize, ip: IpAddr) -> bool {
        let election = self.election(station);
        election.is_some_and(|election| election.epoch(ip).is_some())
    }

    fn election(&self, station: usize) -> Option<&Election> {
        let process = self.hosts[station].process.as_ref()?;
        Some(process.speaker.agent.state().election)
    }

    /// Whether each IP is claimed by `count` stations.
    pub(crate) fn each_has_owners(&self, count: usize) -> bool {
        self.ips.iter().all(|ip| self.owners(*ip).len() == count)
    }

    pub(crate) fn taken_since(&self, from: Instant) -> impl Iterator<Item = &Taken> {
        self.taken
            .iter()
            .filter(move |takeover| takeover.at >= from)
    }

    /// The log of the second and a half before `at`.
    pub(crate) fn story(&self, at: Instant) -> String {
        let begin = at.checked_sub(Duration::from_millis(1500)).unwrap_or(at);
        let lines = self.log.iter();
        let lines = lines.filter(|(when, _)| (begin..=at).contains(when));
        let lines = lines.map(|(when, line)| format!("{:>10.3?} {line}\n", *when - self.start));
        lines.collect()
    }

    pub(crate) fn shared_desired(&self) -> Arc<DesiredIps> {
        Arc::new(self.desired.clone())
    }
}
