//! The record decides whether an address stays, and controllers of format 2 can read and write beside it.

use ferrolb_api::tenure::Tenure::{Established, Inherited, Tentative};

use super::server::{World, report};
use super::status::garble_messages;
use crate::service::ServiceView;
use crate::tests::{ip, key};

const FIRST: &str = "10.0.0.1";

fn world(shape: impl FnOnce(&mut ServiceView)) -> World {
    let mut world = World::new("[{name: lan, addresses: [10.0.0.1-10.0.0.2]}]");
    world.install_speakers();
    world.create_as("web", shape);
    world.rest();
    world
}

fn announced() -> World {
    let mut world = world(|_| {});
    world.announce(report("n1", "web", &[(FIRST, 1)]));
    world.rest();
    world
}

/// Changes the status between two leaders. The second leader finds another host at the address.
fn after_conflict(mut world: World, change: impl FnOnce(&mut ServiceView)) -> ServiceView {
    let mut conflict = report("n1", "web", &[]);
    conflict.conflicts = [(ip(FIRST), "02:00:00:00:00:99".parse().unwrap())].into();
    world.reported.insert(conflict.name.to_string(), conflict);
    world.change("web", change);
    world.restart();
    world.rest();
    world.services[&key("web")].clone()
}

/// After a rollback, a controller of format 2 has only the messages.
#[test]
fn the_record_alone_and_the_messages_alone_give_the_same_tenure() {
    let changes: [fn(&mut ServiceView); 2] = [garble_messages, |view| view.tenures.clear()];
    for change in changes {
        let inherited = world(|view| {
            view.status = vec![ip(FIRST)];
            view.status_writer = Some("controller".to_owned());
        });
        let mut lapsed = announced();
        lapsed.remove_report("n1-web");
        lapsed.pass(600);
        lapsed.rest();
        for (world, address, tenure) in [
            (world(|_| {}), "10.0.0.2", Tentative),
            (announced(), FIRST, Established),
            (lapsed, FIRST, Established),
            (inherited, FIRST, Inherited),
        ] {
            let view = after_conflict(world, change);
            assert_eq!(view.status, [ip(address)]);
            assert_eq!(view.tenures, [(ip(address), tenure)]);
        }
    }
}

#[test]
fn a_message_cannot_establish_a_recorded_address() {
    let view = after_conflict(world(|_| {}), |view| {
        view.allocated.as_mut().unwrap().message = format!("Assigned; but {FIRST} is mine");
    });
    assert_eq!(view.status, [ip("10.0.0.2")]);
}

#[test]
fn a_record_that_a_rollback_has_outdated_is_corrected() {
    for outdated in [(ip(FIRST), Tentative), (ip("10.0.0.2"), Established)] {
        let view = after_conflict(announced(), |view| view.tenures = vec![outdated]);
        assert_eq!(view.tenures, [(ip(FIRST), Established)]);
    }
}

#[test]
fn an_announcement_outlives_its_report_only_while_some_speaker_runs() {
    for (speakers, status) in [(1, "True"), (0, "False")] {
        let mut world = announced();
        world.remove_report("n1-web");
        world.controller.speakers_changed(speakers);
        world.pass(10);
        world.rest();
        assert_eq!(world.announced("web").unwrap().0, status);
    }
}
