//! Tests of when a detour starts and ends, and of what a false alarm costs.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::net::RARE;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::scene::{GRACE, MUTE_AFTER, NODE_SILENCE};
use crate::harness::silence::Verdict;
use crate::harness::size::{Mode, Size};
use crate::harness::world::World;
use crate::scenarios::one_owner::ONE;

pub(crate) const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// A cluster at rest in which one node owns the only IP.
pub(crate) fn at_rest(stations: usize, mode: Mode, loss: f64, seed: u64) -> World {
    let size = Size {
        mode: Some(mode),
        loss,
        ..Size::of(stations, 1)
    };
    let mut world = World::settled_as(size, seed);
    world.run(ms(2_000 + seed * 7));
    world
}

pub(crate) fn ensure_none(world: &World, verdict: Verdict, case: &str) -> Result<(), String> {
    let found = world.verdicts.of(verdict).next();
    ensure(world, found.is_none(), &format!("{case}: {found:?}"))
}

/// Each station dies in turn. All others that forward must reach the verdict within these times.
fn dead_node_gets(verdict: Verdict, stations: usize, mode: Mode, limits: RangeInclusive<Duration>) {
    let count = u64::try_from(stations).unwrap_or(0);
    on_seeds(count * 3, |seed| {
        let mut world = at_rest(stations, mode, 0.0, seed);
        let dead = picked(&world, seed);
        let others = (0..stations).filter(|other| *other != dead && mode.forwards(*other));
        let others = Vec::from_iter(others);
        let died = world.now;
        world.apply(Fault::Off(dead));
        world.run(ms(3_000));
        let times = world.verdicts.reached(verdict, dead, &others);
        let times = times.map(|(first, last)| [first - died, last - died]);
        let case = format!("{verdict:?} after {times:?}: {stations} nodes, {mode:?}");
        println!("{case}");
        let is_in_time = times.is_some_and(|times| times.iter().all(|time| limits.contains(time)));
        ensure(&world, is_in_time, &case)
    });
}

#[test]
fn the_detour_around_any_dead_node_starts_about_when_its_ips_move() {
    for mode in [Mode::Forwarding, Mode::Mixed] {
        dead_node_gets(Verdict::Detour, 3, mode, MUTE_AFTER..=ms(200));
        dead_node_gets(Verdict::Detour, 10, mode, MUTE_AFTER..=ms(300));
    }
    // Without a witness, only gossip proves a failure.
    dead_node_gets(Verdict::Detour, 2, Mode::Forwarding, MUTE_AFTER..=ms(350));
}

#[test]
fn a_substitute_waits_for_the_whole_silence_time_but_not_for_gossip() {
    for stations in [3, 10] {
        dead_node_gets(
            Verdict::Substitute,
            stations,
            Mode::Forwarding,
            NODE_SILENCE..=ms(550),
        );
    }
}

#[test]
fn the_detour_ends_with_a_pause_and_a_node_that_is_back_within_the_grace_time_was_never_marked() {
    let pauses = [60, 200, 240, 400, 1_000, 3_000, 4_900, 7_000].map(ms);
    for (pause, mode) in pauses
        .into_iter()
        .flat_map(|pause| Mode::ALL.map(|mode| (pause, mode)))
    {
        on_seeds(6, |seed| {
            let stations = if seed <= 3 { 3 } else { 7 };
            let mut world = at_rest(stations, mode, 0.0, seed);
            let paused = picked(&world, seed);
            world.apply(Fault::Freeze(paused, Freeze::Machine));
            world.run(pause);
            let back = world.now;
            world.apply(Fault::Freeze(paused, Freeze::No));
            world.run(ms(3_000));

            let case = format!("a pause of {pause:?}, {mode:?}");
            for verdict in [
                Verdict::Detour,
                Verdict::Substitute,
                Verdict::Reset(1),
                Verdict::Report,
            ] {
                for span in world.verdicts.of(verdict) {
                    let has_ended = span.end.is_some_and(|end| end <= back + ms(300));
                    let holds = span.about == paused && has_ended;
                    ensure(&world, holds, &format!("{case}, until {back:?}: {span:?}"))?;
                }
            }
            // The marks wait for the grace time only if all nodes have a detour.
            let unmarked = if mode == Mode::Forwarding {
                GRACE
            } else {
                ms(400)
            };
            let limits = [
                (Verdict::Detour, MUTE_AFTER),
                (Verdict::Substitute, NODE_SILENCE),
                (Verdict::Reset(1), GRACE),
                (Verdict::Mark, unmarked),
            ];
            for (verdict, _) in limits.into_iter().filter(|(_, limit)| pause <= *limit) {
                ensure_none(&world, verdict, &case)?;
            }
            let is_marked = world.verdicts.of(Verdict::Mark).next().is_some();
            ensure(
                &world,
                is_marked || pause <= GRACE,
                &format!("{case}: no mark"),
            )
        });
    }
}

/// Where firewalls drop the speakers' TCP port, only ARP shows that the kernel lives. The first verdict then rests on one
/// request, so a rare delay can cause a detour until the reply arrives.
#[test]
fn a_speaker_that_hangs_or_exits_on_a_live_node_causes_no_detour() {
    let hang = |station| Fault::Freeze(station, Freeze::Process);
    for (stations, is_filtered) in [(3, false), (3, true), (10, false), (10, true)] {
        for fault in [hang, Fault::Kill, Fault::Stop] {
            on_seeds(3, |seed| {
                let mut world = at_rest(stations, Mode::Forwarding, 0.0, seed);
                let fault = fault(world.owners(world.ips[0])[0]);
                let from = world.now;
                world.apply(Fault::PortsFiltered(is_filtered));
                world.apply(fault);
                // A speaker is late for five seconds, if its port accepts connections.
                world.run(if is_filtered { ONE } else { ms(5_500) });
                let case = format!("{fault:?}: {stations} nodes, TCP filtered: {is_filtered}");
                let has_moved = world.taken_since(from).next().is_some();
                let may_stay = !matches!(fault, Fault::Freeze(..));
                ensure(
                    &world,
                    has_moved || may_stay,
                    &format!("{case}: no failover"),
                )?;
                world.run(ms(8_000));
                let found = world.verdicts.of(Verdict::Detour).find(|span| {
                    !is_filtered || span.end.is_none_or(|end| end > span.start + RARE)
                });
                ensure(&world, found.is_none(), &format!("{case}: {found:?}"))
            });
        }
    }
}

#[test]
fn a_minute_of_lost_frames_causes_no_takeover_no_detour_and_no_report() {
    for (stations, loss) in [(2, 0.02), (3, 0.02), (3, 0.1), (10, 0.02), (10, 0.1)] {
        on_seeds(3, |seed| {
            let mut world = at_rest(stations, Mode::Forwarding, loss, seed);
            let from = world.now;
            world.run(Duration::from_secs(60));
            let case = format!("{stations} nodes, a loss of {loss}");
            let has_moved = world.taken_since(from).next().is_some();
            ensure(&world, !has_moved, &format!("{case}: an IP moved"))?;
            ensure_none(&world, Verdict::Detour, &case)?;
            ensure_none(&world, Verdict::Report, &case)
        });
    }
}
