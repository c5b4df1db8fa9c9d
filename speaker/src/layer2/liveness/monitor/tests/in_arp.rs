//! Tests of hellos in ARP frames, where the network drops plain ones.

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
    let in_arp = |probe: &PeerProbe| matches!(probe, PeerProbe::Hello(HelloForm::Arp, _));
    scene.sent.iter().filter(|(_, probe)| in_arp(probe)).count()
}

#[test]
fn arp_hellos_keep_peer_up_without_gossip_and_plain_hellos() {
    for time in [0, 100, 1_000, 10_000] {
        let mut scene = filtered_for(time);
        scene.set(Role::GossipDead);
        assert_eq!(scene.fails_after(), None, "after {time} ms");
        assert_eq!(scene.pass(300_000), Reachability::Reachable);
    }
}

#[test]
fn arp_cache_does_not_revive_peer_that_used_arp_hellos() {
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
fn arp_hello_method_survives_loss_of_own_link() {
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
fn arp_hellos_replace_requests_until_plain_hellos_pass() {
    let mut scene = filtered_for(10_000);
    scene.pass(20_000);
    assert_eq!((sent_in_arp(&scene), scene.requests()), (10, 0));
    scene.hellos.insert("b".to_owned());
    scene.pass(5_000);
    scene.pass(20_000);
    assert_eq!((sent_in_arp(&scene), scene.requests()), (0, 0));
}

#[test]
fn claims_of_down_peer_trigger_rate_limited_arp_hellos() {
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

#[test]
fn replies_for_a_speaker_that_has_exited_show_no_filter() {
    for (role, is_filter) in [(Role::Restarting, false), (Role::Watched, true)] {
        let mut scene = Scene::new(Role::Watched);
        scene.pass(1_000);
        scene.set(role);
        scene.hellos.remove("b");
        scene.pass(15_000);
        scene.monitor.request_replied("b", LINK, scene.now);
        assert_eq!(
            scene.session().fallback.is_behind_filter(),
            is_filter,
            "{role:?}"
        );
    }
}
