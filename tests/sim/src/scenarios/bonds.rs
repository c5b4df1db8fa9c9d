//! A raised detect time. A bond that changes cables drops all frames for a while, and keeps its carrier.

use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::size::Size;
use crate::harness::world::World;

/// Runs `check` for each detect time and cluster size, with station 0 alone or all stations bonded.
fn on_clusters(check: impl Fn(&mut World, Duration) -> Result<(), String>) {
    for time in [300, 1_000, 5_000].map(Duration::from_millis) {
        for (stations, bonded) in [(2, 1), (2, 2), (3, 1), (3, 3), (6, 1), (6, 6)] {
            on_seeds(2, |seed| {
                let size = Size {
                    bonded: (bonded, time),
                    ..Size::of(stations, 12)
                };
                let result = check(&mut World::settled_as(size, seed), time);
                result.map_err(|error| format!("{size:?}: {error}"))
            });
        }
    }
}

#[test]
fn outage_shorter_than_the_detect_time_moves_no_ip() {
    on_clusters(|world, time| {
        let start = world.now;
        // Gossip uses another network, then the same one.
        for gossip in [0, 1] {
            world.apply(Fault::Lan(0, 1));
            world.apply(Fault::Gossip(0, gossip));
            world.run(time * 9 / 10 - Duration::from_millis(30));
            world.apply(Fault::Lan(0, 0));
            world.apply(Fault::Gossip(0, 0));
            world.run(Duration::from_secs(3));
        }
        ensure(world, world.taken_since(start).count() == 0, "an IP moved")
    });
}

#[test]
fn dead_node_is_replaced_soon_after_its_detect_time() {
    on_clusters(|world, time| {
        let (start, lost) = (world.now, world.claimed_by(0).len());
        world.apply(Fault::Off(0));
        world.run(time + Duration::from_millis(500));
        let moved = world.taken_since(start).count();
        ensure(world, lost > 0 && moved == lost, "its IPs have not moved")
    });
}
