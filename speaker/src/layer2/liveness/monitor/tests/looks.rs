//! Tests of a node that reads replies only when it polls, as the engine does.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Lets a second pass, or less if `b` goes down; the peer `silent` does not reply. Returns the
/// number of polls, which are at most 45 ms apart.
fn looks(monitor: &mut Monitor, now: &mut Instant, silent: &str) -> usize {
    let (end, mut looks) = (*now + SECOND, 0);
    let mut answers: Vec<(String, u64, Instant)> = Vec::new();
    while *now < end {
        looks += 1;
        for (node, nonce, at) in std::mem::take(&mut answers) {
            monitor.hello_replied(&node, LINK, HelloForm::Plain, nonce, at);
        }
        for (node, _, probe) in monitor.due(*now) {
            if let PeerProbe::Hello(HelloForm::Plain, nonce) = probe
                && node != silent
            {
                answers.push((node, nonce, *now + TICK));
            }
        }
        if b(monitor, *now) == Reachability::Failed {
            break;
        }
        let next = monitor.next_timeout().unwrap();
        *now = next.min(*now + TICK * 45);
    }
    for (node, nonce, at) in answers {
        monitor.hello_replied(&node, LINK, HelloForm::Plain, nonce, at);
    }
    looks
}

#[test]
fn one_poll_for_each_hello_detects_failure_in_time() {
    let (mut monitor, mut now) = (
        Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None),
        Instant::now(),
    );
    monitor.set_targets(
        Targets::from([
            ("b".to_owned(), target(2, Role::Watched)),
            ("c".to_owned(), target(3, Role::Witness)),
        ]),
        |_| true,
    );
    looks(&mut monitor, &mut now, "");
    let at_rest = looks(&mut monitor, &mut now, "");
    assert_eq!(
        at_rest, 25,
        "a detect time of 100 ms needs a hello every 40 ms"
    );
    let from = now;
    looks(&mut monitor, &mut now, "b");
    let time = (now - from).as_millis();
    assert!((100..=135).contains(&time), "{time} ms");
}

#[test]
fn poll_is_due_when_detect_time_expires() {
    let mut scene = Scene::new(Role::Watched);
    scene.pass(1_000);
    scene.silence(&["b"]);
    while scene.probes_to("b") != 1 {
        scene.pass(1);
    }
    let end = scene.now - TICK + DETECT_TIME;
    scene.pass(99);
    assert_eq!(scene.monitor.next_timeout(), Some(end));
}

#[test]
fn gossip_may_rest_while_two_peers_reply_to_hellos() {
    let needs_none = |b, change: fn(&mut Scene)| {
        let mut scene = Scene::new(b);
        scene.pass(1_000);
        change(&mut scene);
        scene.pass(60);
        scene.monitor.needs_no_gossip()
    };
    assert!(needs_none(Role::Watched, |_| ()));
    assert!(!needs_none(Role::GossipDead, |_| ()), "there is no witness");
    assert!(!needs_none(Role::Watched, |scene| scene.silence(&["b"])));
    assert!(!needs_none(Role::Watched, |scene| scene.hellos.clear()));
    assert!(!needs_none(Role::Watched, |scene| {
        let sessions = scene.monitor.table.sessions();
        let targets = sessions.map(|(node, session)| (node.clone(), session.target.clone()));
        let mut targets: Targets = targets.collect();
        targets.get_mut("c").unwrap().adjacencies[0].link += 1;
        scene.monitor.set_targets(targets, |_| true);
    }));
}

#[test]
fn a_late_owner_causes_no_probe_to_a_spare_witness() {
    let (mut monitor, mut now) = (
        Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None),
        Instant::now(),
    );
    let spare = Target {
        is_spare: true,
        ..target(4, Role::Witness)
    };
    let targets = [
        ("b", target(2, Role::Watched)),
        ("c", target(3, Role::Witness)),
        ("d", spare),
    ];
    monitor.set_targets(
        targets
            .map(|(node, target)| (node.to_owned(), target))
            .into(),
        |_| true,
    );
    looks(&mut monitor, &mut now, "");
    let before = now;
    looks(&mut monitor, &mut now, "b");
    assert_eq!(b(&mut monitor, now), Reachability::Failed);
    let has_replied = |node| monitor.table.session(node).unwrap().last_reply > Some(before);
    assert_eq!(["c", "d"].map(has_replied), [true, false]);
}

/// Where hellos are dropped, each urgent probe to a prime witness would be an ARP frame.
#[test]
fn a_late_spare_witness_casts_no_doubt_on_the_link() {
    let (mut monitor, mut now) = (
        Monitor::new(0, REFRESH, DEFAULT_MUTE_AFTER, None),
        Instant::now(),
    );
    let spare = Target {
        is_spare: true,
        ..target(4, Role::Witness)
    };
    let targets = Targets::from([
        ("b".to_owned(), target(2, Role::Witness)),
        ("d".to_owned(), spare),
    ]);
    monitor.set_targets(targets, |_| true);
    for _ in 0..5 {
        looks(&mut monitor, &mut now, "d");
    }
    assert!(monitor.table.session("d").unwrap().is_retrying());
    assert!(monitor.doubtful_links(now).is_empty());
}
