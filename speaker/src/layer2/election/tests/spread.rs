//! Tests of preference and an even spread.

use super::*;

#[test]
fn no_failback_when_a_better_ranked_node_returns() {
    let mut world = World::owning();
    world
        .candidates()
        .extend((0..50).map(|i| (format!("new-{i}"), Preference::NEUTRAL)));
    for i in 0..50 {
        world.member(&format!("new-{i}"), |node| node.alive = true);
    }
    world.step();
    assert_eq!(world.pass(Duration::from_secs(60)), []);
    assert!(world.owns());
}

#[test]
fn preferred_node_takes_its_ip_back_after_the_stabilization_window() {
    let mut world = World::owned_by_b();
    world
        .candidates()
        .insert("a".to_owned(), Preference::Score(10));
    world.step();
    assert_eq!(
        world.pass(Timing::default().stabilization_window - Duration::from_millis(1)),
        []
    );
    let taken = world.pass(Duration::from_millis(1));
    let expected = Action::TakeOver {
        ip: IP,
        epoch: 8,
        cause: Cause::Preferred,
        from: Some("b".to_owned()),
    };
    assert_eq!(taken, [expected]);
}

/// Six IPs, all of them owned by `b`; the moves within ten rebalance intervals.
fn moves(rebalance: bool) -> usize {
    let mut world = World::new();
    let timing = Timing {
        rebalance,
        ..Timing::default()
    };
    world.election = Election::new("a".to_owned(), timing);
    for last in 1..=6 {
        let ip = Ipv4Addr::new(192, 0, 2, last).into();
        world.desire(ip, nodes(["a", "b"]));
        world.members.claim(ip, &"b".to_owned(), Some(1));
    }
    world.step();
    world.pass(timing.stabilization_window - Duration::from_millis(1));
    let mut moves = 0;
    for _ in 0..10 {
        let taken = world.pass(timing.rebalance_interval);
        for action in taken {
            if let Action::TakeOver { ip, cause, .. } = action {
                assert_eq!(cause, Cause::Rebalance);
                world.members.claim(ip, &"b".to_owned(), None);
                moves += 1;
            }
        }
    }
    moves
}

#[test]
fn uneven_spread_is_evened_out_only_if_that_is_wanted() {
    assert_eq!(moves(true), 3);
    assert_eq!(moves(false), 0);
}
