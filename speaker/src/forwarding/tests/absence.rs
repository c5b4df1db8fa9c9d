//! The grace time of peer `b`, and what counts as a silent majority.

use super::*;
use crate::layer2::liveness::life::{POD_START, Pods};
use crate::layer2::liveness::signs::{Signs, Speaker, Start};
use crate::layer2::liveness::silence::{KernelSign, Silence};

const GRACE: Duration = Duration::from_secs(5);
const SILENT: Signs = Signs {
    speaker: Speaker::Down,

    kernel: KernelSign::Silent,
    silence: Some(Silence::Long),
    ..Signs::PRESENT
};

/// An agent whose only peer has this link, and is dead in gossip.
fn with_dead_peer(link: LanLink) -> Node {
    let mut node = Node::new();
    let dead = peer("b", false, link, forwarder_key::keys(None, false));
    node.agent.view_changed(Arc::new(View {
        members: [("b".to_owned(), Arc::new(dead))].into(),
        ..View::default()
    }));
    node
}

fn judge(lives: &mut Lives, signs: Option<Signs>, now: Instant) -> Option<Pods> {
    lives.judge(["b".to_owned()].iter(), 3, |_| signs, |_| Vec::new(), now);
    lives.with_lost_pods(now).next().map(|(_, pods, _)| pods)
}

fn with_dead_b(now: Instant) -> Lives {
    let mut lives = Lives::new(Duration::ZERO);
    assert_eq!(judge(&mut lives, Some(SILENT), now), Some(Pods::Dead));
    lives
}

#[test]
fn gossip_alone_begins_the_grace_time_of_a_peer_on_another_lan() {
    let mut node = with_dead_peer(LanLink {
        subnets: Vec::new(),
        ..link(2)
    });
    node.agent.poll(node.start);
    let mut lives = Lives::new(GRACE);
    for now in [node.start, node.start + SECOND] {
        lives.update("a", &node.agent.state().sensors(), now);
        assert_eq!(lives.of("b").grace_ends(), Some(node.start + GRACE));
    }
    assert_eq!(lives.with_lost_pods(node.start).count(), 0);
}

#[test]
fn the_silent_peer_of_a_pair_dies_with_its_addresses_on_the_lan_and_in_gossip() {
    let mut node = with_dead_peer(link(7));
    let mut lives = Lives::new(GRACE);
    for step in 0..500 {
        let now = node.start + step * Duration::from_millis(20);
        node.agent.poll(now);
        lives.update("a", &node.agent.state().sensors(), now);
    }
    let (_, pods, addresses) = lives.with_lost_pods(node.start).next().unwrap();
    assert_eq!(pods, Pods::Dead);
    assert_eq!(addresses, [[192, 0, 2, 7].into(), PEER]);
}

#[test]
fn two_silent_nodes_of_four_are_a_majority_if_a_third_was_shut_down() {
    let peers = ["b", "c", "d"].map(str::to_owned);
    let signs = |node: &str| {
        Some(match node {
            "d" => Signs {
                speaker: Speaker::Stopped,
                ..SILENT
            },
            _ => SILENT,
        })
    };
    let mut lives = Lives::new(GRACE);
    lives.judge(peers.iter(), 4, signs, |_| Vec::new(), Instant::now());
    assert!(lives.is_majority());
}

#[test]
fn a_rebooted_peer_is_present_once_its_pods_have_had_time_to_start() {
    let start = Instant::now();
    let mut lives = with_dead_b(start);
    let rebooted = Signs {
        speaker: Speaker::Up { is_ready: true },
        start: Start {
            generation: 2,
            boot: None,
        },
        silence: None,
        ..SILENT
    };
    let pods = [Duration::ZERO, POD_START - SECOND, POD_START]
        .map(|time| judge(&mut lives, Some(rebooted), start + time));
    assert_eq!(pods, [Some(Pods::Replaced), Some(Pods::Replaced), None]);
}

#[test]
fn a_death_matters_for_a_day_after_gossip_has_forgotten_the_peer() {
    let start = Instant::now();
    let mut lives = with_dead_b(start);
    let pods =
        [0, 23, 24].map(|hours| judge(&mut lives, None, start + Duration::from_hours(hours)));
    assert_eq!(pods, [Some(Pods::Unproven), Some(Pods::Unproven), None]);
}
