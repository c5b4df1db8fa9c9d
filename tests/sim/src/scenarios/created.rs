//! Tests of IPs that are new: nodes learn of a Service at different times.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds, within};
use crate::harness::scene;
use crate::harness::world::World;
use crate::scenarios::one_owner::ONE;

const IPS: usize = 40;
/// The most milliseconds after which a node learns of a Service.
const LATEST: u64 = 1_500;

/// The API server shows each node one new IP after the other, at moments of its own.
fn create(world: &mut World, rng: &mut XorShiftRng) {
    let stations = world.size.stations;
    world.ips = scene::ips(IPS);
    let all = scene::desired(stations, &world.ips);
    let known = std::mem::replace(&mut world.desired, all.clone());
    let mut known = vec![known; stations];
    let mut learned: Vec<(Instant, usize, usize)> = Vec::new();
    for index in 1..IPS {
        for station in 0..stations {
            let after = Duration::from_millis(rng.random_range(0..LATEST));
            learned.push((world.now + after, station, index));
        }
    }
    learned.sort_unstable();
    for (at, station, index) in learned {
        world.run(at.saturating_duration_since(world.now));
        let ip = world.ips[index];
        known[station].insert(ip, Arc::clone(&all[&ip]));
        let desired = Arc::new(known[station].clone());
        if let Some(process) = world.hosts[station].awake() {
            process.speaker.set_desired(desired);
        }
        world.poll(station);
    }
}

/// A probe for an IPv6 address looks like any client's request. So only gossip parts two speakers that take such an
/// address at the same moment.
#[test]
fn a_new_ip_has_one_owner_however_late_a_node_learns_of_it() {
    on_seeds(5, |seed| {
        let mut rng = XorShiftRng::seed_from_u64(seed);
        let mut world = World::settled(3, 1, seed);
        create(&mut world, &mut rng);
        let created = world.now - world.start;
        world.run(Duration::from_secs(2));
        ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
        let none = Duration::from_millis(LATEST) + scene::INITIAL_PROBE + ONE;
        let ipv4 = world.taken.iter().filter(|taken| taken.ip.is_ipv4());
        ensure(
            &world,
            ipv4.count() <= IPS / 2,
            "two speakers have taken an IPv4 address",
        )?;
        within(&world, created + scene::INITIAL_PROBE + ONE, none)
    });
}

/// Their probes begin again after each stall, at the same time.
#[test]
fn speakers_that_stall_together_do_not_take_a_new_ip_together() {
    on_seeds(5, |seed| {
        let mut rng = XorShiftRng::seed_from_u64(seed);
        let mut world = World::settled(3, 1, seed);
        world.ips = scene::ips(IPS);
        world.desired = scene::desired(3, &world.ips);
        world.desired_changed();
        for _ in 0..6 {
            for freeze in [Freeze::Process, Freeze::No] {
                (0..3).for_each(|station| world.apply(Fault::Freeze(station, freeze)));
                world.run(Duration::from_millis(rng.random_range(150..250)));
            }
        }
        world.run(Duration::from_secs(2));
        ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
        let taken = world.taken.len();
        ensure(&world, taken <= IPS, &format!("{taken} takeovers"))
    });
}
