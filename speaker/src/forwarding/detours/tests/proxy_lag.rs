//! The probes of kube-proxy, and whether it leads to the present pod of an address that has just come here.

use super::*;

const POD: &str = "10.0.1.1";
const FORMER: &str = "10.0.2.1";

/// Takes the address. Each step has the second of a probe, where that probe ends, whether the address then has a
/// detour, and whether it is given back.
fn check(affinity: &str, steps: &[(u64, Option<&str>, bool, bool)]) {
    let mut web = service("web");
    web["spec"]["clusterIPs"] = json!(["10.96.0.9"]);
    web["spec"]["sessionAffinity"] = json!(affinity);
    let mut node = Node::new(&[web], &[slice("web-1", "a")]);
    let (ip, start) = ([192, 0, 2, 1].into(), node.now);
    node.lag.taken(ip, start);
    for &(second, end, has_detour, has_failed) in steps {
        node.now = start + Duration::from_secs(second);
        let reached = end.map(|end| ([10, 96, 0, 9].into(), end.parse().unwrap()));
        let reached = BTreeSet::from_iter(reached);
        (node.lag).observe(&reached, &node.endpoint_index, node.now);
        node.after(Duration::ZERO, "");
        let detours = node.detours.take(true).external.unwrap().rules.services;
        let found = (!detours.is_empty(), node.lag.failed().contains(&ip));
        assert_eq!(found, (has_detour, has_failed), "after {second} s");
    }
}

#[test]
fn a_detour_serves_the_address_until_kube_proxy_has_caught_up() {
    let steps = [
        (0, None, false, false),
        (1, Some(FORMER), true, false),
        (9, Some(FORMER), true, false),
        (10, Some(POD), false, false),
        (11, Some(FORMER), false, false),
    ];
    check("None", &steps);
}

#[test]
fn only_probes_that_keep_missing_the_ready_pod_give_an_address_back() {
    for (affinity, has_detour) in [("None", true), ("ClientIP", false)] {
        let steps = [
            (1, Some(FORMER), has_detour, false),
            (9, Some(FORMER), has_detour, false),
            (10, None, has_detour, false),
            (11, Some(FORMER), has_detour, true),
            (12, None, has_detour, true),
            (13, Some(POD), false, false),
        ];
        check(affinity, &steps);
    }
}

#[test]
fn a_shared_address_is_checked_for_a_service_that_lists_the_pod_late() {
    let services = [("game", "10.96.0.8"), ("web", "10.96.0.9")].map(|(name, cluster_ip)| {
        let mut service = service(name);
        service["spec"]["clusterIPs"] = json!([cluster_ip]);
        service
    });
    let mut node = Node::new(&services, &[slice("game-1", "a")]);
    let ip = [192, 0, 2, 1].into();
    node.lag.taken(ip, node.now);
    // kube-proxy knows the pod only as an endpoint of the first Service.
    let probe = |node: &mut Node| {
        let samples = node.lag.samples(&node.endpoint_index);
        let reached = samples.iter().zip([POD, FORMER]);
        let reached = reached.map(|(port, end)| (port.address.ip(), end.parse().unwrap()));
        (node.lag).observe(&reached.collect(), &node.endpoint_index, node.now);
        node.lag.behind().contains(&ip)
    };
    assert!(!probe(&mut node));
    node.list(&[slice("game-1", "a"), slice("web-1", "a")]);
    assert!(probe(&mut node));
}

#[test]
fn a_sample_has_a_ready_endpoint_and_admits_this_node() {
    let mut services = ["closed", "idle", "web", "kubernetes"].map(service);
    services[0]["spec"]["loadBalancerSourceRanges"] = json!(["10.0.0.0/8"]);
    services[2]["spec"]["ports"][0]["port"] = json!(443);
    services[3]["metadata"]["namespace"] = json!("default");
    services[3]["spec"]["type"] = json!("ClusterIP");
    services[3]["spec"]["clusterIPs"] = json!(["10.96.0.1"]);
    let mut slices = [
        slice("closed-1", "a"),
        slice("idle-1", "A"),
        slice("web-1", "b"),
        slice("kubernetes", "c"),
    ];
    slices[3]["metadata"]["namespace"] = json!("default");
    let samples = Node::new(&services, &slices).endpoint_index.samples();
    let addresses = samples.iter().map(|sample| sample.address.to_string());
    assert_eq!(Vec::from_iter(addresses), ["192.0.2.1:443", "10.96.0.1:80"]);
}
