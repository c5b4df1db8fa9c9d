//! Tests of ARP caches that reply for dead peers.

use super::*;

/// Three minutes in which `b` is dead in gossip and replies to requests. If it `speaks`, it
/// announces its IPs once a minute.
fn without_gossip(speaks: bool) -> Scene {
    let mut scene = Scene::new(Role::Watched);
    scene.hellos.clear();
    scene.pass(10_000);
    scene.set(Role::GossipDead);
    for _ in 0..3 {
        assert_eq!(scene.pass(100), Reachability::Reachable);
        scene.pass(59_900);
        if speaks {
            scene.monitor.unsolicited_seen("b");
        }
    }
    scene
}

#[test]
fn gossip_dead_peer_with_only_arp_replies_goes_down() {
    let mut scene = without_gossip(false);
    assert_eq!(scene.b(), Reachability::Failed);
    assert_eq!(scene.session().status.cause, Cause::CachedArpOnly);
    scene.monitor.unsolicited_seen("b");
    assert_eq!(scene.pass(1), Reachability::Reachable, "it lives");
}

/// Other peers reply to hellos, so `b` would look dead if we forgot its filter.
#[test]
fn known_hello_filter_survives_loss_of_own_link() {
    for is_known in [true, false] {
        let mut scene = Scene::new(Role::Watched);
        scene.hellos.remove("b");
        scene.pass(10_000);
        scene.set(Role::GossipDead);
        assert_eq!(scene.pass(100), Reachability::Reachable);
        scene.monitor.set_targets(Targets::new(), |_| is_known);
        scene.set(Role::GossipDead);
        let expected = if is_known {
            Reachability::Reachable
        } else {
            Reachability::Failed
        };
        assert_eq!(scene.pass(200), expected);
    }
}

#[test]
fn announcements_keep_peer_up_without_gossip_and_hellos() {
    let mut scene = without_gossip(true);
    assert_eq!(scene.pass(60_000), Reachability::Reachable);
    assert!(!scene.monitor.is_cached("b", scene.now));
}

#[test]
fn arp_reply_does_not_revive_dead_peer() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.hellos.clear();
    scene.set(Role::GossipDead);
    assert!(scene.fails_after().is_some());
}

#[test]
fn arp_reply_before_gossip_death_does_not_revive_peer() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.hellos.remove("b");
    assert_eq!(scene.pass(900), Reachability::Reachable);
    scene.set(Role::GossipDead);
    assert!(scene.fails_after().is_some());
}

#[test]
fn arp_reply_does_not_revive_unprobed_dead_peer() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.hellos.remove("b");
    assert!(scene.fails_after().is_some(), "`c` answers hellos");
}

#[test]
fn arp_replies_count_where_hellos_never_passed() {
    let mut unknown = Scene::new(Role::GossipDead);
    unknown.hellos.clear();
    assert_eq!(unknown.fails_after(), None);
    let mut filtered = Scene::new(Role::Watched);
    filtered.hellos.remove("b");
    filtered.pass(2_000);
    filtered.set(Role::GossipDead);
    assert_eq!(filtered.fails_after(), None);
}
