//! Two Services on one address, each with an advertisement of its own.

use ferrolb_core::change::Change::Reset;
use ferrolb_core::key::ObjectKey;
use ferrolb_eligibility::{Endpoint, NodeView, ServiceView, SliceView};

use super::World;
use crate::plan::{Offer, ServiceDetails, Update};

const CONFIG: &str = "
pools: [{name: routed, addresses: [10.90.0.0/24]}]
bgpPeers: [{name: router, myASN: 64512, peerASN: 64513, peerAddress: 10.77.0.1}]
bgpAdvertisements:
  - {name: mail, communities: ['1:25'], serviceSelectors: [{matchLabels: {app: mail}}]}
  - {name: web, communities: ['1:80'], serviceSelectors: [{matchLabels: {app: web}}]}
";

/// Whether the route has the community of `mail`, and that of `web`, if these Services have an endpoint.
fn communities(with_endpoint: &[&str]) -> [bool; 2] {
    let on_b = |name| {
        if with_endpoint.contains(&name) {
            &["b"][..]
        } else {
            &[]
        }
    };
    let routes = world(false, ["mail", "web"].map(on_b), "").routes_after(0);
    ["(1,25)", "(1,80)"].map(|community| routes.contains(community))
}

/// Node `a`, with the nodes of each Service's endpoints. Node `b` has this label.
fn world(local: bool, nodes: [&[&str]; 2], label: &str) -> World {
    let mut world = World::new(CONFIG, None);
    let eligibility = &mut world.plan.cluster.eligibility;
    let node = eligibility.nodes()["a"].clone();
    eligibility.apply_node(NodeView {
        name: "b".to_owned(),
        labels: [(label.to_owned(), String::new())].into(),
        ..node
    });
    let services = ["mail", "web"].map(|name| {
        let view = ServiceView {
            key: ObjectKey::new("demo", name),
            uid: name.to_owned(),
            labels: [("app".to_owned(), name.to_owned())].into(),
            ips: vec![[10, 90, 0, 1].into()],
            local,
            affinity: false,
            spread: false,
            follows_pods: None,
            shares_with_other_pods: local,
            transport: Default::default(),
        };
        (view, ServiceDetails::default())
    });
    let slices = ["mail", "web"]
        .iter()
        .zip(nodes)
        .map(|(name, nodes)| SliceView {
            service: ObjectKey::new("demo", *name),
            key: ObjectKey::new("demo", *name),
            ipv6: false,
            serving: Vec::from_iter(nodes.iter().map(|node| Endpoint::new(Some(node), false))),
            pods: Default::default(),
        });
    world.plan.apply(Update::Service(Reset(services.into())));
    world.plan.apply(Update::Slice(Reset(slices.collect())));
    world.routes_after(0);
    world
}

#[test]
fn a_shared_address_has_the_advertisements_of_the_services_that_can_be_served() {
    assert_eq!(communities(&["mail", "web"]), [true, true]);
    assert_eq!(communities(&["mail"]), [true, false]);
    assert_eq!(communities(&["web"]), [false, true]);
}

#[test]
fn a_node_with_fewer_services_of_an_address_exports_it_as_a_last_resort() {
    let is_first = |nodes, label| {
        let world = world(true, nodes, label);
        match &world.plan.decisions[&[10, 90, 0, 1].into()].offer {
            Offer::Route => true,
            Offer::LastResort(_) => false,
            other => panic!("{other:?}"),
        }
    };
    assert!(is_first([&["a"], &["a", "b"]], ""));
    assert!(!is_first([&["b"], &["a", "b"]], ""));
    let excluded = "node.kubernetes.io/exclude-from-external-load-balancers";
    assert!(
        is_first([&["b"], &["a", "b"]], excluded),
        "the best node cannot export"
    );
    assert!(is_first([&[], &["a"]], ""), "a partner without pods");
    let apart = [[&["a"][..], &["b"]], [&["b"], &["a"]]];
    assert_eq!(apart.map(|nodes| is_first(nodes, "")), [true, false]);
}
