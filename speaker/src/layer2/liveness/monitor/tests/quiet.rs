//! Claims about what the probes to members cost: ARP, and wake-ups of this node.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Lets time pass for a node whose members answer requests only, or nothing; returns how many of
/// these it sends.
fn pass(monitor: &mut Monitor, now: &mut Instant, time: Duration, answer: bool) -> usize {
    let (end, mut requests) = (*now + time, 0);
    while *now < end {
        *now += TICK * 10;
        for (node, adjacency, probe) in monitor.due(*now) {
            if probe == Probe::Request {
                requests += 1;
                if answer {
                    monitor.request_replied(&node, adjacency.link, *now);
                }
            }
        }
    }
    requests
}

/// A node after three minutes among members that answer requests only, and how many of these it
/// sent in the last minute.
fn without_hellos(watched: u8, references: u8) -> (Monitor, usize, Instant) {
    let members = (0..watched + references).map(|number| {
        let role = match number < watched {
            true => Role::Watched,
            false => Role::Witness,
        };
        (number.to_string(), target(number, role))
    });
    let (mut monitor, mut now) = (Monitor::new(0, REFRESH), Instant::now());
    monitor.set_targets(members.collect(), |_| true);
    pass(&mut monitor, &mut now, SECOND * 120, true);
    let requests = pass(&mut monitor, &mut now, SECOND * 60, true);
    (monitor, requests, now)
}

#[test]
fn where_hellos_are_dropped_arp_stays_quiet_with_any_number_of_members() {
    for (watched, references) in [(1, 0), (2, 0), (3, 26), (0, 29)] {
        let (_, requests, _) = without_hellos(watched, references);
        assert!((5..=40).contains(&requests), "{requests} in a minute");
    }
}

#[test]
fn where_hellos_are_dropped_an_outage_of_the_lan_is_over_for_all_within_a_second() {
    let (mut monitor, _, mut now) = without_hellos(2, 0);
    pass(&mut monitor, &mut now, SECOND * 10, false);
    assert!(monitor.is_isolated(now));
    pass(&mut monitor, &mut now, SECOND * 11 / 10, true);
    assert!(!monitor.is_isolated(now));
}

#[test]
fn members_that_showed_that_a_link_works_are_asked_again_as_soon_as_before() {
    let mut scene = Scene::new(Role::Watched);
    scene.hellos.clear();
    scene.pass(5_000);
    let requests = scene.requests.clone();
    scene.silence(&["b"]);
    scene.pass(5_000);
    scene.requests = requests;
    scene.pass(5_000);
    scene.pass(30_000);
    assert!(scene.probes_to("c") > 0);
}

#[test]
fn members_that_are_asked_rarely_can_have_taken_something_over() {
    let (mut monitor, _, now) = without_hellos(0, 2);
    assert_eq!(monitor.probe_all(2, TICK * 100, now), None);
}

#[test]
fn a_member_that_is_gone_costs_hardly_any_arp() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.silence(&["b"]);
    scene.pass(10_000);
    scene.pass(20_000);
    assert!(scene.requests() <= 3, "{} in 20 s", scene.requests());
}

/// A node without a spare processor stalls every few seconds. Where hellos are dropped, only
/// requests show again that the member is gone.
#[test]
fn a_member_that_was_gone_before_this_node_stalled_gets_few_requests_afterwards() {
    for (hellos_work, most) in [(true, 2), (false, 18)] {
        let mut scene = Scene::new(Role::Watched);
        if !hellos_work {
            scene.hellos.clear();
        }
        scene.pass(2_000);
        scene.silence(&["b"]);
        scene.pass(200);
        scene.set(Role::GossipDead);
        assert_eq!(scene.pass(5_000), Reachability::Failed);
        scene.monitor.discard_misses(Loss::Stall);
        assert_eq!(scene.pass(2_000), Reachability::Failed);
        let sent = scene.requests();
        assert!(sent <= most, "{sent}; hellos work: {hellos_work}");
    }
}

/// How many probes two owners get within a second, and at how many moments. The second owner is
/// found a while after the first; both may be silent for this time.
fn asked(detect_time: Duration) -> (usize, usize) {
    let owner = |node: &str, number| {
        let target = target(number, Role::Watched);
        (
            node.to_owned(),
            Target {
                detect_time,
                ..target
            },
        )
    };
    let (mut monitor, start) = (Monitor::new(0, REFRESH), Instant::now());
    let (mut probes, mut moments) = (0, 0);
    for ms in 0..2_000 {
        match ms {
            0 => monitor.set_targets([owner("b", 2)].into(), |_| true),
            13 => monitor.set_targets([owner("b", 2), owner("c", 3)].into(), |_| true),
            _ => {}
        }
        let now = start + TICK * ms;
        let due = monitor.due(now);
        if ms >= 1_000 {
            probes += due.len();
            moments += usize::from(!due.is_empty());
        }
        for (node, adjacency, probe) in due {
            if let Probe::Hello(form, nonce) = probe {
                monitor.hello_replied(&node, adjacency.link, (form, nonce), now);
            }
        }
    }
    (probes, moments)
}

#[test]
fn all_owners_are_asked_at_the_same_moments_and_more_often_if_they_may_be_silent_for_less() {
    assert_eq!(asked(DETECT_TIME), (50, 25));
    assert_eq!(asked(DETECT_TIME / 2), (100, 50));
    assert_eq!(asked(DETECT_TIME * 5), (44, 22));
}
