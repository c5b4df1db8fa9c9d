//! Claims about tables that answer in the name of dead members.

use super::*;

/// What becomes of `b` in three minutes for which gossip does not hear it, if it answers requests,
/// and speaks first once a minute or never.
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
fn a_dead_member_that_only_answers_requests_has_failed_after_a_while() {
    let mut scene = without_gossip(false);
    assert_eq!(scene.b(), Reachability::Failed);
    assert_eq!(scene.session().status.cause, Cause::CachedArpOnly);
    scene.monitor.unsolicited_seen("b");
    assert_eq!(scene.pass(1), Reachability::Reachable, "it lives");
}

/// Other members do answer hellos, so that this one would look dead.
#[test]
fn that_hellos_do_not_come_through_from_a_member_is_remembered_while_this_node_has_no_link() {
    for is_known in [true, false] {
        let mut scene = Scene::new(Role::Watched);
        scene.hellos.remove("b");
        scene.pass(10_000);
        scene.set(Role::GossipDead);
        assert_eq!(scene.pass(100), Reachability::Reachable);
        scene.monitor.set_targets(Targets::new(), |_| is_known);
        scene.set(Role::GossipDead);
        let expected = match is_known {
            true => Reachability::Reachable,
            false => Reachability::Failed,
        };
        assert_eq!(scene.pass(200), expected);
    }
}

#[test]
fn a_member_that_announces_its_ips_has_not_failed_although_gossip_and_hellos_are_dropped() {
    let mut scene = without_gossip(true);
    assert_eq!(scene.pass(60_000), Reachability::Reachable);
    assert!(!scene.monitor.is_cached("b", scene.now));
}

#[test]
fn whoever_answers_requests_in_the_name_of_a_dead_member_does_not_save_it() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.hellos.clear();
    scene.set(Role::GossipDead);
    assert!(scene.fails_after().is_some());
}

#[test]
fn whoever_answers_in_the_name_of_a_member_before_gossip_notices_its_death_does_not_save_it() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.hellos.remove("b");
    assert_eq!(scene.pass(900), Reachability::Reachable);
    scene.set(Role::GossipDead);
    assert!(scene.fails_after().is_some());
}

#[test]
fn whoever_answers_in_the_name_of_a_dead_member_that_was_never_asked_does_not_save_it() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.hellos.remove("b");
    assert!(scene.fails_after().is_some(), "`c` answers hellos");
}

#[test]
fn where_hellos_never_came_through_a_dead_member_that_answers_requests_has_not_failed() {
    let mut unknown = Scene::new(Role::GossipDead);
    unknown.hellos.clear();
    assert_eq!(unknown.fails_after(), None);
    let mut filtered = Scene::new(Role::Watched);
    filtered.hellos.remove("b");
    filtered.pass(2_000);
    filtered.set(Role::GossipDead);
    assert_eq!(filtered.fails_after(), None);
}
