//! The watch in virtual time, against a kernel that replies to chosen probes.

use std::sync::Arc;

use ferrolb_core::mac::Mac;

use super::*;
use crate::gossip::{Member, View};
use crate::layer2::gossip_keys;

const SILENCE: Duration = Duration::from_millis(500);
const STEP: Duration = Duration::from_millis(10);

/// Two links of node `number`, on two LANs.
fn links(number: u8) -> Vec<LanLink> {
    let link = |lan: u8| LanLink {
        index: lan.into(),
        name: format!("eth{lan}"),
        mac: Mac([2, 0, 0, 0, lan, number]),
        subnets: vec![format!("10.0.{lan}.{number}/24").parse().unwrap()],
    };
    vec![link(1), link(2)]
}

/// The peers of `me` among `count` nodes. Node 1 is dead in gossip unless `is_alive`.
fn peers(me: u8, count: u8, is_alive: bool) -> Peers {
    let member = |number: u8| {
        let (key, value) = gossip_keys::links(&links(number));
        let member = Member {
            node: format!("n{number}"),
            generation: 1,
            addr: ([10, 9, 9, number], 9618).into(),
            alive: number != 1 || is_alive,
            deaf: false,
            silent_since: None,
            state: [(key, value.unwrap())].into(),
        };
        (member.node.clone(), Arc::new(member))
    };
    let mut peers = Peers::new(format!("n{me}"));
    peers.update(Arc::new(View {
        members: (1..=count).map(member).collect(),
        ..View::default()
    }));
    peers
}

struct Scene {
    watch: SilenceWatch,
    peers: Peers,
    links: Vec<LanLink>,
    shuts_down: bool,
    now: Instant,
}

impl Scene {
    fn new(me: u8, count: u8) -> Self {
        Self {
            watch: SilenceWatch::new(format!("n{me}"), Some(SILENCE), None),
            peers: peers(me, count, false),
            links: links(me),
            shuts_down: false,
            now: Instant::now(),
        }
    }

    /// Runs for at most `time`. Returns when node 1 became silent, and the probes until then.
    fn run(
        &mut self,
        time: Duration,
        replies: impl Fn(&KernelProbe) -> bool,
    ) -> (Option<Duration>, Vec<KernelProbe>) {
        let (start, mut sent) = (self.now, Vec::new());
        while self.now < start + time {
            for probe in self.watch.poll(
                &self.peers,
                &Neighbours::default(),
                &self.links,
                |_| self.shuts_down,
                self.now,
            ) {
                match &probe {
                    _ if !replies(&probe) => {}
                    KernelProbe::Connect(node, _) => self.watch.heard(node, self.now),
                    KernelProbe::Request(to) => assert!(self.watch.take_reply(&Sighting {
                        link: to.link,
                        ip: to.address.unwrap(),
                        mac: to.mac,
                        kind: FrameKind::Reply,
                        at: self.now,
                    })),
                }
                sent.push(probe);
            }
            if self.watch.to_report().next().is_some() {
                return (Some(self.now - start), sent);
            }
            self.now += STEP;
        }
        (None, sent)
    }
}

fn is_request(probe: &KernelProbe) -> bool {
    matches!(probe, KernelProbe::Request(_))
}

#[test]
fn dead_kernel_is_silent_after_the_silence_time_until_it_replies() {
    let mut scene = Scene::new(2, 2);
    assert_eq!(scene.run(SILENCE * 9, |_| false).0, Some(SILENCE));
    scene.watch.heard("n1", scene.now);
    assert_eq!(scene.watch.to_report().count(), 0);
}

#[test]
fn kernel_that_replies_on_any_single_path_is_not_silent() {
    let (_, probes) = Scene::new(2, 3).run(SILENCE, |_| false);
    let mut paths = Vec::new();
    for probe in probes {
        if !paths.contains(&probe) {
            paths.push(probe);
        }
    }
    assert_eq!(paths.len(), 5);
    assert_eq!(paths.iter().filter(|probe| is_request(probe)).count(), 2);
    for path in &paths {
        let (silent, _) = Scene::new(2, 3).run(SILENCE * 20, |probe| probe == path);
        assert_eq!(silent, None, "{path:?}");
    }
}

#[test]
fn kernel_that_replies_to_tcp_gets_no_arp_and_is_silent_once_it_dies() {
    let mut scene = Scene::new(2, 3);
    let (_, probes) = scene.run(SILENCE * 20, |_| true);
    assert!(!probes.is_empty() && !probes.iter().any(is_request));
    assert!(
        scene
            .run(SLOW_INTERVAL + SILENCE * 2, |_| false)
            .0
            .is_some()
    );
}

#[test]
fn neighbour_table_loses_only_one_reply_for_each_request() {
    let mut scene = Scene::new(2, 3);
    scene.run(SILENCE, |_| false);
    let mut take = |kind| {
        scene.watch.take_reply(&Sighting {
            link: 1,
            ip: [10, 0, 1, 1].into(),
            mac: links(1)[0].mac,
            kind,
            at: scene.now,
        })
    };
    let taken = [FrameKind::Request, FrameKind::Reply, FrameKind::Reply].map(&mut take);
    assert_eq!(taken, [false, true, false]);
}

#[test]
fn own_stall_is_not_silence() {
    let mut scene = Scene::new(2, 3);
    scene.run(STEP, |_| false);
    scene.now += SILENCE * 9;
    assert_eq!(scene.run(SILENCE * 9, |_| true).0, None);
}

#[test]
fn nothing_is_sent_at_rest_without_a_link_or_when_turned_off() {
    let mut scenes = [(); 3].map(|()| Scene::new(2, 3));
    scenes[0].peers = peers(2, 3, true);
    scenes[1].links.clear();
    scenes[2].watch = SilenceWatch::new("n2".to_owned(), None, None);
    for mut scene in scenes {
        assert_eq!(scene.run(SILENCE * 9, |_| false), (None, Vec::new()));
    }
}

#[test]
fn three_nodes_of_a_large_cluster_report_a_silent_node() {
    let reports = |me: &u8| Scene::new(*me, 20).run(SILENCE * 2, |_| false).0.is_some();
    assert_eq!((2..=20).filter(reports).count(), 3);
}

#[test]
fn with_forwarding_every_node_finds_a_silent_node_but_only_three_report_it() {
    let mut reports = 0;
    for me in 2..=20 {
        let mut scene = Scene::new(me, 20);
        reports += usize::from(scene.run(SILENCE * 2, |_| false).0.is_some());
        assert!(scene.watch.long_silent().eq(["n1"]));
    }
    assert_eq!(reports, 3);
}

#[test]
fn peer_with_a_longer_detect_time_may_be_silent_for_that_long_unless_it_shuts_down() {
    for (shuts_down, expected) in [(false, Duration::from_secs(1)), (true, SILENCE)] {
        let mut scene = Scene::new(2, 3);
        scene.shuts_down = shuts_down;
        let mut view = scene.peers.view().clone();
        let (key, value) = gossip_keys::mute_after(Duration::from_millis(800));
        let member = Arc::make_mut(view.members.get_mut("n1").unwrap());
        member.state.insert(key, value.unwrap());
        scene.peers.update(Arc::new(view));
        let start = scene.now;
        assert_eq!(scene.run(SILENCE * 9, |_| false).0, Some(expected));
        assert_eq!(scene.watch.since("n1"), Some(start));
    }
}
