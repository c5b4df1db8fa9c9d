//! Why an announced address may not work.

use serde_json::{Value, json};

use crate::evidence::{SPEAKER, state};
use crate::mock::{Mock, Reply, component, service};

fn web(mock: &Mock, policy: &str) {
    let mut web = service("default", "192.0.2.1", "True", "");
    web["spec"]["selector"] = json!({"app": "web"});
    web["spec"]["externalTrafficPolicy"] = json!(policy);
    mock.object("services/web", web);
}

#[test]
fn explain_names_the_policies_that_restrict_the_pods() {
    let policy = |selector: Value, kind: &str, ingress: Value| json!({"metadata": {"name": "strict"}, "spec": {"podSelector": selector, "policyTypes": [kind], "ingress": ingress}});
    let deny = |selector| policy(selector, "Ingress", json!(null));
    let tier =
        json!({"matchExpressions": [{"key": "tier", "operator": "In", "values": ["front"]}]});
    let mock = Mock::start();
    web(&mock, "Cluster");
    mock.list(
        "default/pods?app%3Dweb",
        &[json!({"metadata": {"labels": {"app": "web", "tier": "front"}}})],
    );
    for (policies, is_named) in [
        (vec![deny(json!({}))], true),
        (vec![deny(tier)], true),
        (vec![deny(json!({"matchLabels": {"app": "db"}}))], false),
        (vec![policy(json!({}), "Egress", json!(null))], false),
        (
            vec![deny(json!({})), policy(json!({}), "Ingress", json!([{}]))],
            false,
        ),
    ] {
        mock.list("default/networkpolicies", &policies);
        let text = mock.expect("explain web", 0, &[]);
        assert_eq!(
            text.contains("pods: strict."),
            is_named,
            "{policies:?}: {text}"
        );
    }
    mock.list(
        "default/networkpolicies",
        &[deny(json!({"matchLabels": {"app": "web"}}))],
    );
    mock.set("default/pods?app%3Dweb", Reply::Forbidden);
    mock.expect("explain web", 0, &["pods: strict."]);
}

#[test]
fn explain_names_a_bridged_uplink_for_policy_cluster() {
    let (mock, mut page) = (Mock::start(), state("a"));
    page["ips"][0]["ownership"]["interfaces"] = json!({"eth0": "02:00:00:00:00:01"});
    for (policy, is_bridge, is_named) in [
        ("Cluster", true, true),
        ("Local", true, false),
        ("Cluster", false, false),
    ] {
        page["links"][0]["bridge"] = json!(is_bridge);
        mock.set(SPEAKER, Reply::State(page.clone()));
        web(&mock, policy);
        let text = mock.expect("explain web", 0, &[]);
        assert_eq!(text.contains("BridgedUplink"), is_named, "{text}");
    }
}

#[test]
fn a_node_whose_plugin_or_proxy_is_down_is_a_warning() {
    let (mock, mut page, mut node) = (Mock::start(), state("a"), component("a"));
    page["proxy"] = json!("unhealthy");
    mock.set(SPEAKER, Reply::State(page));
    mock.expect("status", 0, &["a: warning: ProxyUnhealthy"]);
    node["spec"]["taints"] = json!([{"key": "node.cilium.io/agent-not-ready"}]);
    mock.list("nodes", &[node]);
    mock.expect("status", 0, &["a: warning: NetworkUnavailable"]);
}

#[test]
fn check_ignores_the_configuration_of_a_kube_proxy_that_does_not_run() {
    let (mock, mut page) = (Mock::start(), state("a"));
    mock.object(
        "kube-proxy",
        json!({"data": {"config.conf": "kind: KubeProxyConfiguration\nmode: ipvs"}}),
    );
    mock.expect("check", 4, &["StrictARPDisabled"]);
    page["proxy"] = json!("absent");
    mock.set(SPEAKER, Reply::State(page));
    mock.expect("check", 0, &["another proxy must serve"]);
}
