//! What `check` and `explain` say about proxies and the cluster's DNS.

use serde_json::{Value, json};

use crate::evidence::{SPEAKER, state};
use crate::mock::{Mock, Reply, component, service};

fn traefik() -> Value {
    let mut web = service("default", "192.0.2.1", "True", "");
    web["metadata"]["labels"] = json!({"app.kubernetes.io/name": "traefik"});
    web["spec"]["selector"] = json!({"app": "web"});
    web
}

fn with_nodes(nodes: &[&str]) -> Mock {
    let mock = Mock::start();
    mock.list(
        "nodes",
        &Vec::from_iter(nodes.iter().copied().map(component)),
    );
    mock.list("services", &[traefik()]);
    mock
}

#[test]
fn check_names_a_proxy_and_a_dns_whose_ready_pods_share_a_node() {
    for (nodes, is_second_ready, notes) in [
        (&["a", "b"][..], false, 2),
        (&["a", "b"], true, 0),
        (&["a"], false, 0),
    ] {
        let mock = with_nodes(nodes);
        let dns = json!({"metadata": {"name": "kube-dns", "namespace": "kube-system"}, "spec": {"ports": [{"port": 53}]}});
        mock.list("kube-system/services", &[dns]);
        let second = json!({"nodeName": "b", "conditions": {"ready": is_second_ready}});
        mock.list(
            "endpointslices",
            &[json!({"endpoints": [{"nodeName": "a"}, {"nodeName": "a"}, second]})],
        );
        let parts = [
            "default/web: note: SingleNode",
            "kube-system/kube-dns: note: SingleNode",
        ];
        let text = mock.expect("check", 0, &parts[..notes]);
        assert_eq!(text.matches("SingleNode").count(), notes, "{text}");
    }
}

#[test]
fn a_role_without_slices_leaves_no_gap() {
    let mock = with_nodes(&["a", "b"]);
    mock.set("endpointslices", Reply::Forbidden);
    assert!(
        !mock
            .expect("check", 0, &["sites"])
            .contains("endpointslices")
    );
}

#[test]
fn explain_says_why_a_service_is_a_proxy() {
    let mock = Mock::start();
    let mut web = traefik();
    mock.object("services/web", web.clone());
    mock.expect(
        "explain web",
        0,
        &["yes, by the label app.kubernetes.io/name=traefik"],
    );
    web["metadata"]["annotations"] = json!({"ferrolb.io/proxy": "false"});
    mock.object("services/web", web);
    mock.expect(
        "explain web",
        0,
        &["no, by the annotation ferrolb.io/proxy=false"],
    );
}

#[test]
fn controllers_on_one_node_cost_requests_only_without_a_detour() {
    let able = json!({"active": true, "abilities": ["detour"]});
    for (forwarding, loses_requests) in [(able, false), (Value::Null, true)] {
        let mock = with_nodes(&["a", "b"]);
        let mut speaker = component("speaker");
        speaker["spec"]["nodeName"] = json!("b");
        mock.list("lb/pods", &[component("controller"), speaker]);
        let mut survivor = state("b");
        survivor["forwarding"] = forwarding;
        mock.set(SPEAKER, Reply::State(survivor));
        let text = mock.expect("check", 0, &["ControllersOnOneNode"]);
        assert_eq!(text.contains("notices"), loses_requests, "{text}");
    }
}

#[test]
fn explain_tells_planned_work_from_a_failure() {
    let detours = json!([{"service": "default/web", "ip": "192.0.2.1", "silentNodes": ["b"]}]);
    for (forwarding, finding) in [
        (
            json!({"active": true, "detours": detours}),
            "warning: Detour",
        ),
        (
            json!({"active": true, "detours": detours, "shutDown": ["b"]}),
            "note: NodeShutDown",
        ),
        (
            json!({"active": true, "terminating": ["default/web"]}),
            "note: PodTerminating",
        ),
    ] {
        let mock = Mock::start();
        let mut own = state("a");
        own["forwarding"] = forwarding;
        mock.set(SPEAKER, Reply::State(own));
        let text = mock.expect("explain web", 0, &[finding]);
        assert_eq!(
            text.contains("cannot reach"),
            finding.starts_with("warning"),
            "{text}"
        );
    }
}
