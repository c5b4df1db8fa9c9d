//! Tests of owners that are down or isolated on the LAN.

use super::*;

#[test]
fn owner_that_answers_keeps_its_ip_although_it_is_dead_in_gossip() {
    let mut world = World::owned_by_b();
    world.b(|b| b.alive = false);
    for reachability in [Reachability::Probing, Reachability::Reachable] {
        world.see_b(reachability);
        assert_eq!(world.step(), [], "{reachability:?}");
        assert_eq!(world.pass(Duration::from_secs(10)), []);
    }
    assert!(!world.owns());
}

#[test]
fn silently_withdrawn_ip_is_taken_after_half_a_minute() {
    for answers in [true, false] {
        let mut world = World::owned_by_b();
        world.b(|b| b.alive = false);
        world.see_b(Reachability::Reachable);
        assert_eq!(world.step(), []);
        let probed = world.pass(Duration::from_secs(30));
        assert!(matches!(probed[..], [Action::Probe { .. }]), "{probed:?}");
        if answers {
            world.claim_seen(MAC_OF_B);
        }
        world.pass(Timing::default().probe_time);
        assert_eq!(world.owns(), !answers);
    }
}

#[test]
fn silently_withdrawn_ip_is_taken_at_once_after_change() {
    let mut world = World::owned_by_b();
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Reachable);
    assert_eq!(world.step(), []);
    assert_eq!(world.pass(Duration::from_secs(10)), []);
    world.desire(IP, nodes(["a"]));
    let (ips, nodes) = (BTreeSet::from([IP]), false);
    let probed = world.step_for(Touched { ips, nodes });
    assert!(matches!(probed[..], [Action::Probe { .. }]), "{probed:?}");
    world.claim_seen(MAC_OF_B);
    let again = world.pass(Timing::default().retry_delay);
    assert!(matches!(again[..], [Action::Probe { .. }]), "{again:?}");
    world.pass(Timing::default().probe_time);
    assert!(world.owns());
}

#[test]
fn probes_slow_down_if_owner_keeps_ip_after_change() {
    let mut world = World::owned_by_b();
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Reachable);
    world.step_for(Touched {
        ips: BTreeSet::from([IP]),
        nodes: true,
    });
    for _ in 0..9 {
        world.claim_seen(MAC_OF_B);
        world.pass(Timing::default().retry_delay);
    }
    assert_eq!(world.pass(Duration::from_secs(20)), []);
    assert!(!world.owns());
}

#[test]
fn owner_that_failed_on_the_lan_loses_its_ip_although_it_gossips() {
    let mut world = World::owned_by_b();
    world.see_b(Reachability::Failed);
    let taken = world.step();
    assert!(
        matches!(
            taken[..],
            [Action::TakeOver {
                epoch: 8,
                cause: Cause::Failover,
                ..
            }]
        ),
        "{taken:?}"
    );
}

#[test]
fn while_gossip_is_partitioned_each_ip_is_probed_before_it_is_taken() {
    let mut world = World::owned_by_b();
    world.member("c", |c| c.alive = false);
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Failed);
    let c = "c".to_owned();
    world.lan.reachability.insert(c, Reachability::Reachable);
    assert!(matches!(world.step()[..], [Action::Probe { ip: IP, .. }]));
    world.pass(Timing::default().probe_time);
    assert!(world.owns());
}

#[test]
fn ip_that_a_peer_behind_the_partition_took_over_is_left_to_it() {
    let mac_of_c = Mac([2, 0, 0, 0, 0, 3]);
    let mut world = World::owned_by_b();
    world.member("c", |c| c.macs = BTreeSet::from([mac_of_c]));
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Failed);
    let c = "c".to_owned();
    world.lan.reachability.insert(c, Reachability::Reachable);
    world.step();
    assert_eq!(world.claim_seen(mac_of_c), []);
    let later = world.pass(Duration::from_secs(10));
    assert_eq!(later, [], "it is not even probed");
}

#[test]
fn rank_backoff_starts_when_owner_goes_down() {
    // The owner answers meanwhile, or has a longer detect time since its stall.
    for meanwhile in [Reachability::Reachable, Reachability::Probing] {
        let (mut world, first) = (World::owned_by_b(), higher());
        world.desire(IP, nodes(["a", "b", &first]));
        world.member(&first, |member| member.alive = true);
        world.b(|b| b.alive = false);
        world.see_b(meanwhile);
        assert_eq!(world.step(), []);
        assert_eq!(world.pass(Duration::from_secs(5)), []);
        world.see_b(Reachability::Failed);
        assert_eq!(world.step(), []);
        let taken = world.pass(Timing::default().rank_backoff);
        assert!(matches!(taken[..], [Action::TakeOver { .. }]), "{taken:?}");
    }
}

#[test]
fn owner_that_stays_isolated_is_replaced_without_probing() {
    let mut world = World::owned_by_b();
    world.b(|b| b.isolated = true);
    assert_eq!(world.step(), []);
    let taken = world.pass(Timing::default().isolation);
    assert!(
        matches!(
            taken[..],
            [Action::TakeOver {
                cause: Cause::HandOver,
                ..
            }]
        ),
        "{taken:?}"
    );
}

/// In a cluster of two, the peer is isolated until the first node to recover has replied.
#[test]
fn owner_that_is_isolated_for_a_moment_keeps_its_ip() {
    let isolation = Timing::default().isolation;
    let mut world = World::owned_by_b();
    for _ in 0..2 {
        world.b(|b| b.isolated = true);
        world.step();
        assert_eq!(world.pass(isolation / 2), []);
        world.b(|b| b.isolated = false);
        assert_eq!(world.step(), []);
        assert_eq!(world.pass(isolation / 2), []);
    }
}

#[test]
fn where_all_nodes_are_isolated_nothing_moves() {
    let mut world = World::owned_by_b();
    world.b(|b| b.isolated = true);
    world.lan.isolated = true;
    assert_eq!(world.step(), []);
}

#[test]
fn of_two_owners_that_see_each_other_on_the_lan_only_one_yields() {
    let mut world = World::owning();
    world.b(|b| b.alive = false);
    world.step();
    let b_yields = rank(IP, "b") < rank(IP, "a");
    let probed = world.claim_seen(MAC_OF_B);
    assert!(
        matches!(probed[..], [Action::Probe { .. }]),
        "an old frame decides nothing: {probed:?}"
    );
    assert!(world.owns());
    world.now += Timing::default().probe_time / 2;
    world.claim_seen(MAC_OF_B);
    assert_eq!(world.owns(), b_yields);
}

/// A node that comes before `a`.
fn higher() -> String {
    let mut names = (0..).map(|number| format!("node-{number}"));
    names.find(|node| rank(IP, node) > rank(IP, "a")).unwrap()
}

/// Node `a` owns the IP, and a member with a higher rank that gossip has lost seems to have it, too.
fn disputed(mac: Mac) -> World {
    let mut world = World::owning();
    world.member(&higher(), |member| {
        (member.generation, member.macs) = (1, BTreeSet::from([mac]));
    });
    world.step();
    world.claim_seen(mac);
    world
}

#[test]
fn owner_yields_at_once_to_a_peer_that_was_cut_off_from_gossip_alone() {
    let mac = Mac([2, 0, 0, 0, 0, 4]);
    for was_away in [false, true] {
        let mut world = disputed(mac);
        let reachable = Reachability::Reachable;
        world.lan.reachability.insert(higher(), reachable);
        if was_away {
            world.lan.returned.insert(higher(), world.now);
        }
        world.now += Timing::default().probe_time / 2;
        world.claim_seen(mac);
        assert_eq!(world.owns(), was_away);
    }
}

/// A node expects late replies from a busy peer, and so misses a short outage.
#[test]
fn established_owner_waits_for_gossip_before_yielding() {
    let mac = Mac([2, 0, 0, 0, 0, 4]);
    let mut world = disputed(mac);
    let reachable = Reachability::Reachable;
    world.lan.reachability.insert(higher(), reachable);
    world.pass(Duration::from_secs(2));
    world.claim_seen(mac);
    world.now += Timing::default().probe_time / 2;
    world.claim_seen(mac);
    assert!(world.owns());
}

#[test]
fn owner_yields_to_a_peer_that_was_cut_off_only_if_gossip_does_not_return() {
    let mac = Mac([2, 0, 0, 0, 0, 4]);
    let mut world = disputed(mac);
    world.now += Timing::default().probe_time / 2;
    let later = world.claim_seen(mac);
    let [Action::Probe { from, .. }] = later[..] else {
        panic!("{later:?}");
    };
    assert!(world.owns() && from >= world.now + Duration::from_millis(500));
    world.now = from;
    world.claim_seen(mac);
    assert!(!world.owns());
}

#[test]
fn owner_announces_when_peer_returns_on_lan_only() {
    let time = Duration::from_millis(700);
    for is_heard in [true, false] {
        let mut world = World::owning();
        world.b(|b| b.alive = false);
        world.see_b(Reachability::Reachable);
        world.lan.returned.insert("b".to_owned(), world.now);
        world.step();
        let next = world.election.next_timeout();
        assert!(next.is_some_and(|at| at <= world.now + time));
        assert_eq!(world.pass(time - Duration::from_millis(1)), []);
        if is_heard {
            world.lan = LanState::default();
        }
        let announced = world.pass(Duration::from_millis(1));
        assert_eq!(announced.is_empty(), is_heard, "{announced:?}");
        assert_eq!(world.pass(time), [], "once");
    }
}

#[test]
fn claim_made_while_cut_off_yields_until_stable() {
    let window = Timing::default().stabilization_window;
    let mut world = World::owned_by_b();
    for node in ["b", "c"] {
        world.member(node, |member| member.alive = false);
        let failed = Reachability::Failed;
        world.lan.reachability.insert(node.to_owned(), failed);
    }
    world.step();
    assert!(world.owns());
    // Gossip forgets them in the end.
    world.b_claims(None);
    world.members.remove("b");
    world.members.remove("c");
    world.lan = LanState::default();
    world.step();
    world.pass(window * 2);
    assert_eq!(world.election.epoch(IP), Some(0));
    world.member("c", |c| c.alive = true);
    world.step();
    world.pass(window - Duration::from_millis(1));
    assert_eq!(world.election.epoch(IP), Some(0));
    world.pass(Duration::from_millis(1));
    assert_eq!(world.election.epoch(IP), Some(9));
}

#[test]
fn flap_damping_keeps_ip_in_place() {
    let mut world = World::owned_by_b();
    world.see_b(Reachability::Failed);
    world.step();
    assert_eq!(world.election.forced_takeovers(IP), Some(1));
    world.pass(Timing::default().suppress_time);
    assert_eq!(world.election.forced_takeovers(IP), None);
    assert!(
        world.election.take_changed().contains(&IP),
        "the others are told"
    );

    let mut world = World::owned_by_b();
    world.b(|b| {
        b.forced_takeovers.insert(IP, FLAP_LIMIT);
    });
    world.see_b(Reachability::Failed);
    assert_eq!(world.step(), []);
    world.b(|b| b.isolated = true);
    let taken = world.step();
    assert!(
        matches!(taken[..], [Action::TakeOver { .. }]),
        "b itself reports that it is isolated: {taken:?}"
    );
}

#[test]
fn takeover_from_dead_node_is_no_flap() {
    let mut world = World::owned_by_b();
    world.member("c", |c| c.alive = true);
    world.see_b(Reachability::Failed);
    world.step();
    assert_eq!(world.election.forced_takeovers(IP), Some(1));
    world.election.take_changed();
    world.b(|b| b.alive = false);
    world.step();
    assert!(world.owns() && world.election.take_changed().contains(&IP));
    assert_eq!(world.election.forced_takeovers(IP), None);
}

#[test]
fn epochs_outlive_a_deleted_claim() {
    let mut world = World::owned_by_b();
    world.b_claims(None);
    world.step();
    let taken = world.pass(Timing::default().probe_time);
    assert!(
        matches!(taken[..], [Action::TakeOver { epoch: 8, .. }]),
        "{taken:?}"
    );
}

#[test]
fn concurrent_probes_are_limited() {
    let mut world = World::new();
    let at_once = Timing::default().probes_at_once;
    let ips = u32::try_from(at_once).unwrap() * 2;
    for number in 0..ips {
        world.desire(
            Ipv4Addr::from_bits(0x0a00_0000 + number).into(),
            nodes(["a"]),
        );
    }
    let probed = |actions: Vec<Action>| {
        let probes = actions.into_iter();
        probes
            .filter(|action| matches!(action, Action::Probe { .. }))
            .count()
    };
    assert_eq!(probed(world.step()), at_once);
    let mut rounds = 0;
    while world.election.owned() < ips as usize && rounds < 100 {
        let next = world.election.next_timeout().unwrap();
        world.now = next.max(world.now);
        assert!(probed(world.pass(Duration::ZERO)) <= at_once);
        rounds += 1;
    }
    assert!(world.election.owned() >= ips as usize);
}
