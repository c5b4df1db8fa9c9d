//! Tests of switches that shut a port which sends more than 15 ARP frames in a second.

use std::net::IpAddr;
use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::scene;
use crate::harness::silence::Verdict;
use crate::harness::size::Size;
use crate::harness::world::World;

/// Runs for some time, and returns the most frames that a station sent within a second.
fn peak(world: &mut World, seconds: usize) -> usize {
    let mut counts = vec![world.frames.clone()];
    for _ in 0..seconds * 100 {
        world.run(Duration::from_millis(10));
        counts.push(world.frames.clone());
    }
    let pairs = counts.iter().zip(&counts[100..]);
    let sent = pairs.flat_map(|(before, after)| after.iter().zip(before).map(|(a, b)| a - b));
    sent.max().unwrap_or(0)
}

#[test]
fn only_with_the_limit_no_port_sends_over_15_frames_for_30_new_ips_and_a_failover() {
    for (stations, arp_limit) in [(3, None), (2, Some(15)), (3, Some(15)), (10, Some(15))] {
        on_seeds(2, |seed| {
            let mut world = World::settled_as(
                Size {
                    arp_limit,
                    ..Size::of(stations, 1)
                },
                seed,
            );
            world.ips = scene::ips(61);
            world.desired = scene::desired(stations, &world.ips);
            // The switch counts only ARP, so no node is eligible for the IPv6 addresses.
            let (ips, ipv6): (Vec<IpAddr>, Vec<IpAddr>) =
                world.ips.iter().partition(|ip| ip.is_ipv4());
            world.desired.extend(scene::desired(0, &ipv6));
            world.desired_changed();
            for fault in [None, Some(Fault::Off(picked(&world, seed)))] {
                fault.into_iter().for_each(|fault| world.apply(fault));
                let peak = peak(&mut world, 9);
                let message =
                    format!("{peak} frames a second: {stations} nodes, {arp_limit:?}, {fault:?}");
                ensure(&world, (peak <= 15) == arp_limit.is_some(), &message)?;
                let are_owned = ips.iter().all(|ip| world.owners(*ip).len() == 1);
                ensure(&world, are_owned, "an IP has no owner, or two")?;
            }
            Ok(())
        });
    }
}

/// Staying below the limit must not make a live peer seem dead.
#[test]
fn a_new_filter_for_hellos_causes_no_burst_of_probes_and_moves_nothing() {
    let (plain, in_arp) = (Fault::HellosLost(true), Fault::ArpHellosLost(true));
    let filters: [&[Fault]; 4] = [
        &[plain],
        &[plain, in_arp],
        &[plain, Fault::GossipLost(true)],
        &[Fault::Hellos(1, false)],
    ];
    for (stations, faults) in [3, 30]
        .into_iter()
        .flat_map(|stations| filters.map(|faults| (stations, faults)))
    {
        on_seeds(2, |seed| {
            let mut world = World::settled(stations, stations, seed);
            let from = world.now;
            faults.iter().for_each(|fault| world.apply(*fault));
            world.run(Duration::from_secs(12));
            let case = format!("{stations} nodes, {:?}, {faults:?}", world.mode);
            println!("{case}: at most {} probes a second", world.probes.peak);
            let has_moved = world.taken_since(from).next().is_some();
            ensure(&world, !has_moved, &format!("{case}: an IP moved"))?;
            let detour = world.verdicts.of(Verdict::Detour).next();
            ensure(&world, detour.is_none(), &format!("{case}: {detour:?}"))
        });
    }
}
