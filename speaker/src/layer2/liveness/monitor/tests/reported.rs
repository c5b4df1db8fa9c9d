//! Tests of a node that watches no owner and receives a failure report.

use super::*;

/// A node that last probed both peers half a second ago, and now receives a report that `b` has
/// failed.
fn told() -> Scene {
    let mut scene = Scene::new(Role::Witness);
    scene.pass(2_500);
    scene.set(Role::Reported);
    scene
}

#[test]
fn non_watcher_confirms_failure_report_at_once() {
    let mut scene = told();
    scene.silence(&["b"]);
    let time = scene.fails_after().unwrap();
    assert!((30..=40).contains(&time), "{time} ms");
}

#[test]
fn failure_report_is_not_confirmed_during_own_outage() {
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
