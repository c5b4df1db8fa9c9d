//! Tests of networks that are partitioned and healed.

use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds, picked, within};
use crate::harness::size::Size;
use crate::harness::world::World;
use crate::scenarios::one_owner::ONE;

fn begin(seed: u64) -> World {
    let stations = 4 + usize::try_from(seed % 3).unwrap_or(0);
    World::settled(stations, 8, seed)
}

/// Moves the first `count` stations to another partition.
fn put(world: &mut World, count: usize, fault: impl Fn(usize) -> Fault) {
    (0..count).for_each(|station| world.apply(fault(station)));
}

#[test]
fn a_partition_of_gossip_alone_makes_no_second_owner_and_moves_nothing() {
    on_seeds(4, |seed| {
        let mut world = begin(seed);
        let (from, half) = (world.now, world.size.stations / 2);
        put(&mut world, half, |station| Fault::Gossip(station, 1));
        world.run(Duration::from_secs(10));
        put(&mut world, half, |station| Fault::Gossip(station, 0));
        world.run(Duration::from_secs(5));
        ensure(&world, world.taken_since(from).count() == 0, "an IP moved")?;
        within(&world, Duration::ZERO, Duration::ZERO)
    });
}

/// Gossip forgets them after ten minutes. They do not hear each other either.
#[test]
fn owners_that_gossip_reaches_no_more_keep_their_ips_when_it_has_forgotten_them() {
    for (hellos_lost, in_arp, refresh) in [
        (false, false, true),
        (true, true, true),
        (true, false, false),
    ] {
        on_seeds(1, |seed| {
            let mut world = World::settled_as(
                Size {
                    refresh,
                    ..Size::of(4, 8)
                },
                seed,
            );
            world.apply(Fault::HellosLost(hellos_lost));
            world.apply(Fault::ArpHellosLost(in_arp));
            world.run(Duration::from_secs(20));
            let from = world.now;
            put(&mut world, 2, |station| Fault::Gossip(station, station + 1));
            world.run(Duration::from_secs(660));
            put(&mut world, 2, |station| Fault::Gossip(station, 0));
            world.run(Duration::from_secs(5));
            ensure(&world, world.taken_since(from).count() == 0, "an IP moved")
        });
    }
}

/// Speakers that no gossip reaches agree on one owner for each IP, and replace a dead one within a
/// time.
fn agree_without_gossip(seeds: u64, hellos_lost: bool, replaced_after: Duration) {
    on_seeds(seeds, |seed| {
        let size = Size {
            closed: true,
            ..Size::of(3, 4)
        };
        let mut world = World::new(size, seed);
        world.apply(Fault::HellosLost(hellos_lost));
        world.run(Duration::from_secs(10));
        let once = |world: &World| world.each_has_owners(1);
        ensure(&world, once(&world), "an IP does not have one owner")?;
        let from = world.now;
        world.run(Duration::from_secs(60));
        ensure(&world, world.taken_since(from).count() == 0, "an IP moved")?;
        let dying = world.owners(world.ips[0])[0];
        world.apply(Fault::Off(dying));
        world.run(replaced_after);
        ensure(&world, once(&world), "a dead owner was not replaced by one")
    });
}

#[test]
fn speakers_that_never_heard_each_other_agree_on_one_owner_and_replace_it_when_it_dies() {
    agree_without_gossip(4, false, Duration::from_secs(5));
}

/// Then nothing but the API server shows that the other hosts are speakers. They ask for an IP that
/// a host has which is no member every ten seconds.
#[test]
fn speakers_that_neither_gossip_nor_hellos_reach_agree_on_one_owner_and_replace_it_when_it_dies() {
    agree_without_gossip(8, true, Duration::from_secs(13));
}

#[test]
fn each_part_of_a_partitioned_cluster_has_one_owner_and_the_healed_cluster_has_one() {
    on_seeds(4, |seed| {
        let mut world = begin(seed);
        let half = world.size.stations / 2;
        put(&mut world, half, |station| Fault::Lan(station, 1));
        put(&mut world, half, |station| Fault::Gossip(station, 1));
        world.run(Duration::from_secs(5));
        let twice = world.each_has_owners(2);
        ensure(
            &world,
            twice,
            "a partition does not have one owner for each IP",
        )?;
        let joined = world.now;
        put(&mut world, half, |station| Fault::Lan(station, 0));
        put(&mut world, half, |station| Fault::Gossip(station, 0));
        world.run(ONE);
        let once = world.each_has_owners(1);
        ensure(
            &world,
            once,
            "an IP does not have one owner after the partition",
        )?;
        let announced = world.ips.iter().all(|ip| {
            let owner = world.owners(*ip)[0];
            world
                .announced
                .iter()
                .any(|(at, by, announced)| *at >= joined && *by == owner && announced == ip)
        });
        ensure(&world, announced, "a winner did not announce again")?;
        within(&world, ONE, ONE * 3)
    });
}

/// Puts a station on a part of both networks.
fn cut(world: &mut World, station: usize, side: usize) {
    world.apply(Fault::Lan(station, side));
    world.apply(Fault::Gossip(station, side));
}

/// Gossip cannot show what each side has taken of the other, and nobody announces that any more.
#[test]
fn after_a_cut_of_the_lan_an_ip_has_one_owner_again_also_where_gossip_stays_cut() {
    on_seeds(8, |seed| {
        let mut world = World::settled(3, 8, seed);
        let lost = picked(&world, seed);
        // Only what it has had for a while does not yield.
        world.run(Duration::from_secs(3));
        world.apply(Fault::Gossip(lost, 1));
        world.run(Duration::from_secs(3));
        world.apply(Fault::Lan(lost, 1));
        world.run(Duration::from_secs(20));
        let twice = world.each_has_owners(2);
        ensure(&world, twice, "a part of the LAN lacks an owner")?;
        world.apply(Fault::Lan(lost, 0));
        world.run(Duration::from_secs(4));
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")
    });
}

/// By then they have forgotten each other. The others hear each other, and yield to no stranger.
#[test]
fn a_node_that_neither_gossip_nor_hellos_reach_yields_after_a_long_cut_of_the_lan() {
    on_seeds(1, |seed| {
        let mut world = World::settled(3, 8, seed);
        let lost = picked(&world, seed);
        world.apply(Fault::HellosLost(true));
        cut(&mut world, lost, 1);
        world.run(Duration::from_secs(620));
        world.apply(Fault::Lan(lost, 0));
        // Each IP is announced once a minute.
        world.run(Duration::from_secs(80));
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")
    });
}

/// The other one has learned while gossip worked that hellos do not come through.
#[test]
fn a_node_that_neither_gossip_nor_hellos_reach_keeps_its_ips_when_the_link_of_another_is_back() {
    on_seeds(4, |seed| {
        let mut world = World::settled(3, 12, seed);
        let lost = picked(&world, seed);
        world.apply(Fault::Hellos(lost, false));
        world.apply(Fault::ArpHellosLost(seed % 2 == 0));
        world.run(Duration::from_secs(20));
        world.apply(Fault::Gossip(lost, 1));
        world.run(Duration::from_secs(5));
        let its = world.claimed_by(lost);
        for carrier in [false, true] {
            world.apply(Fault::Carrier((lost + 1) % 3, carrier));
            world.run(Duration::from_secs(3));
        }
        let same = world.claimed_by(lost) == its;
        ensure(&world, same, "it lost an IP, or took one")?;
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP does not have one owner")
    });
}

/// The owners of each IP.
fn owners(world: &World) -> Vec<Vec<usize>> {
    let ips = world.ips.iter();
    ips.map(|ip| world.owners(*ip)).collect()
}

/// Three stations, one of which was rebooted and owns nothing.
fn with_an_empty_station(seed: u64) -> (World, usize) {
    let mut world = World::settled(3, 8, seed);
    let empty = picked(&world, seed);
    world.apply(Fault::Off(empty));
    world.run(Duration::from_secs(2));
    world.apply(Fault::Start(empty));
    world.run(Duration::from_secs(3));
    world.oracle.forget();
    (world, empty)
}

#[test]
fn a_node_that_was_cut_off_alone_leaves_each_ip_to_its_owner_when_it_is_back() {
    on_seeds(8, |seed| {
        let (mut world, cut_off) = with_an_empty_station(seed);
        let before = owners(&world);
        for (side, millis, its) in [(1, 1600, 8), (0, 3000, 0)] {
            cut(&mut world, cut_off, side);
            world.run(Duration::from_millis(millis));
            let served = world.claimed_by(cut_off).len() == its;
            ensure(&world, served, "it does not own what is its part")?;
        }
        ensure(&world, owners(&world) == before, "an IP moved")?;
        within(&world, ONE, ONE * 3)
    });
}

/// The node announces its takeovers several times, also just after its return.
#[test]
fn no_ip_moves_however_long_a_node_is_cut_off() {
    on_seeds(2, |seed| {
        let (mut world, cut_off) = with_an_empty_station(seed);
        let before = owners(&world);
        for time in (4..=50).map(|tenths| Duration::from_millis(100) * tenths) {
            cut(&mut world, cut_off, 1);
            world.run(time);
            cut(&mut world, cut_off, 0);
            world.run(Duration::from_secs(1));
            let same = owners(&world) == before;
            ensure(&world, same, &format!("an IP moved after {time:?}"))?;
        }
        Ok(())
    });
}

#[test]
fn nodes_that_were_all_cut_off_from_each_other_keep_their_ips() {
    on_seeds(24, |seed| {
        let mut world = World::settled(3, 8, seed);
        world.run(Duration::from_secs(3));
        let before = owners(&world);
        (0..3).for_each(|station| cut(&mut world, station, station));
        world.run(Duration::from_millis(2500 + 100 * seed));
        (0..3).for_each(|station| cut(&mut world, station, 0));
        world.run(Duration::from_secs(4));
        ensure(&world, owners(&world) == before, "an IP moved")
    });
}

/// Gossip has another network. Each node notices the outage, and its end, at another moment.
#[test]
fn an_outage_of_the_whole_lan_moves_no_ip() {
    on_seeds(8, |seed| {
        let mut world = World::settled(3, 8, seed);
        let from = world.now;
        for lost in [true, false] {
            world.apply(Fault::FramesLost(lost));
            world.run(Duration::from_secs(3));
        }
        ensure(&world, world.taken_since(from).count() == 0, "an IP moved")
    });
}

#[test]
fn a_node_that_was_cut_off_replaces_the_next_failed_node_as_quickly_as_any() {
    on_seeds(8, |seed| {
        let mut world = World::settled(3, 8, seed);
        let cut_off = picked(&world, seed);
        for side in [1, 0] {
            cut(&mut world, cut_off, side);
            world.run(Duration::from_secs(2));
        }
        world.run(Duration::from_secs(5));
        world.oracle.forget();
        world.apply(Fault::Off((cut_off + 1) % 3));
        world.run(Duration::from_secs(3));
        within(&world, ONE, ONE)
    });
}

#[test]
fn a_partition_of_the_lan_alone_flaps_for_a_limited_time_and_leaves_one_owner() {
    on_seeds(2, |seed| {
        let mut world = begin(seed);
        let (from, half) = (world.now, world.size.stations / 2);
        put(&mut world, half, |station| Fault::Lan(station, 1));
        world.run(Duration::from_secs(9));
        let moves = world.taken_since(from).count();
        let few = moves <= 4 * world.ips.len();
        ensure(&world, few, &format!("{moves} moves: IPs flap"))?;
        put(&mut world, half, |station| Fault::Lan(station, 0));
        world.run(Duration::from_secs(3));
        let once = world.each_has_owners(1);
        ensure(
            &world,
            once,
            "an IP does not have one owner after the partition",
        )?;
        ensure(
            &world,
            world.oracle.two.length <= ONE,
            "two stations answered for too long",
        )
    });
}

#[test]
fn an_owner_that_thaws_before_it_receives_gossip_never_answers_beside_its_successor() {
    on_seeds(8, |seed| {
        let mut world = begin(seed);
        let frozen = picked(&world, seed);
        let pause = XorShiftRng::seed_from_u64(seed).random_range(20..2000);
        world.apply(Fault::Freeze(frozen, Freeze::Process));
        world.run(Duration::from_millis(pause));
        world.apply(Fault::Gossip(frozen, 1));
        world.apply(Fault::Freeze(frozen, Freeze::No));
        world.run(Duration::from_millis(300));
        world.apply(Fault::Gossip(frozen, 0));
        world.run(Duration::from_secs(3));
        within(&world, Duration::ZERO, ONE)
    });
}

#[test]
fn a_speaker_suspects_a_firewall_only_if_the_peer_replies_on_the_lan() {
    for (fault, is_cut_off) in [
        (Fault::GossipLost(true), false),
        (Fault::Off(1), true),
        (Fault::Carrier(0, false), true),
    ] {
        let mut world = World::settled(2, 2, 1);
        world.apply(fault);
        world.run(Duration::from_secs(5));
        let state = world.hosts[0].awake().unwrap().speaker.agent.state();
        let peer = state.peers.view().members[&crate::harness::member::node_name(1)].addr;
        assert_eq!(state.is_cut_off_from(peer), is_cut_off, "{fault:?}");
    }
}
