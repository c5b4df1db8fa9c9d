//! Tests of nodes that the API server no longer answers.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds, picked, within};
use crate::harness::world::World;
use crate::scenarios::one_owner::GOSSIP;

/// A station notices that the API server does not answer it.
fn lose_api_server(world: &mut World, station: usize) {
    let now = world.now;
    if let Some(process) = world.hosts[station].awake() {
        process.speaker.agent.api_server_answers(false, now);
    }
    world.poll(station);
}

#[test]
fn a_node_that_alone_has_lost_the_api_server_hands_its_ips_over_without_a_gap() {
    on_seeds(2, |seed| {
        let mut world = World::settled(3, 6, seed);
        let (lost, station) = (world.now, picked(&world, seed));
        let its = world.claimed_by(station);
        lose_api_server(&mut world, station);
        world.run(Duration::from_secs(95));
        let moved = world.taken_since(lost).count();
        ensure(
            &world,
            moved == 0,
            "an IP moved although it may be back soon",
        )?;
        world.run(Duration::from_secs(10));
        let taken: BTreeSet<IpAddr> = world
            .taken_since(lost)
            .map(|takeover| takeover.ip)
            .collect();
        ensure(&world, taken == its, "other IPs moved than its own")?;
        let gone = world.claimed_by(station).is_empty();
        ensure(&world, gone, "it still owns IPs")?;
        within(&world, GOSSIP, Duration::ZERO)
    });
}

#[test]
fn where_all_have_lost_the_api_server_nothing_moves_although_some_notice_it_later() {
    on_seeds(1, |seed| {
        let mut world = World::settled(3, 6, seed);
        let lost = world.now;
        for (station, pause) in [40, 50, 200].into_iter().enumerate() {
            lose_api_server(&mut world, station);
            world.run(Duration::from_secs(pause));
        }
        ensure(&world, world.taken_since(lost).count() == 0, "an IP moved")?;
        within(&world, Duration::ZERO, Duration::ZERO)
    });
}

#[test]
fn a_node_that_missed_a_change_of_gossip_keys_takes_nothing_while_the_others_live() {
    on_seeds(2, |seed| {
        let mut world = World::settled(3, 6, seed);
        let station = picked(&world, seed);
        lose_api_server(&mut world, station);
        world.run(Duration::from_secs(105));
        // From now on it opens neither gossip nor hellos.
        world.apply(Fault::Gossip(station, 1));
        world.apply(Fault::Lan(station, 1));
        for _ in 0..20 {
            let now = world.now;
            if let Some(process) = world.hosts[station].awake() {
                process.speaker.agent.newer_key_heard(now);
            }
            world.run(Duration::from_secs(1));
        }
        let its = world.claimed_by(station).len();
        ensure(&world, its == 0, "it took IPs that others have")?;
        world.run(Duration::from_secs(100));
        let its = world.claimed_by(station).len();
        ensure(&world, its == 6, "it is left alone, and took nothing")
    });
}
