//! Tests of speakers that end while their machines live: their IPs stay where they are,
//! so that established connections survive.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use ferrolb_speaker::layer2::election::pair_rank;

use crate::harness::fault::Fault;
use crate::harness::member::node_name;
use crate::harness::net::RARE;
use crate::harness::replay::{ensure, on_seeds, picked, within};
use crate::harness::scene::{MUTE_AFTER, RESTART_LIMIT};
use crate::harness::size::Size;
use crate::harness::world::World;
use crate::scenarios::one_owner::{GOSSIP, ONE};

/// Until a speaker that was killed is missed, and another node answers for its IPs.
const MISSED: Duration = MUTE_AFTER.saturating_add(GOSSIP);

/// A cluster in which the speaker of one station has ended like this for a while.
fn ended(seed: u64, how: fn(usize) -> Fault) -> (World, usize, BTreeSet<IpAddr>) {
    let stations = 2 + usize::try_from(seed % 5).unwrap_or(0);
    let mut world = World::settled(stations, 9, seed);
    world.run(Duration::from_secs(1));
    let station = picked(&world, seed);
    let its = world.claimed_by(station);
    world.taken.clear();
    world.apply(how(station));
    world.run(Duration::from_secs(1));
    (world, station, its)
}

fn nothing_moved(world: &World, station: usize, its: &BTreeSet<IpAddr>) -> Result<(), String> {
    if let Some(taken) = world.taken.first() {
        return Err(format!("an IP moved:\n{}", world.story(taken.at)));
    }
    let same = world.claimed_by(station) == *its;
    ensure(world, same, "the next speaker does not have the IPs")
}

#[test]
fn the_ips_of_a_killed_speaker_wait_for_the_next_one_and_are_answered_for() {
    on_seeds(12, |seed| {
        let (mut world, station, its) = ended(seed, Fault::Kill);
        within(&world, Duration::ZERO, MISSED)?;
        world.oracle.forget();
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(3));
        nothing_moved(&world, station, &its)?;
        within(&world, Duration::ZERO, Duration::ZERO)
    });
}

/// The next speaker starts between the helper's two announcements, which nobody may take for a
/// claim.
#[test]
fn a_strangers_claim_on_the_ips_of_a_killed_speaker_is_corrected_at_once_and_moves_nothing() {
    on_seeds(12, |seed| {
        let (mut world, station, its) = ended(seed, Fault::Kill);
        its.iter().for_each(|ip| world.claim_falsely(*ip));
        world.run(RARE * 2);
        let is_right = its.iter().all(|ip| world.is_believed_at(*ip, station));
        ensure(&world, is_right, "clients send to the stranger")?;
        world.run(Duration::from_millis(seed * 90));
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(3));
        nothing_moved(&world, station, &its)
    });
}

/// The others may take it for ready when it has just ended.
#[test]
fn a_speaker_that_is_killed_again_soon_after_its_start_keeps_its_ips() {
    on_seeds(24, |seed| {
        let (mut world, station, its) = ended(seed, Fault::Kill);
        world.apply(Fault::Start(station));
        world.run(Duration::from_millis(seed * 12));
        world.apply(Fault::Kill(station));
        world.run(Duration::from_secs(1));
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(3));
        nothing_moved(&world, station, &its)
    });
}

#[test]
fn a_speaker_that_is_replaced_leaves_no_gap() {
    on_seeds(12, |seed| {
        let (mut world, station, its) = ended(seed, Fault::Stop);
        let gone = world.claimed_by(station).is_empty();
        ensure(&world, gone, "it waits for longer than a helper takes")?;
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(3));
        nothing_moved(&world, station, &its)?;
        within(&world, Duration::ZERO, Duration::ZERO)
    });
}

#[test]
fn a_rollout_to_all_nodes_moves_nothing() {
    on_seeds(4, |seed| {
        let mut world = World::settled(3, 9, seed);
        world.run(Duration::from_secs(1));
        world.taken.clear();
        for station in 0..3 {
            world.apply(Fault::Stop(station));
            world.run(Duration::from_millis(700));
            world.apply(Fault::Start(station));
            world.run(Duration::from_secs(2));
        }
        ensure(&world, world.taken.is_empty(), "an IP moved")?;
        ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
        within(&world, Duration::ZERO, Duration::ZERO)
    });
}

/// Three members watch each owner, and tell the others that it is being restarted.
#[test]
fn a_speaker_that_is_replaced_together_with_all_that_watch_it_keeps_its_ips() {
    on_seeds(6, |seed| {
        let mut world = World::settled(6, 9, seed);
        world.run(Duration::from_secs(1));
        world.taken.clear();
        let first = picked(&world, seed);
        let rank = |other: &usize| pair_rank(&node_name(first), &node_name(*other));
        let mut others: Vec<usize> = (0..6).filter(|other| *other != first).collect();
        others.sort_by_key(|other| Reverse(rank(other)));
        let together = [first, others[0], others[1], others[2]];
        for station in together {
            world.apply(Fault::Stop(station));
            world.run(Duration::from_millis(seed * 15));
        }
        world.run(Duration::from_millis(700));
        for station in together {
            world.apply(Fault::Start(station));
        }
        world.run(Duration::from_secs(3));
        ensure(&world, world.taken.is_empty(), "an IP moved")?;
        ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
        // The next helper may have to be told.
        within(&world, Duration::ZERO, MISSED + GOSSIP)
    });
}

/// The remaining speaker started after the first speaker had ended, and knows of that end only from
/// gossip.
#[test]
fn a_speaker_that_returns_after_all_others_were_replaced_keeps_its_ips() {
    on_seeds(6, |seed| {
        let mut world = World::settled(3, 9, seed);
        world.run(Duration::from_secs(1));
        world.taken.clear();
        let first = picked(&world, seed);
        let (second, third) = ((first + 1) % 3, (first + 2) % 3);
        let pause = Duration::from_millis(300);
        world.play(&[
            (Duration::ZERO, Fault::Stop(first)),
            (pause, Fault::Stop(second)),
            (pause * 2, Fault::Start(second)),
            // The third speaker waits two seconds for the first.
            (pause * 10, Fault::Stop(third)),
            (pause * 12, Fault::Start(first)),
            (pause * 12, Fault::Start(third)),
        ]);
        world.run(Duration::from_secs(3));
        ensure(&world, world.taken.is_empty(), "an IP moved")?;
        ensure(&world, world.each_has_owners(1), "an IP has no owner")
    });
}

/// Speakers with a restart limit of zero do not help with restarts. A speaker that is replaced by such
/// a speaker hands its IPs over.
#[test]
fn an_upgrade_from_release_0_1_0_and_a_rollback_leave_each_ip_one_owner() {
    on_seeds(8, |seed| {
        let stations = 3 + usize::try_from(seed % 3).unwrap_or(0);
        let size = Size {
            restart_limit: Duration::ZERO,
            ..Size::of(stations, 9)
        };
        let mut world = World::settled_as(size, seed);
        for restart_limit in [RESTART_LIMIT, Duration::ZERO] {
            world.size.restart_limit = restart_limit;
            for station in 0..stations {
                let is_known = restart_limit.is_zero() && station == 0;
                let end: fn(usize) -> Fault = if is_known { Fault::Drain } else { Fault::Stop };
                world.apply(end(station));
                world.run(Duration::from_millis(700));
                world.apply(Fault::Start(station));
                world.run(Duration::from_secs(2));
                ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
            }
        }
        within(&world, GOSSIP, Duration::ZERO)
    });
}

#[test]
fn a_machine_that_dies_while_its_speaker_is_restarted_is_replaced_as_soon_as_any() {
    on_seeds(12, |seed| {
        let (mut world, station, its) = ended(seed, Fault::Kill);
        world.oracle.forget();
        world.apply(Fault::Off(station));
        world.run(Duration::from_secs(1));
        let taken: BTreeSet<IpAddr> = world.taken.iter().map(|taken| taken.ip).collect();
        ensure(&world, taken == its, "other IPs moved than its own")?;
        within(&world, GOSSIP, ONE)
    });
}

#[test]
fn a_helper_that_ends_too_is_replaced_by_another() {
    on_seeds(6, |seed| {
        let mut world = World::settled(4, 9, seed);
        world.run(Duration::from_secs(1));
        world.taken.clear();
        let first = picked(&world, seed);
        for station in [first, (first + 1) % 4] {
            world.apply(Fault::Kill(station));
            world.run(Duration::from_secs(1));
        }
        ensure(&world, world.taken.is_empty(), "an IP moved")?;
        // The next helper may have to be told.
        within(&world, Duration::ZERO, MISSED + GOSSIP)
    });
}

#[test]
fn a_node_that_is_cut_off_while_another_speaker_is_restarted_leaves_one_owner() {
    on_seeds(12, |seed| {
        let (mut world, station, _) = ended(seed, Fault::Kill);
        let other = (station + 1) % world.size.stations;
        for side in [1, 0] {
            world.apply(Fault::Lan(other, side));
            world.apply(Fault::Gossip(other, side));
            world.run(Duration::from_secs(1));
        }
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(4));
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP has no owner, or two")?;
        within(&world, ONE, ONE * 3)
    });
}

#[test]
fn what_a_speaker_reported_before_it_ended_protects_no_dead_machine() {
    on_seeds(12, |seed| {
        let mut world = World::settled(4, 9, seed);
        world.run(Duration::from_secs(1));
        let first = picked(&world, seed);
        world.apply(Fault::Kill(first));
        world.run(Duration::from_millis(300));
        world.apply(Fault::Kill((first + 1) % 4));
        world.run(Duration::from_secs(1));
        world.apply(Fault::Start(first));
        world.run(Duration::from_secs(2));
        let its = world.claimed_by(first);
        world.taken.clear();
        world.oracle.forget();
        world.apply(Fault::Off(first));
        world.run(Duration::from_secs(1));
        let taken: BTreeSet<IpAddr> = world.taken.iter().map(|taken| taken.ip).collect();
        ensure(
            &world,
            its.is_subset(&taken),
            "an IP stays on a dead machine",
        )?;
        // The speaker may also have been its neighbour's helper, and gossip must reach the next helper.
        within(&world, GOSSIP, ONE + MISSED)
    });
}

/// A speaker may be stopped before the API server shows that its node shuts down.
#[test]
fn the_ips_of_a_node_that_goes_are_taken_over_while_its_kernel_lives() {
    on_seeds(12, |seed| {
        let (mut world, station, its) = ended(seed, Fault::Stop);
        for ip in 0..world.ips.len() {
            world.apply(Fault::Ineligible(station, ip, true));
        }
        world.run(Duration::from_secs(2));
        let taken: BTreeSet<IpAddr> = world.taken.iter().map(|taken| taken.ip).collect();
        ensure(&world, taken == its, "other IPs moved than its own")?;
        ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
        within(&world, ONE, Duration::ZERO)
    });
}

#[test]
fn a_speaker_that_does_not_return_in_time_is_replaced() {
    on_seeds(6, |seed| {
        let (mut world, _, its) = ended(seed, Fault::Kill);
        world.run(RESTART_LIMIT);
        let taken: BTreeSet<IpAddr> = world.taken.iter().map(|taken| taken.ip).collect();
        ensure(&world, taken == its, "other IPs moved than its own")?;
        ensure(&world, world.each_has_owners(1), "an IP has no owner")?;
        within(&world, ONE + RESTART_LIMIT, ONE)
    });
}

#[test]
fn a_speaker_that_returns_while_it_is_replaced_leaves_one_owner() {
    on_seeds(20, |seed| {
        let (mut world, station, _) = ended(seed, Fault::Kill);
        let early = Duration::from_millis(seed * 40);
        world.run(RESTART_LIMIT - Duration::from_millis(1500) + early);
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(4));
        ensure(
            &world,
            world.each_has_owners(1),
            "an IP has no owner, or two",
        )?;
        // The speaker may be replaced at the very moment of its return.
        within(&world, ONE + RESTART_LIMIT, ONE)
    });
}

#[test]
fn a_machine_that_is_rebooted_within_seconds_is_replaced_and_takes_nothing_back() {
    on_seeds(12, |seed| {
        let stations = 3 + usize::try_from(seed % 4).unwrap_or(0);
        let mut world = World::settled(stations, 9, seed);
        world.run(Duration::from_secs(1));
        let station = picked(&world, seed);
        if seed.is_multiple_of(2) {
            // Its speaker ends in order, as if it were to be restarted alone.
            world.apply(Fault::Stop(station));
            world.run(Duration::from_millis(seed * 50));
        }
        world.apply(Fault::Off(station));
        world.run(Duration::from_secs(1));
        let moved = world.taken.len();
        // For a second, the kernel refuses connections to the port of its speaker.
        world.apply(Fault::Start(station));
        world.apply(Fault::Kill(station));
        world.run(Duration::from_secs(1));
        world.apply(Fault::Start(station));
        world.run(Duration::from_secs(3));
        ensure(&world, world.taken.len() == moved, "an IP moved again")?;
        let once = world.each_has_owners(1);
        ensure(&world, once, "an IP has no owner, or two")?;
        within(&world, ONE, ONE * 3)
    });
}

/// A rebooted node cannot know whether it was cut off from its peers, so its claims on their IPs yield.
#[test]
fn machines_that_are_rebooted_together_take_nothing_back_from_the_one_that_is_left() {
    on_seeds(6, |seed| {
        let mut world = World::settled(3, 9, seed);
        world.run(Duration::from_secs(3));
        let left = picked(&world, seed);
        let others = [(left + 1) % 3, (left + 2) % 3];
        for station in others {
            world.apply(Fault::Off(station));
        }
        world.run(Duration::from_secs(2));
        for station in others {
            // For a second, the kernel refuses connections to the port of its speaker.
            world.apply(Fault::Start(station));
            world.apply(Fault::Kill(station));
        }
        world.run(Duration::from_secs(1));
        for station in others {
            world.apply(Fault::Start(station));
        }
        world.run(Duration::from_secs(3));
        let has_all = world.claimed_by(left).len() == 9;
        ensure(&world, has_all, "an IP moved back")
    });
}
