//! A speaker or a machine that stands still for some seconds, with the default detect time.

use std::time::Duration;

use ferrolb_api::views::DetectReason;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::size::{Mode, Size};
use crate::harness::world::World;

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// Runs the test for clusters of several sizes; in the largest, most nodes only hear a watcher's report.
fn in_clusters(modes: &[Mode], test: impl Fn(&mut World, usize) -> Result<(), String>) {
    for (mode, stations) in modes
        .iter()
        .flat_map(|mode| [2, 3, 7].map(|stations| (*mode, stations)))
    {
        on_seeds(3, |seed| {
            let size = Size {
                mode: Some(mode),
                detect_reason: DetectReason::Default,
                ..Size::of(stations, 3 * stations)
            };
            let mut world = World::settled_as(size, seed);
            world.run(ms(2_000));
            let station = picked(&world, seed);
            test(&mut world, station)
        });
    }
}

fn stays(world: &mut World, station: usize, freeze: Freeze) -> Result<(), String> {
    [300, 2_000, 4_000].into_iter().try_for_each(|time| {
        let from = world.now;
        world.apply(Fault::Freeze(station, freeze));
        world.run(ms(time));
        let is_answered = freeze == Freeze::Machine || world.is_helped(station);
        world.apply(Fault::Freeze(station, Freeze::No));
        world.run(ms(3_000));
        let has_stayed = world.taken_since(from).next().is_none();
        ensure(
            world,
            has_stayed && is_answered,
            &format!("{freeze:?} for {time} ms: stayed {has_stayed}, answered {is_answered}"),
        )
    })
}

/// The first takeover after the fault comes within this range.
fn moves(world: &mut World, fault: Fault, [earliest, latest]: [u64; 2]) -> Result<(), String> {
    let from = world.now;
    world.apply(fault);
    world.run(ms(earliest));
    ensure(
        world,
        world.taken_since(from).next().is_none(),
        "an IP moved too early",
    )?;
    world.run(ms(latest - earliest));
    ensure(
        world,
        world.taken_since(from).next().is_some(),
        "no IP has moved",
    )
}

#[test]
fn a_late_speaker_keeps_its_ips_and_a_helper_answers() {
    in_clusters(&Mode::ALL, |world, station| {
        stays(world, station, Freeze::Process)
    });
}

#[test]
fn a_paused_machine_keeps_its_ips_where_a_move_would_break_connections() {
    in_clusters(&[Mode::Plain, Mode::Mixed], |world, station| {
        stays(world, station, Freeze::Machine)
    });
}

#[test]
fn a_speaker_that_hangs_loses_its_ips_after_five_seconds() {
    in_clusters(&Mode::ALL, |world, station| {
        moves(
            world,
            Fault::Freeze(station, Freeze::Process),
            [4_900, 5_300],
        )
    });
}

#[test]
fn a_death_is_quick_with_forwarding_also_while_the_speaker_is_late() {
    in_clusters(&[Mode::Forwarding], |world, station| {
        moves(world, Fault::Off(station), [60, 450])
    });
    in_clusters(&[Mode::Forwarding], |world, station| {
        world.apply(Fault::Freeze(station, Freeze::Process));
        world.run(ms(2_000));
        moves(world, Fault::Off(station), [60, 300])
    });
}

#[test]
fn without_forwarding_a_death_takes_five_seconds_and_a_drain_none() {
    in_clusters(&[Mode::Plain], |world, station| {
        moves(world, Fault::Off(station), [4_900, 5_200])
    });
    in_clusters(&[Mode::Plain], |world, station| {
        moves(world, Fault::Drain(station), [0, 50])
    });
}

impl World {
    /// Whether some other speaker answers for each IP of a station.
    fn is_helped(&self, station: usize) -> bool {
        let table = |station: usize| {
            self.hosts[station]
                .process
                .as_ref()
                .map(|process| &process.speaker.table)
        };
        let mut owned = table(station)
            .into_iter()
            .flat_map(|table| table.owned.keys());
        owned.all(|ip| {
            (0..self.size.stations)
                .filter_map(table)
                .any(|table| table.on_behalf.contains_key(ip))
        })
    }
}
