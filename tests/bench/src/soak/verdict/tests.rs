//! Which symptoms have an excuse.

use serde_json::json;

use super::Habit::{Listener, SamePort, Sticky, WebSocket};
use super::Symptom::{Break, Hang, WrongAnswer};
use super::*;

/// An answer from the shop on node 1, through Traefik on node 2. The next request ends 25 s later. Its `result` is an
/// outcome, or the answering pod and the address that Traefik has dialled.
fn verdict(step: &str, habit: Habit, result: &str) -> Option<(Symptom, Option<Excuse>)> {
    let spans = [Span {
        step: step.parse().unwrap(),
        began: 0.0,
        ended: 9.0,
    }];
    let mut client = Client::new(Workload::Shop, "shop", habit);
    [(1, "shop-a 10.78.1.5:80"), (26, result)].map(|(ended, result)| {
        let answer = result.split_once(' ');
        let path = answer.map(|(pod, host)| json!({"pod": pod, "address": "10.78.1.5", "peer": "10.78.2.5:1", "forwarded": "10.78.2.1", "host": host}));
        let outcome = answer.map_or(result, |_| "answered");
        let line = json!({"client": 0, "connection": "a", "began": 1, "ended": ended, "outcome": outcome, "path": path});
        client.judge(&serde_json::from_value(line).unwrap(), &spans)
    })[1]
}

#[test]
fn only_an_event_on_the_path_excuses_a_symptom() {
    for (step, habit, result, symptom, excuse) in [
        ("reboot:2", WebSocket, "error", Break, Some(ENDED)),
        ("reboot:3+rollout:wiki", WebSocket, "error", Break, None),
        ("pause:1+kubelet:2", WebSocket, "error", Break, None),
        ("outage:1", WebSocket, "timeout", Hang, None),
        ("outage:1", Listener, "timeout", Hang, Some(LISTENS)),
        ("rollout:shop", Listener, "timeout", Hang, None),
    ] {
        let expected = Some((symptom, excuse));
        assert_eq!(verdict(step, habit, result), expected, "{step}");
    }
}

#[test]
fn another_pods_answer_is_excused_only_if_the_proxy_has_dialled_that_pod() {
    for (step, result, symptom, excuse) in [
        ("reboot:1", "wiki-a 10.78.1.5:80", WrongAnswer, Some(STALE)),
        ("reboot:1", "wiki-a 10.78.1.6:80", WrongAnswer, None),
        ("reboot:2+pause:1", "wiki-a 10.78.1.5:80", WrongAnswer, None),
        ("kubelet:1", "shop-b 10.78.1.5:80", Break, Some(UNREADY)),
        ("kubelet:1", "shop-b 10.78.1.6:80", Break, None),
        ("kubelet:2", "shop-b 10.78.1.5:80", Break, None),
    ] {
        let expected = Some((symptom, excuse));
        assert_eq!(verdict(step, Sticky, result), expected, "{step}: {result}");
    }
}

#[test]
fn only_a_client_with_one_port_may_hang_long_after_a_boot() {
    let spans = [Span {
        step: "reboot:1".parse().unwrap(),
        began: 0.0,
        ended: 9.0,
    }];
    let path =
        json!({"pod": "broker-a", "address": "10.78.1.5", "peer": "10.77.0.200:900", "host": ""});
    let last = Answer {
        at: 0.0,
        connection: None,
        path: serde_json::from_value(path).unwrap(),
    };
    for (habit, since, excuse) in [
        (SamePort, 100.0, Some(PINNED)),
        (SamePort, 130.0, None),
        (WebSocket, 100.0, None),
    ] {
        let client = Client::new(Workload::Broker, "broker", habit);
        assert_eq!(client.excuse_hang(&last, since, &spans), excuse);
    }
}

#[test]
fn the_book_has_each_excuse() {
    let book = ferrolb_lab::tools::checkout().join("docs");
    for (page, words) in [
        ENDED, PAUSED, SINGLE, LISTENS, REUSED, SUBSTITUTE, STALE, UNREADY, PINNED,
    ] {
        let text = std::fs::read_to_string(book.join(page)).unwrap();
        assert!(text.replace('\n', " ").contains(words), "{page}: {words}");
    }
}
