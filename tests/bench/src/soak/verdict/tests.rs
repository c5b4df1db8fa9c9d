//! Which symptoms have an excuse. Each excuse has a planted case that lacks only its evidence.

use serde_json::json;

use super::super::bounds;
use super::super::events::Workload::{self, Broker, Media, Shop, Traefik, Wiki};
use super::super::evidence::PodState::{self, Marked, Ready, Terminating, Unready};
use super::super::evidence::{Pod, Span};
use super::super::excuses::*;
use super::Habit::{Http2, Listener, New, SamePort, Sticky, Udp, WebSocket};
use super::Symptom::{Break, Hang, WrongAnswer};
use super::*;

fn site(workload: Workload) -> Site {
    let host = match workload {
        Shop => "shop",
        Wiki => "wiki",
        Media => "media",
        _ => "broker",
    };
    let entrance = [10, 77, 0, 240].into();
    Site {
        workload,
        host,
        entrance,
    }
}

/// The workload has a pod on node 1, which is in `state` from the start of the step. Traefik is on node 2, and a
/// workload with replicas has another pod on node 3.
fn evidence(workload: Workload, step: &str, state: PodState) -> Evidence {
    let pods = |state| {
        let all = [(workload, state), (Traefik, Ready), (workload, Ready)];
        let all = all
            .into_iter()
            .zip(1..)
            .take(if workload.is_single() { 2 } else { 3 });
        Vec::from_iter(all.map(|((workload, state), node)| Pod {
            workload: Some(workload),
            name: super::super::events::name(workload),
            address: [10, 78, node, 5].into(),
            started: 0.0,
            state,
        }))
    };
    Evidence {
        spans: vec![Span {
            step: step.parse().unwrap(),
            began: 2.0,
            ended: 30.0,
        }],
        pods: vec![(-9.0, pods(Ready)), (2.0, pods(state))],
        ..Evidence::default()
    }
}

/// The pod on node 1 answers, and the next request ends 25 s later. Its `result` is an outcome, or the answering pod
/// and the address that Traefik has dialled.
fn judge(
    client: &mut Client,
    evidence: &Evidence,
    result: &str,
) -> Option<(Symptom, Option<Excuse>)> {
    let workload = client.site.workload;
    let first = format!("{}-a 10.78.1.5:80", site(workload).host);
    // The address of `media` is on node 2, apart from its pod.
    let (peer, forwarded) = match workload {
        Broker => ("10.78.1.1:1", None),
        Media => ("10.78.2.0:1", None),
        _ => ("10.78.2.5:1", Some("10.78.2.1")),
    };
    [(1, &*first), (26, result)].map(|(ended, result)| {
        let answer = result.split_once(' ');
        let path = answer.map(|(pod, host)| json!({"pod": pod, "address": "10.78.1.5", "peer": peer, "forwarded": forwarded, "host": host}));
        let outcome = answer.map_or(result, |_| "answered");
        let line = json!({"client": 0, "connection": "a", "began": 1, "ended": ended, "outcome": outcome, "path": path});
        client.judge(&serde_json::from_value(line).unwrap(), evidence)
    })[1]
}

fn verdict(
    workload: Workload,
    habit: Habit,
    evidence: &Evidence,
    result: &str,
) -> Option<(Symptom, Option<Excuse>)> {
    judge(&mut Client::new(site(workload), habit), evidence, result)
}

#[test]
fn each_excuse_needs_its_evidence() {
    let (wrong, replica) = ("cart-a 10.78.1.5:80", "shop-b 10.78.3.5:80");
    #[rustfmt::skip]
    let cases = [
        (Shop, WebSocket, "reboot:2", Ready, "error", Break, Some(ENDED)),
        (Shop, WebSocket, "reboot:3+rollout:wiki", Ready, "error", Break, None),
        (Shop, WebSocket, "scale:shop", Terminating, "error", Break, Some(ENDED)),
        (Shop, WebSocket, "scale:shop", Ready, "error", Break, None),
        (Shop, WebSocket, "long-pause:1", Ready, "error", Break, Some(PAUSED)),
        (Shop, WebSocket, "pause:1+kubelet:2", Ready, "error", Break, None),
        (Wiki, WebSocket, "long-pause:2", Ready, "error", Break, Some(PAUSED)),
        (Wiki, WebSocket, "long-pause:1", Ready, "error", Break, None),
        (Broker, WebSocket, "long-pause:1", Ready, "error", Break, None),
        (Broker, Udp, "pause:1", Ready, "broker-a 10.78.1.5:81", Break, None),
        (Broker, New, "outage:1", Ready, "timeout", Hang, Some(SINGLE)),
        (Broker, New, "rollout:broker", Ready, "timeout", Hang, None),
        (Broker, SamePort, "pause:1", Ready, "timeout", Hang, None),
        (Shop, WebSocket, "outage:1", Ready, "timeout", Hang, None),
        (Shop, Listener, "outage:1", Ready, "timeout", Hang, Some(LISTENS)),
        (Shop, Listener, "rollout:shop", Terminating, "timeout", Hang, None),
        (Broker, Listener, "long-pause:1", Ready, "timeout", Hang, None),
        (Shop, Sticky, "outage:1", Ready, "timeout", Hang, None),
        (Shop, Sticky, "kubelet:1", Unready, replica, Break, Some(UNREADY)),
        (Shop, Sticky, "kubelet:1", Marked, replica, Break, None),
        (Shop, Sticky, "kubelet:1", Ready, replica, Break, None),
        (Wiki, New, "reboot:1", Ready, wrong, WrongAnswer, Some(STALE)),
        (Shop, New, "reboot:1", Ready, wrong, WrongAnswer, Some(STALE)),
        (Wiki, New, "reboot:1", Ready, "cart-a 10.78.1.6:80", WrongAnswer, None),
        (Wiki, New, "reboot:2+pause:1", Ready, wrong, WrongAnswer, None),
    ];
    for (workload, habit, step, state, result, symptom, excuse) in cases {
        let found = verdict(workload, habit, &evidence(workload, step, state), result);
        assert_eq!(
            found,
            Some((symptom, excuse)),
            "{workload:?} {habit:?} {step} {state:?} {result}"
        );
    }
}

#[test]
fn without_forwarding_only_a_move_of_the_address_excuses_a_lost_connection() {
    for (workload, habit, (at, moved), lacks_forwarding, symptom, excuse) in [
        (Shop, WebSocket, (20.0, 240), true, Break, Some(MOVED)),
        (Shop, WebSocket, (20.0, 241), true, Break, None),
        (Broker, WebSocket, (20.0, 240), true, Break, None),
        (Shop, Listener, (2.0, 240), true, Hang, Some(MOVED)),
        (Shop, Listener, (2.0, 240), false, Hang, None),
        (Shop, Listener, (20.0, 240), true, Hang, None),
        (Shop, New, (2.0, 240), true, Hang, None),
    ] {
        let evidence = Evidence {
            moves: vec![(at, [10, 77, 0, moved].into())],
            lacks_forwarding,
            ..evidence(workload, "rollout:traefik", Ready)
        };
        let result = if symptom == Hang { "timeout" } else { "error" };
        assert_eq!(
            verdict(workload, habit, &evidence, result),
            Some((symptom, excuse)),
            "{workload:?} {habit:?} {at} {moved}"
        );
    }
}

#[test]
fn without_forwarding_a_single_pod_is_excused_only_by_a_fault_on_its_path() {
    for (workload, step, lacks_forwarding, excuse) in [
        (Media, "pause:2", true, Some(APART)),
        (Media, "pause:2", false, None),
        (Media, "long-pause:1", true, None),
        (Broker, "long-pause:1", true, None),
    ] {
        let evidence = Evidence {
            lacks_forwarding,
            ..evidence(workload, step, Ready)
        };
        assert_eq!(
            verdict(workload, WebSocket, &evidence, "error"),
            Some((Break, excuse)),
            "{workload:?} {step}"
        );
        assert_eq!(
            verdict(workload, Listener, &evidence, "timeout"),
            Some((Hang, excuse.and(Some(LISTENS)))),
            "{workload:?} {step}"
        );
    }
}

#[test]
fn a_former_owner_excuses_only_a_client_that_came_just_before_the_move() {
    #[rustfmt::skip]
    let cases = [
        (Media, WebSocket, 2.0, "long-pause:2", "error", Break, Some(EARLY)),
        (Media, WebSocket, 0.0, "long-pause:2", "error", Break, None),
        (Media, WebSocket, 7.0, "long-pause:2", "error", Break, None),
        (Media, WebSocket, 2.0, "pause:2", "error", Break, None),
        (Media, WebSocket, 2.0, "long-pause:1", "error", Break, None),
        (Broker, WebSocket, 2.0, "long-pause:1", "error", Break, None),
        (Media, Listener, 2.0, "long-pause:2", "timeout", Hang, Some(LISTENS)),
        (Media, Listener, 7.0, "long-pause:2", "timeout", Hang, None),
    ];
    for (workload, habit, moved, step, result, symptom, excuse) in cases {
        let evidence = Evidence {
            moves: vec![(moved, site(workload).entrance)],
            ..evidence(workload, step, Ready)
        };
        assert_eq!(
            verdict(workload, habit, &evidence, result),
            Some((symptom, excuse)),
            "{workload:?} {habit:?} {moved} {step}"
        );
    }
}

#[test]
fn a_udp_session_may_change_its_source_only_as_the_address_follows_the_pod() {
    let evidence = Evidence {
        moves: vec![(2.0, site(Media).entrance)],
        ..evidence(Media, "rollout:media", Ready)
    };
    for (first, changed, excuse) in [(2, 3, Some(SOURCE)), (2, 9, None), (1, 3, None)] {
        let mut client = Client::new(site(Media), Udp);
        let found = [(1, first), (changed, 3 - first)].map(|(at, node)| {
            let path = json!({"pod": "media-a", "address": "10.78.1.5", "peer": format!("10.78.{node}.0:1"), "host": "media"});
            let line = json!({"client": 0, "began": at, "ended": at, "outcome": "answered", "path": path});
            client.judge(&serde_json::from_value(line).unwrap(), &evidence)
        });
        assert_eq!(found, [None, Some((Break, excuse))], "{first} {changed}");
    }
}

#[test]
fn a_client_with_one_port_may_hang_while_conntrack_sends_it_to_a_former_pod() {
    // The former pod has the address 5, and the new one 6.
    for (habit, step, lacks_forwarding, (at, pinned), excuse) in [
        (SamePort, "rollout:broker", false, (20.0, 5), Some(PINNED)),
        (SamePort, "rollout:broker", false, (20.0, 6), None),
        (SamePort, "rollout:broker", false, (5.0, 5), None),
        (WebSocket, "rollout:broker", false, (20.0, 5), None),
        (SamePort, "shutdown:1", false, (20.0, 5), None),
        (SamePort, "shutdown:1", true, (20.0, 5), Some(PINNED)),
    ] {
        let mut evidence = Evidence {
            pins: vec![(at, site(Broker).entrance, [10, 78, 1, pinned].into())],
            lacks_forwarding,
            ..evidence(Broker, step, Terminating)
        };
        let pods = &mut evidence.pods[1].1;
        pods.push(Pod {
            address: [10, 78, 1, 6].into(),
            started: 2.0,
            state: Ready,
            ..pods[0].clone()
        });
        let mut client = Client::new(site(Broker), habit);
        let found = judge(&mut client, &evidence, "timeout");
        assert_eq!(
            found,
            Some((Hang, excuse)),
            "{habit:?} {step} {at} {pinned}"
        );
    }
}

#[test]
fn a_connection_without_a_reset_may_go_on_hanging_but_a_new_one_may_not() {
    let evidence = Evidence {
        lacks_forwarding: true,
        ..evidence(Shop, "outage:1", Ready)
    };
    for (connection, excuse) in [("a", Some(NO_RESETS)), ("b", None)] {
        let mut client = Client::new(site(Shop), WebSocket);
        judge(&mut client, &evidence, "timeout");
        let line = json!({"client": 0, "connection": connection, "began": 26, "ended": 50, "outcome": "timeout"});
        let found = client.judge(&serde_json::from_value(line).unwrap(), &evidence);
        assert_eq!(found, Some((Hang, excuse)));
    }
}

#[test]
fn a_late_reset_gives_the_next_connection_its_own_time() {
    let evidence = Evidence {
        lacks_forwarding: true,
        ..evidence(Shop, "outage:1", Ready)
    };
    let mut client = Client::new(site(Shop), WebSocket);
    judge(&mut client, &evidence, "timeout");
    let found = [("a", 40, "error"), ("b", 50, "timeout"), ("b", 61, "timeout")].map(|(connection, ended, outcome)| {
        let line = json!({"client": 0, "connection": connection, "began": ended - 2, "ended": ended, "outcome": outcome});
        client.judge(&serde_json::from_value(line).unwrap(), &evidence)
    });
    assert_eq!(found, [None, None, Some((Hang, None))]);
}

#[test]
fn a_single_pod_may_cost_its_absence_and_a_few_seconds() {
    for (workload, step, bound) in [
        (Broker, "long-pause:1", 14.0),
        (Broker, "power-cut:2", 2.0),
        (Wiki, "power-cut:2", 5.0),
        (Broker, "drain:2", 4.0),
        (Wiki, "drain:2", 6.0),
        (Shop, "long-pause:1+rollout:shop", 7.0),
        (Shop, "long-pause:1+rollout:traefik", 4.0),
    ] {
        let evidence = evidence(workload, step, Ready);
        let seconds = bounds::seconds(site(workload), &evidence.spans[0], &evidence);
        assert!((seconds - bound).abs() < 0.3, "{step}: {seconds}");
    }
}

#[test]
fn only_a_lost_or_ended_replica_at_a_reused_address_excuses_an_outage() {
    for (step, state, former, seconds) in [
        ("outage:1", Ready, None, 28.0),
        ("pause:1", Ready, None, 3.0),
        ("rollout:shop", Terminating, Some(Wiki), 3.0),
        ("outage:1", Ready, Some(Shop), 0.0),
        ("outage:3", Ready, None, 0.0),
        ("rollout:wiki", Ready, None, 0.0),
    ] {
        let mut evidence = evidence(Shop, step, state);
        let earlier = Pod {
            workload: former,
            started: -99.0,
            ..evidence.pods[0].1[0].clone()
        };
        evidence.pods.insert(0, (-99.0, vec![earlier]));
        let found = bounds::of_reused_addresses(site(Shop), &evidence.spans[0], &evidence);
        assert!((found - seconds).abs() < 0.3, "{step} {former:?}: {found}");
    }
}

#[test]
fn only_a_replica_without_a_substitute_excuses_the_hang_of_further_requests() {
    for (habit, step, former, excuse) in [
        (New, "outage:1", Wiki, Some(REUSED)),
        (Http2, "outage:1", Wiki, Some(REUSED)),
        (WebSocket, "outage:1", Wiki, None),
        (New, "outage:1", Shop, None),
        (New, "outage:3", Wiki, None),
        (New, "pause:1", Wiki, None),
    ] {
        let mut evidence = evidence(Shop, step, Ready);
        let earlier = Pod {
            workload: Some(former),
            started: -99.0,
            ..evidence.pods[0].1[0].clone()
        };
        evidence.pods.insert(0, (-99.0, vec![earlier]));
        let mut client = Client::new(site(Shop), habit);
        judge(&mut client, &evidence, "shop-a 10.78.1.5:80");
        let found = [3, 22].map(|began| {
            let line = json!({"client": 0, "connection": "a", "began": began, "ended": began + 2, "outcome": "timeout"});
            client.judge(&serde_json::from_value(line).unwrap(), &evidence)
        });
        assert_eq!(
            found,
            [None, Some((Hang, excuse))],
            "{habit:?} {step} {former:?}"
        );
    }
}

#[test]
fn a_proxy_may_dial_an_address_for_its_throttle_and_one_second_after_its_removal() {
    for (removed, excuse) in [(23.5, Some(STALE)), (22.5, None)] {
        let mut evidence = evidence(Wiki, "reboot:1", Ready);
        evidence.pods.push((removed, Vec::new()));
        let found = verdict(Wiki, New, &evidence, "cart-a 10.78.1.5:80");
        assert_eq!(found, Some((WrongAnswer, excuse)), "{removed}");
    }
}
