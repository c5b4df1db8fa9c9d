//! Whether FerroLB's pods run, where, and with which settings.

use std::collections::{BTreeMap, BTreeSet};

use ferrolb_api::settings::Settings;
use ferrolb_api::views::SpeakerState;
use ferrolb_core::forwarding::Feature;
use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use super::outcome::Outcome;
use crate::book;
use crate::model::Snapshot;
use crate::model::install::{Component, Install, is_ready, node_of, version_of};
use crate::model::objects::name;
use crate::report::cell::names;
use crate::report::finding::Level::{Note, Problem, Warning};
use crate::report::finding::{Finding, Level};

pub(crate) fn component(install: &Install, component: Component) -> Option<Outcome> {
    install.workloads.as_ref()?;
    let label = component.label();
    let namespace = &install.namespace;
    let Some(workload) = install.workload(component) else {
        return Some(not_installed(component, namespace));
    };
    let (ready, desired) = install.readiness(component)?;
    let unready = install.pods(component).filter(|pod| !is_ready(pod));
    let mut findings: Vec<_> = unready.map(|pod| not_ready(pod, namespace)).collect();
    if ready == 0 || (ready < desired && findings.is_empty()) {
        findings.push(pods_missing(
            component,
            workload.name(),
            namespace,
            ready,
            desired,
        ));
    }
    let mut summary = format!("{ready}/{desired} ready");
    let versions: BTreeSet<_> = install.pods(component).map(version_of).collect();
    if !versions.is_empty() {
        summary += &format!(", version {}", names(&versions));
    }
    if versions.len() > 1 {
        let message = "The pods run different versions: a rollout is under way, or has stopped.";
        findings.push(
            Warning
                .finding("VersionsDiffer", label, message)
                .see(book::PODS),
        );
    }
    if component == Component::Controller && install.lease.is_some() && ready > 0 {
        match install.leader().filter(|pod| is_ready(pod)) {
            Some(pod) => summary += &format!(", active on {}", node_of(pod)),
            None => {
                let message =
                    "No ready controller holds the Lease, so new Services get no address.";
                findings.push(
                    Problem
                        .finding("NoActiveController", label, message)
                        .see(book::PODS),
                );
            }
        }
    }
    findings.extend(differences(install, component));
    Some(Outcome::new(summary, findings))
}

fn pods_missing(
    component: Component,
    workload: &str,
    namespace: &str,
    ready: u64,
    desired: u64,
) -> Finding {
    let kind = if component == Component::Controller {
        "deployment"
    } else {
        "daemonset"
    };
    let level = if ready == 0 { Problem } else { Warning };
    let message = format!("{ready} of {desired} pods are ready.");
    level
        .finding("PodsMissing", component.label(), message)
        .next(format!("kubectl -n {namespace} describe {kind} {workload}"))
        .see(book::PODS)
}

/// Only a controller on another node can mark the pods of a failed node.
pub(crate) fn placement(snapshot: &Snapshot) -> Option<Finding> {
    let install = &snapshot.install;
    let nodes = snapshot.nodes.as_ref()?;
    let ready = install
        .pods(Component::Controller)
        .filter(|pod| is_ready(pod));
    let hosts: BTreeSet<_> = ready.map(node_of).collect();
    let host = hosts.first().filter(|_| hosts.len() == 1)?;
    nodes
        .iter()
        .find(|node| node.ready && node.view.name != *host)?;
    let survivors = snapshot.speakers.values();
    let mut survivors = survivors.filter(|speaker| speaker.settled && *speaker.node != **host);
    let effect = if survivors.all(detours_pods) {
        "new Services wait for an address, and only a detour keeps requests from its pods"
    } else {
        "its pods go on getting requests until Kubernetes notices"
    };
    let message = format!("All ready controllers run on {host}. If that node fails, {effect}.");
    let (ready, replicas) = install.readiness(Component::Controller)?;
    let (level, step) = match replicas {
        // One replica is the user's choice.
        1 => (Note, "Run two replicas."),
        _ if ready < replicas => (
            Warning,
            "Kubernetes replaces the replica that is not ready; check its node and its Events.",
        ),
        _ => (
            Warning,
            "Check the Deployment's nodeSelector, affinity and tolerations.",
        ),
    };
    let finding = level.finding("ControllersOnOneNode", "controller", message);
    Some(finding.next(step).see(book::FAILOVER))
}

/// Cilium handles the pods' packets in eBPF, even beside kube-proxy.
fn detours_pods(speaker: &SpeakerState) -> bool {
    let has_cilium = speaker.links.iter().any(|link| link.name == "cilium_host");
    !has_cilium
        && speaker
            .forwarding
            .as_ref()
            .is_some_and(|view| view.features.contains(&Feature::Detour))
}

/// A flag that must have the same value in all pods.
struct CommonFlag {
    name: &'static str,
    /// The severity of a difference.
    level: Level,
    /// Reads the flag's value; null if the program does not have the flag.
    value: fn(&Settings) -> Value,
}

/// A difference in class leaves Services unannounced.
const COMMON_FLAGS: [CommonFlag; 5] = [
    CommonFlag {
        name: "--drain-taints",
        level: Warning,
        value: |settings| json!(settings.drain_taints),
    },
    CommonFlag {
        name: "--gossip-port",
        level: Warning,
        value: |settings| json!(settings.gossip_port),
    },
    CommonFlag {
        name: "--ignore-exclude-label",
        level: Warning,
        value: |settings| json!(settings.ignore_exclude_label),
    },
    CommonFlag {
        name: "--default-class",
        level: Problem,
        value: |settings| json!(settings.default_class),
    },
    CommonFlag {
        name: "--load-balancer-class",
        level: Problem,
        value: |settings| json!(settings.load_balancer_class),
    },
];

impl CommonFlag {
    /// Says which place has which value, unless all places agree.
    fn difference(&self, places: &[(&str, &Settings)]) -> Option<String> {
        let mut places_by_value: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (place, settings) in places {
            let value = (self.value)(settings);
            if !value.is_null() {
                places_by_value
                    .entry(value.to_string())
                    .or_default()
                    .push(place);
            }
        }
        let values: Vec<_> = places_by_value
            .iter()
            .map(|(value, places)| format!("{value} on {}", names(places)))
            .collect();
        (values.len() > 1).then(|| format!("{} is {}.", self.name, values.join(", but ")))
    }
}

/// Compares the pods of a component with each other and with the controller.
fn differences(install: &Install, component: Component) -> Vec<Finding> {
    let leader = install.leader_settings();
    let pods = install
        .reported
        .iter()
        .filter(|(of, ..)| *of == component)
        .map(|(_, node, settings)| (node.as_str(), settings));
    let places: Vec<_> = leader
        .iter()
        .map(|settings| ("the controller", settings))
        .chain(pods)
        .collect();
    let findings = COMMON_FLAGS.iter().filter_map(|flag| {
        let message = flag.difference(&places)?;
        let finding = flag
            .level
            .finding("SettingsDiffer", component.label(), message);
        Some(finding.next("Give all pods the same value, or wait for the rollout to end."))
    });
    findings.collect()
}

fn not_ready(pod: &Pod, namespace: &str) -> Finding {
    let waiting = pod
        .status
        .iter()
        .flat_map(|status| status.container_statuses.iter().flatten())
        .filter_map(|container| container.state.as_ref()?.waiting.as_ref()?.reason.as_ref())
        .find(|reason| !reason.is_empty());
    let message = match (node_of(pod), waiting) {
        ("", _) => "The pod is not scheduled.".to_owned(),
        (node, Some(reason)) => format!("The pod on {node} does not run: {reason}."),
        (node, None) => format!("The pod on {node} is not ready."),
    };
    Warning
        .finding("PodNotReady", name(pod), message)
        .next(format!("kubectl -n {namespace} describe pod {}", name(pod)))
        .see(book::PODS)
}

fn not_installed(component: Component, namespace: &str) -> Outcome {
    let label = component.label();
    let message = format!("Namespace {namespace} has no workload ferrolb-{label}.");
    let place = if component == Component::Bgp {
        book::BGP
    } else {
        book::INSTALL
    };
    Outcome::new(
        "not installed",
        [Problem.finding("NotInstalled", label, message).see(place)],
    )
}
