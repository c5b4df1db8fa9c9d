//! Tests what advertisements select: pools, nodes, interfaces, Services,
//! preferences, and what they mean for Services that share an IP.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

use ferrolb_core::config::Config;

use super::{IP, candidates, desired, key, node, service, slice, three_nodes, three_nodes_with};
use crate::layer2::policy::Policy;
use ferrolb_eligibility::{NodeFilter, NodeView, ServiceView};

/// Three nodes, these advertisements, and the Service `web` with an endpoint.
fn advertised(advertisements: &str) -> Policy {
    let mut policy = three_nodes_with(
        NodeFilter::default(),
        &format!("l2Advertisements: {advertisements}"),
    );
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &["a"]));
    policy
}

fn scores(policy: &mut Policy) -> BTreeMap<String, u32> {
    let nodes = desired(policy)[&IP].nodes.iter();
    nodes
        .map(|(node, of_node)| (node.clone(), of_node.score))
        .collect()
}

/// Of these interfaces, those on which the node may announce.
fn allowed(policy: &mut Policy, node: &str) -> Vec<&'static str> {
    let interfaces = &desired(policy)[&IP].nodes[node].interfaces;
    ["eth0", "eth1", "bond0"]
        .into_iter()
        .filter(|name| interfaces.allow(name))
        .collect()
}

#[test]
fn an_ip_in_no_pool_is_not_announced() {
    let mut policy = three_nodes();
    let others = ["192.0.2.16", "192.0.1.255", "2001:db8::1:0", "::1"];
    let ips: Vec<IpAddr> = others.map(|ip| ip.parse().unwrap()).into();
    policy.eligibility.apply_service(ServiceView {
        ips: [&ips[..], &[IP]].concat(),
        ..service("web", false)
    });
    let desired: Vec<IpAddr> = desired(&mut policy).keys().copied().collect();
    assert_eq!(desired, [IP]);
}

#[test]
fn nothing_is_announced_before_there_is_a_configuration() {
    let mut policy = Policy::default();
    policy.eligibility.reset_nodes(vec![node("a")]);
    policy.eligibility.apply_service(service("web", false));
    assert!(desired(&mut policy).is_empty() && !policy.is_configured());
}

#[test]
fn a_new_configuration_is_active_at_once_and_an_equal_one_changes_nothing() {
    let (mut policy, now) = (advertised("[{name: all}]"), Instant::now());
    policy.update(now);
    let config = |text| Config::from_yaml(text).unwrap();
    let elsewhere = config("pools: [{name: lan, addresses: [198.51.100.0/28]}]");
    assert!(policy.configure(elsewhere.clone()));
    assert_eq!(policy.update(now), [(IP, None)]);
    assert!(!policy.configure(elsewhere));
    assert_eq!(policy.update(now), []);
}

#[test]
fn only_advertisements_of_the_pool_count() {
    let mut policy = advertised("[{name: other, ipAddressPoolSelectors: [{matchLabels: {a: b}}]}]");
    assert!(candidates(&mut policy).is_empty());
    let mut policy = advertised("[{name: this, ipAddressPools: [lan]}]");
    assert_eq!(candidates(&mut policy), ["a", "b", "c"]);
}

#[test]
fn node_selectors_select_nodes_and_several_advertisements_add_up() {
    let select = |name: &str| format!("nodeSelectors: [{{matchLabels: {{name: {name}}}}}]");
    let two = format!(
        "[{{name: one, {}}}, {{name: two, {}}}]",
        select("a"),
        select("c")
    );
    assert_eq!(candidates(&mut advertised(&two)), ["a", "c"]);
    let none = format!("[{{name: one, {}}}]", select("z"));
    assert!(candidates(&mut advertised(&none)).is_empty());
}

#[test]
fn a_new_label_of_a_node_counts_at_once() {
    let mut policy = advertised("[{name: one, nodeSelectors: [{matchLabels: {edge: \"true\"}}]}]");
    assert!(candidates(&mut policy).is_empty());
    policy.eligibility.apply_node(NodeView {
        labels: [("edge".to_owned(), "true".to_owned())].into(),
        ..node("b")
    });
    assert_eq!(candidates(&mut policy), ["b"]);
}

#[test]
fn service_selectors_choose_among_services() {
    let select =
        |app: &str| format!("[{{name: one, serviceSelectors: [{{matchLabels: {{app: {app}}}}}]}}]");
    assert_eq!(candidates(&mut advertised(&select("web"))).len(), 3);
    assert!(candidates(&mut advertised(&select("dns"))).is_empty());
}

#[test]
fn interfaces_are_united_over_the_advertisements_that_select_the_node() {
    let mut policy = advertised(
        "[{name: one, interfaces: [eth0]},\
          {name: two, interfaces: [bond0], nodeSelectors: [{matchLabels: {name: b}}]},\
          {name: three, nodeSelectors: [{matchLabels: {name: c}}]}]",
    );
    assert_eq!(allowed(&mut policy, "a"), ["eth0"]);
    assert_eq!(allowed(&mut policy, "b"), ["eth0", "bond0"]);
    assert_eq!(allowed(&mut policy, "c"), ["eth0", "eth1", "bond0"]);
}

#[test]
fn an_interface_may_be_a_pattern() {
    let mut policy = advertised("[{name: one, interfaces: [eth*]}]");
    assert_eq!(allowed(&mut policy, "a"), ["eth0", "eth1"]);
}

#[test]
fn weights_add_up_over_the_advertisements_that_select_the_node() {
    let prefer = |name: &str, weight: u8| {
        format!("{{weight: {weight}, preference: {{matchLabels: {{name: {name}}}}}}}")
    };
    let mut policy = advertised(&format!(
        "[{{name: one, preferredNodeSelectors: [{}, {{weight: 1, preference: {{}}}}]}},\
          {{name: two, preferredNodeSelectors: [{}, {}], nodeSelectors: [{{matchLabels: {{name: b}}}}]}}]",
        prefer("b", 10),
        prefer("b", 20),
        prefer("c", 40),
    ));
    let expected = [("a", 1), ("b", 31), ("c", 1)].map(|(node, score)| (node.to_owned(), score));
    assert_eq!(scores(&mut policy), BTreeMap::from(expected));
}

/// `web` and `dns` share the IP; each has the advertisement of its name.
fn sharing(web: &str, dns: &str) -> Policy {
    let advertisement = |app: &str, fields: &str| {
        format!("{{name: {app}, serviceSelectors: [{{matchLabels: {{app: {app}}}}}], {fields}}}")
    };
    let advertisements = format!(
        "[{}, {}]",
        advertisement("web", web),
        advertisement("dns", dns)
    );
    let mut policy = advertised(&advertisements);
    policy.eligibility.apply_service(service("dns", false));
    policy.eligibility.apply_slice(slice("dns", &["b"]));
    policy
}

#[test]
fn a_node_that_serves_both_services_of_an_ip_gets_what_applies_to_both() {
    let mut policy = sharing(
        "interfaces: [eth*], preferredNodeSelectors: [{weight: 2, preference: {}}]",
        "interfaces: [eth1, bond0], nodeSelectors: [{matchLabels: {name: b}}], \
         preferredNodeSelectors: [{weight: 3, preference: {}}]",
    );
    let nodes = desired(&mut policy)[&IP].nodes.values();
    assert_eq!(Vec::from_iter(nodes.map(|node| node.services)), [1, 2, 1]);
    assert_eq!(allowed(&mut policy, "b"), ["eth1"]);
    assert_eq!(scores(&mut policy)["b"], 5);
    assert!(!desired(&mut policy)[&IP].no_common_node);
}

#[test]
fn services_sharing_an_ip_without_a_common_node_are_announced_and_reported() {
    let on = |name: &str| format!("nodeSelectors: [{{matchLabels: {{name: {name}}}}}]");
    let mut policy = sharing(&on("a"), &on("b"));
    assert_eq!(candidates(&mut policy), ["a", "b"]);
    assert!(desired(&mut policy)[&IP].no_common_node);
    policy.eligibility.delete_service(&key("dns"));
    assert!(!desired(&mut policy)[&IP].no_common_node);
    assert_eq!(candidates(&mut policy), ["a"]);
}

#[test]
fn only_what_changed_is_computed_again() {
    let (mut policy, now) = (advertised("[{name: all}]"), Instant::now());
    assert_eq!(policy.update(now).len(), 1);
    policy.eligibility.apply_node(node("a"));
    policy.eligibility.apply_service(service("web", false));
    policy.eligibility.apply_slice(slice("web", &["a"]));
    assert_eq!(policy.update(now), [], "nothing changed");
    policy.eligibility.apply_slice(slice("web", &["b"]));
    assert_eq!(policy.update(now), [], "any endpoint will do");
    policy.eligibility.apply_slice(slice("web", &[]));
    assert_eq!(policy.update(now).len(), 1);
}

#[test]
fn an_ip_that_only_bgp_advertises_is_not_desired() {
    let is_desired = |text| desired(&mut advertised(text)).contains_key(&IP);
    assert!(!is_desired("[]\nbgpAdvertisements: [{name: b}]"));
    assert!(is_desired("[{name: a}]\nbgpAdvertisements: [{name: b}]"));
    assert!(
        is_desired("[]"),
        "speakers report an IP without any advertisement"
    );
}
