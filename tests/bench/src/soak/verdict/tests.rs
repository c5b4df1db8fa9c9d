//! Each promise has a planted case, beside the nearest case that does not break it.

use serde_json::json;

use super::super::bounds;
use super::super::events::Workload::{Broker, Dns, Media, Shop, Wiki};
use super::super::evidence::PodState::{self, Ready, Terminating, Unready};
use super::super::evidence::{Pod, Span};
use super::Exemption::*;
use super::Habit::{Http2, Listener, New, Sticky, Udp, WebSocket};
use super::Promise::*;
use super::Verdict::{Broken, Exempt, Lost};
use super::*;

fn site(workload: Workload) -> Site {
    Site {
        workload,
        host: super::super::events::name(workload).leak(),
        entrance: [10, 77, 0, 240].into(),
        is_phone: false,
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
            workload,
            name: site(workload).host.to_owned(),
            address: [10, 78, node, 5].into(),
            started: 0.0,
            state,
        }))
    };
    Evidence {
        setup: Setup::Forwarding,
        spans: vec![Span {
            step: step.parse().unwrap(),
            began: 2.0,
            ended: 30.0,
        }],
        pods: vec![(-9.0, pods(Ready)), (2.0, pods(state))],
    }
}

/// The pod on node 1 answers twice, and the next request ends 25 s later. Its `result` is an outcome, or the answering pod
/// and the address that Traefik has dialled.
fn verdict(workload: Workload, habit: Habit, evidence: &Evidence, result: &str) -> Option<Verdict> {
    let mut client = Client::new(site(workload), habit);
    let first = format!("{}-a 10.78.1.5:80", client.site.host);
    // The address of `media` is on node 2, apart from its pod.
    let (peer, forwarded) = match workload {
        Broker | Dns => ("10.78.1.1:1", None),
        Media => ("10.78.2.0:1", None),
        _ => ("10.78.2.5:1", Some("10.78.2.1")),
    };
    [(0, &*first), (1, &*first), (26, result)].map(|(ended, result)| {
        let answer = result.split_once(' ');
        let path = answer.map(|(pod, host)| json!({"pod": pod, "address": "10.78.1.5", "peer": peer, "forwarded": forwarded, "host": host}));
        let outcome = answer.map_or(result, |_| "answered");
        let line = json!({"client": 0, "connection": "a", "began": ended.min(1), "ended": ended, "outcome": outcome, "path": path});
        client.judge(&serde_json::from_value(line).unwrap(), evidence)
    })[2]
}

#[test]
fn each_promise_is_broken_by_its_planted_case() {
    let replica = "shop-b 10.78.3.5:80";
    #[rustfmt::skip]
    let cases = [
        (Wiki, New, "reboot:1", Ready, "cart-a 10.78.1.6:80", Some(Broken(WrongAnswer))),
        (Wiki, New, "reboot:1", Ready, "cart-a wiki", Some(Broken(WrongAnswer))),
        (Wiki, New, "reboot:1", Ready, "cart-a 10.78.1.5:80", Some(Exempt(DialledByProxy))),
        (Shop, WebSocket, "outage:1", Ready, "timeout", Some(Broken(FrozenStream))),
        (Shop, Listener, "rollout:shop", Terminating, "timeout", Some(Broken(FrozenStream))),
        (Shop, Listener, "long-pause:1", Ready, "timeout", Some(Broken(FrozenStream))),
        (Shop, Listener, "outage:1", Ready, "timeout", Some(Lost)),
        (Shop, Listener, "unplug:2", Ready, "timeout", Some(Broken(FrozenStream))),
        (Shop, Listener, "unplug:2+rollout:shop", Terminating, "timeout", Some(Lost)),
        (Broker, WebSocket, "pause:1", Ready, "timeout", Some(Broken(FrozenStream))),
        (Broker, WebSocket, "outage:1", Ready, "timeout", None),
        (Media, Http2, "power-cut:2", Ready, "error", Some(Broken(SinglePodBreak))),
        (Broker, WebSocket, "long-pause:1", Ready, "error", Some(Broken(SinglePodBreak))),
        (Media, Http2, "power-cut:1", Ready, "error", Some(Exempt(PodEnded))),
        (Media, Http2, "renumber", Ready, "error", Some(Lost)),
        (Shop, WebSocket, "pause:1", Ready, "error", Some(Broken(NeedlessBreak))),
        (Shop, WebSocket, "stall:2+rollout:traefik", Ready, "error", Some(Broken(NeedlessBreak))),
        (Shop, WebSocket, "upgrade", Ready, "error", Some(Broken(NeedlessBreak))),
        (Shop, WebSocket, "pause:1+scale:shop", Terminating, "error", Some(Exempt(PodEnded))),
        (Shop, Http2, "pause:1+scale:shop", Terminating, "error", Some(Broken(NeedlessBreak))),
        (Shop, WebSocket, "reboot:3", Ready, "error", Some(Lost)),
        (Shop, WebSocket, "long-pause:1", Ready, "error", Some(Exempt(ResetInLongPause))),
        (Wiki, WebSocket, "long-pause:1", Ready, "error", Some(Lost)),
        (Dns, Udp, "pause:1", Ready, "dns-b 10.78.1.5:80", Some(Exempt(UdpSessionInPause))),
        (Dns, Udp, "stall:1", Ready, "dns-b 10.78.1.5:80", Some(Lost)),
        (Broker, Udp, "pause:1", Ready, "broker-a 10.78.1.5:81", Some(Lost)),
        (Shop, Sticky, "kubelet:1", Unready, replica, Some(Lost)),
        (Shop, Sticky, "long-pause:1", Ready, replica, Some(Exempt(ResetInLongPause))),
        (Shop, New, "kubelet:1", Ready, replica, None),
    ];
    for (workload, habit, step, state, result, expected) in cases {
        let found = verdict(workload, habit, &evidence(workload, step, state), result);
        assert_eq!(
            found, expected,
            "{workload:?} {habit:?} {step} {state:?} {result}"
        );
    }
}

#[test]
fn without_forwarding_no_trade_applies_and_a_false_alarm_still_breaks_a_promise() {
    for (workload, step, result, expected) in [
        (Shop, "long-pause:1", "error", Lost),
        (Shop, "rollout:traefik", "error", Lost),
        (Shop, "outage:1", "timeout", Lost),
        (Shop, "kubelet:1", "error", Lost),
        (Shop, "pause:1", "error", Broken(NeedlessBreak)),
        (Media, "power-cut:2", "error", Lost),
        (Broker, "power-cut:2", "error", Broken(SinglePodBreak)),
    ] {
        let mut evidence = evidence(workload, step, Ready);
        evidence.setup = Setup::NoForwarding;
        let found = verdict(workload, WebSocket, &evidence, result);
        assert_eq!(found, Some(expected), "{workload:?} {step}");
    }
}

#[test]
fn a_single_pod_may_cost_its_absence_and_replicas_only_seconds() {
    for (workload, step, expected) in [
        (Shop, "power-cut:1", 3.0),
        (Shop, "rollout:wiki", 1.0),
        (Broker, "power-cut:2", 2.0),
        (Broker, "drain:2", 4.0),
        (Broker, "long-pause:1", 14.0),
        (Wiki, "long-pause:1", 17.0),
    ] {
        let evidence = evidence(workload, step, Ready);
        let bound = bounds::seconds(site(workload), &evidence.spans[0], &evidence);
        assert!(
            (bound - expected).abs() < 0.3,
            "{workload:?} {step}: {bound}"
        );
    }
}

#[test]
fn only_a_missing_speaker_on_the_pods_node_explains_a_connection_through_another_node() {
    let harm = Broken(SinglePodBreak);
    for (earlier, expected) in [("reboot:1", Lost), ("crash:1", Lost), ("drain:1", harm)] {
        let mut evidence = evidence(Media, "power-cut:2+crash:1", Ready);
        let (step, began, ended) = (earlier.parse().unwrap(), -9.0, 0.5);
        evidence.spans.insert(0, Span { step, began, ended });
        assert_eq!(verdict(Media, Http2, &evidence, "error"), Some(expected));
    }
}
