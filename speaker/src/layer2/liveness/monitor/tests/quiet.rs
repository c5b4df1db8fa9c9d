//! Tests of the cost of probes, in ARP frames and wake-ups.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Lets time pass for a node whose peers reply only to requests, or not at all. Returns the number
/// of requests sent.
fn pass(monitor: &mut Monitor, now: &mut Instant, time: Duration, answer: bool) -> usize {
    let (end, mut requests) = (*now + time, 0);
    while *now < end {
        *now += TICK * 10;
        for (node, adjacency, probe) in monitor.due(*now) {
            if probe == PeerProbe::Request {
                requests += 1;
                if answer {
                    monitor.request_replied(&node, adjacency.link, *now);
                }
            }
        }
    }
    requests
}

/// A node after three minutes among peers that reply only to requests, and the number of requests
/// in the last minute.
fn without_hellos(watched: u8, references: u8) -> (Monitor, usize, Instant) {
    let members = (0..watched + references).map(|number| {
        let role = if number < watched {
            Role::Watched
        } else {
            Role::Witness
        };
        (number.to_string(), target(number, role))
    });
    let (mut monitor, mut now) = (
        Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None),
        Instant::now(),
    );
    monitor.set_targets(members.collect(), |_| true);
    pass(&mut monitor, &mut now, SECOND * 120, true);
    let requests = pass(&mut monitor, &mut now, SECOND * 60, true);
    (monitor, requests, now)
}

#[test]
fn where_hellos_are_dropped_arp_stays_quiet_with_any_number_of_peers() {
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
fn where_hellos_are_dropped_a_silent_owner_stays_down_and_does_not_isolate_us() {
    let mut scene = Scene::new(Role::Watched);
    scene.hellos.clear();
    scene.pass(7_000);
    scene.silence(&["b"]);
    scene.pass(2_500);
    for _ in 0..10_000 {
        assert_eq!(scene.pass(1), Reachability::Failed);
        assert!(!scene.monitor.is_isolated(scene.now));
    }
}

#[test]
fn urgent_probes_do_not_postpone_witness_turns() {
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
fn peers_without_hellos_cannot_confirm_after_stall() {
    let (mut monitor, _, now) = without_hellos(0, 2);
    assert_eq!(monitor.probe_all(2, TICK * 100, now), None);
}

#[test]
fn peer_that_is_gone_costs_hardly_any_arp() {
    let mut scene = Scene::new(Role::GossipDead);
    scene.silence(&["b"]);
    scene.pass(10_000);
    scene.pass(20_000);
    assert!(scene.requests() <= 3, "{} in 20 s", scene.requests());
}

#[test]
fn a_busy_peer_costs_no_arp() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    let (hellos, requests) = (scene.hellos.clone(), scene.requests.clone());
    for _ in 0..20 {
        scene.silence(&["b"]);
        scene.pass(48);
        assert_eq!(scene.requests(), 0);
        (scene.hellos, scene.requests) = (hellos.clone(), requests.clone());
        scene.pass(70);
    }
}

#[test]
fn on_a_crowded_port_requests_wait_but_delay_no_failover() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.monitor.is_port_crowded = true;
    scene.silence(&["b"]);
    assert_eq!(scene.pass(135), Reachability::Failed);
    assert_eq!(scene.requests(), 0);
}

#[test]
fn on_a_crowded_port_a_new_filter_for_hellos_is_found_before_we_seem_isolated() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.monitor.is_port_crowded = true;
    scene.hellos.clear();
    for _ in 0..3_000 {
        assert_ne!(scene.pass(1), Reachability::Failed);
        assert!(!scene.monitor.is_isolated(scene.now));
    }
    assert_eq!(scene.session().method().label(), "request");
}

/// A node without a spare CPU stalls every few seconds. Where hellos are filtered, it needs
/// requests to find the peer down again.
#[test]
fn down_peer_gets_few_requests_after_own_stall() {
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

/// The probes to two owners in one second, and the number of moments at which they are sent. The
/// second owner appears a little after the first.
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
    let (mut monitor, start) = (
        Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None),
        Instant::now(),
    );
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
            if let PeerProbe::Hello(form, nonce) = probe {
                monitor.hello_replied(&node, adjacency.link, form, nonce, now);
            }
        }
    }
    (probes, moments)
}

#[test]
fn hellos_are_batched_and_follow_detect_time() {
    assert_eq!(asked(DETECT_TIME), (50, 25));
    assert_eq!(asked(DETECT_TIME / 2), (100, 50));
    assert_eq!(asked(DETECT_TIME * 5), (44, 22));
}
