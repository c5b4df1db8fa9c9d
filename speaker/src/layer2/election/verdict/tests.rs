//! Tables of facts, each with its verdict. The nodes are `0`, `1` and `2`, and `0` is the owner.

use std::net::Ipv4Addr;
use std::time::Duration;

use ferrolb_core::key::ObjectKey;
use ferrolb_eligibility::{
    Eligibility, Endpoint, NodeView, Pods, ServiceView, SliceView, Transport,
};

use super::*;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 100));
const MS: Duration = Duration::from_millis(1);
const NEUTRAL: [Preference; 3] = [Preference::NEUTRAL; 3];

/// `|` separates Services. Each word has a pod's name and node; `-` marks it terminating, `?` unready, and `'`
/// gives it another address.
fn placement(pods: &str, transport: Transport) -> Placement {
    let mut cluster = Eligibility::default();
    for name in ["0", "1", "2"] {
        cluster.apply_node(NodeView {
            name: name.to_owned(),
            labels: [].into(),
            taints: [].into(),
            trouble: None,
            shutting_down: false,
            identity: 0,
            addresses: Vec::new(),
        });
    }
    for (number, words) in pods.split('|').enumerate() {
        let key = ObjectKey::new("demo", number.to_string());
        let (mut serving, mut pods) = (Vec::new(), Pods::default());
        for word in words.split_whitespace() {
            let (is_serving, is_terminating) = (!word.contains('?'), word.contains('-'));
            let address = word.contains('\'').then_some(IP);
            pods = pods.union(Pods::of(&word[..1], address, is_serving, is_terminating));
            serving.extend(is_serving.then(|| Endpoint::new(Some(&word[1..2]), is_terminating)));
        }
        cluster.apply_slice(SliceView {
            key: key.clone(),
            service: key.clone(),
            ipv6: false,
            serving,
            pods,
        });
        cluster.apply_service(ServiceView {
            key,
            uid: String::new(),
            labels: [].into(),
            ips: vec![IP],
            local: false,
            affinity: false,
            spread: false,
            follows_pods: None,
            shares_with_other_pods: false,
            transport,
        });
    }
    cluster.placement(IP).unwrap()
}

/// The verdict in words. `loads` has the IPs of each node, and whether rebalancing is on.
fn words(
    preferences: [Preference; 3],
    placement: &Placement,
    harm: Harm<'_>,
    loads: Option<([usize; 3], bool)>,
) -> (String, Option<Instant>) {
    let eligible = Eligible::from_iter(
        ["0", "1", "2"]
            .map(String::from)
            .into_iter()
            .zip(preferences),
    );
    let load = |node: &str| loads.unwrap().0[node.parse::<usize>().unwrap()];
    let timing = Timing {
        rebalance: loads.is_some_and(|(_, rebalance)| rebalance),
        ..Timing::default()
    };
    let facts = Facts {
        ip: IP,
        owner: eligible.keys().next(),
        eligible: &eligible,
        placement: Ok(placement),
        absent: None,
        harm,
        load: loads.map(|_| &load as _),
        timing: &timing,
    };
    let ownerless = Facts {
        owner: None,
        ..facts
    };
    assert_eq!(verdict(&ownerless).0, Verdict::Elect);
    let awaited = Facts {
        absent: facts.owner,
        ..ownerless
    };
    assert_eq!(verdict(&awaited).0, Verdict::Await(&"0".to_owned()));
    match verdict(&facts) {
        (Verdict::Stay(stay), until) => (format!("{stay:?}"), until),
        (Verdict::Move(node, cause), until) => (format!("{cause:?} {node}"), until),
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_offered_ip_goes_to_the_best_healthy_node_with_more_of_its_pods() {
    let [neutral, last, liked] = [Preference::NEUTRAL, Preference::Last, Preference::Score(5)];
    for (preferences, pods, expected) in [
        (NEUTRAL, "a0 b1", "WithPods"),
        (NEUTRAL, "a1", "Pods 1"),
        (NEUTRAL, "a0 b1|c1 d2", "Pods 1"),
        (NEUTRAL, "a1-", "NoEligiblePod"),
        ([neutral, last, neutral], "a1", "NoEligiblePod"),
        ([liked, neutral, neutral], "a1", "Preferred"),
        ([neutral, neutral, liked], "a1 b2|c1", "Pods 2"),
    ] {
        let placement = placement(pods, Transport::Tcp);
        assert_eq!(
            words(preferences, &placement, Harm::Offered, None).0,
            expected,
            "{pods}"
        );
    }
    let unoffered = words(
        NEUTRAL,
        &placement("a1", Transport::Tcp),
        Harm::Unknown,
        None,
    );
    assert_eq!(unoffered.0, "Unknown");
}

#[test]
fn only_the_best_node_preempts_and_only_for_a_preference_or_two_ips() {
    let [neutral, last, liked] = [Preference::NEUTRAL, Preference::Last, Preference::Score(5)];
    for (preferences, pods, loads, expected) in [
        (
            [neutral, liked, liked],
            "a0",
            ([0, 2, 1], false),
            "Preferred 2",
        ),
        ([last, liked, liked], "a0", ([9, 2, 1], true), "WithPods"),
        (NEUTRAL, "a0 b1 c2", ([5, 3, 4], true), "Rebalance 1"),
        (NEUTRAL, "a0 b1 c2", ([5, 3, 4], false), "WithPods"),
        (NEUTRAL, "a0 b1 c2", ([5, 4, 4], true), "WithPods"),
        (NEUTRAL, "a0", ([5, 0, 0], true), "WithPods"),
    ] {
        let placement = placement(pods, Transport::Tcp);
        let found = words(preferences, &placement, Harm::Unknown, Some(loads));
        assert_eq!(found.0, expected, "{preferences:?}, {loads:?}");
    }
}

/// The owner's verdict after a history, with the milliseconds for which it holds. Each step has the pods, a
/// `failover` or a `hand-over` to the owner, or milliseconds that pass. With `!`, another Service on the IP has no pod.
fn judged(history: &str, transport: Transport, can_forward: bool) -> (String, Option<u128>) {
    let mut now = Instant::now();
    let mut steps = history.split(',');
    let mut workload = Workload::new(placement(steps.next().unwrap(), transport));
    for step in steps {
        match (step, step.parse::<u32>()) {
            (_, Ok(milliseconds)) => now += MS * milliseconds,
            ("failover" | "hand-over", _) => workload.taken(step == "failover", now),
            _ => {
                let mut pods = placement(step.trim_end_matches('!'), transport);
                pods.is_incomplete = step.ends_with('!');
                let has_changed = pods != workload.placement;
                assert_eq!(workload.update(pods, now), has_changed);
            }
        }
    }
    let peers = can_forward.then(|| ("1".to_owned(), vec![[192, 0, 2, 1].into()]));
    let passing = Lan {
        links: [(2, vec!["192.0.2.0/24".parse().unwrap()])].into(),
        peers: peers.into_iter().collect(),
        ..Lan::default()
    };
    let harm = Harm::Judged(&workload, &passing, now);
    let (words, until) = words(NEUTRAL, &workload.placement, harm, None);
    (words, until.map(|until| (until - now).as_millis()))
}

#[test]
fn without_forwarding_an_ip_moves_only_before_its_pod_can_have_a_connection() {
    for (history, expected, until) in [
        ("a0,a0-,,b1", "Pods 1", Some(500)),
        ("a0,a0-,,b1,499", "Pods 1", Some(1)),
        ("a0,a0-,,b1,500", "Connections", None),
        ("a1,a1'", "Pods 1", Some(500)),
        ("a1,a1?,a1", "Connections", None),
        ("a0,a0-?,a0-? b1", "Connections", None),
        ("a0,b1", "Connections", None),
        ("a0,,b1", "Connections", None),
        ("a0,a0 b1,b1", "Connections", None),
        ("a0,a0-? b1?,b1?,b1", "Pods 1", Some(500)),
    ] {
        let found = judged(history, Transport::Tcp, false);
        assert_eq!(found, (expected.to_owned(), until), "{history}");
    }
}

#[test]
fn with_forwarding_each_reason_to_stay_ends_with_its_cause() {
    use Transport::{Tcp, Udp};
    for (history, transport, expected, until) in [
        ("a1 b2?", Tcp, "UnreadyPod", None),
        ("a1 b1", Tcp, "Pods 1", None),
        ("a1 b1", Udp, "Sessions", None),
        ("a1", Udp, "Pods 1", None),
        ("a1 b2,30000,a1!,30000", Udp, "Sessions", None),
        ("a0,a0-,,b1!", Udp, "Pods 1", Some(500)),
        ("a0,a0 b1,59999,b1", Udp, "Pods 1", None),
        ("a0,a0 b1,60000,b1", Udp, "LostReplica", Some(30_000)),
        ("a0,a0 b1,60000,b1", Tcp, "Pods 1", None),
        ("a1,a1 b2,a1", Udp, "LostReplica", Some(30_000)),
        ("a1 b2,a1,30000", Udp, "Pods 1", None),
        ("a1,failover", Tcp, "Pods 1", None),
        (
            "a1,failover,599999,failover,1000",
            Tcp,
            "RepeatedFailover",
            Some(29_000),
        ),
        ("a1,failover,600000,failover", Tcp, "Pods 1", None),
        ("a1,failover,hand-over", Tcp, "Pods 1", None),
        ("a1,failover,failover,a1 b1", Tcp, "Pods 1", None),
        (
            "a1,failover,failover,a1 b2-?",
            Tcp,
            "RepeatedFailover",
            Some(30_000),
        ),
        (",failover,failover,b1,500", Tcp, "Pods 1", None),
    ] {
        let found = judged(history, transport, true);
        assert_eq!(found, (expected.to_owned(), until), "{history}");
    }
}
