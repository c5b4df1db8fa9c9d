//! Tests of nodes whose conditions say that they may be unable to forward traffic.

use std::time::Duration;

use ferrolb_eligibility::{NodeView, Trouble};
use ferrolb_speaker::layer2::policy::Policy;

use super::{node, place_outside, sharing, show};
use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::world::World;

fn set_trouble(world: &mut World, policy: &mut Policy, station: usize, trouble: Option<Trouble>) {
    policy.eligibility.apply_node(NodeView {
        trouble,
        ..node(station)
    });
    show(world, policy);
}

#[test]
fn a_node_in_trouble_keeps_its_ip_for_a_minute() {
    for (trouble, moves) in [
        (Trouble::NetworkUnavailable, true),
        (Trouble::NotReady, true),
        (Trouble::KubeletSilent, false),
    ] {
        on_seeds(1, |seed| {
            let mut world = World::settled(3, 1, seed);
            let ip = world.ips[0];
            let (owner, mut policy) = (world.owners(ip)[0], sharing(ip, ["web"]));
            place_outside(&mut policy, "web");
            set_trouble(&mut world, &mut policy, owner, Some(trouble));
            for (seconds, has_moved) in [(55, false), (5, moves)] {
                world.run(Duration::from_secs(seconds));
                show(&mut world, &mut policy);
                world.run(Duration::from_secs(1));
                let is_right =
                    world.each_has_owners(1) && (world.owners(ip) != [owner]) == has_moved;
                ensure(
                    &world,
                    is_right,
                    &format!("{trouble:?}, moved: {}", !has_moved),
                )?;
            }
            Ok(())
        });
    }
}

#[test]
fn a_node_in_trouble_is_the_last_successor() {
    for step in [1, 2] {
        on_seeds(2, |seed| {
            let mut world = World::settled(3, 1, seed);
            let ip = world.ips[0];
            let (owner, mut policy) = (world.owners(ip)[0], sharing(ip, ["web"]));
            let (troubled, fit) = ((owner + step) % 3, (owner + 2 * step) % 3);
            place_outside(&mut policy, "web");
            set_trouble(&mut world, &mut policy, troubled, Some(Trouble::NotReady));
            for (failed, successor) in [(owner, fit), (fit, troubled)] {
                world.apply(Fault::Off(failed));
                world.run(Duration::from_secs(3));
                ensure(&world, world.owners(ip) == [successor], "wrong successor")?;
            }
            Ok(())
        });
    }
}
