//! Tests of peers that are dead in gossip.

use super::*;

#[test]
fn dying_owner_passes_through_suspect_and_down_with_causes() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b"]);
    let mut transitions = Vec::new();
    for time in 0..300 {
        if time == 200 {
            scene.set(Role::GossipDead);
        }
        transitions.extend(scene.monitor.poll(scene.now));
        scene.tick();
    }
    let of_b = transitions
        .iter()
        .filter(|transition| transition.peer == "b");
    let seen: Vec<_> = of_b
        .map(|transition| (transition.from, transition.to, transition.cause))
        .collect();
    let expected = [
        (State::Up, State::Suspect, Cause::ProbesMissed),
        (State::Suspect, State::Down, Cause::DetectTimeExpired),
        (State::Down, State::Down, Cause::GossipAndLan),
    ];
    assert_eq!(seen, expected);
}

#[test]
fn gossip_death_does_not_shorten_watchers_detect_time() {
    for silence in [0, 25] {
        let mut scene = Scene::new(Role::Watched);
        scene.pass(1_000);
        scene.silence(&["b"]);
        scene.pass(silence);
        scene.set(Role::GossipDead);
        let time = u128::from(silence) + scene.fails_after().unwrap();
        assert!((100..=135).contains(&time), "{time} ms");
    }
}

/// While this verdict is open, no IP of another failed peer is taken.
#[test]
fn dead_peer_is_down_again_soon_after_own_stall() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.silence(&["b"]);
    assert_eq!(scene.pass(5_000), Reachability::Failed);
    scene.monitor.discard_misses(Loss::Stall);
    assert_eq!(scene.b(), Reachability::Probing);
    let time = scene.fails_after().unwrap();
    assert!(time <= 100, "{time} ms");
}

/// Any host can fill the socket with forged hellos, for as long as it likes.
#[test]
fn dropped_hellos_delay_verdict_by_one_second() {
    let fails_after = |role, is_back: bool| {
        let mut scene = Scene::new(Role::Watched);
        scene.pass(1_000);
        scene.silence(&["b"]);
        scene.set(role);
        (0..3_000).find(|time| {
            if is_back && *time == 900 {
                scene.hellos.insert("b".to_owned());
                scene.pass(50);
                scene.silence(&["b"]);
            }
            scene.monitor.discard_misses(Loss::Hellos);
            scene.pass(1) == Reachability::Failed
        })
    };
    let dead = fails_after(Role::GossipDead, false).unwrap();
    assert!((950..=1_200).contains(&dead), "{dead} ms");
    let back = fails_after(Role::GossipDead, true).unwrap();
    assert!((1_850..=2_200).contains(&back), "{back} ms");
    assert_eq!(fails_after(Role::Watched, false), None);
}

/// Where hellos are filtered, a flood of ARP can hide a peer's replies.
#[test]
fn dropped_arp_delays_verdict_by_one_second() {
    let mut scene = Scene::new(Role::Watched);
    scene.hellos.clear();
    scene.pass(10_000);
    scene.silence(&["b"]);
    scene.set(Role::GossipDead);
    let time = (0..3_000).find(|_| {
        scene.monitor.discard_misses(Loss::ArpReplies);
        scene.pass(1) == Reachability::Failed
    });
    assert!(
        time.is_some_and(|milliseconds| (950..=1_200).contains(&milliseconds)),
        "{time:?} ms"
    );
}

#[test]
fn dropped_hellos_do_not_revive_down_peer() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b"]);
    scene.set(Role::GossipDead);
    assert_eq!(scene.pass(200), Reachability::Failed);
    for _ in 0..2_000 {
        scene.monitor.discard_misses(Loss::Hellos);
        assert_eq!(scene.pass(1), Reachability::Failed);
    }
}
