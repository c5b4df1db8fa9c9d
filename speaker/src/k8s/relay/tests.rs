//! What the engine is told.

use std::sync::Arc;

use ferrolb_core::change::Change::{self, Apply, Delete, Reset};
use ferrolb_core::key::ObjectKey;

use super::Relay;
use crate::k8s::Update;
use ferrolb_eligibility::{Endpoint, NodeView, ServiceView, SliceView};

pub(in crate::k8s) fn key(name: &str) -> ObjectKey {
    ObjectKey::new("default", name)
}

pub(in crate::k8s) fn slice(name: &str, service: &str, nodes: &[&str]) -> SliceView {
    let endpoint = |node: &&str| Endpoint::new(Some(node), false);
    SliceView {
        key: key(name),
        service: key(service),
        ipv6: false,
        serving: nodes.iter().map(endpoint).collect(),
        pods: Default::default(),
    }
}

fn service(name: &str) -> ServiceView {
    ServiceView {
        key: key(name),
        uid: "7".to_owned(),
        labels: [].into(),
        ips: Vec::new(),
        local: false,
        affinity: false,
        spread: false,
        follows_pods: None,
        shares_with_other_pods: false,
        transport: Default::default(),
    }
}

/// What is told, in short.
fn told(relay: &mut Relay, update: Update) -> Vec<String> {
    let updates = relay.pass(update).into_iter();
    let short = |update| match update {
        Update::Service(change) => brief("service", change, |view| &view.key.name),
        Update::Slice(change) => brief("slice", change, |view| &view.key.name),
        Update::Node(change) => brief("node", change, |view| &view.name),
        _ => "other".to_owned(),
    };
    updates.map(short).collect()
}

fn brief<V>(kind: &str, change: Change<V>, name: fn(&V) -> &str) -> String {
    match change {
        Apply(view) => format!("{kind} {}", name(&view)),
        Delete(key) => format!("no {kind} {}", key.name),
        Reset(all) => {
            let names: Vec<&str> = all.iter().map(name).collect();
            format!("{kind}s [{}]", names.join(" "))
        }
    }
}

/// After the first lists: Service `web` is ours, `api` is not.
fn listed() -> Relay {
    let mut relay = Relay::default();
    relay.pass(Update::Service(Reset(vec![service("web")])));
    let slices = vec![slice("web-1", "web", &["a"]), slice("api-1", "api", &["a"])];
    let first = told(&mut relay, Update::Slice(Reset(slices)));
    assert_eq!(first, ["slices [web-1]"]);
    relay
}

#[test]
fn slices_listed_before_the_services_wait_for_them() {
    let mut relay = Relay::default();
    let slices = vec![slice("web-1", "web", &["a"]), slice("api-1", "api", &["a"])];
    assert!(told(&mut relay, Update::Slice(Reset(slices))).is_empty());
    let update = Update::Service(Reset(vec![service("web")]));
    assert_eq!(
        told(&mut relay, update),
        ["slices [web-1]", "services [web]"]
    );
}

#[test]
fn only_slices_of_our_services_are_told() {
    let mut relay = listed();
    let changed = |name, of| Update::Slice(Apply(slice(name, of, &["b"])));
    assert!(told(&mut relay, changed("api-1", "api")).is_empty());
    assert_eq!(told(&mut relay, changed("web-1", "web")), ["slice web-1"]);
    assert!(told(&mut relay, Update::Slice(Delete(key("api-1")))).is_empty());
    let gone = Update::Slice(Delete(key("web-1")));
    assert_eq!(told(&mut relay, gone), ["no slice web-1"]);
}

#[test]
fn a_service_that_becomes_ours_brings_its_slices() {
    let mut relay = listed();
    let update = || Update::Service(Apply(service("api")));
    assert_eq!(told(&mut relay, update()), ["slice api-1", "service api"]);
    // A Service that is no longer ours can come back.
    let gone = Update::Service(Delete(key("api")));
    assert_eq!(told(&mut relay, gone), ["no service api"]);
    let changed = Update::Slice(Apply(slice("api-1", "api", &["c"])));
    assert_eq!(told(&mut relay, changed), ["no slice api-1"]);
    assert_eq!(told(&mut relay, update()), ["slice api-1", "service api"]);
}

#[test]
fn of_another_list_only_the_difference_is_told() {
    let mut relay = listed();
    let all = || vec![service("web"), service("dns")];
    let update = Update::Service(Reset(all()));
    assert_eq!(told(&mut relay, update), ["service dns"]);
    let mut changed = all();
    changed[1].local = true;
    changed.remove(0);
    let update = Update::Service(Reset(changed));
    assert_eq!(told(&mut relay, update), ["no service web", "service dns"]);
}

#[test]
fn a_node_that_looks_the_same_is_not_told_again() {
    let mut relay = Relay::default();
    let node = |unavailable: bool| NodeView {
        name: "a".to_owned(),
        labels: [].into(),
        taints: [].into(),
        trouble: unavailable.then_some(ferrolb_eligibility::Trouble::NetworkUnavailable),
        shutting_down: false,
        identity: 0,
        addresses: Vec::new(),
    };
    let update = |unavailable| Update::Node(Apply(node(unavailable)));
    let first = Update::Node(Reset(vec![node(false)]));
    assert_eq!(told(&mut relay, first), ["nodes [a]"]);
    assert!(told(&mut relay, update(false)).is_empty());
    assert_eq!(told(&mut relay, update(true)), ["node a"]);
    let gone = Update::Node(Delete(ObjectKey::new("", "a")));
    assert_eq!(told(&mut relay, gone), ["no node a"]);
}

#[test]
fn the_name_of_a_service_is_in_memory_once_however_often_it_changes_or_is_listed() {
    let mut relay = listed();
    let changed = || ServiceView {
        local: true,
        ..service("web")
    };
    let told = relay.pass(Update::Service(Apply(changed())));
    relay.pass(Update::Service(Apply(changed())));
    relay.pass(Update::Service(Reset(vec![changed()])));
    let [Update::Service(Apply(told))] = &told[..] else {
        panic!("{told:?}");
    };
    let mut known = relay.services.hashes.keys();
    assert!(known.any(|known| Arc::ptr_eq(&known.name, &told.key.name)));
}
