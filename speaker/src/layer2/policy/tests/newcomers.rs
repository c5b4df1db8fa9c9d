//! Tests of nodes whose endpoints are new or about to end, under the policy `Local`.

use std::time::{Duration, Instant};

use super::{
    Endpoint, IP, NodeFilter, Policy, drained, draining, service, slice, three_nodes_with,
};

const LAG: Duration = Duration::from_secs(1);

/// The Service `web`, which node `a` has served since `start`.
fn served_by_a(start: Instant) -> Policy {
    let filter = NodeFilter {
        kube_proxy_lag: LAG,
        ..draining()
    };
    let mut policy = three_nodes_with(filter, "");
    policy.eligibility.apply_service(service("web", true));
    policy.eligibility.apply_slice(slice("web", &["a"]));
    policy.update(start);
    policy
}

/// The nodes that may announce the IP; those in reserve have a question mark.
fn nodes(policy: &mut Policy, now: Instant) -> Vec<String> {
    policy.update(now);
    let nodes = policy.desired()[&IP].nodes.iter();
    let eligible = nodes.filter(|(_, node)| node.ineligible.is_none());
    let texts = eligible.map(|(node, state)| {
        if state.reserve {
            format!("{node}?")
        } else {
            node.clone()
        }
    });
    texts.collect()
}

#[test]
fn a_new_node_of_a_service_that_is_not_new_is_in_reserve_until_kube_proxy_serves_it() {
    let start = Instant::now();
    let mut policy = served_by_a(start);
    policy.eligibility.apply_slice(slice("web", &["a", "b"]));
    assert_eq!(nodes(&mut policy, start + LAG / 2), ["a", "b"]);
    policy
        .eligibility
        .apply_slice(slice("web", &["a", "b", "c"]));
    assert_eq!(nodes(&mut policy, start + LAG), ["a", "b", "c?"]);
    assert_eq!(nodes(&mut policy, start + LAG * 2), ["a", "b", "c"]);
}

#[test]
fn newcomers_that_have_to_serve_alone_are_in_reserve_no_longer() {
    let start = Instant::now();
    let mut policy = served_by_a(start);
    policy
        .eligibility
        .apply_slice(slice("web", &["a", "b", "c"]));
    assert_eq!(nodes(&mut policy, start + LAG), ["a", "b?", "c?"]);
    policy.eligibility.apply_slice(slice("web", &["b", "c"]));
    assert_eq!(nodes(&mut policy, start + LAG), ["b", "c"]);
}

#[test]
fn a_newcomer_waits_for_kube_proxy_also_while_the_only_other_node_is_being_drained() {
    let start = Instant::now();
    let mut policy = served_by_a(start);
    policy.eligibility.apply_node(drained("a"));
    assert!(nodes(&mut policy, start + LAG / 2).is_empty());
    policy.eligibility.apply_slice(slice("web", &["a", "c"]));
    assert_eq!(nodes(&mut policy, start + LAG), ["c?"]);
    assert_eq!(nodes(&mut policy, start + LAG * 2), ["c"]);
}

#[test]
fn a_newcomer_does_not_wait_for_a_drained_node_without_endpoints() {
    let start = Instant::now();
    let mut policy = served_by_a(start);
    policy.eligibility.apply_node(drained("a"));
    policy.eligibility.apply_slice(slice("web", &["a", "c"]));
    assert_eq!(nodes(&mut policy, start + LAG), ["c?"]);
    policy.eligibility.apply_slice(slice("web", &["c"]));
    assert_eq!(nodes(&mut policy, start + LAG), ["c"]);
}

#[test]
fn a_node_whose_endpoints_all_terminate_is_in_reserve() {
    let start = Instant::now();
    let mut policy = served_by_a(start);
    let mut replaced = slice("web", &["a", "b"]);
    replaced.serving[0] = Endpoint::new(Some("a"), true);
    policy.eligibility.apply_slice(replaced.clone());
    assert_eq!(nodes(&mut policy, start + LAG), ["a?", "b?"]);
    assert_eq!(nodes(&mut policy, start + LAG * 2), ["a?", "b"]);
    replaced.serving.extend(slice("web", &["a"]).serving);
    policy.eligibility.apply_slice(replaced);
    assert_eq!(nodes(&mut policy, start + LAG * 2), ["a", "b"]);
}

#[test]
fn avoided_node_is_in_reserve() {
    let start = Instant::now();
    let mut policy = served_by_a(start);
    let mut web = service("web", false);
    web.labels
        .insert("ferrolb.io/avoid-node".into(), "b".into());
    policy.eligibility.apply_service(web);
    assert_eq!(nodes(&mut policy, start), ["a", "b?", "c"]);
}
