//! What the plugin says about a Service whose pods share a node.

use serde_json::{Value, json};

use crate::evidence::{SPEAKER, state};
use crate::mock::{Mock, Reply, component, service};

fn slice(nodes: &[&str]) -> Value {
    json!({
        "metadata": {"namespace": "default", "labels": {"kubernetes.io/service-name": "web"}},
        "endpoints": Vec::from_iter(nodes.iter().map(|node| json!({"nodeName": node}))),
    })
}

fn with_pods_on(nodes: &[&str]) -> Mock {
    let mock = Mock::start();
    mock.list("nodes", &["a", "b"].map(component));
    mock.list("endpointslices", &[slice(nodes)]);
    mock
}

#[test]
fn drain_names_a_service_whose_only_pods_are_on_the_node() {
    for (nodes, is_named) in [
        (&["a", "a"][..], true),
        (&["a", "b"], false),
        (&["b"], false),
    ] {
        let mock = with_pods_on(nodes);
        let mut own = state("a");
        own["ips"] = json!([]);
        mock.set(SPEAKER, Reply::State(own));
        let text = mock.expect("drain a --dry-run --strict", 0, &[]);
        assert_eq!(
            text.contains("default/web: note: OnlyPods"),
            is_named,
            "{text}"
        );
        mock.set("endpointslices", Reply::Forbidden);
        mock.expect("drain a --dry-run --strict", 0, &[]);
    }
}

#[test]
fn explain_says_why_the_owner_announces() {
    for (preference, services, word) in [
        (0, json!([1, 0]), "with_pod"),
        (0, json!([0, 1]), "kept"),
        (9, json!([0, 1]), "preferred"),
        (0, json!([0, 0]), "no_eligible_pod"),
        (0, json!([]), "any_node"),
    ] {
        let mock = Mock::start();
        let mut own = state("a");
        own["ips"][0]["candidates"] = json!([
            {"node": "a", "preference": preference, "services": services[0]},
            {"node": "b", "preference": 0, "services": services[1]},
        ]);
        mock.set(SPEAKER, Reply::State(own));
        mock.expect(
            "explain web -o json",
            0,
            &[&format!(r#""placement": "{word}""#)],
        );
    }
}

#[test]
fn explain_tells_the_failed_node_of_the_only_pod_from_a_failed_speaker() {
    let mock = with_pods_on(&["b"]);
    let mut own = state("a");
    own["members"] = json!([{"node": "b", "alive": false, "hellosDropped": false}]);
    mock.set(SPEAKER, Reply::State(own));
    assert!(
        !mock
            .expect("explain web", 0, &[])
            .contains("OnlyNodeFailed")
    );
    mock.list(
        "nodes",
        &[component("a"), json!({"metadata": {"name": "b"}})],
    );
    mock.expect("explain web", 0, &["OnlyNodeFailed", "taint node b"]);
}

#[test]
fn check_notes_the_dns_of_the_lan_unless_a_second_server_runs_elsewhere() {
    for (second, notes) in [("a", 2), ("b", 0)] {
        let mock = Mock::start();
        mock.list("nodes", &["a", "b"].map(component));
        mock.list("default/endpointslices", &[slice(&["a"])]);
        let servers = ["default", "second"].map(|namespace| {
            let mut dns = service(namespace, "192.0.2.1", "True", "");
            dns["spec"]["ports"] = json!([{"port": 53, "protocol": "UDP"}]);
            dns
        });
        mock.list("services", &servers);
        mock.list("kube-system/services", &[]);
        mock.list("second/endpointslices", &[slice(&[second])]);
        let text = mock.expect("check", 0, &[]);
        assert_eq!(text.matches("SingleNode").count(), notes, "{text}");
    }
}

#[test]
fn no_command_is_green_while_the_owner_is_off_and_kubernetes_has_not_noticed() {
    for (lan, code) in [("down", 4), ("restarting", 0)] {
        let mock = with_pods_on(&["b"]);
        let mut own = state("a");
        let lan = json!({"state": lan, "cause": "detect_time_expired", "method": "hello"});
        own["members"] = json!([{"node": "b", "alive": false, "hellosDropped": false, "lan": lan}]);
        own["ips"] = json!([]);
        let outage = json!({"service": "default/web", "ip": "192.0.2.1", "lack": {"node": "b"}, "reason": "NoSpeaker"});
        own["down"] = Vec::from_iter((code == 4).then_some(outage)).into();
        mock.set(SPEAKER, Reply::State(own));
        assert_eq!(
            mock.expect("status", code, &[]).contains("NodeSilent"),
            code == 4
        );
        for command in ["status", "services -o wide", "explain web"] {
            let text = mock.expect(command, code, &[]);
            assert_eq!(
                text.contains("NoSpeaker") && text.contains("last ready pod is on b"),
                code == 4,
                "{text}"
            );
        }
    }
}

#[test]
fn explain_names_the_owners_reason_and_an_owner_that_cannot_serve() {
    let mock = Mock::start();
    let mut own = state("a");
    own["ips"][0]["candidates"] = json!([
        {"node": "a", "preference": 0, "services": 0},
        {"node": "b", "preference": 0, "services": 1},
    ]);
    own["ips"][0]["ownership"]["stays"] = json!("connections");
    own["ips"][0]["ineligible"] = json!({"a": {"reason": "ProxyUnhealthy"}});
    mock.set(SPEAKER, Reply::State(own));
    mock.expect("explain web", 0, &["because the nodes cannot forward"]);
    mock.expect("explain web -o json", 0, &[r#""stays": "connections""#]);
    let mut web = service(
        "default",
        "192.0.2.1",
        "False",
        "192.0.2.1 is no longer announced",
    );
    web["status"]["conditions"][1]["reason"] = json!("NoEligibleNode");
    mock.object("services/web", web);
    let text = mock.expect("explain web", 4, &["a answers for 192.0.2.1, but"]);
    assert!(!text.contains("no longer announced"), "{text}");
}
