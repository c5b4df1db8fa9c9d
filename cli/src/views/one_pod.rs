//! What `explain` and `drain` say about where a Service's pods run.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_api::views::{Candidate, IpView};
use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::names::ALLOW_SHARED_IP_OTHER_PODS;
use ferrolb_core::stay::Stay;
use ferrolb_core::switch;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::ResourceExt;
use serde_json::json;

use crate::book;
use crate::model::Snapshot;
use crate::model::objects::{endpoint_node, has_failed, is_node_ready, only_node, ready_nodes};
use crate::model::service::Service;
use crate::report::cell::{Cell, names};
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem};

/// Why the owner is the right node for an address, or why it keeps the address. The JSON value is one word.
pub(super) fn placement(view: &IpView, service: &Service) -> Option<Cell> {
    let is_owner = |candidate: &&Candidate| view.owner.as_ref() == Some(&candidate.node);
    let owner = view.candidates.iter().find(is_owner)?;
    let with_pods = || {
        view.candidates
            .iter()
            .filter(|candidate| candidate.services > Some(0))
    };
    let equals = with_pods().filter(|candidate| candidate.preference >= owner.preference);
    let equals = names(equals.map(|candidate| &candidate.node));
    let (word, text) = match owner.services {
        None if !service.is_local() => (
            "any_node",
            "any eligible node; this address does not follow its pods",
        ),
        None | Some(1..) => ("with_pod", "the owner has a pod of this address"),
        Some(0) if with_pods().next().is_none() => {
            ("no_eligible_pod", "no node with a ready pod can announce")
        }
        Some(0) if equals.is_empty() => (
            "preferred",
            "the owner is preferred to the nodes with a ready pod",
        ),
        Some(0) => ("kept", &*kept(stay(view), &equals)),
    };
    Some(Cell::new(text, json!(word)))
}

/// The owner's own reason.
fn stay(view: &IpView) -> Option<Stay> {
    view.ownership.as_ref()?.stays
}

/// That reason as the word that the book's table has.
pub(super) fn stays(view: &IpView) -> Option<Cell> {
    let stay = stay(view)?;
    // An address that does not follow its pods needs no reason to stay.
    let word = json!(stay);
    let text = word
        .as_str()
        .filter(|_| stay != Stay::AnyNode)
        .unwrap_or_default();
    Some(Cell::new(text, json!(stay)))
}

fn kept(stay: Option<Stay>, nodes: &str) -> String {
    match stay.and_then(Stay::obstacle) {
        Some(why) => {
            format!("the pods are on {nodes}, but the owner keeps the address because {why}")
        }
        None => format!("the owner has no pod; the pods are on {nodes}"),
    }
}

/// A note, because the Service's status decides the exit code.
pub(super) fn failed_node(
    snapshot: &Snapshot,
    service: &Service,
    slices: &[EndpointSlice],
) -> Option<Finding> {
    let endpoints = slices.iter().flat_map(|slice| &slice.endpoints);
    let node = only_node(&endpoints.map(endpoint_node).collect())?;
    let members = snapshot
        .speakers
        .values()
        .flat_map(|speaker| &speaker.members);
    let is_silent = members.filter(|member| member.node == node).any(has_failed);
    // Another node announces the address if only the speaker has failed.
    let lacks_owner = service.ips().all(|ip| {
        snapshot
            .view_of(ip)
            .is_none_or(|view| view.ownership.is_none())
    });
    let message = format!(
        "All pods of this Service are on {node}, which has failed or is paused. Clients wait for that node. By default, Kubernetes replaces the pods after about six minutes, and not at all in a StatefulSet."
    );
    let step = format!(
        "Bring {node} back. Only if the node is certainly off: kubectl taint node {node} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
    );
    let finding = Note.finding("OnlyNodeFailed", &service.key(), message);
    ((is_silent && lacks_owner) || !is_node_ready(snapshot.nodes.as_deref(), node))
        .then(|| finding.next(step).see(book::ONE_POD))
}

/// The Services whose ready pods are all on the `node` that is to be drained.
pub(super) fn drained(snapshot: &Snapshot, slices: &[EndpointSlice], node: &str) -> Vec<Finding> {
    let mut nodes_of: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for slice in slices {
        if let Some(name) = slice.labels().get("kubernetes.io/service-name") {
            let key = format!("{}/{name}", slice.namespace().unwrap_or_default());
            nodes_of
                .entry(key)
                .or_default()
                .extend(ready_nodes([slice]));
        }
    }
    let message = format!(
        "All ready pods are on {node}. The Service is down until a pod is ready on another node, or until {node} is back."
    );
    let keys = snapshot.services.iter().flatten().map(Service::key);
    keys.filter(|key| nodes_of.get(key).and_then(only_node) == Some(node))
        .map(|key| Note.finding("OnlyPods", &key, &message).see(book::ONE_POD))
        .collect()
}

/// A `Local` Service whose shared address is announced only by nodes that lack its pods, and cannot pass its ports on. With
/// BGP, its condition is true.
pub(super) fn left_out(
    snapshot: &Snapshot,
    service: &Service,
    slices: &[EndpointSlice],
) -> Option<Finding> {
    let opt_in = service.metadata.annotations.get(ALLOW_SHARED_IP_OTHER_PODS);
    switch::read(ALLOW_SHARED_IP_OTHER_PODS, opt_in.map(String::as_str))
        .ok()?
        .filter(|is_on| *is_on && service.is_local())?;
    let mut announcers = snapshot.announcers(service);
    announcers.extend(
        service
            .ips()
            .filter_map(|ip| snapshot.view_of(ip)?.owner.as_deref()),
    );
    let with_pods = BTreeSet::from_iter(ready_nodes(slices));
    let passes = |node: &&str| {
        snapshot
            .speakers
            .get(*node)
            .and_then(|speaker| speaker.forwarding.as_ref())
            .is_some_and(|view| view.active)
    };
    let is_left_out = !announcers.iter().all(passes)
        && !with_pods.is_empty()
        && announcers.is_disjoint(&with_pods);
    let message = format!(
        "This Service is unreachable. Its pods are on {}, but {} announces its address for the Services that share it.",
        names(with_pods),
        names(announcers)
    );
    let finding = Problem.finding("NoCommonNode", &service.key(), message);
    is_left_out.then(|| {
        finding
            .next(format!("{}.", Ineligible::NoCommonNode.next_step()))
            .see(book::SHARING)
    })
}
