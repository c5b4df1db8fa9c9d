//! Tests of a long detect time, during which this node cannot judge for a moment.

use super::*;

/// The owner `b` has been silent for `time` milliseconds, and the nodes cannot forward.
fn silent_for(time: u64) -> Scene {
    let mut scene = Scene::new(Role::Watched);
    let mut owner = target(2, Role::Watched);
    owner.raise_detect_time(Duration::from_secs(5));
    let targets = [("b", owner), ("c", target(3, Role::Witness))];
    let targets = targets.map(|(node, target)| (node.to_owned(), target));
    scene.monitor.set_targets(Targets::from(targets), |_| true);
    scene.pass(1_000);
    scene.silence(&["b"]);
    scene.pass(time);
    scene
}

fn stall(scene: &mut Scene, time: u64) {
    let from = scene.now;
    scene.now += Duration::from_millis(time);
    let until = scene.now;
    scene.monitor.discard_misses(Loss::Probes { from, until });
}

fn lose_witness(scene: &mut Scene, time: u64) {
    scene.silence(&["c"]);
    scene.pass(time);
    scene.hellos.insert("c".to_owned());
}

/// Tenths of a second until `b` has failed.
fn tenths_left(mut scene: Scene) -> Option<u64> {
    let time = (0..6_000).find(|_| scene.pass(1) == Reachability::Failed)?;
    Some((time + 25) / 100)
}

#[test]
fn a_stall_of_this_node_or_of_its_witness_does_not_restart_the_wait() {
    for interrupt in [stall, lose_witness] {
        let mut scene = silent_for(3_000);
        interrupt(&mut scene, 300);
        assert_eq!(tenths_left(scene), Some(20));
    }
}

#[test]
fn a_peer_has_half_a_second_to_reply_after_an_interruption() {
    for interrupt in [stall, lose_witness] {
        let mut scene = silent_for(4_600);
        interrupt(&mut scene, 300);
        assert_eq!(tenths_left(scene), Some(5));
    }
}

#[test]
fn an_outage_of_our_own_link_counts_against_no_peer_even_with_a_stall_in_it() {
    let mut scene = silent_for(0);
    scene.silence(&["c"]);
    scene.pass(4_000);
    stall(&mut scene, 100);
    lose_witness(&mut scene, 50);
    assert_eq!(tenths_left(scene).map(|left| left >= 49), Some(true));
}
