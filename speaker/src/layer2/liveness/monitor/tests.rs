//! Claims about whom a node asks, and which members have failed.

mod in_arp;
mod looks;
mod lost;
mod quiet;
mod reported;
mod tables;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use super::{Adjacency, HelloForm, Loss, Monitor, Probe, Role, Session, State, Targets};
use crate::layer2::election::Reachability;
use crate::layer2::liveness::state::Cause;
use crate::layer2::liveness::targets::Target;
use ferrolb_core::key::NodeName;
use ferrolb_core::mac::Mac;

const LINK: u32 = 2;
const DETECT_TIME: Duration = Duration::from_millis(100);
const TICK: Duration = Duration::from_millis(1);
const REFRESH: Option<Duration> = Some(Duration::from_secs(60));

fn target(number: u8, role: Role) -> Target {
    Target {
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
    let state = session.map(|it| it.status.state.reachability());
    state.unwrap_or_default()
}

/// `b` owns IPs, and `c` is there too.
struct Scene {
    monitor: Monitor,
    start: Instant,
    now: Instant,
    /// Who answers plain hellos, who those in ARP, and who requests.
    hellos: BTreeSet<NodeName>,
    in_arp: BTreeSet<NodeName>,
    requests: BTreeSet<NodeName>,
    sent: Vec<(NodeName, Probe)>,
}

impl Scene {
    fn new(b: Role) -> Self {
        let all = || ["b", "c"].map(str::to_owned).into();
        let now = Instant::now();
        let mut scene = Self {
            monitor: Monitor::new(0, REFRESH),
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

    /// Lets time pass; members that answer do so at once.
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
                Probe::Hello(form, nonce) if answers(form) => {
                    let (link, now) = (adjacency.link, self.now);
                    assert!(self.monitor.hello_replied(&node, link, (form, nonce), now));
                }
                Probe::Request if self.requests.contains(&node) => {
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
        requests.filter(|(_, it)| *it == Probe::Request).count()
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
fn an_owner_that_answers_is_asked_often_and_others_once_a_second() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    assert_eq!(scene.pass(1_000), Reachability::Reachable);
    assert!((24..=25).contains(&scene.probes_to("b")));
    assert!(scene.probes_to("c") <= 1);
    assert_eq!(scene.requests(), 0, "ARP stays quiet");
}

#[test]
fn a_silent_owner_has_failed_after_its_patience_if_another_member_answers() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b"]);
    let time = scene.fails_after().unwrap();
    assert!((100..=135).contains(&time), "{time} ms");
}

#[test]
fn a_member_whose_answers_were_late_is_given_more_time_for_a_minute() {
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
fn a_member_that_is_back_after_a_failure_of_either_side_is_given_no_more_time() {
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
fn where_no_member_answers_no_live_one_has_failed() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b", "c"]);
    assert_eq!(scene.fails_after(), None);
}

#[test]
fn a_member_that_gossip_considers_dead_fails_at_once_also_where_no_other_is_left() {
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
fn an_answer_just_before_the_link_failed_does_not_show_that_it_works() {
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
fn a_member_that_gossip_hears_again_is_asked_at_once() {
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
fn the_first_answer_after_this_nodes_own_port_was_dead_fails_nobody() {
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
fn a_stall_of_this_node_is_not_held_against_anybody() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.monitor.due(scene.now);
    scene.now += Duration::from_secs(5);
    scene.monitor.discard_misses(Loss::Stall);
    assert_eq!(scene.b(), Reachability::Reachable);
    assert_eq!(scene.pass(100), Reachability::Reachable);
}

#[test]
fn lost_arp_hides_the_silence_only_of_members_that_answer_nothing_else() {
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
fn a_node_that_no_member_answers_is_isolated_until_one_does() {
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
fn a_node_without_live_members_around_is_not_isolated() {
    let mut monitor = Monitor::new(0, REFRESH);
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
fn where_hellos_are_dropped_requests_show_who_is_alive() {
    let mut scene = Scene::new(Role::Watched);
    scene.hellos.clear();
    scene.pass(2_000);
    assert!(scene.session().are_hellos_dropped());
    assert_eq!(scene.pass(5_000), Reachability::Reachable);
    scene.silence(&["b"]);
    assert!((0..2_500).any(|_| scene.pass(1) == Reachability::Failed));
}

#[test]
fn a_filter_that_appears_later_fails_nobody() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.hellos.clear();
    assert_eq!(scene.fails_after(), None);
}

#[test]
fn a_dead_member_in_whose_name_somebody_claims_an_ip_is_asked_at_once() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.silence(&["b"]);
    scene.pass(5_000);
    scene.hellos.insert("b".to_owned());
    scene.monitor.claim_seen("b", LINK, scene.now);
    assert_eq!(scene.pass(1), Reachability::Reachable);
}

#[test]
fn an_answer_that_nobody_asked_for_proves_nothing() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(100);
    let recorded = scene.sent.iter().find_map(|(_, probe)| match probe {
        Probe::Hello(form, nonce) => Some((*form, *nonce)),
        Probe::Request | Probe::KernelRequest => None,
    });
    scene.pass(1_000);
    let monitor = &mut scene.monitor;
    assert!(!monitor.hello_replied("b", LINK, recorded.unwrap(), scene.now));
    assert!(!monitor.hello_replied("x", LINK, recorded.unwrap(), scene.now));
    assert!(scene.now > scene.start);
}
