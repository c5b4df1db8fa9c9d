//! Tests of whole outages: from a node's death to its return.

use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::scene::GRACE;
use crate::harness::silence::Verdict::{self, Detour, Reset, Substitute};
use crate::harness::site::Listed;
use crate::harness::size::Mode;
use crate::harness::world::World;
use crate::scenarios::detours::{at_rest, ensure_none, ms};

pub(super) const ALL: [Verdict; 3] = [Detour, Substitute, Reset(1)];
/// A node that has started its speaker can give its former pods' addresses to other pods.
pub(super) const BOOTED: [Verdict; 2] = [Detour, Reset(1)];

/// Each other station has held these verdicts without a break, and holds no other of [`ALL`].
pub(super) fn ensure_held(
    world: &World,
    about: usize,
    held: &[Verdict],
    when: &str,
) -> Result<(), String> {
    let others = Vec::from_iter((0..world.size.stations).filter(|other| *other != about));
    // Only a running speaker can end its verdicts about its own node.
    let own_must_end = held.is_empty() && world.hosts[about].process.is_some();
    ALL.into_iter().try_for_each(|verdict| {
        let spans = Vec::from_iter(
            world
                .verdicts
                .of(verdict)
                .filter(|span| own_must_end || (span.by, span.about) != (about, about)),
        );
        let holds = if held.contains(&verdict) {
            world.verdicts.reached(verdict, about, &others).is_some()
        } else {
            spans.iter().all(|span| span.end.is_some())
        };
        ensure(world, holds, &format!("{when}: {verdict:?} in {spans:?}"))
    })
}

pub(super) fn list(world: &mut World, station: usize, host: u8, is_ready: bool) {
    world
        .verdicts
        .site
        .list(station, Some(Listed { host, is_ready }));
    world.run(ms(600));
}

#[test]
fn a_booting_node_is_avoided_until_its_pods_are_listed_anew() {
    on_seeds(6, |seed| {
        let mut world = at_rest(if seed <= 4 { 3 } else { 2 }, Mode::Forwarding, 0.0, seed);
        let node = picked(&world, seed);
        for (fault, time, held) in [
            (Fault::Off(node), 20_000, &ALL[..]),
            (Fault::Boot(node), 12_000, &ALL),
            (Fault::Start(node), 3_000, &BOOTED),
        ] {
            world.apply(fault);
            world.run(ms(time));
            ensure_held(&world, node, held, &format!("{fault:?}"))?;
        }
        list(&mut world, node, 1, false);
        if seed % 2 == 0 {
            list(&mut world, node, 1, true);
            return ensure_held(&world, node, &[], "pods with the former addresses");
        }
        list(&mut world, node, 2, true);
        world.run(ms(60_000));
        ensure_held(&world, node, &[Reset(1)], "pods with new addresses")?;
        ensure_none(&world, Reset(2), "pods with new addresses")
    });
}

#[test]
fn resets_last_through_an_absence_of_an_hour_and_end_if_the_node_was_only_paused() {
    on_seeds(1, |seed| {
        let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
        let node = picked(&world, seed);
        world.apply(Fault::Freeze(node, Freeze::Machine));
        world.run(GRACE + ms(500));
        ensure_held(&world, node, &ALL, "after the grace time")?;
        world.verdicts.site.list(node, None);
        world.run(Duration::from_secs(3_600));
        ensure_held(&world, node, &[Reset(1)], "after an hour")?;
        world.apply(Fault::Freeze(node, Freeze::No));
        world.run(ms(1_000));
        ensure_held(&world, node, &[], "after the return")
    });
}

#[test]
fn a_node_that_was_cut_off_resets_no_connection() {
    on_seeds(6, |seed| {
        let mut world = at_rest(3, Mode::Forwarding, 0.02, seed);
        let node = picked(&world, seed);
        for (side, held) in [(1, &ALL[..]), (0, &[])] {
            world.apply(Fault::Lan(node, side));
            world.apply(Fault::Gossip(node, side));
            world.run(GRACE * 2);
            ensure_held(&world, node, held, &format!("on side {side}"))?;
        }
        let wrong = world.verdicts.of(Reset(1)).find(|span| span.about != node);
        ensure(&world, wrong.is_none(), &format!("{wrong:?}"))
    });
}

#[test]
fn the_last_of_three_nodes_takes_a_detour_if_one_of_the_others_was_shut_down() {
    for leave in [Fault::Drain, Fault::Stop] {
        on_seeds(3, |seed| {
            let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
            let [left, dead, last] = [0, 1, 2].map(|offset| picked(&world, seed + offset));
            world.play(&[
                (ms(0), leave(left)),
                (ms(3_000), Fault::Off(left)),
                (ms(73_000), Fault::Off(dead)),
            ]);
            world.run(ms(900));
            let detour = world.verdicts.reached(Detour, dead, &[last]);
            ensure(
                &world,
                detour.is_some(),
                &format!("no detour after {:?}", leave(left)),
            )
        });
    }
}
