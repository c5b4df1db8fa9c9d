//! Tests of filters that let ARP pass: they take gossip and plain hellos away at about the same time,
//! or gossip in one direction.

use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds, picked, within};
use crate::harness::size::Size;
use crate::harness::world::World;
use crate::scenarios::one_owner::ONE;

/// The two filters, for all stations or for one.
fn filters(world: &World, for_all: bool, seed: u64) -> [Fault; 2] {
    let one = picked(world, seed);
    if for_all {
        [Fault::GossipLost(true), Fault::HellosLost(true)]
    } else {
        [Fault::Gossip(one, 1), Fault::Hellos(one, false)]
    }
}

#[test]
fn losing_gossip_and_plain_hellos_in_any_order_makes_no_second_owner_and_moves_nothing() {
    for (first, gap) in [(0, 0), (0, 150), (0, 3000), (1, 150), (1, 3000)] {
        on_seeds(6, |seed| {
            let stations = [2, 3, 7][usize::try_from(seed % 3).unwrap_or(0)];
            let mut world = World::settled(stations, 8, seed);
            let (from, filters) = (world.now, filters(&world, seed % 2 == 0, seed));
            world.apply(filters[first]);
            world.run(Duration::from_millis(gap));
            world.apply(filters[1 - first]);
            world.run(Duration::from_secs(10));
            ensure(&world, world.taken_since(from).count() == 0, "an IP moved")?;
            within(&world, Duration::ZERO, Duration::ZERO)
        });
    }
}

#[test]
fn behind_both_filters_a_dead_owner_is_replaced_by_one_node_also_where_frames_are_lost() {
    on_seeds(8, |seed| {
        let size = Size {
            loss: 0.01,
            ..Size::of(3, 8)
        };
        let mut world = World::settled_as(size, seed);
        for filter in filters(&world, true, seed) {
            world.apply(filter);
        }
        world.run(Duration::from_secs(40));
        world.apply(Fault::Off(picked(&world, seed)));
        world.run(Duration::from_secs(6));
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")?;
        let is_short = world.oracle.two.length <= ONE * 3;
        ensure(&world, is_short, "two stations answered for too long")
    });
}

/// Each side has taken all IPs, and believes the other one dead.
#[test]
fn a_cut_of_the_lan_that_heals_for_arp_alone_leaves_one_owner() {
    on_seeds(8, |seed| {
        let mut world = World::settled(3, 8, seed);
        let lost = picked(&world, seed);
        world.run(Duration::from_secs(3));
        for filter in filters(&world, false, seed) {
            world.apply(filter);
        }
        world.apply(Fault::Lan(lost, 1));
        world.run(Duration::from_secs(20));
        let twice = world.each_has_owners(2);
        ensure(&world, twice, "a part of the LAN lacks an owner")?;
        world.apply(Fault::Lan(lost, 0));
        // A member that is gone gets ARP every ten seconds.
        world.run(Duration::from_secs(15));
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")
    });
}

/// The others hear it and each other, but its claims do not reach them.
#[test]
fn beside_a_node_that_hears_no_gossip_or_is_not_heard_a_dead_owner_is_replaced_by_one() {
    for filter in [Fault::GossipRx, Fault::GossipTx] {
        for before in [0, 300, 3000].map(Duration::from_millis) {
            on_seeds(4, |seed| {
                let mut world = World::settled(4, 24, seed);
                let dead = picked(&world, seed);
                world.apply(filter((dead + 1) % 4, false));
                world.run(before);
                world.apply(Fault::Off(dead));
                world.run(Duration::from_secs(3));
                let once = world.each_has_owners(1);
                ensure(&world, once, "an IP does not have one owner")
            });
        }
    }
}
