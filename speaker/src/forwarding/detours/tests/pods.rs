//! The detours for the pods of node `a`: ClusterIPs, and substitutes for a proxy.

use ferrolb_cluster::sticky_routes::{RouteKind, StickyRoute};

use super::*;

pub(super) const CLUSTER_IP: &str = "10.96.0.9:80 to [10.0.1.1:8080, 10.0.3.1:8080]";
pub(super) const SUBSTITUTE: &str = "10.0.2.1:8080 to [10.0.1.1:8080, 10.0.3.1:8080]";

pub(super) fn headless(name: &str) -> Value {
    let mut object = service(name);
    object["spec"]["type"] = json!("ClusterIP");
    object["spec"]["selector"] = json!({"app": name});
    object["spec"]["clusterIPs"] = json!(["None"]);
    object
}

pub(super) fn app() -> Value {
    let mut object = headless("app");
    object["spec"]["clusterIPs"] = json!(["10.96.0.9"]);
    object
}

pub(super) fn proxy() -> Value {
    let mut object = service("proxy");
    object["metadata"]["labels"] = json!({"app.kubernetes.io/name": "traefik"});
    object["spec"]["selector"] = json!({"app": "proxy"});
    object["spec"]["externalTrafficPolicy"] = json!("Local");
    object
}

/// A slice as Kubernetes writes it.
pub(super) fn managed(name: &str, pods: &str) -> Value {
    let mut object = slice(name, pods);
    object["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"] =
        json!("endpointslice-controller.k8s.io");
    object
}

pub(super) fn with_first_address(mut slice: Value, address: &str) -> Value {
    slice["endpoints"][0]["addresses"] = json!([address]);
    slice
}

/// The slices of proxy and application, and `more`.
pub(super) fn slices(more: &[Value]) -> Vec<Value> {
    let of_proxy = with_first_address(managed("proxy-1", "ac"), "10.0.1.7");
    [&[of_proxy, managed("app-1", "abcD")], more].concat()
}

pub(super) fn site(app: Value, more: &[Value]) -> Node {
    Node::new(&[proxy(), app, headless("other")], &slices(more))
}

impl Node {
    pub(super) fn for_pods(&mut self, time: Duration, silent: &str) -> Vec<String> {
        self.after(time, silent);
        let detours = self.plan().rules.all();
        detours
            .map(|detour| format!("{} to {:?}", detour.port.address, detour.live))
            .collect()
    }

    fn plan(&self) -> &DetourPlan {
        self.detours.pods.current.as_ref().unwrap()
    }
}

#[test]
fn pods_avoid_the_silent_node_and_only_the_local_proxy_gets_substitutes() {
    let mut node = site(app(), &[]);
    assert_eq!(node.for_pods(REFRESH, "b"), [CLUSTER_IP, SUBSTITUTE]);
    assert_eq!(format!("{:?}", node.plan().rules.proxies), "{10.0.1.7}");
    assert!(node.plan().dead.is_empty());
    node.after(GRACE, "b");
    assert_eq!(format!("{:?}", node.plan().dead), "{10.0.2.1}");
    assert_eq!(node.for_pods(Duration::ZERO, ""), NONE);
}

#[test]
fn substitutes_and_sticky_clients_wait_for_a_long_silence() {
    let mut sticky = app();
    sticky["spec"]["sessionAffinity"] = json!("ClientIP");
    let cases: [(Value, &[&str], &[&str]); 2] = [
        (app(), &[CLUSTER_IP], &[CLUSTER_IP, SUBSTITUTE]),
        (sticky, &NONE, &[CLUSTER_IP]),
    ];
    for (app, brief, long) in cases {
        let mut node = site(app, &[]);
        node.silence = Silence::Brief;
        assert_eq!(node.for_pods(REFRESH, "b"), brief);
        node.silence = Silence::Long;
        assert_eq!(node.for_pods(Duration::ZERO, "b"), long);
    }
}

#[test]
fn a_service_waits_for_the_grace_time_while_any_route_makes_it_sticky() {
    let key = ObjectKey::new("demo", "route");
    let route = StickyRoute {
        key: key.clone(),
        services: [ObjectKey::new("demo", "app")].into(),
    };
    let mut node = site(app(), &[]);
    for (kind, change, expected) in [
        (
            RouteKind::Ingress,
            Change::Reset(vec![route.clone()]),
            &[CLUSTER_IP][..],
        ),
        (RouteKind::HttpRoute, Change::Apply(route), &[CLUSTER_IP]),
        (RouteKind::Ingress, Change::Reset(Vec::new()), &[CLUSTER_IP]),
        (
            RouteKind::HttpRoute,
            Change::Delete(key),
            &[CLUSTER_IP, SUBSTITUTE],
        ),
    ] {
        node.endpoint_index.routes_changed(kind, change);
        assert_eq!(node.for_pods(REFRESH, "b"), expected, "{kind:?}");
    }
}

#[test]
fn labels_make_only_a_served_service_a_proxy_and_the_annotation_decides_for_any() {
    for (kind, annotation, is_proxy) in [
        ("LoadBalancer", "false", false),
        ("NodePort", "", false),
        ("NodePort", "true", true),
    ] {
        let mut proxy = proxy();
        proxy["spec"]["type"] = json!(kind);
        proxy["metadata"]["annotations"] = json!({"ferrolb.io/proxy": annotation});
        let mut node = Node::new(&[proxy, headless("app")], &slices(&[]));
        assert_eq!(
            node.for_pods(REFRESH, "b") == [SUBSTITUTE],
            is_proxy,
            "{kind} {annotation}"
        );
    }
}

#[test]
fn another_service_can_only_narrow_the_choice() {
    let mut other_port = managed("other-1", "b");
    other_port["ports"][0]["port"] = json!(9090);
    for (case, other, expected) in [
        ("one member", managed("other-1", "b"), &NONE[..]),
        (
            "a canary",
            managed("other-1", "bc"),
            &["10.0.2.1:8080 to [10.0.3.1:8080]"],
        ),
        ("a tenant's pod", slice("other-1", "be"), &NONE),
        ("more pods", managed("other-1", "abce"), &[SUBSTITUTE]),
        ("another port", other_port, &[SUBSTITUTE]),
    ] {
        let mut node = site(headless("app"), &[other]);
        assert_eq!(node.for_pods(REFRESH, "b"), expected, "{case}");
    }
}

#[test]
fn an_invented_slice_captures_no_address_and_makes_no_pod_a_proxy() {
    let mut without_selector = headless("other");
    without_selector["spec"]["selector"] = Value::Null;
    for (mut tenant, invented) in [
        (headless("other"), slice("other-1", "ba")),
        (without_selector, managed("other-1", "ba")),
    ] {
        tenant["metadata"]["annotations"] = json!({"ferrolb.io/proxy": "true"});
        let slices = slices(&[with_first_address(invented, "198.51.100.1")]);
        let mut node = Node::new(&[proxy(), headless("app"), tenant], &slices);
        assert_eq!(node.for_pods(REFRESH, "b"), [SUBSTITUTE]);
        assert_eq!(node.plan().rules.proxies.len(), 1);
    }
}

#[test]
fn a_service_that_drops_the_lost_pod_still_narrows_the_choice() {
    let mut node = site(headless("app"), &[managed("other-1", "b")]);
    node.after(REFRESH, "b");
    node.list(&slices(&[managed("other-1", "c")]));
    assert_eq!(
        node.for_pods(REFRESH, "b"),
        ["10.0.2.1:8080 to [10.0.3.1:8080]"]
    );
}

#[test]
fn a_substitute_ends_when_another_pod_has_its_address_or_the_proxy_must_know_of_the_deletion() {
    let heir = with_first_address(managed("other-1", "eac"), "10.0.2.1");
    for (change, meanwhile) in [(heir, &NONE[..]), (managed("app-1", "ac"), &[SUBSTITUTE])] {
        let mut node = site(headless("app"), &[]);
        node.after(REFRESH, "b");
        node.list(&slices(&[change]));
        for time in [Duration::ZERO, PROXY_SYNC_TIME - REFRESH] {
            assert_eq!(node.for_pods(time, "b"), meanwhile);
        }
        assert_eq!(node.for_pods(REFRESH, "b"), NONE);
    }
}

#[test]
fn only_pods_get_a_detour_to_the_external_address_of_a_local_service() {
    let mut web = service("web");
    web["spec"]["externalTrafficPolicy"] = json!("Local");
    web["spec"]["loadBalancerSourceRanges"] = json!(["10.0.0.0/16"]);
    let mut node = Node::new(&[web], &[slice("web-1", "bc")]);
    assert_eq!(node.after(REFRESH, "b"), NONE);
    assert_eq!(
        node.for_pods(REFRESH, "b"),
        ["192.0.2.1:80 to [10.0.3.1:8080]"]
    );
    let ranges = &node.plan().rules.services[0].source_ranges;
    assert_eq!(format!("{ranges:?}"), "Some([10.0.0.0/16])");
}

#[test]
fn every_build_chooses_the_same_sticky_substitute() {
    let mut app = headless("app");
    app["spec"]["sessionAffinity"] = json!("ClientIP");
    let mut node = site(app, &[managed("app-1", "abcdefghijklmnop")]);
    node.after(REFRESH, "b");
    // The highest of `printf '%s\0%s' 10.0.2.1 10.0.N.1 | sha256sum`.
    assert_eq!(
        node.for_pods(GRACE, "b"),
        ["10.0.2.1:8080 to [10.0.16.1:8080]"]
    );
}

#[test]
fn a_sticky_service_gets_one_substitute_after_the_grace_time() {
    let cookie = json!({"traefik.ingress.kubernetes.io/service.sticky.cookie": "true"});
    for (part, field, value) in [
        ("metadata", "annotations", cookie),
        ("spec", "sessionAffinity", json!("ClientIP")),
    ] {
        let mut app = headless("app");
        app[part][field] = value;
        let mut node = site(app, &[]);
        node.after(REFRESH, "b");
        assert_eq!(node.for_pods(GRACE - REFRESH, "b"), NONE, "{field}");
        node.after(REFRESH, "b");
        assert_eq!(node.plan().rules.substitutes[0].live.len(), 1);
    }
}

#[test]
fn a_node_that_was_cut_off_takes_no_peer_for_dead_on_its_return() {
    let mut node = site(app(), &[]);
    assert_eq!(node.for_pods(REFRESH, "bc"), NONE);
    assert_eq!(node.for_pods(GRACE * 2, "b"), [CLUSTER_IP, SUBSTITUTE]);
    assert!(node.plan().dead.is_empty());
}

#[test]
fn the_opt_outs_apply_to_pods_too() {
    let other_proxy = json!({"service.kubernetes.io/service-proxy-name": "x"});
    for (part, field, value, expected) in [
        (
            "metadata",
            "annotations",
            json!({"ferrolb.io/mark-pods": "false"}),
            &NONE[..],
        ),
        (
            "spec",
            "publishNotReadyAddresses",
            json!(true),
            &[CLUSTER_IP, SUBSTITUTE],
        ),
        (
            "spec",
            "internalTrafficPolicy",
            json!("Local"),
            &[SUBSTITUTE],
        ),
        ("metadata", "labels", other_proxy, &[SUBSTITUTE]),
    ] {
        let mut app = app();
        app[part][field] = value;
        let mut node = site(app, &[managed("other-1", "abc")]);
        assert_eq!(node.for_pods(REFRESH, "b"), expected, "{field}");
    }
}

#[test]
fn an_endpoint_without_a_node_is_lost_if_it_has_the_silent_nodes_address() {
    let mut servers = slice("app-1", "");
    servers["endpoints"] = json!([{"addresses": ["172.16.0.2"]}, {"addresses": ["172.16.0.3"]}]);
    let mut node = Node::new(&[app()], &[servers]);
    assert_eq!(
        node.for_pods(REFRESH, "b"),
        ["10.96.0.9:80 to [172.16.0.3:8080]"]
    );
}

#[test]
fn among_many_services_the_external_addresses_come_first_and_then_dns() {
    let mut services = vec![service("web")];
    let mut slices = vec![slice("web-1", "abc")];
    for number in 0..=MANY_SLICES {
        let namespace = if number == 0 { "kube-system" } else { "demo" };
        let mut service = headless(&format!("s{number}"));
        let mut slice = slice(&format!("s{number}-1"), &"abc".repeat(12));
        service["spec"]["clusterIPs"] = json!([format!("10.96.{}.{}", number / 256, number % 256)]);
        service["metadata"]["namespace"] = json!(namespace);
        slice["metadata"]["namespace"] = json!(namespace);
        services.push(service);
        slices.push(slice);
    }
    let mut node = Node::new(&services, &slices);
    assert_eq!(node.after(REFRESH, "b"), AROUND_B);
    assert_eq!(node.detours.pods_view(), None);
    let for_pods = node.for_pods(HEAD_START, "b");
    assert_eq!(for_pods.len(), (MAX_RULES - 3) / 36);
    assert!(for_pods[0].starts_with("10.96.0.0:80"));
    assert!(node.detours.external.is_complete() && !node.detours.pods.is_complete());
}
