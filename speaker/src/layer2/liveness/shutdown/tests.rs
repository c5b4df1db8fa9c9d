//! The watch of node `a` in virtual time, against the speaker and the kubelet of node `b`.

use std::sync::Arc;

use ferrolb_core::mac::Mac;

use super::PortState::{Closed, Listening};
use super::*;
use crate::gossip::View;
use crate::layer2::links::LanLink;
use crate::layer2::liveness::table::Neighbours;

const SPEAKER_PORT: u16 = 9618;

fn links(node: &str) -> [LanLink; 1] {
    let host = node.as_bytes()[0];
    [LanLink {
        index: 1,
        name: "eth0".into(),
        mac: Mac([2, 0, 0, 0, 0, host]),
        subnets: vec![format!("10.0.0.{host}/24").parse().unwrap()],
    }]
}

struct Scene {
    watch: ShutdownWatch,
    silence: SilenceWatch,
    peers: Peers,
    members: BTreeMap<NodeName, Arc<Member>>,
    now: Instant,
}

impl Scene {
    fn new() -> Self {
        let mut scene = Self {
            watch: ShutdownWatch::default(),
            silence: SilenceWatch::new("a".into(), Some(SLOW_INTERVAL), None),
            peers: Peers::new("a".into()),
            members: BTreeMap::new(),
            now: Instant::now(),
        };
        scene.gossip("b", 1, "alive");
        scene
    }

    fn with_seen_kubelet() -> Self {
        let mut scene = Self::new();
        scene.answer(KUBELET_PORT, Listening);
        scene
    }

    fn after_halt() -> Self {
        let mut scene = Self::with_seen_kubelet();
        scene.gossip("b", 1, "alive restarting");
        scene.answer(KUBELET_PORT, Closed);
        scene
    }

    /// The member has each of these words as a key, and is dead without `alive`.
    fn gossip(&mut self, node: &str, generation: u64, words: &str) {
        let flags = words.split(' ').map(|key| (key.into(), "1".into()));
        let (key, links) = gossip_keys::links(&links(node));
        let member = Member {
            node: node.into(),
            generation,
            addr: ([10, 0, 0, node.as_bytes()[0]], SPEAKER_PORT).into(),
            alive: words.contains("alive"),
            deaf: false,
            silent_since: None,
            state: flags.chain([(key, links.unwrap())]).collect(),
        };
        self.members.insert(node.into(), Arc::new(member));
        self.peers.update(Arc::new(View {
            members: self.members.clone(),
            ..View::default()
        }));
        self.watch.wake();
        self.poll();
    }

    fn lose_power(&mut self) {
        self.gossip("b", 1, "dead");
        for _ in 0..100 {
            self.now += RETRY_INTERVAL;
            (self.silence).poll(
                &self.peers,
                &Neighbours::default(),
                &links("a"),
                |_| false,
                self.now,
            );
        }
        self.poll();
    }

    fn answer(&mut self, port: u16, state: PortState) {
        self.watch.port_answered(&PortAnswer {
            node: "b".into(),
            address: ([10, 0, 0, b'b'], port).into(),
            state,
            at: self.now,
        });
        self.poll();
    }

    fn poll(&mut self) -> Vec<(NodeName, SocketAddr)> {
        self.watch.poll(&self.peers, &self.silence, self.now)
    }

    /// The times of the checks of `b`'s kubelet within the next `time`, in milliseconds.
    fn checks(&mut self, time: Duration) -> Vec<u128> {
        let (start, mut times) = (self.now, Vec::new());
        let kubelet = ("b".into(), ([10, 0, 0, b'b'], KUBELET_PORT).into());
        while self.now < start + time {
            self.now += RETRY_INTERVAL;
            if self.poll().contains(&kubelet) {
                times.push((self.now - start).as_millis());
            }
        }
        times
    }

    fn is_halted(&self) -> bool {
        self.watch.halted().contains("b")
    }
}

#[test]
fn a_closed_port_proves_a_shutdown_only_of_a_seen_kubelet_whose_speaker_has_ended() {
    for (speaker, has_ended) in [
        ("alive", false),
        ("alive starting", false),
        ("dead", false),
        ("alive restarting", true),
        ("alive draining", true),
    ] {
        for (mut scene, is_seen) in [(Scene::new(), false), (Scene::with_seen_kubelet(), true)] {
            scene.gossip("b", 1, speaker);
            assert_eq!(scene.watch.sees_kubelet("b"), is_seen);
            scene.answer(KUBELET_PORT, Closed);
            assert_eq!(scene.is_halted(), has_ended && is_seen, "{speaker}");
            // An earlier refusal does not count once the speaker ends.
            scene.gossip("b", 1, "alive restarting");
            assert_eq!(scene.is_halted(), has_ended && is_seen, "{speaker}");
        }
    }
}

#[test]
fn a_speaker_with_a_closed_port_has_ended_only_if_it_is_missed_too() {
    for (speaker, witness, has_ended) in [
        ("alive", "alive", false),
        ("alive", "alive failed/d", false),
        ("alive", "alive failed/b", true),
        ("alive starting", "alive failed/b", false),
        ("dead", "alive", true),
        ("dead starting", "alive", true),
    ] {
        let mut scene = Scene::with_seen_kubelet();
        scene.gossip("b", 1, speaker);
        scene.gossip("c", 1, witness);
        scene.answer(SPEAKER_PORT, Closed);
        scene.answer(KUBELET_PORT, Closed);
        assert_eq!(scene.is_halted(), has_ended, "{speaker}; {witness}");
    }
}

#[test]
fn a_closed_port_of_the_former_speaker_says_nothing_about_the_next() {
    let mut scene = Scene::with_seen_kubelet();
    scene.answer(SPEAKER_PORT, Closed);
    scene.gossip("b", 2, "dead");
    scene.answer(KUBELET_PORT, Closed);
    assert!(!scene.is_halted());
}

#[test]
fn a_reply_of_the_speaker_refutes_forged_refusals() {
    let mut scene = Scene::with_seen_kubelet();
    scene.gossip("b", 1, "dead");
    scene.answer(SPEAKER_PORT, Closed);
    scene.answer(KUBELET_PORT, Closed);
    scene.gossip("b", 1, "alive");
    assert!(scene.is_halted());
    scene.watch.speaker_replied("b");
    scene.poll();
    assert!(!scene.is_halted() && scene.watch.sees_kubelet("b"));
}

#[test]
fn a_new_speaker_ends_the_shutdown_and_its_kubelet_must_be_seen_again() {
    let mut scene = Scene::after_halt();
    scene.gossip("b", 2, "alive starting");
    assert!(!scene.is_halted() && !scene.watch.sees_kubelet("b"));
}

#[test]
fn a_kubelet_is_back_only_if_its_answer_cannot_be_from_before_its_end() {
    let mut scene = Scene::after_halt();
    scene.gossip("b", 1, "alive draining halted");
    for (time, is_back) in [(2 * SLOW_INTERVAL, false), (RETRY_INTERVAL, true)] {
        scene.now += time;
        scene.answer(KUBELET_PORT, Listening);
        assert_eq!(scene.watch.is_kubelet_back("b"), is_back);
        assert_eq!(scene.is_halted(), !is_back);
    }
    scene.gossip("b", 2, "alive draining");
    assert!(!scene.watch.is_kubelet_back("b"));
}

#[test]
fn a_kernel_that_was_silent_boots_with_both_ports_closed() {
    let mut scene = Scene::with_seen_kubelet();
    scene.lose_power();
    scene.answer(SPEAKER_PORT, Closed);
    scene.answer(KUBELET_PORT, Closed);
    assert!(!scene.is_halted());
}

#[test]
fn only_a_kubelet_that_was_seen_is_known_to_be_missing_until_its_port_opens() {
    for (mut scene, is_seen) in [(Scene::new(), false), (Scene::with_seen_kubelet(), true)] {
        scene.lose_power();
        assert_eq!(scene.checks(3 * SLOW_INTERVAL), []);
        scene.answer(KUBELET_PORT, Closed);
        assert_eq!(scene.watch.lacks_kubelet("b"), is_seen);
        scene.silence = Scene::new().silence;
        assert_eq!(
            scene.checks(3 * SLOW_INTERVAL).len(),
            3 * usize::from(is_seen)
        );
        scene.answer(KUBELET_PORT, Listening);
        assert!(!scene.watch.lacks_kubelet("b"));
    }
}

#[test]
fn the_kubelet_of_a_forgotten_node_is_checked_only_without_an_api_server() {
    for (lacks_api, checks) in [(false, 0), (true, 3)] {
        let mut scene = Scene::with_seen_kubelet();
        scene.lose_power();
        scene.watch.lacks_api = lacks_api;
        scene.members.clear();
        scene.gossip("c", 1, "alive");
        assert_eq!(scene.checks(3 * SLOW_INTERVAL).len(), checks);
        assert_eq!(scene.watch.lacks_kubelet("b"), lacks_api);
        scene.answer(KUBELET_PORT, Listening);
        assert!(!scene.watch.lacks_kubelet("b"));
    }
}

#[test]
fn the_node_and_the_speaker_can_each_report_a_shutdown() {
    let mut scene = Scene::new();
    scene.gossip("b", 1, "alive draining halted");
    scene.watch.reported.insert("c".into());
    assert_eq!(Vec::from_iter(scene.watch.all()), ["b", "c"]);
    let nodes = ["a", "b", "c"].map(|node| scene.watch.contains(node));
    assert_eq!(nodes, [false, true, true]);
}

#[test]
fn an_unseen_kubelet_is_checked_ever_less_often_and_reported_once() {
    let mut scene = Scene::new();
    for seconds in [0.5, 1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 64.0] {
        let interval = Duration::from_secs_f64(seconds);
        assert_eq!(scene.checks(interval), [interval.as_millis()]);
        let is_reported = scene.watch.should_report_hidden_kubelet("b");
        assert_eq!(is_reported, interval.as_secs() == 8);
    }
    scene.gossip("b", 1, "dead");
    assert_eq!(scene.checks(2 * MAX_KUBELET_BACKOFF), []);
}

#[test]
fn a_seen_kubelet_is_checked_only_after_its_speaker_has_ended_and_at_first_in_haste() {
    let mut scene = Scene::with_seen_kubelet();
    assert_eq!(scene.checks(3 * SLOW_INTERVAL), []);
    scene.gossip("b", 1, "alive restarting");
    assert_eq!(scene.checks(KUBELET_HASTE).len(), 599);
    assert_eq!(scene.checks(2 * SLOW_INTERVAL), [975, 1975]);
}

#[test]
fn only_ended_speakers_with_a_seen_kubelet_share_the_pace_of_the_checks() {
    let mut scene = Scene::with_seen_kubelet();
    scene.gossip("b", 1, "alive restarting");
    scene.gossip("c", 1, "alive restarting");
    assert_eq!(scene.checks(4 * RETRY_INTERVAL), [25, 50, 75, 100]);
    scene.watch.port_answered(&PortAnswer {
        node: "c".into(),
        address: ([10, 0, 0, b'c'], KUBELET_PORT).into(),
        state: Listening,
        at: scene.now,
    });
    assert_eq!(scene.checks(4 * RETRY_INTERVAL), [50, 100]);
}

/// The agent polls in every turn.
#[test]
fn the_watch_sleeps_until_its_next_check() {
    let mut scene = Scene::with_seen_kubelet();
    assert_eq!(scene.watch.next_poll, Some(scene.now + SLOW_INTERVAL));
    scene.now += RETRY_INTERVAL;
    scene.gossip("b", 1, "alive restarting");
    assert_eq!(scene.watch.next_poll, Some(scene.now + RETRY_INTERVAL));
}
