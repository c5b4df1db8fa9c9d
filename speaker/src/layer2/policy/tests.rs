//! Tests who is a candidate for an IP.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::config::Config;
use ferrolb_core::key::ObjectKey;
use ferrolb_eligibility::{Endpoint, NodeFilter, NodeView, ServiceView, SliceView};

use super::{DesiredIps, Ineligible, Policy};

mod advertisements;
mod newcomers;
mod placement;
mod sharing;

const IP: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("default", name)
}

fn service(name: &str, local: bool) -> ServiceView {
    ServiceView {
        key: key(name),
        uid: String::new(),
        labels: [("app".to_owned(), name.to_owned())].into(),
        ips: vec![IP],
        local,
        affinity: false,
        spread: false,
        follows_pods: None,
        shares_with_other_pods: false,
        transport: Default::default(),
    }
}

fn slice(service: &str, nodes: &[&str]) -> SliceView {
    let endpoint = |node: &&str| Endpoint::new(Some(node), false);
    SliceView {
        key: key(&format!("{service}-slice")),
        service: key(service),
        ipv6: false,
        serving: nodes.iter().map(endpoint).collect(),
        pods: Default::default(),
    }
}

/// A Node that carries its name as a label too.
fn node(name: &str) -> NodeView {
    NodeView {
        name: name.to_owned(),
        labels: [("name".to_owned(), name.to_owned())].into(),
        taints: BTreeSet::new(),
        trouble: None,
        shutting_down: false,
        identity: 0,
        addresses: Vec::new(),
    }
}

/// Nodes are drained with the taint `going`.
fn draining() -> NodeFilter {
    NodeFilter {
        drain_taints: ["going".to_owned()].into(),
        ..NodeFilter::default()
    }
}

/// A Node that is being drained.
fn drained(name: &str) -> NodeView {
    NodeView {
        taints: ["going".to_owned()].into(),
        ..node(name)
    }
}

/// Three nodes and a pool that covers the IP; `advertisements` is YAML, the list of
/// advertisements, or empty.
fn three_nodes_with(filter: NodeFilter, advertisements: &str) -> Policy {
    let mut policy = Policy::new(filter);
    let pools = "pools: [{name: lan, addresses: [192.0.2.0/28, 2001:db8::/120]}]";
    let config = Config::from_yaml(&format!("{pools}\n{advertisements}")).unwrap();
    policy.configure(config);
    policy
        .eligibility
        .reset_nodes(vec![node("a"), node("b"), node("c")]);
    policy
}

fn three_nodes() -> Policy {
    three_nodes_with(NodeFilter::default(), "")
}

/// The desired IPs, brought up to date.
fn desired(policy: &mut Policy) -> &DesiredIps {
    policy.update(Instant::now());
    policy.desired()
}

fn candidates(policy: &mut Policy) -> Vec<String> {
    let nodes = desired(policy)[&IP].nodes.iter();
    let eligible = nodes.filter(|(_, node)| node.ineligible.is_none());
    eligible.map(|(node, _)| node.clone()).collect()
}

#[test]
fn with_policy_cluster_any_node_may_announce_if_one_endpoint_serves() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &["b"]));
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
}

#[test]
fn without_a_serving_endpoint_no_node_may_announce() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &[]));
    assert!(candidates(&mut policy).is_empty());
}

#[test]
fn with_policy_local_only_nodes_with_an_endpoint_may_announce() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", true));
    policy.eligibility.apply_slice(slice("web", &["a", "c"]));
    assert_eq!(candidates(&mut policy), ["a", "c"]);
}

#[test]
fn endpoints_of_the_other_family_do_not_count() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(SliceView {
        ipv6: true,
        ..slice("web", &["a"])
    });
    assert!(candidates(&mut policy).is_empty());
}

#[test]
fn each_reason_of_a_node_is_named() {
    let label = "node.kubernetes.io/exclude-from-external-load-balancers";
    let excluded = NodeView {
        labels: [(label.to_owned(), String::new())].into(),
        ..node("a")
    };
    let unavailable = NodeView {
        trouble: Some(ferrolb_eligibility::Trouble::NetworkUnavailable),
        ..node("b")
    };
    let drained = NodeView {
        taints: ["going".to_owned(), "cordoned".to_owned()].into(),
        ..node("c")
    };
    let filter = |ignore_exclude_label| NodeFilter {
        ignore_exclude_label,
        ..draining()
    };
    for ignore in [false, true] {
        let mut policy = three_nodes_with(filter(ignore), "");
        policy.eligibility.apply_service(service("web", false));
        policy.eligibility.apply_slice(slice("web", &["a"]));
        for view in [&excluded, &unavailable, &drained] {
            policy.eligibility.apply_node(view.clone());
        }
        let nodes = &desired(&mut policy)[&IP].nodes;
        assert_eq!(
            nodes["a"].ineligible,
            (!ignore).then_some(Ineligible::Excluded)
        );
        assert_eq!(nodes["b"].reason(), Some(Ineligible::NetworkUnavailable));
        assert_eq!(
            nodes["c"].ineligible,
            Some(Ineligible::Draining {
                taint: "going".to_owned()
            })
        );
    }
}

#[test]
fn a_drained_node_without_an_endpoint_is_one_without_an_endpoint() {
    let mut policy = three_nodes_with(draining(), "");
    policy
        .eligibility
        .reset_nodes(vec![drained("a"), drained("b")]);
    policy.eligibility.apply_service(service("web", true));
    policy.eligibility.apply_slice(slice("web", &["b"]));
    let nodes = &desired(&mut policy)[&IP].nodes;
    assert_eq!(nodes["a"].ineligible, Some(Ineligible::NoEndpoint));
    let taint = "going".to_owned();
    assert_eq!(nodes["b"].ineligible, Some(Ineligible::Draining { taint }));
}

#[test]
fn a_node_whose_object_is_deleted_may_not_announce() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &["a"]));
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
    policy.eligibility.delete_node("b");
    assert_eq!(candidates(&mut policy), ["a", "c"]);
}

#[test]
fn a_deleted_service_is_no_longer_announced() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.delete_service(&key("web"));
    assert!(desired(&mut policy).is_empty());
}

#[test]
fn a_changed_ip_replaces_the_old_one() {
    let mut policy = three_nodes();
    policy.eligibility.apply_service(service("web", false));
    let other: IpAddr = "192.0.2.2".parse().unwrap();
    policy.eligibility.apply_service(ServiceView {
        ips: vec![other],
        ..service("web", false)
    });
    let desired: BTreeSet<IpAddr> = desired(&mut policy).keys().copied().collect();
    assert_eq!(desired, BTreeSet::from([other]));
}
