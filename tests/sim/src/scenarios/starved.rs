//! Tests of speakers that hardly get a processor, all of them at once: ten virtual machines on
//! one busy host.

use std::time::{Duration, Instant};

use ferrolb_api::views::DetectReason;
use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::size::Size;
use crate::harness::world::World;

const SPEAKERS: usize = 10;
/// For how many milliseconds a speaker waits for the processor, and has it then.
const WAITS: std::ops::RangeInclusive<u64> = 100..=600;
const RUNS: std::ops::RangeInclusive<u64> = 20..=60;

/// Lets all speakers take turns for so long.
fn starve(world: &mut World, time: Duration, rng: &mut XorShiftRng) {
    let end = world.now + time;
    let mut next: Vec<(Instant, bool)> = vec![(world.now, true); SPEAKERS];
    while world.now < end {
        let turns = next.iter().copied().enumerate();
        let Some((station, (at, freezes))) = turns.min_by_key(|(_, (at, _))| *at) else {
            return;
        };
        world.run(at.saturating_duration_since(world.now));
        let (freeze, lasts) = if freezes {
            (Freeze::Process, WAITS)
        } else {
            (Freeze::No, RUNS)
        };
        world.apply(Fault::Freeze(station, freeze));
        let lasts = Duration::from_millis(rng.random_range(lasts));
        next[station] = (world.now + lasts, !freezes);
    }
}

#[test]
fn speakers_that_hardly_get_a_processor_soon_stop_taking_ips_from_each_other() {
    on_seeds(3, |seed| {
        let mut rng = XorShiftRng::seed_from_u64(seed);
        let size = Size {
            detect_reason: DetectReason::Default,
            ..Size::of(SPEAKERS, 50)
        };
        let mut world = World::settled_as(size, seed);
        starve(&mut world, Duration::from_secs(20), &mut rng);
        let from = world.now;
        starve(&mut world, Duration::from_secs(60), &mut rng);
        let moves = world.taken_since(from).count();
        let claim = format!("{moves} IPs moved in a minute");
        ensure(&world, moves == 0, &claim)?;

        let dead = picked(&world, seed);
        world.apply(Fault::Off(dead));
        starve(&mut world, Duration::from_secs(20), &mut rng);
        let is_served = world.each_has_owners(1);
        ensure(&world, is_served, "an IP of the dead one has no owner")
    });
}
