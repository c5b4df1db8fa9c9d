//! Claims about a node that watches no owner, and is told that one has failed.

use super::*;

/// Asks both members once a second, the last time half a second ago, and hears now that `b` has
/// failed.
fn told() -> Scene {
    let mut scene = Scene::new(Role::Witness);
    scene.pass(2_500);
    scene.set(Role::Reported);
    scene
}

#[test]
fn a_node_that_watches_no_owner_confirms_at_once_that_one_has_failed() {
    let mut scene = told();
    scene.silence(&["b"]);
    let time = scene.fails_after().unwrap();
    assert!((30..=40).contains(&time), "{time} ms");
}

#[test]
fn it_does_not_while_its_own_port_is_dead_nor_with_the_first_answer_after_that() {
    let mut scene = told();
    scene.silence(&["b", "c"]);
    assert_ne!(scene.pass(300), Reachability::Failed);
    scene.hellos.insert("c".to_owned());
    for _ in 0..60 {
        assert_ne!(scene.pass(1), Reachability::Failed);
    }
    scene.hellos.insert("b".to_owned());
    assert_eq!(scene.pass(100), Reachability::Reachable);
}
