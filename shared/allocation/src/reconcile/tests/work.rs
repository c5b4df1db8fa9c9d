//! Tests what one change costs, with few and with many Services.

use std::sync::Arc;

use super::server::{World, report};
use crate::tests::key;

const LAN: &str = "[{name: lan, addresses: [10.0.0.0/16]}]";

/// What one change causes until everything is at rest again.
#[derive(Debug, PartialEq, Eq)]
struct Work {
    decisions: u64,
    writes: usize,
    events: usize,
}

fn work(world: &mut World, change: impl FnOnce(&mut World)) -> Work {
    let count = |world: &World| Work {
        decisions: world.controller.gauges(None).decisions,
        writes: world.written,
        events: world.notified.len(),
    };
    let before = count(world);
    change(world);
    world.rest();
    let after = count(world);
    Work {
        decisions: after.decisions - before.decisions,
        writes: after.writes - before.writes,
        events: after.events - before.events,
    }
}

#[test]
fn the_work_for_one_service_does_not_grow_with_the_number_of_services() {
    let works = [100, 1_000, 10_000].map(|services| {
        let mut world = World::new(LAN);
        world.install_speakers();
        for number in 0..services {
            world.create(&format!("s{number}"));
        }
        world.rest();
        let ip = world.status("s8").concat();
        [
            work(&mut world, |world| world.create("new")),
            work(&mut world, |world| {
                world.announce(report("n1", "s8", &[(ip.as_str(), 1)]));
            }),
            work(&mut world, |world| world.delete("s9")),
            work(&mut world, |world| world.set_ready("n1", false)),
        ]
    });
    assert!(works[0].iter().all(|work| work.decisions > 0), "{works:?}");
    assert!(works.iter().all(|work| *work == works[0]), "{works:?}");
}

#[test]
fn the_name_of_a_service_is_in_memory_once_however_often_the_service_changes() {
    let mut world = World::new(LAN);
    world.create("a");
    world.rest();
    // The watch reads it anew from each version.
    world.change("a", |view| view.key = key("a"));
    world.rest();
    let services = &world.controller.services;
    let mut names = services.keys().zip(services.iter());
    assert!(names.all(|(known, entry)| Arc::ptr_eq(&known.name, &entry.view.key.name)));
    assert_eq!(services.keys().count(), 1);
}
