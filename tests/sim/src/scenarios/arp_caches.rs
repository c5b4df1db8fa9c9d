//! Tests of access points and switches that answer ARP from a cache.

use std::time::Duration;

use crate::harness::access_point::AccessPoint;
use crate::harness::fault::Fault;
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::scene;
use crate::harness::world::World;

/// Checks that each address is where the access point believes it to be.
fn knows_no_wrong_owner(world: &World) -> Result<(), String> {
    for (address, mac) in &world.access_point.learned {
        let is_its_own = |station| scene::addresses(station).contains(address);
        let is_right = match world.owners(*address)[..] {
            [owner] => scene::mac(owner) == *mac,
            _ => scene::station(*mac).is_some_and(is_its_own),
        };
        let message = format!("the access point believes that {address} is at {mac}");
        ensure(world, is_right, &message)?;
    }
    Ok(())
}

/// Where hellos are lost, ARP requests and solicitations take their place.
#[test]
fn no_question_about_an_announced_ip_teaches_an_access_point_a_wrong_owner() {
    for hellos_lost in [false, true] {
        on_seeds(2, |seed| {
            let mut world = World::settled(3, 6, seed);
            world.apply(Fault::HellosLost(hellos_lost));
            // What it learned while new addresses were tested is corrected by announcements.
            world.access_point = AccessPoint::default();
            world.run(Duration::from_secs(70));
            knows_no_wrong_owner(&world)?;
            // The others ask whether the station is alive, and after a while for each of its IPs.
            let doubted = picked(&world, seed);
            world.apply(Fault::Gossip(doubted, 1));
            world.run(Duration::from_secs(40));
            knows_no_wrong_owner(&world)
        });
    }
}

/// A cluster whose speakers have noticed that the network drops their plain hellos, and perhaps those
/// `in_arp`.
fn without_hellos(ips: usize, in_arp: bool, seed: u64) -> World {
    let mut world = World::settled(3, ips, seed);
    world.apply(Fault::ArpHellosLost(in_arp));
    world.apply(Fault::HellosLost(true));
    world.run(Duration::from_secs(20));
    world
}

fn is_replaced_although_a_switch_answers(arp_hellos_lost: bool, within: Duration) {
    on_seeds(4, |seed| {
        let mut world = without_hellos(6, arp_hellos_lost, seed);
        let dead = picked(&world, seed);
        let its = world.claimed_by(dead).into_iter();
        world.access_point.table = its.map(|ip| (ip, scene::mac(dead))).collect();
        world.apply(Fault::Off(dead));
        world.run(within);
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")
    });
}

#[test]
fn a_switch_that_answers_for_a_dead_node_delays_no_failover_where_hellos_in_arp_pass() {
    is_replaced_although_a_switch_answers(false, Duration::from_secs(1));
}

#[test]
fn a_switch_that_answers_for_a_dead_node_keeps_its_ips_for_three_minutes_at_most() {
    is_replaced_although_a_switch_answers(true, Duration::from_secs(180));
}

/// Each announces its only IP once a minute.
#[test]
fn an_owner_that_neither_gossip_nor_hellos_reach_keeps_its_ip() {
    on_seeds(2, |seed| {
        let mut world = without_hellos(3, true, seed);
        let (from, lost) = (world.now, picked(&world, seed));
        world.apply(Fault::Gossip(lost, 1));
        world.run(Duration::from_secs(300));
        ensure(&world, world.taken_since(from).count() == 0, "an IP moved")
    });
}
