//! Stale or missing evidence never gives an all-clear.

use serde_json::{Value, json};

use crate::mock::{Mock, Reply, component, l2_status, lease, service};

const LEASE: &str = "lb/leases/ferrolb-controller";
pub(crate) const SPEAKER: &str = "pods/speaker/portforward";
const VERDICTS: [&str; 3] = ["status", "services", "explain web"];

fn dead_node(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

fn pod_on(kind: &str, node: &str) -> Value {
    let mut pod = component(kind);
    pod["metadata"]["name"] = json!(format!("{kind}-{node}"));
    pod["spec"]["nodeName"] = json!(node);
    pod
}

/// `/state` of a speaker that owns the Service's address.
pub(crate) fn state(node: &str) -> Value {
    let ownership = json!({"sinceSeconds": 5, "cause": "fresh", "interfaces": {}});
    json!({
        "node": node, "settled": true, "members": [], "links": [{"name": "eth0"}], "held": {node: 1},
        "ips": [{"ip": "192.0.2.1", "services": ["default/web"], "owner": node, "ineligible": {}, "ownership": ownership}],
    })
}

pub(crate) fn bgp_report(node: &str) -> Value {
    json!({"spec": {"nodeFailed": false}, "status": {
        "node": node,
        "sessions": [{"peer": "router", "state": "Established"}],
        "groups": [{"addresses": ["192.0.2.1"], "outcome": {"exports": [{"peer": "router", "length": 32}]}}],
    }})
}

pub(crate) fn bgp_only() -> Mock {
    let mock = Mock::start();
    let config = "pools: [{name: lan, addresses: [192.0.2.0/28]}]\n\
        bgpAdvertisements: [{name: all}]\n\
        bgpPeers: [{name: router, myASN: 1, peerASN: 2, peerAddress: 192.0.2.99}]";
    for key in ["lb/configmaps/ferrolb", "lb/configmaps/ferrolb-accepted"] {
        mock.object(key, json!({"data": {"config.yaml": config}}));
    }
    mock.list("lb/daemonsets", &[component("bgp")]);
    mock.list("lb/pods", &["controller", "bgp"].map(component));
    mock.list("servicel2statuses", &[]);
    mock
}

fn publish(mock: &Mock, settings: &Value) {
    let mut lease = lease(0);
    lease["metadata"]["annotations"] = json!({"ferrolb.io/settings": settings.to_string()});
    mock.object(LEASE, lease);
}

#[test]
fn dead_node_exports_nothing() {
    let mock = bgp_only();
    let mut reports = ["a", "b"].map(bgp_report);
    mock.list("bgpreports", &reports);
    mock.list("nodes", &["a", "b"].map(component));
    mock.expect("drain a --dry-run", 0, &["BGP   b"]);
    mock.list("nodes", &[component("a"), dead_node("b")]);
    mock.expect("peers --strict", 3, &["b (the node is not Ready)"]);
    for (obstacle, exit, part) in [
        (json!(null), 4, "NoSuccessor"),
        (
            json!({"kind": "NotExported", "peer": "second"}),
            4,
            "NoSuccessor",
        ),
        (
            json!({"kind": "Node", "why": {"reason": "NotReady"}}),
            0,
            "BGP   b",
        ),
    ] {
        reports[1]["status"]["groups"][0]["outcome"]["obstacle"] = obstacle;
        mock.list("bgpreports", &reports);
        mock.expect("drain a --dry-run", exit, &[part]);
    }
    mock.list("bgpreports", &[bgp_report("b")]);
    for command in VERDICTS {
        mock.expect(command, 4, &["NotExported"]);
    }
}

#[test]
fn ready_node_owns_before_a_higher_epoch() {
    let mock = Mock::start();
    mock.list("nodes", &[component("a"), dead_node("b")]);
    mock.list("servicel2statuses", &[l2_status("a", 1), l2_status("b", 9)]);
    mock.expect("services --node a", 0, &["192.0.2.1"]);
    mock.expect("explain web -oyaml", 0, &["owner: a"]);
}

#[test]
fn old_condition_needs_a_speaker_and_a_report() {
    let mock = Mock::start();
    mock.list("servicel2statuses", &[]);
    mock.expect("services --strict", 3, &["Unconfirmed"]);
    mock.list("lb/pods", &[]);
    for command in VERDICTS {
        mock.expect(command, 4, &["NoSpeaker"]);
    }
}

#[test]
fn tenant_learns_that_the_condition_is_unconfirmed() {
    let mock = Mock::start();
    mock.set("lb/pods", Reply::Forbidden);
    mock.expect("explain web", 0, &["warning: Unconfirmed"]);
}

#[test]
fn speaker_overrules_the_condition() {
    let (mock, mut state) = (Mock::start(), state("a"));
    state["ips"][0]["reason"] = json!("NoEndpoint");
    state["ips"][0]["ineligible"] = json!({"a": {"reason": "NoEndpoint"}});
    mock.set(SPEAKER, Reply::State(state));
    mock.expect("explain web", 4, &["problem: NoEndpoint"]);
}

#[test]
fn expired_lease_has_no_leader() {
    let mock = Mock::start();
    mock.expect("status", 0, &["active on a"]);
    mock.object(LEASE, lease(2));
    for command in ["status", "check"] {
        let text = mock.expect(command, 4, &["NoActiveController"]);
        assert!(!text.contains("active on"), "{text}");
    }
    mock.expect("explain web", 0, &["warning: Unconfirmed"]);
}

#[test]
fn controllers_on_one_of_several_nodes_are_a_warning() {
    let (mock, mut deployment) = (Mock::start(), component("controller"));
    deployment["spec"]["replicas"] = json!(2);
    mock.list("deployments?ferrolb", &[deployment]);
    for (other_node, host, is_warned) in [
        (component("b"), "a", true),
        (component("b"), "b", false),
        (dead_node("b"), "a", false),
    ] {
        mock.list("nodes", &[component("a"), other_node]);
        mock.list(
            "lb/pods",
            &[
                component("speaker"),
                component("controller"),
                pod_on("controller", host),
            ],
        );
        for command in ["status", "check"] {
            let text = mock.expect(command, 0, &[]);
            assert_eq!(
                text.contains("warning: ControllersOnOneNode"),
                is_warned,
                "{text}"
            );
        }
    }
}

#[test]
fn drain_has_no_answer_while_the_speaker_is_replaced() {
    let mock = Mock::start();
    let (mut terminating, mut starting) = (component("speaker"), state("a"));
    terminating["metadata"]["deletionTimestamp"] = json!("2001-01-01T00:00:00Z");
    (starting["settled"], starting["ips"]) = (json!(false), json!([]));
    mock.set(SPEAKER, Reply::State(starting));
    for pods in [
        vec![terminating],
        vec![],
        vec![pod_on("speaker", "")],
        vec![component("speaker")],
    ] {
        mock.list("lb/pods", &pods);
        mock.expect("drain a --dry-run", 1, &["keeps its addresses"]);
    }
    mock.list("lb/pods", &[pod_on("speaker", "b")]);
    mock.expect("drain a --dry-run", 0, &["announces no address"]);
}

#[test]
fn drain_lists_the_share_of_a_spread_service() {
    let (mock, mut own, mut owner) = (Mock::start(), state("a"), state("b"));
    (own["forwarding"], own["ips"]) = (json!({"active": true}), json!([]));
    owner["ips"][0]["spread"] = json!({"nodes": ["a", "b"]});
    mock.list("lb/pods", &[component("speaker"), pod_on("speaker", "b")]);
    mock.set(SPEAKER, Reply::State(own));
    mock.set("pods/speaker-b/portforward", Reply::State(owner));
    mock.expect("drain a --dry-run", 0, &["default/web   spread   b"]);
}

#[test]
fn a_node_that_cannot_forward_is_a_warning_only_if_forwarding_is_needed() {
    for (inert, result, level) in [(true, "ok", "note"), (false, "warning", "warning")] {
        let (mock, mut own) = (Mock::start(), state("a"));
        own["forwarding"] = json!({"active": false, "problem": "an eBPF proxy", "inert": inert});
        mock.set(SPEAKER, Reply::State(own));
        let check = format!("nodes           {result}");
        mock.expect(
            "status",
            0,
            &[&check, &format!("a: {level}: NotForwarding")],
        );
    }
}

#[test]
fn exclude_label_is_judged_by_the_reported_settings() {
    let (mock, mut node, mut report) = (bgp_only(), component("a"), bgp_report("a"));
    node["metadata"]["labels"] =
        json!({"node.kubernetes.io/exclude-from-external-load-balancers": ""});
    mock.list("nodes", &[node]);
    for (is_ignored, exit, part) in [(true, 0, "1 of 1 may"), (false, 4, "NoEligibleNode")] {
        report["status"]["settings"] = json!({"ignoreExcludeLabel": is_ignored});
        mock.list("bgpreports", std::slice::from_ref(&report));
        mock.expect("status", exit, &[part]);
    }
}

#[test]
fn class_comes_from_the_holder_of_the_lease() {
    let (mock, mut web) = (Mock::start(), service("default", "192.0.2.1", "False", ""));
    web["spec"]["loadBalancerClass"] = json!("own");
    mock.list("services", &[web]);
    let settings = json!({"loadBalancerClass": "own"});
    publish(&mock, &settings);
    mock.expect("services", 4, &["NoEndpoint"]);
    // No controller has published its settings yet.
    mock.object(LEASE, lease(0));
    mock.expect("services", 0, &["OtherLoadBalancerClass"]);
    let mut deployment = component("controller");
    deployment["spec"]["template"] = json!({"spec": {"containers": [{"envFrom": [{}]}]}});
    mock.list("deployments?ferrolb", &[deployment]);
    mock.expect("services", 4, &["NoEndpoint"]);
}

#[test]
fn settings_that_must_agree_are_compared() {
    let mock = Mock::start();
    mock.list("nodes", &["a", "b"].map(component));
    publish(&mock, &json!({}));
    for (of_b, exit, part) in [
        (
            json!({"gossipPort": 2}),
            0,
            "--gossip-port is 1 on a, but 2 on b",
        ),
        (
            json!({"loadBalancerClass": "x"}),
            4,
            r#""" on the controller, a, but "x" on b"#,
        ),
    ] {
        let report = |(node, settings)| json!({"status": {"node": node, "settings": settings}});
        mock.list(
            "speakerreports",
            &[("a", json!({"gossipPort": 1})), ("b", of_b)].map(report),
        );
        mock.expect("status", exit, &["SettingsDiffer", part]);
    }
    mock.list("nodes", &[component("a"), dead_node("b")]);
    mock.expect("status", 0, &[]);
}

#[test]
fn request_of_a_node_does_not_blame_the_switch() {
    let (mock, mut state) = (Mock::start(), state("a"));
    let of_node = json!({"secondsAgo": 1, "mac": "02:00:00:00:00:02", "node": "b"});
    for (request, reason) in [(json!(null), "NoClientRequest"), (of_node, "HowToTest")] {
        state["ips"][0]["ownership"]["lastRequest"] = request;
        mock.set(SPEAKER, Reply::State(state.clone()));
        mock.expect("explain web", 0, &[reason]);
    }
}

#[test]
fn hanging_deletion_names_the_finalizer() {
    let (mock, mut web) = (Mock::start(), service("default", "192.0.2.1", "True", ""));
    web["metadata"]["deletionTimestamp"] = json!("2001-01-01T00:00:00Z");
    web["metadata"]["finalizers"] = json!(["example.com/cleanup"]);
    mock.object("services/web", web);
    mock.expect(
        "explain web",
        0,
        &["DeletionPending", "example.com/cleanup"],
    );
}
