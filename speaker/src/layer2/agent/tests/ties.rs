//! Tests of a new IP that two members test at the same time.

use super::*;
use crate::layer2::election::rank;

/// For how long a new IP is tested.
const TEST: Duration = Duration::from_millis(300);

/// Whether node `a` has an IP at the end of its test, in which it sees a probe of `b`, and a second
/// later. `b` never takes it.
fn takes(b_outranks: bool, desired: Arc<DesiredIp>) -> [bool; 2] {
    let mut ips = (100..200).map(|last| IpAddr::from([192, 0, 2, last]));
    let ip = ips.find(|ip| (rank(*ip, "b") > rank(*ip, "a")) == b_outranks);
    let (ip, mut now) = (ip.unwrap(), Instant::now());
    let settings = Settings {
        initial_probe: TEST,
        ..settings()
    };
    let mut agent = Agent::new(settings, now);
    agent.desired_changed(vec![(ip, Some(desired))]);
    agent.links_changed(vec![link(1)], now);
    agent.view_changed(seeing(member_b()));
    agent.expect_peers(BTreeSet::new());
    while !agent.state().election.is_probing(ip) {
        now += STALL_LIMIT / 4;
        agent.poll(now);
    }
    agent.observe(&Sighting {
        ip,
        mac: link(2).mac,
        ..sighting(FrameKind::ArpProbe, now)
    });
    assert_eq!(agent.state().election.foreign_host(ip), None);
    [TEST, Duration::from_secs(1)].map(|time| {
        run(&mut agent, now, time);
        now += time;
        agent.state().election.owned() == 1
    })
}

#[test]
fn lower_rank_takes_new_ip_only_if_peer_does_not() {
    assert_eq!(takes(true, desired()), [false, true]);
}

#[test]
fn higher_rank_keeps_probing() {
    assert_eq!(takes(false, desired()), [true, true]);
}

#[test]
fn preference_goes_before_rank() {
    for (preferred, b_outranks, taken) in [("a", true, true), ("b", false, false)] {
        let mut desired = desired();
        let nodes = &mut Arc::make_mut(&mut desired).nodes;
        nodes.get_mut(preferred).unwrap().score = 10;
        assert_eq!(takes(b_outranks, desired), [taken, true], "{preferred}");
    }
}

#[test]
fn probes_of_ineligible_peer_cause_no_delay() {
    assert_eq!(takes(true, desired_on(["a"])), [true, true]);
}
