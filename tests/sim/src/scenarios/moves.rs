//! Tests how many IPs move and when, and how they are spread.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use ferrolb_speaker::layer2::election::{Cause, Timing};

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds, picked, within};
use crate::harness::size::Size;
use crate::harness::world::World;
use crate::scenarios::one_owner::{GOSSIP, ONE};

fn stabilization_window() -> Duration {
    Timing::default().stabilization_window
}

fn rebalance_interval() -> Duration {
    Timing::default().rebalance_interval
}

fn begin(seed: u64, ips: usize) -> World {
    begin_with(seed, ips, false)
}

/// Like `begin`, with or without rebalancing.
fn begin_with(seed: u64, ips: usize, rebalance: bool) -> World {
    let stations = 3 + usize::try_from(seed % 8).unwrap_or(0);
    let size = Size {
        rebalance,
        ..Size::of(stations, ips)
    };
    World::settled_as(size, seed)
}

fn spread(world: &World) -> usize {
    let loads = world.loads();
    loads.iter().max().unwrap_or(&0) - loads.iter().min().unwrap_or(&0)
}

fn causes(world: &World, from: Instant, cause: Cause) -> BTreeSet<IpAddr> {
    let taken = world
        .taken_since(from)
        .filter(|takeover| takeover.cause == cause);
    taken.map(|takeover| takeover.ip).collect()
}

#[test]
fn a_node_that_returns_takes_nothing_back() {
    on_seeds(4, |seed| {
        let mut world = begin(seed, 13);
        let victim = picked(&world, seed);
        world.apply(Fault::Off(victim));
        world.run(Duration::from_secs(3));
        let back = world.now;
        world.apply(Fault::Start(victim));
        world.run(stabilization_window() * 2);
        let moved = world.taken_since(back).count();
        ensure(&world, moved == 0, "an IP moved without a cause")
    });
}

#[test]
fn a_dead_node_moves_its_ips_and_no_other_and_takes_back_only_what_evens_the_spread() {
    on_seeds(4, |seed| {
        let mut world = begin_with(seed, 13, true);
        let victim = picked(&world, seed);
        let lost = world.claimed_by(victim);
        let died = world.now;
        world.apply(Fault::Off(victim));
        world.run(Duration::from_secs(3));
        let moved = world.taken_since(died).count();
        let theirs = causes(&world, died, Cause::Failover);
        ensure(
            &world,
            theirs == lost && moved == lost.len(),
            "other IPs moved than the dead node's",
        )?;
        let back = world.now;
        world.apply(Fault::Start(victim));
        world.run(stabilization_window() - Duration::from_secs(1));
        ensure(
            &world,
            world.taken_since(back).count() == 0,
            "an IP moved before the stabilization window was over",
        )?;
        let held = world.loads();
        world.run(Duration::from_secs(4) + rebalance_interval() * 13);
        even_again(&world, back, &held)
    });
}

/// Only the moves since `from` that even the spread, or one more, as two nodes may decide
/// at the same time; each node took one IP per rebalance interval.
fn even_again(world: &World, from: Instant, held: &[usize]) -> Result<(), String> {
    let taken: Vec<_> = world.taken_since(from).collect();
    let right = taken
        .iter()
        .all(|takeover| takeover.cause == Cause::Rebalance);
    ensure(world, right, "an IP moved for another reason")?;
    let least = fewest_moves(held);
    ensure(
        world,
        (least..=least + 1).contains(&taken.len()),
        &format!("{} IPs moved, not {least}", taken.len()),
    )?;
    for station in 0..world.size.stations {
        let times: Vec<Instant> = taken
            .iter()
            .filter(|takeover| takeover.by == station)
            .map(|takeover| takeover.at)
            .collect();
        let paced = times
            .windows(2)
            .all(|two| two[1] - two[0] >= rebalance_interval());
        ensure(
            world,
            paced,
            "a node took two within one rebalance interval",
        )?;
    }
    ensure(world, spread(world) <= 1, "the spread is uneven")
}

/// How many IPs must move until no node holds two more than another.
fn fewest_moves(held: &[usize]) -> usize {
    let mut held = held.to_vec();
    held.sort_unstable_by(|a, b| b.cmp(a));
    let (each, rest) = {
        let all: usize = held.iter().sum();
        (all / held.len(), all % held.len())
    };
    let due = |place: usize| each + usize::from(place < rest);
    let surplus = held
        .iter()
        .enumerate()
        .map(|(place, load)| load.saturating_sub(due(place)));
    surplus.sum()
}

/// A cluster of which some nodes died early, so that the spread is uneven when they
/// return.
fn shaken(seed: u64, ips: usize) -> World {
    let mut world = begin_with(seed, ips, true);
    let dead = usize::try_from(seed).unwrap_or(1) % (world.size.stations - 1);
    (0..dead).for_each(|station| world.apply(Fault::Off(station)));
    world.run(Duration::from_secs(2));
    (0..dead).for_each(|station| world.apply(Fault::Start(station)));
    world.run(stabilization_window() + Duration::from_secs(4));
    world
}

#[test]
fn the_spread_is_within_one_after_the_stabilization_window() {
    on_seeds(4, |seed| {
        let ips = 1 + usize::try_from(seed * 7 % 23).unwrap_or(0);
        let mut world = shaken(seed, ips);
        world.run(rebalance_interval() * 23);
        ensure(&world, spread(&world) <= 1, "the spread is uneven")?;
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have exactly one owner")?;
        within(&world, ONE, ONE * 3)
    });
}

#[test]
fn thirty_nodes_that_start_together_have_one_owner_for_each_ip_and_move_none() {
    on_seeds(1, |seed| {
        let world = World::settled(30, 30, seed);
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have exactly one owner")?;
        ensure(&world, world.taken.len() == 30, "an IP moved")?;
        ensure(&world, spread(&world) <= 2, "the spread is uneven")
    });
}

#[test]
fn a_preferred_node_gets_its_ips_and_gets_them_back_without_a_gap() {
    on_seeds(3, |seed| {
        let mut world = begin(seed, 6);
        let preferred = picked(&world, seed);
        let its: BTreeSet<IpAddr> = world.ips[..3].iter().copied().collect();
        (0..3).for_each(|ip| world.apply(Fault::Prefer(preferred, ip, 5)));
        world.run(stabilization_window() + rebalance_interval() * 4);
        ensure(
            &world,
            world.claimed_by(preferred).is_superset(&its),
            "it does not have them",
        )?;
        world.apply(Fault::Kill(preferred));
        world.run(Duration::from_secs(2));
        ensure(
            &world,
            world.claimed_by(preferred).is_empty(),
            "a dead node has claims",
        )?;
        world.apply(Fault::Start(preferred));
        world.oracle.forget();
        world.run(stabilization_window() + Duration::from_secs(3) + rebalance_interval() * 4);
        ensure(
            &world,
            world.claimed_by(preferred).is_superset(&its),
            "it did not get them back",
        )?;
        within(&world, GOSSIP, Duration::ZERO)
    });
}

#[test]
fn a_leaving_node_hands_over_at_once() {
    on_seeds(6, |seed| {
        let mut world = World::settled(3, 6, seed);
        let leaving = picked(&world, seed);
        world.apply(Fault::Drain(leaving));
        world.run(ONE);
        let gone = world.claimed_by(leaving).is_empty();
        ensure(&world, gone, "it waits for its successors")?;
        ensure(
            &world,
            world.each_has_owners(1),
            "an IP has no owner, or two",
        )
    });
}

/// Whether no station that has taken IPs since the loads were `before` holds two more than
/// another, apart from those that are `gone`.
fn placed_evenly(world: &World, before: &[usize], gone: &RangeInclusive<usize>) -> bool {
    let loads = before.iter().copied().zip(world.loads()).enumerate();
    let loads = loads.filter(|(station, _)| !gone.contains(station));
    let loads: Vec<(usize, usize)> = loads.map(|(_, loads)| loads).collect();
    let least = loads.iter().map(|(_, now)| *now).min().unwrap_or(0);
    let mut takers = loads.iter().filter(|(before, now)| now > before);
    takers.all(|(_, now)| *now <= least + 1)
}

#[test]
fn a_leaving_node_hands_over_evenly_to_those_that_have_fewest() {
    on_seeds(4, |seed| {
        let mut world = begin(seed, 40);
        // Two nodes that have returned are empty.
        (0..2).for_each(|station| world.apply(Fault::Off(station)));
        world.run(Duration::from_secs(2));
        (0..2).for_each(|station| world.apply(Fault::Start(station)));
        world.run(Duration::from_secs(3));
        let (before, last) = (world.loads(), world.size.stations - 1);
        world.apply(Fault::Drain(last));
        world.run(Duration::from_secs(1));
        let even = placed_evenly(&world, &before, &(last..=last));
        ensure(&world, even, "the successors have unequally many")?;
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have exactly one owner")
    });
}

#[test]
fn what_one_dead_node_after_another_leaves_is_spread_evenly_over_the_rest() {
    on_seeds(4, |seed| {
        let mut world = begin(seed, 40);
        for station in 0..world.size.stations - 2 {
            let before = world.loads();
            world.apply(Fault::Off(station));
            world.run(Duration::from_secs(2));
            let even = placed_evenly(&world, &before, &(0..=station));
            ensure(&world, even, "the successors have unequally many")?;
        }
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have exactly one owner")
    });
}

/// Drains and reboots all nodes, one after the other.
fn reboot_all(world: &mut World) {
    for station in 0..world.size.stations {
        world.apply(Fault::Drain(station));
        world.run(Duration::from_secs(1));
        world.apply(Fault::Off(station));
        world.run(Duration::from_secs(1));
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(3));
    }
}

#[test]
fn after_a_rolling_reboot_the_spread_is_even_except_for_the_last_node_which_has_nothing() {
    let sizes = [(3, 8), (3, 1_000), (5, 100), (10, 8), (10, 100)];
    on_seeds(5, |seed| {
        let (stations, ips) = sizes[usize::try_from(seed).unwrap_or(0) % sizes.len()];
        let mut world = World::settled(stations, ips, seed);
        reboot_all(&mut world);
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have exactly one owner")?;
        let mut loads = world.loads();
        let last = loads.pop();
        ensure(&world, last == Some(0), "the last node took IPs back")?;
        let uneven = loads.iter().max().unwrap_or(&0) - loads.iter().min().unwrap_or(&0);
        ensure(&world, uneven <= 1, "the spread of the others is uneven")
    });
}

#[test]
fn rebalancing_gives_the_last_rebooted_node_its_share_and_moves_nothing_else() {
    on_seeds(2, |seed| {
        let mut world = begin_with(seed, 13, true);
        reboot_all(&mut world);
        let (held, from) = (world.loads(), world.now);
        world.run(stabilization_window() + rebalance_interval() * 13);
        even_again(&world, from, &held)?;
        let last = world.size.stations - 1;
        let to_it = world.taken_since(from).all(|takeover| takeover.by == last);
        ensure(&world, to_it, "another node took an IP, too")
    });
}
