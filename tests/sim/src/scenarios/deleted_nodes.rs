//! Tests of Nodes that are deleted or replaced while gossip still knows their speakers.

use crate::harness::fault::Fault::{Gossip, Lan, Off};
use crate::harness::member::node_name;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::silence::Verdict::{Detour, Reset};
use crate::harness::size::Mode;
use crate::harness::world::World;
use crate::scenarios::detours::{at_rest, ensure_none, ms};
use crate::scenarios::outages::{ensure_held, list};

/// The API server lists a Ready Node for each of the first stations, with these identities.
fn list_nodes(world: &mut World, identities: &[u64]) {
    for station in 0..world.size.stations {
        let nodes = identities
            .iter()
            .enumerate()
            .map(|(node, identity)| (node_name(node), Some(*identity)));
        world.tell(station, |agent| agent.nodes_listed(nodes.collect()));
    }
}

/// The third station dies between two lists.
fn without_the_third(before: &[u64], after: &[u64], delay: u64, seed: u64) -> World {
    let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
    list_nodes(&mut world, before);
    world.apply(Off(2));
    world.run(ms(delay));
    list_nodes(&mut world, after);
    world.run(ms(8_000));
    world
}

#[test]
fn only_a_deleted_node_stops_counting_for_the_majority_and_its_pods_still_get_resets() {
    for (before, after, is_deleted) in [(3, 2, true), (3, 3, false), (3, 0, false), (2, 2, false)] {
        on_seeds(2, |seed| {
            let mut world =
                without_the_third(&vec![1; before], &vec![1; after], seed % 2 * 9_000, seed);
            ensure(
                &world,
                world.verdicts.reached(Reset(1), 2, &[0, 1]).is_some(),
                "no reset",
            )?;
            world.apply(Off(1));
            world.run(ms(900));
            let detour = world.verdicts.reached(Detour, 1, &[0]);
            ensure(
                &world,
                detour.is_some() == is_deleted,
                &format!("{before} Nodes, then {after}: {detour:?}"),
            )
        });
    }
}

#[test]
fn after_a_shrink_to_two_nodes_a_returning_owner_gets_no_ip_back() {
    on_seeds(4, |seed| {
        let mut world = without_the_third(&[1, 1, 1], &[1, 1], 2_000, seed);
        let owner = world.owners(world.ips[0])[0];
        for (side, time) in [(1, 15_000), (0, 5_000)] {
            world.apply(Lan(owner, side));
            world.apply(Gossip(owner, side));
            world.run(ms(time));
        }
        ensure(
            &world,
            world.owners(world.ips[0]) == [1 - owner],
            "the IP moved back",
        )
    });
}

#[test]
fn the_pods_of_a_new_node_with_a_dead_nodes_name_are_used() {
    on_seeds(2, |seed| {
        let mut world = without_the_third(&[1, 1, 1], &[1, 1, 2], 9_000, seed);
        list(&mut world, 2, 2, true);
        ensure_held(
            &world,
            2,
            &[Reset(1)],
            "only the former pods are lost, and the new node may use their addresses",
        )?;
        ensure_none(&world, Reset(2), "a new pod")
    });
}
