//! When the plan may decide, and which changes make it decide again.

use std::time::Duration;

use ferrolb_core::change::Change::{Apply, Reset};
use ferrolb_eligibility::NodeFilter;

use super::{ROUTE, SMALLEST, World};
use crate::plan::{Exit, NodeDetails, Plan, ServiceDetails, Update};

fn empty_lists() -> [Update; 6] {
    [
        Update::Service(Reset(Vec::new())),
        Update::Slice(Reset(Vec::new())),
        Update::Node(Reset(Vec::new())),
        Update::Config(Reset(Vec::new())),
        Update::Passwords(Reset(Vec::new())),
        Update::Report(Reset(Vec::new())),
    ]
}

fn starting() -> Plan {
    Plan::new("a".to_owned(), NodeFilter::default(), Duration::ZERO)
}

/// A decision without one of the lists would withdraw the routes of the previous pod.
#[test]
fn the_first_decision_waits_for_each_list() {
    for last in 0..empty_lists().len() {
        let (mut plan, mut lists) = (starting(), Vec::from(empty_lists()));
        let late = lists.remove(last);
        lists.into_iter().for_each(|list| plan.apply(list));
        plan.apply(Update::Exports(Reset(Vec::new())));
        assert!(!plan.cluster.is_listed(), "without {late:?}");
        plan.apply(late);
        assert!(plan.cluster.is_listed());
    }
}

#[test]
fn a_deleted_pod_without_a_node_drains_only_if_the_list_shows_that() {
    let mut plan = starting();
    assert_eq!(plan.stop(true), Exit::Restart);
    empty_lists().into_iter().for_each(|list| plan.apply(list));
    assert_eq!(plan.stop(true), Exit::Drain);
}

#[test]
fn bird_is_configured_again_only_if_a_decision_has_changed() {
    let mut world = World::new(SMALLEST, None);
    world.service(&["10.90.0.1"], ServiceDetails::default());
    world.file();
    for (ip, has_changed) in [("10.90.0.1", false), ("10.90.0.2", true)] {
        world.service(&[ip], ServiceDetails::default());
        assert_eq!(world.plan.update(world.now), has_changed, "{ip}");
    }
}

#[test]
fn a_route_ends_when_a_new_subnet_makes_the_address_its_broadcast_address() {
    let mut world = World::new(SMALLEST, None);
    world.service(&["10.90.0.127"], ServiceDetails::default());
    assert_ne!(world.routes_after(0), "");
    world
        .plan
        .set_subnets(["10.90.0.0/25".parse().unwrap()].into());
    assert_eq!(world.routes_after(0), "");
}

#[test]
fn a_route_ends_when_another_node_gets_the_address() {
    let mut world = World::new(SMALLEST, None);
    assert_eq!(world.routes_after(0), ROUTE);
    let node = world.plan.cluster.eligibility.nodes()["b"].clone();
    let details = NodeDetails {
        addresses: vec![[10, 90, 0, 1].into()],
        ..NodeDetails::default()
    };
    world.plan.apply(Update::Node(Apply((node, details))));
    assert_eq!(world.routes_after(0), "");
}
