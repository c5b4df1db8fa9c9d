//! Tests of a cluster without faults, except for lost messages.

use std::time::Duration;

use ferrolb_speaker::layer2::arp_budget::MAX_PACED;
use ferrolb_speaker::layer2::election::Cause;

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::size::Size;
use crate::harness::world::World;

#[test]
fn ten_nodes_with_one_percent_loss_move_nothing_in_ten_minutes() {
    let size = Size {
        loss: 0.01,
        ..Size::of(10, 10)
    };
    on_seeds(1, |seed| {
        let mut world = World::new(size, seed);
        world.settle();
        let from = world.now;
        world.run(Duration::from_secs(600));
        let failovers = world
            .taken_since(from)
            .filter(|takeover| takeover.cause == Cause::Failover);
        ensure(&world, failovers.count() == 0, "a live owner was replaced")?;
        let moves = world.taken_since(from).count();
        ensure(&world, moves == 0, "an IP moved")?;
        ensure(
            &world,
            world.oracle.two.length.is_zero(),
            "two stations answered at once",
        )
    });
}

/// Also where the network drops the speakers' own frames, so that ARP has to show who lives.
#[test]
fn a_node_at_rest_sends_at_most_five_arp_or_ndp_frames_a_second() {
    let (plain, in_arp) = (Fault::HellosLost(true), Fault::ArpHellosLost(true));
    let cases: [(usize, usize, &[Fault]); 7] = [
        (3, 300, &[]),
        (30, 5, &[]),
        (30, 300, &[plain]),
        (3, 5, &[plain]),
        (3, 5, &[plain, in_arp]),
        (10, 300, &[plain]),
        (10, 300, &[plain, in_arp]),
    ];
    for (stations, ips, faults) in cases {
        on_seeds(1, |seed| {
            let mut world = World::settled(stations, ips, seed);
            // The repeats of ARP wait for room on the port, which takes up to a second more for each of a node's IPs.
            world.run(Duration::from_secs((ips / stations).min(MAX_PACED) as u64));
            faults.iter().for_each(|fault| world.apply(*fault));
            // After a takeover an IP is announced again for nine seconds.
            world.run(Duration::from_secs(12));
            let before = world.frames.clone();
            world.run(Duration::from_secs(10));
            let sent = world.frames.iter().zip(&before);
            let most = sent.map(|(now, before)| now - before).max().unwrap_or(0);
            let message =
                format!("{stations} nodes, {ips} IPs, {faults:?}: {most} frames in ten seconds");
            ensure(&world, most <= 50, &message)
        });
    }
}
