//! Tests of a cluster of two nodes.

use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{Limits, check, ensure, on_seeds};
use crate::harness::size::Size;
use crate::harness::world::World;
use crate::scenarios::one_owner::{GOSSIP, ONE};

fn pair(seed: u64) -> World {
    let mut world = World::new(Size::of(2, 5), seed);
    world.settle();
    world
}

#[test]
fn the_survivor_of_two_takes_and_keeps_all_ips() {
    on_seeds(8, |seed| {
        let mut world = pair(seed);
        world.apply(Fault::Off(usize::from(seed.is_multiple_of(2))));
        world.run(ONE);
        ensure(
            &world,
            world.loads().contains(&5),
            "the survivor does not own all IPs",
        )?;
        world.run(Duration::from_secs(20));
        ensure(
            &world,
            world.loads().contains(&5),
            "the survivor withdrew an IP",
        )?;
        check(
            &world,
            &[],
            Limits {
                two: Duration::ZERO,
                none: ONE,
            },
        )
    });
}

/// The other one has heard nobody on the LAN for a while.
#[test]
fn a_node_of_two_that_is_rebooted_takes_nothing_back() {
    on_seeds(12, |seed| {
        let mut world = pair(seed);
        let rebooted = usize::from(seed.is_multiple_of(2));
        world.apply(Fault::Off(rebooted));
        world.run(Duration::from_secs(3));
        let back = world.now;
        world.apply(Fault::Start(rebooted));
        world.run(Duration::from_secs(5));
        ensure(&world, world.taken_since(back).count() == 0, "an IP moved")
    });
}

#[test]
fn the_frozen_node_of_two_yields_when_it_thaws() {
    on_seeds(24, |seed| {
        let mut world = pair(seed);
        let frozen = usize::from(seed.is_multiple_of(2));
        let freeze = if seed.is_multiple_of(3) {
            Freeze::Machine
        } else {
            Freeze::Process
        };
        let pause = XorShiftRng::seed_from_u64(seed).random_range(20..4000);
        world.apply(Fault::Freeze(frozen, freeze));
        world.run(Duration::from_millis(pause));
        world.apply(Fault::Freeze(frozen, Freeze::No));
        world.run(Duration::from_secs(3));
        let once = world.ips.iter().all(|ip| world.owners(*ip).len() == 1);
        ensure(&world, once, "an IP does not have exactly one owner")?;
        // Its probes may end at the same moment as its successor's.
        check(
            &world,
            &[],
            Limits {
                two: GOSSIP,
                none: ONE,
            },
        )
    });
}

/// Its gossip still arrives, and no third node shows that the other one's link works.
#[test]
fn of_the_last_two_nodes_one_takes_over_when_the_other_receives_nothing() {
    for stations in [2, 3] {
        on_seeds(4, |seed| {
            let mut world = World::settled(stations, 6, seed);
            (2..stations).for_each(|third| world.apply(Fault::Off(third)));
            world.run(ONE);
            let mut set = |works| {
                world.apply(Fault::Rx(0, works));
                world.apply(Fault::GossipTx(1, works));
                world.run(Duration::from_secs(2));
                let done = if works {
                    world.ips.iter().all(|ip| world.owners(*ip).len() == 1)
                } else {
                    world.claimed_by(1).len() == 6
                };
                ensure(&world, done, "an IP has not one owner that clients reach")
            };
            set(false).and_then(|()| set(true))
        });
    }
}
