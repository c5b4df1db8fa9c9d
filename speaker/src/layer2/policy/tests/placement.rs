//! Tests where endpoints, traffic policies and labels of nodes place an IP.

use std::net::IpAddr;

use super::{
    Endpoint, IP, Ineligible, NodeFilter, NodeView, Policy, ServiceView, SliceView, candidates,
    desired, key, node, service, slice, three_nodes, three_nodes_with,
};

#[test]
fn the_exclude_label_excludes_a_node_unless_its_value_is_false() {
    let label = "node.kubernetes.io/exclude-from-external-load-balancers";
    let mut policy = three_nodes();
    for (name, value) in [("a", "false"), ("b", ""), ("c", "true")] {
        policy.eligibility.apply_node(NodeView {
            labels: [(label.to_owned(), value.to_owned())].into(),
            ..node(name)
        });
    }
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &["b"]));
    assert_eq!(candidates(&mut policy), ["a"]);
}

#[test]
fn an_endpoint_outside_the_cluster_serves_through_any_node_unless_the_policy_is_local() {
    let mut policy = three_nodes();
    policy.eligibility.apply_slice(SliceView {
        serving: vec![Endpoint::new(None, false)],
        ..slice("web", &[])
    });
    policy.eligibility.apply_service(service("web", false));
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
    policy.eligibility.apply_service(service("web", true));
    assert!(candidates(&mut policy).is_empty());
}

#[test]
fn a_changed_traffic_policy_counts_at_once() {
    let mut policy = three_nodes();
    policy.eligibility.apply_slice(slice("web", &["b"]));
    policy.eligibility.apply_service(service("web", false));
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
    policy.eligibility.apply_service(service("web", true));
    assert_eq!(candidates(&mut policy), ["b"]);
    policy.eligibility.apply_service(service("web", false));
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
}

/// A Service that only node `a` is selected for, with its endpoint on `b`.
fn selected_elsewhere(local: bool) -> Policy {
    let selected = "[{name: edge, nodeSelectors: [{matchLabels: {name: a}}]}]";
    let advertisements = format!("l2Advertisements: {selected}");
    let mut policy = three_nodes_with(NodeFilter::default(), &advertisements);
    policy.eligibility.apply_service(service("web", local));
    policy.eligibility.apply_slice(slice("web", &["b"]));
    policy
}

#[test]
fn a_selected_node_announces_for_endpoints_on_nodes_that_are_not_selected() {
    let mut policy = selected_elsewhere(false);
    assert_eq!(candidates(&mut policy), ["a"]);
}

#[test]
fn with_policy_local_endpoints_on_nodes_that_are_not_selected_serve_nobody() {
    let mut policy = selected_elsewhere(true);
    assert!(candidates(&mut policy).is_empty());
    let nodes = &desired(&mut policy)[&IP].nodes;
    assert_eq!(nodes["a"].ineligible, Some(Ineligible::NoEndpoint));
    assert!(!nodes.contains_key("b"));
}

#[test]
fn a_deleted_service_takes_its_own_ip_along_and_leaves_the_shared_one() {
    let own: IpAddr = "2001:db8::5".parse().unwrap();
    let mut policy = three_nodes();
    policy.eligibility.apply_service(ServiceView {
        ips: vec![IP, own],
        ..service("web", false)
    });
    policy.eligibility.apply_service(service("dns", false));
    policy.eligibility.apply_slice(slice("dns", &["b"]));
    let ips: Vec<IpAddr> = desired(&mut policy).keys().copied().collect();
    assert_eq!(ips, [IP, own]);
    policy.eligibility.delete_service(&key("web"));
    let ips: Vec<IpAddr> = desired(&mut policy).keys().copied().collect();
    assert_eq!(ips, [IP]);
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
}

#[test]
fn a_node_that_shuts_down_announces_only_what_no_other_can() {
    let mut policy = three_nodes();
    policy.eligibility.apply_node(NodeView {
        shutting_down: true,
        ..node("a")
    });
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &["b"]));
    assert_eq!(candidates(&mut policy), ["b", "c"]);
    let reason = &desired(&mut policy)[&IP].nodes["a"].ineligible;
    assert_eq!(*reason, Some(Ineligible::ShuttingDown));
    assert!(policy.eligibility.why_node_goes("a").is_some());
}

#[test]
fn a_speaker_that_stops_hands_over_if_its_node_is_cordoned_or_not_ready() {
    let mut policy = three_nodes();
    assert_eq!(policy.eligibility.why_node_goes("a"), None);
    for taint in ["unschedulable", "not-ready"] {
        let mut going = node("a");
        going.taints = [format!("node.kubernetes.io/{taint}")].into();
        policy.eligibility.apply_node(going);
        assert!(policy.eligibility.why_node_goes("a").is_some(), "{taint}");
    }
}
