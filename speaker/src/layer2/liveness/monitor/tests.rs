//! Tests of the probes that a node sends, and of the resulting states of its peers.

mod in_arp;
mod interrupted;
mod looks;
mod lost;
mod quiet;
mod reported;
mod tables;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use super::{HelloForm, Loss, Monitor, Role, Session, State, Targets};
use crate::layer2::election::Reachability;
use crate::layer2::liveness::method::PeerProbe;
use crate::layer2::liveness::state::Cause;
use crate::layer2::liveness::targets::{Adjacency, Target};
use crate::layer2::liveness::timers::DEFAULT_MUTE_AFTER;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

const LINK: u32 = 2;
const DETECT_TIME: Duration = Duration::from_millis(100);
const TICK: Duration = Duration::from_millis(1);
const REFRESH: Option<Duration> = Some(Duration::from_secs(60));

fn target(number: u8, role: Role) -> Target {
    Target {
        is_spare: false,
        adjacencies: vec![Adjacency {
            link: LINK,
            mac: Mac([2, 0, 0, 0, 0, number]),
            address: Some(IpAddr::V4(Ipv4Addr::new(192, 0, 2, number))),
        }],
        role,
        first_detect_time: match role {
            Role::GossipDead | Role::Reported => Duration::from_millis(30),
            _ => DETECT_TIME,
        },
        detect_time: DETECT_TIME,
    }
}

fn b(monitor: &mut Monitor, now: Instant) -> Reachability {
    monitor.poll(now);
    let session = monitor.table.session("b");
    let state = session.map(|session| session.status.state.reachability());
    state.unwrap_or_default()
}

/// The peer `b` owns IPs, and `c` is a witness.
struct Scene {
    monitor: Monitor,
    start: Instant,
    now: Instant,
    /// The peers that reply to plain hellos, to hellos in ARP, and to requests.
    hellos: BTreeSet<NodeName>,
    in_arp: BTreeSet<NodeName>,
    requests: BTreeSet<NodeName>,
    sent: Vec<(NodeName, PeerProbe)>,
}

impl Scene {
    fn new(b: Role) -> Self {
        let all = || ["b", "c"].map(str::to_owned).into();
        let now = Instant::now();
        let mut scene = Self {
            monitor: Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None),
            start: now,
            now,
            hellos: all(),
            in_arp: BTreeSet::new(),
            requests: all(),
            sent: Vec::new(),
        };
        scene.set(b);
        scene
    }

    fn set(&mut self, b: Role) {
        let targets = [("b", target(2, b)), ("c", target(3, Role::Witness))];
        let targets = targets.map(|(node, target)| (node.to_owned(), target));
        self.monitor.set_targets(Targets::from(targets), |_| true);
    }

    /// Lets `time` milliseconds pass; replies arrive at once.
    fn pass(&mut self, time: u64) -> Reachability {
        self.sent.clear();
        (0..time).for_each(|_| self.tick());
        self.b()
    }

    fn tick(&mut self) {
        for (node, adjacency, probe) in self.monitor.due(self.now) {
            let answers = |form| match form {
                HelloForm::Plain => self.hellos.contains(&node),
                HelloForm::Arp => self.in_arp.contains(&node),
            };
            match probe {
                PeerProbe::Hello(form, nonce) if answers(form) => {
                    let (link, now) = (adjacency.link, self.now);
                    assert!(self.monitor.hello_replied(&node, link, form, nonce, now));
                }
                PeerProbe::Request if self.requests.contains(&node) => {
                    self.monitor
                        .request_replied(&node, adjacency.link, self.now);
                    self.monitor.claim_seen(&node, adjacency.link, self.now);
                }
                _ => {}
            }
            self.sent.push((node, probe));
        }
        self.now += TICK;
    }

    fn session(&self) -> &Session {
        self.monitor.table.session("b").unwrap()
    }

    fn b(&mut self) -> Reachability {
        b(&mut self.monitor, self.now)
    }

    fn silence(&mut self, nodes: &[&str]) {
        for node in nodes {
            self.hellos.remove(*node);
            self.in_arp.remove(*node);
            self.requests.remove(*node);
        }
    }

    fn probes_to(&self, node: &str) -> usize {
        self.sent.iter().filter(|(to, _)| to == node).count()
    }

    fn requests(&self) -> usize {
        let requests = self.sent.iter();
        requests
            .filter(|(_, probe)| *probe == PeerProbe::Request)
            .count()
    }

    /// Milliseconds until `b` has failed.
    fn fails_after(&mut self) -> Option<u128> {
        let from = self.now;
        (0..1_000).find_map(|_| {
            let failed = self.pass(1) == Reachability::Failed;
            failed.then(|| (self.now - from).as_millis())
        })
    }
}

#[test]
fn owner_is_probed_often_and_witness_once_a_second() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    assert_eq!(scene.pass(1_000), Reachability::Reachable);
    assert!((24..=25).contains(&scene.probes_to("b")));
    assert!(scene.probes_to("c") <= 1);
    assert_eq!(scene.requests(), 0, "ARP stays quiet");
}

#[test]
fn silent_owner_is_down_after_detect_time_with_witness() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b"]);
    let time = scene.fails_after().unwrap();
    assert!((100..=135).contains(&time), "{time} ms");
}

#[test]
fn late_replies_raise_detect_time_for_a_minute() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    let hellos = scene.hellos.clone();
    let requests = scene.requests.clone();
    scene.silence(&["b"]);
    assert_eq!(scene.pass(90), Reachability::Probing);
    (scene.hellos, scene.requests) = (hellos.clone(), requests.clone());
    scene.pass(100);
    scene.silence(&["b"]);
    let time = scene.fails_after().unwrap();
    assert!((170..=230).contains(&time), "{time} ms");
    (scene.hellos, scene.requests) = (hellos, requests);
    scene.pass(70_000);
    scene.silence(&["b"]);
    assert!(scene.fails_after().unwrap() <= 135, "that was long ago");
}

#[test]
fn outage_does_not_raise_detect_time() {
    for silent in [&["b"][..], &["b", "c"]] {
        let mut scene = Scene::new(Role::Watched);
        scene.pass(1_000);
        let (hellos, requests) = (scene.hellos.clone(), scene.requests.clone());
        scene.silence(silent);
        scene.pass(if silent.len() == 1 { 1_500 } else { 300 });
        (scene.hellos, scene.requests) = (hellos, requests);
        scene.pass(5_000);
        scene.silence(&["b"]);
        let time = scene.fails_after().unwrap();
        assert!(time <= 135, "{time} ms after {silent:?} were silent");
    }
}

#[test]
fn two_lost_frames_do_not_matter() {
    let mut scene = Scene::new(Role::Reported);
    scene.pass(1_000);
    let hellos = std::mem::take(&mut scene.hellos);
    while scene.probes_to("b") < 2 {
        scene.pass(1);
        scene.sent.clear();
        if scene.session().misses.count == 2 {
            break;
        }
    }
    assert_eq!(scene.b(), Reachability::Reachable);
    scene.hellos = hellos;
    assert_eq!(scene.pass(200), Reachability::Reachable);
}

#[test]
fn live_peer_is_not_down_without_witness() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b", "c"]);
    assert_eq!(scene.fails_after(), None);
}

#[test]
fn gossip_dead_peer_needs_no_witness() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b", "c"]);
    scene.pass(150);
    scene.set(Role::GossipDead);
    assert_eq!(scene.b(), Reachability::Failed);
    let mut scene = Scene::new(Role::GossipDead);
    scene.silence(&["b", "c"]);
    assert!(scene.fails_after().unwrap() <= 100, "it was never heard");
}

#[test]
fn reply_just_before_link_failure_is_no_witness() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_010);
    scene.silence(&["b"]);
    while !scene.session().is_retrying() {
        scene.pass(1);
    }
    scene.pass(1);
    assert_eq!(scene.probes_to("c"), 1);
    scene.silence(&["c"]);
    assert_eq!(scene.fails_after(), None);
}

#[test]
fn peer_back_in_gossip_is_probed_at_once() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    let hellos = scene.hellos.clone();
    scene.silence(&["b", "c"]);
    scene.pass(200);
    scene.set(Role::GossipDead);
    scene.pass(3_000);
    scene.set(Role::Watched);
    scene.hellos = hellos;
    scene.hellos.remove("c");
    assert_eq!(scene.pass(1), Reachability::Reachable);
    assert_eq!(scene.probes_to("b"), 1);
}

#[test]
fn first_reply_after_own_outage_condemns_no_peer() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    let (hellos, requests) = (scene.hellos.clone(), scene.requests.clone());
    scene.silence(&["b", "c"]);
    scene.pass(400);
    scene.hellos = BTreeSet::from(["c".to_owned()]);
    assert_ne!(scene.pass(60), Reachability::Failed);
    (scene.hellos, scene.requests) = (hellos, requests);
    assert_eq!(scene.pass(100), Reachability::Reachable);
}

#[test]
fn own_stall_is_no_silence_of_peers() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.monitor.due(scene.now);
    scene.now += Duration::from_secs(5);
    scene.monitor.discard_misses(Loss::Stall);
    assert_eq!(scene.b(), Reachability::Reachable);
    assert_eq!(scene.pass(100), Reachability::Reachable);
}

#[test]
fn dropped_arp_affects_only_peers_without_hellos() {
    for (hellos, fails) in [(true, true), (false, false)] {
        let mut scene = Scene::new(Role::Watched);
        if !hellos {
            scene.hellos.remove("b");
        }
        scene.pass(2_000);
        scene.silence(&["b"]);
        let failed = (0..500).any(|_| {
            scene.monitor.discard_misses(Loss::ArpReplies);
            scene.pass(1) == Reachability::Failed
        });
        assert_eq!(failed, fails, "answers hellos: {hellos}");
    }
}

#[test]
fn node_is_isolated_while_no_peer_replies() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    let hellos = scene.hellos.clone();
    scene.silence(&["b", "c"]);
    scene.pass(400);
    assert!(!scene.monitor.is_isolated(scene.now));
    scene.pass(200);
    assert!(scene.monitor.is_isolated(scene.now));
    scene.hellos = hellos;
    scene.pass(50);
    assert!(!scene.monitor.is_isolated(scene.now));
}

#[test]
fn node_without_live_peers_around_is_not_isolated() {
    let mut monitor = Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None);
    assert!(!monitor.is_isolated(Instant::now()));
    assert_eq!(monitor.next_timeout(), None);
    let dead = [("b".to_owned(), target(2, Role::GossipDead))];
    monitor.set_targets(Targets::from(dead), |_| true);
    let start = Instant::now();
    for ms in 0..2_000 {
        monitor.due(start + TICK * ms);
    }
    assert!(!monitor.is_isolated(start + TICK * 2_000));
}

#[test]
fn requests_replace_filtered_hellos() {
    let mut scene = Scene::new(Role::Watched);
    scene.hellos.clear();
    scene.pass(2_000);
    assert!(scene.session().are_hellos_dropped());
    assert_eq!(scene.pass(5_000), Reachability::Reachable);
    scene.silence(&["b"]);
    assert!((0..2_500).any(|_| scene.pass(1) == Reachability::Failed));
}

#[test]
fn new_hello_filter_causes_no_failure() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.hellos.clear();
    assert_eq!(scene.fails_after(), None);
}

#[test]
fn claim_with_dead_peers_mac_triggers_probe() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.silence(&["b"]);
    scene.pass(5_000);
    scene.hellos.insert("b".to_owned());
    scene.monitor.claim_seen("b", LINK, scene.now);
    assert_eq!(scene.pass(1), Reachability::Reachable);
}

#[test]
fn replayed_hello_reply_is_ignored() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(100);
    let recorded = scene.sent.iter().find_map(|(_, probe)| match probe {
        PeerProbe::Hello(form, nonce) => Some((*form, *nonce)),
        PeerProbe::Request | PeerProbe::KernelRequest => None,
    });
    scene.pass(1_000);
    let monitor = &mut scene.monitor;
    let (form, nonce) = recorded.unwrap();
    assert!(!monitor.hello_replied("b", LINK, form, nonce, scene.now));
    assert!(!monitor.hello_replied("x", LINK, form, nonce, scene.now));
    assert!(scene.now > scene.start);
}
