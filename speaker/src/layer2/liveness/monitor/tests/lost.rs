//! Claims about members that gossip has lost.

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
    let of_b = transitions.iter().filter(|it| it.peer == "b");
    let seen: Vec<_> = of_b.map(|it| (it.from, it.to, it.cause)).collect();
    let expected = [
        (State::Up, State::Suspect, Cause::ProbesMissed),
        (State::Suspect, State::Down, Cause::DetectTimeExpired),
        (State::Down, State::Down, Cause::GossipAndLan),
    ];
    assert_eq!(seen, expected);
}

#[test]
fn a_watched_member_is_given_the_usual_time_also_if_gossip_loses_it_meanwhile() {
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

/// While that is open, no IP of another one that fails is taken.
#[test]
fn a_member_that_was_dead_before_this_node_stalled_has_soon_failed_again() {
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
fn lost_hellos_excuse_a_member_that_gossip_has_given_up_for_a_second() {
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

/// Where hellos do not come through, a flood of ARP has the same effect.
#[test]
fn lost_requests_excuse_a_member_that_gossip_has_given_up_for_a_second() {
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
        time.is_some_and(|it| (950..=1_200).contains(&it)),
        "{time:?} ms"
    );
}

#[test]
fn lost_hellos_bring_back_no_member_that_had_failed_before() {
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
