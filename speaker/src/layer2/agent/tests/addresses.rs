//! Tests of addresses that nodes have themselves: no node announces them.

use super::*;

/// Node `b`, which has the IP on its interface.
fn b_with_the_ip(alive: bool) -> Member {
    let mut link = link(2);
    link.subnets.push("192.0.2.100/24".parse().unwrap());
    let (key, links) = gossip_keys::links(&[link]);
    Member {
        alive,
        deaf: false,
        silent_since: None,
        state: links.map(|links| (key, links)).into_iter().collect(),
        ..member_b()
    }
}

/// Node `b`, which has the IP on an interface that it does not announce on.
fn b_with_the_ip_elsewhere() -> Member {
    let mut b = member_b();
    let address = "192.0.2.100/24".parse().unwrap();
    let (key, value) = gossip_keys::addresses(&BTreeSet::from([address]));
    b.state.extend(value.map(|value| (key, value)));
    b
}

#[test]
fn owner_withdraws_the_address_of_a_peer_at_once() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(b_with_the_ip(true)));
    agent.poll(now);
    assert_eq!(agent.state().election.owned(), 0);
    assert_eq!(
        order(&agent.take_outputs())[..2],
        ["answer nothing", "unclaim"]
    );
}

#[test]
fn owner_withdraws_an_address_that_any_node_gets_on_any_interface() {
    for node in ["a", "b"] {
        let now = Instant::now();
        let (mut agent, _) = owner(now);
        for (member, owned) in [(member_b(), 1), (b_with_the_ip_elsewhere(), 0)] {
            let node = node.to_owned();
            agent.view_changed(seeing(Member { node, ..member }));
            agent.poll(now);
            assert_eq!(agent.state().election.owned(), owned);
        }
    }
}

#[test]
fn peers_own_address_is_never_taken() {
    let preferred = |node: &str| {
        let mut desired = DesiredIp::clone(&desired());
        desired.nodes.get_mut(node).unwrap().score = 100;
        Some(Arc::new(desired))
    };
    for alive in [true, false] {
        let now = Instant::now();
        let mut agent = alone(now);
        agent.expect_peers(BTreeSet::new());
        agent.view_changed(seeing(b_with_the_ip(alive)));
        agent.desired_changed(vec![(IP, preferred("a"))]);
        for seconds in [0, 1, 31, 62, 120] {
            agent.poll(now + Duration::from_secs(seconds));
            assert_eq!(agent.state().election.owned(), 0, "alive: {alive}");
        }
    }
}

#[test]
fn address_is_announced_once_the_peer_no_longer_has_it() {
    for b in [b_with_the_ip(true), b_with_the_ip_elsewhere()] {
        let now = Instant::now();
        let mut agent = alone(now);
        agent.expect_peers(BTreeSet::new());
        agent.view_changed(seeing(b));
        agent.poll(now);
        assert_eq!(agent.state().election.owned(), 0);
        agent.view_changed(Arc::default());
        agent.poll(now);
        assert_eq!(agent.state().election.owned(), 1);
    }
}

/// Runs for so long while `b` and the API server answer.
fn run_beside_b(agent: &mut Agent, from: Instant, time: Duration) {
    let mut now = from;
    while now < from + time {
        now += STALL_LIMIT / 4;
        agent.poll(now);
        let outputs = agent.take_outputs();
        if outputs
            .iter()
            .any(|output| matches!(output, Output::Hello { .. }))
        {
            answer(agent, &outputs, 0, now);
        }
        if outputs.contains(&Output::Relist(now)) {
            agent.listed(now);
        }
    }
}

/// Node `b` claims it and two others, although its node has the address.
#[test]
fn neither_balance_nor_preference_nor_a_hand_over_moves_the_address_of_a_peer() {
    for (rebalance, score, draining) in [(true, 0, false), (false, 100, false), (false, 0, true)] {
        for (mut b, owned) in [(member_b(), 1), (b_with_the_ip(true), 0)] {
            let ips = [100, 101, 102].map(|last| (Ipv4Addr::new(192, 0, 2, last).into(), 1));
            b.state.extend(gossip_keys::claims_of(ips));
            let (key, value) = gossip_keys::draining(draining);
            b.state.extend(value.map(|value| (key, value)));
            let mut desired = DesiredIp::clone(&desired());
            desired.nodes.get_mut("a").unwrap().score = score;

            let (now, mut settings) = (Instant::now(), settings());
            settings.rebalance = rebalance;
            let mut agent = alone_with(settings, now);
            agent.expect_peers(BTreeSet::new());
            agent.view_changed(seeing(b));
            agent.desired_changed(vec![(IP, Some(Arc::new(desired)))]);
            run_beside_b(&mut agent, now, Duration::from_secs(32));
            let moved = agent.state().election.owned();
            assert_eq!(moved, owned, "{rebalance} {score} {draining}");
        }
    }
}
