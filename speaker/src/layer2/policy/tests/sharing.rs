//! Tests of Services that share an IP: it lives as long as any of them has an endpoint.

use super::{
    IP, Ineligible, Policy, SliceView, candidates, desired, drained, draining, key, node, service,
    slice, three_nodes, three_nodes_with,
};

/// A Service by name, whether its policy is `Local`, and the nodes of its endpoints; `None`
/// without any EndpointSlice.
type Shared<'a> = (&'a str, bool, Option<&'a [&'a str]>);

fn sharing(services: &[Shared<'_>]) -> Policy {
    let mut policy = three_nodes();
    for (name, local, endpoints) in services {
        policy.eligibility.apply_service(service(name, *local));
        if let Some(nodes) = endpoints {
            policy.eligibility.apply_slice(slice(name, nodes));
        }
    }
    policy
}

const ALL: &[&str] = &["a", "b", "c"];

/// The nodes that may announce the IP, and serve the most Services.
fn best(policy: &mut Policy) -> Vec<String> {
    let mut names = candidates(policy);
    let nodes = &desired(policy)[&IP].nodes;
    let most = nodes.values().map(|node| node.services).max();
    names.retain(|name| Some(nodes[name].services) == most);
    names
}

/// Services that share an IP, and the nodes that rank first.
const CASES: [(&str, &[Shared<'_>], &[&str]); 10] = [
    (
        "one without ready endpoints",
        &[("web", false, Some(&["b"])), ("dead", false, Some(&[]))],
        ALL,
    ),
    (
        "one without a selector, so without slices",
        &[("web", false, Some(&["b"])), ("bare", false, None)],
        ALL,
    ),
    (
        "a Local one without endpoints",
        &[("web", false, Some(&["b"])), ("dead", true, Some(&[]))],
        ALL,
    ),
    (
        "a Local one beside one without endpoints",
        &[("web", true, Some(&["b"])), ("dead", false, None)],
        &["b"],
    ),
    (
        "mixed policies: the Local one decides",
        &[
            ("web", false, Some(&["a"])),
            ("dns", true, Some(&["b", "c"])),
        ],
        &["b", "c"],
    ),
    (
        "two Local ones with a common node",
        &[
            ("web", true, Some(&["a", "b"])),
            ("dns", true, Some(&["b", "c"])),
        ],
        &["b"],
    ),
    (
        "two Local ones without a common node, as while pods move",
        &[("web", true, Some(&["a"])), ("dns", true, Some(&["b"]))],
        &["a", "b"],
    ),
    (
        "three of which no node serves all: those that serve two",
        &[
            ("web", true, Some(&["a", "b"])),
            ("dns", true, Some(&["b"])),
            ("mail", true, Some(&["c"])),
        ],
        &["b"],
    ),
    (
        "none with an endpoint",
        &[("web", false, Some(&[])), ("dns", true, None)],
        &[],
    ),
    ("one alone", &[("web", true, Some(&["c"]))], &["c"]),
];

#[test]
fn what_one_service_lacks_takes_the_ip_from_no_other() {
    for (what, services, expected) in CASES {
        assert_eq!(best(&mut sharing(services)), expected, "{what}");
        let reversed: Vec<_> = services.iter().copied().rev().collect();
        assert_eq!(best(&mut sharing(&reversed)), expected, "{what}");
    }
}

#[test]
fn every_node_with_any_pod_is_a_candidate_and_the_others_pass_their_clients_on() {
    let mut policy = sharing(&[
        ("web", true, Some(&["a", "b"])),
        ("mail", true, Some(&["b"])),
    ]);
    assert_eq!(candidates(&mut policy), ["a", "b"]);
    assert_eq!(best(&mut policy), ["b"]);
    assert_eq!(
        Vec::from_iter(&desired(&mut policy)[&IP].without_endpoint),
        ["c"]
    );
}

#[test]
fn the_ip_follows_endpoints_that_come_and_go() {
    let mut policy = sharing(&[("web", true, Some(&["a"])), ("dns", true, Some(&["a"]))]);
    assert_eq!(candidates(&mut policy), ["a"]);
    policy.eligibility.apply_slice(slice("dns", &[]));
    assert_eq!(candidates(&mut policy), ["a"]);
    policy.eligibility.delete_slice(&key("web-slice"));
    assert!(candidates(&mut policy).is_empty());
    policy.eligibility.apply_slice(slice("dns", &["c"]));
    assert_eq!(candidates(&mut policy), ["c"]);
    policy.eligibility.delete_service(&key("web"));
    assert_eq!(candidates(&mut policy), ["c"]);
}

#[test]
fn endpoints_of_the_other_family_are_none() {
    let mut policy = sharing(&[("web", false, Some(&["a"])), ("dns", true, None)]);
    policy.eligibility.apply_slice(SliceView {
        ipv6: true,
        ..slice("dns", &["b"])
    });
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
}

#[test]
fn an_excluded_node_announces_for_none_of_them() {
    let mut policy = sharing(&[("web", true, Some(&["a"])), ("dns", true, Some(&["b"]))]);
    let mut excluded = node("a");
    let label = "node.kubernetes.io/exclude-from-external-load-balancers";
    excluded.labels.insert(label.to_owned(), String::new());
    policy.eligibility.apply_node(excluded);
    assert_eq!(candidates(&mut policy), ["b"]);
    let reason = &desired(&mut policy)[&IP].nodes["a"].ineligible;
    assert_eq!(*reason, Some(Ineligible::Excluded));
}

#[test]
fn a_drained_node_goes_on_while_it_serves_one_of_them() {
    let mut policy = three_nodes_with(draining(), "");
    policy.eligibility.reset_nodes(vec![drained("a")]);
    policy.eligibility.apply_service(service("dns", true));
    policy.eligibility.apply_service(service("web", true));
    policy.eligibility.apply_slice(slice("web", &["a"]));
    let reason = &desired(&mut policy)[&IP].nodes["a"].ineligible;
    assert!(matches!(reason, Some(Ineligible::Draining { .. })));
}
