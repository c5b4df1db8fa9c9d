//! Whether the web sites survive the death of any one node. All findings are notes.

use super::outcome::Outcome;
use crate::book;
use crate::model::objects::{only_node, ready_nodes};
use crate::model::{SiteRole, SiteService, Snapshot, Surroundings};
use crate::report::cell::plural;
use crate::report::finding::Finding;
use crate::report::finding::Level::Note;

pub(crate) fn check(snapshot: &Snapshot, around: &Surroundings) -> Option<Outcome> {
    if snapshot.nodes.as_ref()?.len() < 2 {
        return Some(Outcome::new("the cluster has one node", []));
    }
    let services = around.site_services.as_ref()?;
    let findings = Vec::from_iter(
        services
            .iter()
            .filter_map(|service| on_one_node(service, services)),
    );
    let summary = format!(
        "{} of proxies and DNS, {} on a single node",
        plural(services.len(), "Service"),
        findings.len()
    );
    Some(Outcome::new(summary, findings))
}

/// The LAN's DNS servers stand in for each other.
fn on_one_node(service: &SiteService, all: &[SiteService]) -> Option<Finding> {
    let node = only_node(&ready_nodes(&service.slices))?;
    if service.role == SiteRole::LanDns {
        let servers = all.iter().filter(|other| other.role == SiteRole::LanDns);
        only_node(&ready_nodes(servers.flat_map(|server| &server.slices)))?;
    }
    let (what, effect, cure) = match service.role {
        SiteRole::Proxy => (
            "this proxy",
            "the proxy's sites are down",
            "Run two replicas with topologySpreadConstraints, or a DaemonSet. On k3s, set that in the HelmChartConfig kube-system/traefik.",
        ),
        SiteRole::LanDns => (
            "this DNS server",
            "its clients on the LAN resolve no name",
            "Run a second server on another node, and give the clients both addresses.",
        ),
        SiteRole::Dns => (
            "the cluster's DNS",
            "no pod resolves a name",
            "Run two replicas: kubectl -n kube-system scale deployment coredns --replicas=2. If both share a node, delete one pod.",
        ),
    };
    let message = format!(
        "All ready pods of {what} are on {node}. If that node dies, {effect} until Kubernetes replaces the pods, by default after about six minutes."
    );
    Some(
        Note.finding("SingleNode", &service.key, message)
            .next(cure)
            .see(if service.role == SiteRole::LanDns {
                book::ONE_POD
            } else {
                book::REPLICAS
            }),
    )
}
