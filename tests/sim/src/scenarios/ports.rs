//! Tests of LAN ports that fail while gossip works.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use ferrolb_api::views::DetectReason;
use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::wire::frame::{Frame, Sender};

use crate::harness::fault::Fault;
use crate::harness::replay::{Limits, check, ensure, on_seeds, picked, within};
use crate::harness::size::Size;
use crate::harness::world::World;
use crate::scenarios::one_owner::ONE;

/// From the moment when the port of an owner dies until another node answers.
const REPLACED: Duration = Duration::from_millis(200);

/// Fails a port and checks which IPs move, for longer than the stabilization window.
fn port_dies(seed: u64, dead: impl Fn(usize) -> Vec<Fault>) -> Result<(), String> {
    let stations = 3 + usize::try_from(seed % 3).unwrap_or(0);
    let size = Size::of(stations, 8);
    let mut world = World::new(size, seed);
    world.settle();
    let victim = usize::try_from(seed).unwrap_or(0) % stations;
    let lost = world.claimed_by(victim);
    let died = world.now;
    let faults = dead(victim);
    faults.iter().for_each(|fault| world.apply(*fault));
    world.run(ONE);
    ensure(
        &world,
        world.claimed_by(victim).is_empty(),
        "it still owns IPs",
    )?;
    let moved = world.taken_since(died).count();
    ensure(&world, moved == lost.len(), "other IPs moved than its own")?;
    world.run(Duration::from_secs(40));
    ensure(&world, world.loads()[victim] == 0, "it got IPs back")?;
    ensure(
        &world,
        world
            .taken_since(died)
            .all(|takeover| takeover.by != victim),
        "it took IPs back",
    )?;
    let moved = world.taken_since(died).count();
    ensure(&world, moved <= lost.len() + 1, "IPs flapped")?;
    check(
        &world,
        &[],
        Limits {
            two: ONE,
            none: ONE,
        },
    )
}

#[test]
fn a_node_that_cannot_send_loses_its_ips_and_gets_none_back() {
    on_seeds(2, |seed| {
        port_dies(seed, |station| vec![Fault::Tx(station, false)])
    });
}

#[test]
fn a_node_that_receives_nothing_loses_its_ips_and_gets_none_back() {
    on_seeds(2, |seed| {
        port_dies(seed, |station| vec![Fault::Rx(station, false)])
    });
}

#[test]
fn a_node_whose_port_is_dead_loses_its_ips_and_gets_none_back() {
    let both = |station| vec![Fault::Tx(station, false), Fault::Rx(station, false)];
    on_seeds(2, |seed| port_dies(seed, both));
}

#[test]
fn a_returning_port_moves_nothing_before_the_stabilization_window_is_over() {
    on_seeds(6, |seed| {
        let size = Size::of(3, 6);
        let mut world = World::new(size, seed);
        world.settle();
        let victim = usize::try_from(seed).unwrap_or(0) % 3;
        world.apply(Fault::Rx(victim, false));
        world.run(Duration::from_secs(5));
        let back = world.now;
        world.apply(Fault::Rx(victim, true));
        world.run(Duration::from_secs(10));
        ensure(
            &world,
            world.taken_since(back).count() == 0,
            "an IP moved at once",
        )
    });
}

#[test]
fn a_node_that_receives_nothing_is_not_waited_for_when_another_dies() {
    on_seeds(6, |seed| {
        let size = Size::of(4, 8);
        let mut world = World::new(size, seed);
        world.settle();
        let deaf = usize::try_from(seed).unwrap_or(0) % 4;
        let dying = (deaf + 1) % 4;
        world.apply(Fault::Rx(deaf, false));
        world.run(Duration::from_secs(5));
        let lost = world.claimed_by(dying);
        let died = world.now;
        world.apply(Fault::Off(dying));
        world.run(ONE);
        let taken = world
            .taken_since(died)
            .filter(|takeover| takeover.by != deaf)
            .count();
        ensure(
            &world,
            taken == lost.len(),
            "its IPs waited for the node that receives nothing",
        )
    });
}

/// Lets the port of a station work, or not.
fn set_port(world: &mut World, station: usize, works: bool) {
    world.apply(Fault::Tx(station, works));
    world.apply(Fault::Rx(station, works));
}

/// Cuts the port of the first IP's owner until a second successor would have acted, and returns that
/// station. After the port's return, all nodes probe their witnesses at the same point of each second,
/// last half a second ago.
fn owner_is_cut_off(world: &mut World) -> usize {
    let owner = world.owners(world.ips[0])[0];
    set_port(world, owner, false);
    world.run(Duration::from_millis(700));
    set_port(world, owner, true);
    world.run(Duration::from_millis(1500));
    owner
}

/// In the larger clusters most successors watch no owner.
#[test]
fn an_owner_is_replaced_as_soon_in_a_cluster_of_thirty_nodes_as_in_one_of_three() {
    for stations in [3, 10, 30] {
        on_seeds(2, |seed| {
            let mut world = World::settled(stations, 1, seed);
            for _ in 0..2 {
                let from = world.now;
                owner_is_cut_off(&mut world);
                let moves = world.taken_since(from).count();
                let message = format!("{moves} of {stations} nodes took the IP");
                ensure(&world, moves == 1, &message)?;
            }
            within(&world, Duration::ZERO, REPLACED)
        });
    }
}

#[test]
fn a_successor_whose_own_port_has_just_died_takes_nothing_also_when_it_works_again() {
    on_seeds(4, |seed| {
        let mut world = World::settled(10, 1, seed);
        // The node that has lost the IP is the first successor in the next failure.
        let successor = owner_is_cut_off(&mut world);
        let (from, owner) = (world.now, world.owners(world.ips[0])[0]);
        set_port(&mut world, successor, false);
        world.run(Duration::from_millis(50));
        set_port(&mut world, owner, false);
        world.run(Duration::from_secs(1));
        set_port(&mut world, successor, true);
        world.run(Duration::from_secs(2));
        let by_others = world
            .taken_since(from)
            .all(|takeover| takeover.by != successor);
        ensure(&world, by_others, "it took the IP")?;
        let once = world.each_has_owners(1) && world.owners(world.ips[0]) != [owner];
        ensure(&world, once, "the IP was not taken by one node")
    });
}

/// A station's carrier is lost for a while, and back while the switch keeps the port closed for
/// this time. Until then it takes nothing.
fn port_opens_after(world: &mut World, station: usize, closed: Duration) -> Result<(), String> {
    let cut = |world: &mut World, side| {
        world.apply(Fault::Lan(station, side));
        world.apply(Fault::Gossip(station, side));
    };
    world.apply(Fault::Carrier(station, false));
    cut(world, 1);
    world.run(Duration::from_millis(700));
    world.apply(Fault::Carrier(station, true));
    world.run(closed);
    ensure(world, world.claimed_by(station).is_empty(), "it took IPs")?;
    cut(world, 0);
    Ok(())
}

#[test]
fn a_link_that_returns_before_the_switch_forwards_makes_no_second_owner() {
    on_seeds(6, |seed| {
        let mut world = World::settled(3, 6, seed);
        let victim = picked(&world, seed);
        port_opens_after(&mut world, victim, Duration::from_millis(900))?;
        world.run(ONE);
        within(&world, Duration::ZERO, ONE)
    });
}

/// The kernel may report the loss of a carrier so late that gossip has lost all members before.
#[test]
fn a_link_whose_loss_was_reported_late_makes_no_second_owner_when_it_returns() {
    on_seeds(6, |seed| {
        let mut world = World::settled(3, 6, seed);
        let victim = picked(&world, seed);
        world.apply(Fault::Lan(victim, 1));
        world.apply(Fault::Gossip(victim, 1));
        world.run(Duration::from_millis(400));
        port_opens_after(&mut world, victim, Duration::from_millis(900))?;
        world.run(ONE);
        within(&world, Duration::ZERO, ONE)
    });
}

/// Without forwarding, the speaker itself ignores a lost carrier for the detect time.
#[test]
fn a_link_whose_loss_was_ignored_for_the_detect_time_takes_nothing_when_it_returns() {
    on_seeds(3, |seed| {
        let detect_time = Duration::from_secs(5);
        let size = Size {
            detect_reason: DetectReason::NoForwarding,
            bonded: (3, detect_time),
            ..Size::of(3, 6)
        };
        let mut world = World::settled_as(size, seed);
        let victim = picked(&world, seed);
        world.apply(Fault::Lan(victim, 1));
        world.apply(Fault::Gossip(victim, 1));
        world.run(detect_time);
        port_opens_after(&mut world, victim, Duration::from_millis(900))
    });
}

#[test]
fn a_port_that_a_spanning_tree_kept_closed_for_half_a_minute_moves_nothing_when_it_opens() {
    on_seeds(4, |seed| {
        let mut world = World::settled(3, 6, seed);
        let victim = picked(&world, seed);
        port_opens_after(&mut world, victim, Duration::from_secs(30))?;
        let opened = world.now;
        world.run(Duration::from_secs(5));
        let moved = world.taken_since(opened).count();
        ensure(&world, moved == 0, "an IP moved")?;
        within(&world, Duration::ZERO, ONE)
    });
}

/// For a second, the kernel may still ask for the hardware addresses of the other nodes, which this
/// one hears already.
#[test]
fn a_node_that_is_back_takes_nothing_while_the_others_do_not_hear_it_yet() {
    for unheard in [1_000, 1_900, 3_000].map(Duration::from_millis) {
        on_seeds(3, |seed| {
            let mut world = World::settled(3, 30, seed);
            let victim = picked(&world, seed);
            world.apply(Fault::GossipTx(victim, false));
            port_opens_after(&mut world, victim, Duration::ZERO)?;
            let opened = world.now;
            world.run(unheard);
            world.apply(Fault::GossipTx(victim, true));
            world.run(Duration::from_secs(5));
            let moved = world.taken_since(opened).count();
            ensure(&world, moved == 0, &format!("{moved} IPs moved"))?;
            within(&world, Duration::ZERO, ONE)
        });
    }
}

#[test]
fn a_node_that_is_left_alone_serves_a_client_soon_after_its_link_is_back() {
    on_seeds(4, |seed| {
        let mut world = World::settled(2, 4, seed);
        world.apply(Fault::Carrier(0, false));
        world.run(Duration::from_millis(500));
        world.apply(Fault::Off(1));
        world.run(Duration::from_millis(500));
        world.apply(Fault::Carrier(0, true));
        world.run(Duration::from_secs(3));
        ensure(&world, world.claimed_by(0).is_empty(), "it took IPs")?;
        world.frame(0, question(world.ips[0]));
        world.run(ONE);
        ensure(&world, world.claimed_by(0).len() == 4, "it does not serve")
    });
}

/// A client asks for an IP.
pub(crate) fn question(ip: IpAddr) -> Frame {
    let client = Sender {
        mac: Mac([2, 9, 9, 9, 9, 9]),
        link_local: None,
    };
    Frame::probe(ip, client).sent_from(Some(Ipv4Addr::new(10, 0, 99, 1)))
}
