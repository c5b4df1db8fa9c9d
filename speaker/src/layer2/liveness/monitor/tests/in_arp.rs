//! Claims about hellos in ARP frames, where the network drops plain ones.

use super::*;

/// `b` owns IPs, and its plain hellos have been dropped for so many milliseconds.
fn filtered_for(time: u64) -> Scene {
    let mut scene = Scene::new(Role::Watched);
    scene.in_arp = scene.hellos.clone();
    scene.pass(1_000);
    scene.hellos.remove("b");
    scene.pass(time);
    scene
}

fn sent_in_arp(scene: &Scene) -> usize {
    let in_arp = |it: &Probe| matches!(it, Probe::Hello(HelloForm::Arp, _));
    scene.sent.iter().filter(|(_, it)| in_arp(it)).count()
}

#[test]
fn a_member_that_loses_gossip_soon_after_plain_hellos_has_not_failed() {
    for time in [0, 100, 1_000, 10_000] {
        let mut scene = filtered_for(time);
        scene.set(Role::GossipDead);
        assert_eq!(scene.fails_after(), None, "after {time} ms");
        assert_eq!(scene.pass(300_000), Reachability::Reachable);
    }
}

#[test]
fn a_table_does_not_save_a_dead_member_that_had_answered_hellos_in_arp() {
    // Gossip notices the death before the next probe, or after it.
    for time in [0, 2_000] {
        let mut scene = filtered_for(10_000);
        scene.in_arp.remove("b");
        scene.pass(time);
        scene.set(Role::GossipDead);
        assert!(scene.fails_after().unwrap() <= 135);
    }
}

#[test]
fn that_they_work_is_remembered_while_this_node_has_no_link() {
    let mut scene = filtered_for(10_000);
    scene.monitor.set_targets(Targets::new(), |_| true);
    scene.in_arp.remove("b");
    scene.set(Role::GossipDead);
    assert!(scene.fails_after().is_some(), "a table answers for it");
}

#[test]
fn requests_count_again_when_hellos_in_arp_are_dropped_too_while_gossip_works() {
    let mut scene = filtered_for(10_000);
    scene.in_arp.clear();
    assert_eq!(scene.pass(10_000), Reachability::Reachable);
    scene.set(Role::GossipDead);
    assert_eq!(scene.fails_after(), None);
}

#[test]
fn they_take_the_place_of_requests_and_end_when_plain_ones_pass_again() {
    let mut scene = filtered_for(10_000);
    scene.pass(20_000);
    assert_eq!((sent_in_arp(&scene), scene.requests()), (10, 0));
    scene.hellos.insert("b".to_owned());
    scene.pass(5_000);
    scene.pass(20_000);
    assert_eq!((sent_in_arp(&scene), scene.requests()), (0, 0));
}

#[test]
fn claims_in_the_name_of_a_failed_member_cause_few_and_these_show_if_it_is_back() {
    let mut scene = filtered_for(0);
    scene.silence(&["b"]);
    scene.set(Role::GossipDead);
    assert_eq!(scene.pass(5_000), Reachability::Failed);
    let claim = |scene: &mut Scene| {
        scene.monitor.claim_seen("b", LINK, scene.now);
        scene.pass(100);
        sent_in_arp(scene)
    };
    assert_eq!((0..600).map(|_| claim(&mut scene)).sum::<usize>(), 8);
    scene.in_arp.insert("b".to_owned());
    assert_eq!(claim(&mut scene), 1);
    assert_eq!(scene.b(), Reachability::Reachable);
}
