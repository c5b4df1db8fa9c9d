//! Conclusions from `/state`, reports, flags and probes.

use ferrolb_core::class::{Classes, Installation};
use serde_json::{Value, from_value, json};

use crate::checks::{network, services};
use crate::model::workload::Workload;
use crate::model::{Snapshot, drop_failed_candidates, objects};
use crate::views::{drain, drill};

fn speaker(node: &str, hears: &[&str]) -> Value {
    let members: Value = hears
        .iter()
        .map(|other| json!({"node": other, "alive": true, "hellosDropped": false}))
        .collect();
    json!({"node": node, "settled": true, "members": members, "links": [], "ips": []})
}

fn snapshot(speakers: &[Value]) -> Snapshot {
    let speakers = speakers.iter().map(|speaker| {
        (
            speaker["node"].as_str().unwrap().to_owned(),
            from_value(speaker.clone()).unwrap(),
        )
    });
    Snapshot {
        speakers: speakers.collect(),
        ..Snapshot::default()
    }
}

#[test]
fn gossip_blames_only_the_blocked_node() {
    let all = [
        speaker("a", &["b"]),
        speaker("b", &["a"]),
        speaker("c", &[]),
    ];
    let blamed = |speakers| {
        let findings = network::gossip(&snapshot(speakers)).unwrap().findings;
        findings
            .into_iter()
            .map(|finding| finding.subject)
            .collect::<Vec<_>>()
    };
    assert_eq!(blamed(&all), ["c"]);
    assert_eq!(blamed(&all[..2]), [""; 0]);
}

#[test]
fn drain_orders_by_preference_then_load_then_rank() {
    for (preference_of_b, owned_by_b, expected) in [
        (0, 0, "bbcc"),
        (0, 2, "bccc"),
        (0, 9, "cccc"),
        (5, 9, "bbbb"),
    ] {
        let candidates = [("a", 9), ("b", preference_of_b), ("c", 0)]
            .map(|(node, other)| json!({"node": node, "preference": other}));
        let mut state = speaker("a", &[]);
        state["held"] = json!({"a": 4, "b": owned_by_b, "c": 0});
        let view = |host| json!({"ip": format!("192.0.2.{host}"), "services": [], "owner": "a", "ineligible": {}, "candidates": candidates});
        state["ips"] = (1..=4).map(view).collect();
        let report = drain::drain(&snapshot(&[state]), &[], "a");
        let successors: String = report.sections[0]
            .rows
            .iter()
            .map(|row| &*row[3].text)
            .collect();
        assert_eq!(successors, expected);
    }
}

#[test]
fn outage_is_the_longest_run_of_failures() {
    for (pattern, milliseconds) in [("....", 0), (".x..", 20), (".x.xxx.xx", 60)] {
        let attempts = pattern
            .chars()
            .zip(0..)
            .map(|(mark, index)| drill::Attempt {
                at: drill::PROBE_INTERVAL * index,
                connected: mark == '.',
            });
        assert_eq!(
            drill::outage(&attempts.collect::<Vec<_>>()).as_millis(),
            milliseconds
        );
    }
}

#[test]
fn highest_epoch_owns_the_address() {
    let status = |(node, epoch)| json!({"metadata": {"annotations": {"ferrolb.io/announces": format!("192.0.2.1={epoch}")}}, "status": {"node": node}});
    let reports = [("a", 1), ("b", 3), ("c", 2)].map(|claim| from_value(status(claim)).unwrap());
    let owners = objects::owners(&reports, None);
    assert_eq!(owners[&[192, 0, 2, 1].into()].node, "b");
}

#[test]
fn flag_is_read_in_each_spelling() {
    let env = json!([{"name": "FERROLB_A", "value": "env"}, {"name": "FERROLB_D_E", "value": "4"}]);
    let container = json!({"args": ["--a=1", "--c", "--b", "2"], "env": env});
    let object = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
    let workload: Workload = from_value(object).unwrap();
    let values = ["a", "b", "c", "d-e", "f"].map(|name| workload.flag(name));
    assert_eq!(
        values,
        [Some("1"), Some("2"), Some("true"), Some("4"), None]
    );
}

#[test]
fn service_without_conditions_is_judged_by_type_and_class() {
    let own = Installation::new("lb", Classes::Only("own".to_owned()));
    for (kind, class, served, reason) in [
        ("ClusterIP", None, None, "NotLoadBalancer"),
        ("LoadBalancer", None, None, "Pending"),
        (
            "LoadBalancer",
            Some("other"),
            None,
            "OtherLoadBalancerClass",
        ),
        ("LoadBalancer", None, Some(&own), "OtherLoadBalancerClass"),
        ("LoadBalancer", Some("own"), Some(&own), "Pending"),
    ] {
        let service =
            from_value(json!({"spec": {"type": kind, "loadBalancerClass": class}})).unwrap();
        assert_eq!(services::by_conditions(&service, served).reason, reason);
    }
}

#[test]
fn failed_node_is_no_successor() {
    let mut state = speaker("a", &["b", "c", "d"]);
    state["members"][0]["alive"] = json!(false);
    state["members"][1]["lan"] = json!({"state": "down", "cause": "", "method": ""});
    let candidates = ["a", "b", "c", "d"].map(|node| json!({"node": node, "preference": 0}));
    state["ips"] = json!([{"ip": "192.0.2.1", "services": [], "owner": "a", "ineligible": {}, "candidates": candidates}]);
    let mut state = from_value(state).unwrap();
    drop_failed_candidates(&mut state);
    assert_eq!(drain::successors(&state.ips[0]), ["d"]);
}
