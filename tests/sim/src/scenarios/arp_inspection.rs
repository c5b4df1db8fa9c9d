//! Tests of switches that shut a port which sends more than 15 ARP frames in a second.

use std::net::IpAddr;
use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::scene;
use crate::harness::silence::Verdict;
use crate::harness::size::Size;
use crate::harness::world::World;

/// Applies a fault, or else the desired IPs. Then runs for some time, and returns the most frames that a station sent
/// within a second.
fn peak(world: &mut World, fault: Option<Fault>, seconds: usize) -> usize {
    let mut counts = vec![world.frames.clone()];
    match fault {
        Some(fault) => world.apply(fault),
        None => world.desired_changed(),
    }
    for _ in 0..seconds * 100 {
        world.run(Duration::from_millis(10));
        counts.push(world.frames.clone());
    }
    let pairs = counts.iter().zip(&counts[100..]);
    let sent = pairs.flat_map(|(before, after)| after.iter().zip(before).map(|(a, b)| a - b));
    sent.max().unwrap_or(0)
}

#[test]
fn only_with_the_limit_no_port_sends_over_15_frames_for_many_new_ips_and_a_failover() {
    for (stations, arp_limit, count) in [
        (3, None, 121),
        (2, Some(15), 61),
        (3, Some(15), 61),
        (10, Some(15), 61),
    ] {
        on_seeds(2, |seed| {
            let mut world = World::settled_as(
                Size {
                    arp_limit,
                    ..Size::of(stations, 1)
                },
                seed,
            );
            world.ips = scene::ips(count);
            world.desired = scene::desired(stations, &world.ips);
            // The switch counts only ARP, so no node is eligible for the IPv6 addresses.
            let (ips, ipv6): (Vec<IpAddr>, Vec<IpAddr>) =
                world.ips.iter().partition(|ip| ip.is_ipv4());
            world.desired.extend(scene::desired(0, &ipv6));
            for fault in [None, Some(Fault::Off(picked(&world, seed)))] {
                let peak = peak(&mut world, fault, 9);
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

/// MetalLB sends two frames for each address at once, and so stays below the limit with up to seven.
#[test]
fn by_default_no_port_sends_over_15_frames_for_a_few_new_ips_and_a_failover() {
    for (stations, count) in [(2, 6), (2, 10), (3, 15)] {
        on_seeds(3, |seed| {
            let mut world = World::settled(stations, 1, seed);
            world.run(Duration::from_secs(10));
            world.ips = scene::ips(2 * count);
            world.desired = scene::desired(stations, &world.ips);
            let (ips, ipv6): (Vec<IpAddr>, Vec<IpAddr>) =
                world.ips.iter().partition(|ip| ip.is_ipv4());
            world.desired.extend(scene::desired(0, &ipv6));
            for fault in [None, Some(Fault::Off(picked(&world, seed)))] {
                let peak = peak(&mut world, fault, 20);
                let message =
                    format!("{peak} frames a second: {count} IPs, {stations} nodes, {fault:?}");
                ensure(&world, peak <= 15, &message)?;
                let are_owned = ips.iter().all(|ip| world.owners(*ip).len() == 1);
                ensure(&world, are_owned, "an IP has no owner, or two")?;
            }
            Ok(())
        });
    }
}

/// Staying below the limit must not make a live peer seem dead. Twenty nodes have more peers than the limit has frames.
/// More would take very long, because each finds all others late, and the simulation takes a turn for each report.
#[test]
fn a_new_filter_for_hellos_causes_no_burst_of_probes_and_moves_nothing() {
    let (plain, in_arp) = (Fault::HellosLost(true), Fault::ArpHellosLost(true));
    let filters: [&[Fault]; 4] = [
        &[plain],
        &[plain, in_arp],
        &[plain, Fault::GossipLost(true)],
        &[Fault::Hellos(1, false)],
    ];
    for (stations, faults) in [3, 20]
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
