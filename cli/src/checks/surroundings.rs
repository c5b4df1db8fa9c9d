//! Whether the cluster suits FerroLB. These checks also work before the installation.

use std::collections::BTreeMap;

use ferrolb_core::class::Classes;
use ferrolb_core::providers::assigns;
use ferrolb_core::proxy::ProxyHealth;
use kube::ResourceExt;
use serde_json::json;

use super::outcome::Outcome;
use crate::book;
use crate::model::manifest::{name, namespace};
use crate::model::objects::{Node, yaml_files};
use crate::model::service::Metadata;
use crate::model::{Snapshot, Surroundings};
use crate::report::cell::names;
use crate::report::finding::Finding;
use crate::report::finding::Level::{Note, Problem, Warning};

/// The oldest minor version of Kubernetes that the chart accepts.
const OLDEST_MINOR: u32 = 31;
const CLEANUP: &str = "service.kubernetes.io/load-balancer-cleanup";
const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

pub(crate) fn kubernetes(around: &Surroundings) -> Option<Outcome> {
    let version = around.version.as_ref()?.git_version.as_str();
    let minor = version
        .strip_prefix("v1.")
        .and_then(|rest| rest.split('.').next()?.parse::<u32>().ok());
    let finding = minor.filter(|minor| *minor < OLDEST_MINOR).map(|_| {
        Problem
            .finding(
                "KubernetesTooOld",
                version,
                format!("FerroLB needs Kubernetes 1.{OLDEST_MINOR} or newer."),
            )
            .see(book::PREPARE)
    });
    Some(Outcome::new(version, finding))
}

pub(crate) fn providers(snapshot: &Snapshot, around: &Surroundings) -> Option<Outcome> {
    let active = around
        .providers
        .as_ref()?
        .iter()
        .filter(|(provider, workload)| assigns(provider, workload));
    let active: BTreeMap<_, _> = active
        .map(|(provider, workload)| (*provider, workload))
        .collect();
    if active.is_empty() {
        return Some(Outcome::new("no other load balancer found", []));
    }
    if let Some(Classes::Only(class)) = snapshot.install.classes() {
        return Some(Outcome::new(
            format!(
                "{}; FerroLB serves only class {class}",
                names(active.keys())
            ),
            [],
        ));
    }
    let findings = active.iter().map(|(provider, object)| {
        let key = format!("{}/{}", namespace(object), name(object));
        let message = format!("{provider} ({}) assigns addresses to the same Services as FerroLB.", key.trim_start_matches('/'));
        Problem.finding("OtherProvider", provider, message)
            .next("Migrate from the other load balancer, or start FerroLB with --load-balancer-class.")
            .see(book::MIGRATE)
    });
    Some(Outcome::new(names(active.keys()), findings))
}

pub(crate) fn kube_proxy(snapshot: &Snapshot, around: &Surroundings) -> Option<Outcome> {
    let seen = Vec::from_iter(
        snapshot
            .speakers
            .values()
            .filter_map(|speaker| speaker.proxy),
    );
    // The ConfigMap often outlives a kube-proxy that was replaced.
    if !seen.is_empty() && seen.iter().all(|health| *health == ProxyHealth::Absent) {
        return Some(Outcome::new(
            "not found on the nodes; another proxy must serve the addresses",
            [],
        ));
    }
    let speakers = snapshot.speakers.iter();
    let unhealthy = speakers.filter(|(_, speaker)| speaker.proxy == Some(ProxyHealth::Unhealthy));
    let unhealthy = names(unhealthy.map(|(node, _)| node));
    if !unhealthy.is_empty() {
        let summary = format!("does not work on {unhealthy}");
        let finding = Warning.finding(
            "ProxyUnhealthy",
            "kube-proxy",
            format!("kube-proxy {summary}."),
        );
        return Some(Outcome::new(summary, [finding.see(book::UNANNOUNCED)]));
    }
    let mut files = around.proxy.as_ref()?.iter().flat_map(yaml_files);
    let Some(config) = files.find(|file| file["kind"] == "KubeProxyConfiguration") else {
        // The speakers report IPVS without strict ARP themselves.
        let summary = if seen.is_empty() {
            "no configuration found; if kube-proxy runs in IPVS mode, set strictARP"
        } else {
            "kube-proxy or a replacement answers on the health port"
        };
        return Some(Outcome::new(summary, []));
    };
    let mode = config["mode"]
        .as_str()
        .filter(|mode| !mode.is_empty())
        .unwrap_or("iptables");
    let loose = (mode == "ipvs" && config["ipvs"]["strictARP"] != true).then(|| {
        Problem.finding("StrictARPDisabled", "kube-proxy", "In IPVS mode without strictARP, every node answers ARP for every external IP.")
            .next("Set ipvs.strictARP: true in ConfigMap kube-system/kube-proxy, and restart kube-proxy.")
            .see(book::UNREACHABLE)
    });
    Some(Outcome::new(format!("mode {mode}"), loose))
}

pub(crate) fn pod_security(snapshot: &Snapshot, around: &Surroundings) -> Option<Outcome> {
    let Some(object) = around.namespace.as_ref()? else {
        return Some(Outcome::new(
            "no namespace yet; with Helm, label it privileged",
            [],
        ));
    };
    let namespace = &snapshot.install.namespace;
    let (level, summary) = match object.labels().get(ENFORCE).map(String::as_str) {
        Some("privileged") => return Some(Outcome::new("privileged", [])),
        Some(other) => (Problem, other),
        None => (Note, "the cluster's default"),
    };
    let message = format!(
        "Speakers use the host network, which needs the level privileged. The level is {summary}."
    );
    let finding = level
        .finding("PodSecurity", &format!("namespace {namespace}"), message)
        .next(format!(
            "kubectl label --overwrite namespace {namespace} {ENFORCE}=privileged"
        ));
    Some(Outcome::new(summary, [finding.see(book::PREPARE)]))
}

pub(crate) fn platform(snapshot: &Snapshot) -> Option<Outcome> {
    let finding = snapshot.nodes.as_ref()?.iter().find_map(platform_of);
    let summary = finding
        .as_ref()
        .map_or("no cloud or container nodes found", |finding| {
            &finding.subject
        });
    Some(Outcome::new(summary.to_owned(), finding))
}

fn platform_of(node: &Node) -> Option<Finding> {
    let platform = match node.view.name.as_str() {
        "docker-desktop" => "docker-desktop",
        name if name.starts_with("k3d-") => "k3d",
        _ => node.provider_id.split_once("://")?.0,
    };
    let finding = match platform {
        "kind" | "k3d" | "docker" | "docker-desktop" => Note
            .finding("ContainerNodes", platform, "The nodes are containers. On macOS and Windows, the host cannot reach their network.")
            .next("Take the pool from the nodes' Docker network, and run curl in a container on that network."),
        "aws" | "azure" | "gce" | "digitalocean" => Warning
            .finding("CloudNetwork", platform, "This cloud ignores ARP, so layer 2 announcements have no effect.")
            .next("Use the cloud's load balancer."),
        "openstack" => Note
            .finding("CloudNetwork", platform, "Port security drops packets for addresses that OpenStack has not assigned. It also drops the packets that nodes pass to each other, so a move of an address resets its connections.")
            .next("Add the pool to allowed-address-pairs of every node's port."),
        _ => return None,
    };
    Some(finding.see(book::PLATFORMS))
}

/// A cloud controller manager, such as that of k3s's ServiceLB, adds its finalizer to every Service
/// without a class, and leaves the finalizer behind when it is turned off.
pub(crate) fn finalizers(snapshot: &Snapshot, around: &Surroundings) -> Option<Outcome> {
    let mut providers = around.providers.as_ref()?.iter();
    let has_provider = providers.any(|(provider, object)| assigns(provider, object));
    let is_ours = snapshot
        .install
        .classes()
        .is_none_or(|classes| classes.includes_unset());
    let services = snapshot.services.as_ref()?.iter();
    let services = services
        .filter(|service| is_ours && !has_provider && service.spec.load_balancer_class.is_none());
    let findings = Vec::from_iter(services.filter_map(|service| {
        let Metadata { namespace, name, finalizers, .. } = &service.metadata;
        finalizers.iter().find(|finalizer| *finalizer == CLEANUP)?;
        let message = format!("The Service has the finalizer {CLEANUP} of an earlier load balancer. No controller removes it, so deleting the Service or its namespace would hang.");
        let patch = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [CLEANUP]}});
        let finding = Warning.finding("OrphanedFinalizer", &service.key(), message);
        Some(finding.next(format!("kubectl -n {namespace} patch service {name} -p '{patch}'")).see(book::K3S))
    }));
    let summary = format!("{} left by other load balancers", findings.len());
    Some(Outcome::new(summary, findings))
}
