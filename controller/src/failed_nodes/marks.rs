//! Chooses the pods of a failed node that are marked not ready, and the endpoints that must follow.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use ferrolb_core::key::NodeName;
use ferrolb_core::names::MARK_PODS;
use ferrolb_core::switch;

/// The Services whose pods are marked, unless a Service's annotation says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Scope {
    /// The Services of type LoadBalancer that FerroLB serves; where pods get no detours, all Services.
    Served,
    /// All Services.
    All,
    /// No pod is ever marked.
    None,
}

/// What a Service's annotation asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Choice {
    /// The scope decides.
    Unset,
    In,
    /// The Service's pods are not marked, even if another Service selects them too.
    Out,
}

impl Choice {
    /// Reads the value of the annotation.
    ///
    /// # Errors
    /// The annotation, its value and the fix, if the value is neither true nor false.
    pub fn read(value: Option<&str>) -> Result<Self, String> {
        Ok(match switch::read(MARK_PODS, value)? {
            None => Self::Unset,
            Some(true) => Self::In,
            Some(false) => Self::Out,
        })
    }
}

/// A Service in the namespace of the pods.
#[derive(Debug, Clone)]
pub struct Service {
    pub name: String,
    pub is_served: bool,
    /// `publishNotReadyAddresses`: its endpoints stay ready whatever their pods say.
    pub publishes_not_ready: bool,
    pub choice: Choice,
}

#[derive(Debug, Clone)]
pub struct Slice {
    pub name: String,
    pub version: String,
    /// The name of its Service.
    pub service: String,
    /// Whether Kubernetes derives the slice from pods. Nothing would undo a change of another slice.
    pub follows_pods: bool,
    pub ready: Vec<Endpoint>,
}

/// The order in which pods are marked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// The pod is behind a Service that FerroLB serves.
    Served,
    /// The pod is only behind other Services.
    Other,
    /// Nobody has asked for a quick mark, so the mark waits for the grace time. A false mark would cost ten seconds of
    /// readiness.
    AfterGrace,
    /// The pod is among the last ready endpoints of a Service, and is not marked until that changes.
    Spared,
}

/// Whether the pods on the live nodes get detours around the silent node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DetourCoverage {
    Everywhere,
    /// Some pods need the marks, whichever Service they call.
    Lacking,
}

/// A ready endpoint of a Service.
#[derive(Debug, Clone)]
pub struct Endpoint {
    /// The endpoint's position in the slice.
    pub index: usize,
    /// The uid of its pod.
    pub pod: Option<String>,
    pub node: Option<NodeName>,
}

/// A pod on the failed node that is ready or marked.
#[derive(Debug)]
pub(crate) struct NodePod {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) version: String,
    pub(crate) is_marked: bool,
    pub(crate) is_daemon: bool,
}

/// The priority of each pod in scope, by uid. An endpoint on a `silent` node does not count as a
/// survivor, and a pod is spared if any of its Services has no survivor.
#[must_use]
pub fn markable<'a>(
    scope: Scope,
    detours: DetourCoverage,
    services: &[Service],
    slices: &'a [Slice],
    silent: &BTreeSet<NodeName>,
) -> BTreeMap<&'a str, Priority> {
    let services = by_name(services);
    let is_lost = |endpoint: &Endpoint| {
        endpoint
            .node
            .as_ref()
            .is_some_and(|node| silent.contains(node))
    };
    let surviving = slices
        .iter()
        .filter(|slice| !slice.ready.iter().all(is_lost));
    let surviving: BTreeSet<&str> = surviving.map(|slice| &*slice.service).collect();
    let mut wanted = BTreeMap::new();
    let mut opted_out = BTreeSet::new();
    let mut last = BTreeSet::new();
    for slice in slices {
        let Some(service) = services.get(&*slice.service) else {
            continue;
        };
        let lost = slice.ready.iter().filter(|endpoint| is_lost(endpoint));
        let pods = lost.filter_map(|endpoint| endpoint.pod.as_deref());
        let is_asked_for = service.is_served || service.choice == Choice::In;
        let is_in_scope = match scope {
            Scope::Served => is_asked_for || detours == DetourCoverage::Lacking,
            Scope::All => true,
            Scope::None => false,
        };
        if !surviving.contains(&*service.name) {
            last.extend(pods.clone());
        }
        if service.choice == Choice::Out {
            opted_out.extend(pods);
        } else if is_in_scope {
            let priority = match (scope, service.choice) {
                (Scope::Served, Choice::Unset) => Priority::AfterGrace,
                _ if service.is_served => Priority::Served,
                _ => Priority::Other,
            };
            for pod in pods {
                let known = wanted.entry(pod).or_insert(priority);
                *known = priority.min(*known);
            }
        }
    }
    wanted.retain(|pod, _| !opted_out.contains(pod));
    for pod in last {
        wanted
            .entry(pod)
            .and_modify(|known| *known = Priority::Spared);
    }
    wanted
}

/// The uids of the spared pods in the result of [`markable`].
#[must_use]
pub fn spared(wanted: &BTreeMap<&str, Priority>) -> Vec<String> {
    let spared = wanted.keys().filter(|uid| wanted[*uid] == Priority::Spared);
    spared.map(|&uid| uid.to_owned()).collect()
}

/// Sorts the `wanted` pods for a pass down to `priority`. Returns the pods to mark, the uids of the marked
/// pods, and the priority of the next pass. A pod whose uid is `done` is not marked again.
pub(crate) fn sort<'a>(
    pods: &'a [NodePod],
    wanted: &BTreeMap<&str, Priority>,
    priority: Priority,
    done: &BTreeSet<String>,
) -> (Vec<&'a NodePod>, BTreeSet<&'a str>, Option<Priority>) {
    let mut due = Vec::new();
    let mut marked = BTreeSet::new();
    let mut left = Vec::new();
    for pod in pods {
        match wanted.get(&*pod.uid) {
            Some(&lower) if lower > priority => left.push(lower),
            Some(_) if pod.is_marked => marked.extend([&*pod.uid]),
            Some(_) if !done.contains(&pod.uid) => due.push(pod),
            Some(_) | None => {}
        }
    }
    (due, marked, left.into_iter().min())
}

/// The slices in which Kubernetes has yet to set `marked` pods not ready, with the positions of those
/// endpoints. The slices of served Services come first.
#[must_use]
pub fn lagging<'a>(
    services: &[Service],
    slices: &'a [Slice],
    marked: &BTreeSet<&str>,
) -> Vec<(&'a Slice, Vec<usize>)> {
    let services = by_name(services);
    let is_marked = |endpoint: &&Endpoint| {
        endpoint
            .pod
            .as_deref()
            .is_some_and(|pod| marked.contains(pod))
    };
    let mut served = Vec::new();
    let mut others = Vec::new();
    for slice in slices.iter().filter(|slice| slice.follows_pods) {
        let indices: Vec<usize> = slice
            .ready
            .iter()
            .filter(is_marked)
            .map(|endpoint| endpoint.index)
            .collect();
        match services.get(&*slice.service) {
            Some(service) if service.publishes_not_ready || indices.is_empty() => {}
            Some(service) if service.is_served => served.push((slice, indices)),
            Some(_) => others.push((slice, indices)),
            None => {}
        }
    }
    [served, others].concat()
}

fn by_name(services: &[Service]) -> BTreeMap<&str, &Service> {
    services
        .iter()
        .map(|service| (&*service.name, service))
        .collect()
}

#[cfg(test)]
mod tests;
