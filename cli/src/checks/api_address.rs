//! Whether clients can use the API server's address, and whether the cluster starts without it.

use ferrolb_core::names::UNCERTIFIED_NODES;
use kube::ResourceExt;

use super::outcome::Outcome;
use super::services;
use crate::book;
use crate::model::objects::{endpoint_node, is_endpoint_ready};
use crate::model::{ApiAddress, Snapshot};
use crate::report::cell::names;
use crate::report::finding::Level::{Problem, Warning};

pub(crate) fn check(snapshot: &Snapshot, api: &ApiAddress) -> Option<Outcome> {
    let service = &api.service;
    let slices = api.slices.as_ref()?;
    let key = service.key();
    let address = service.requested_ips()?;
    let endpoints = slices.iter().flat_map(|slice| &slice.endpoints);
    let (ready, unready): (Vec<_>, Vec<_>) =
        endpoints.partition(|endpoint| is_endpoint_ready(endpoint));
    let mut findings = Vec::new();
    for dependent in api.dependents.as_ref()? {
        let message = format!(
            "It reaches the API server at {address}. FerroLB needs the API server to announce that address, so the cluster would not start after a power cut."
        );
        let finding = Problem.finding("StartDependsOnAddress", dependent, message);
        findings.push(finding.next("Name the API servers there by another address, or leave this address to kube-vip or keepalived."));
    }
    let uncertified = slices
        .iter()
        .filter_map(|slice| slice.annotations().get(UNCERTIFIED_NODES));
    for nodes in uncertified.filter(|nodes| !nodes.is_empty()) {
        let message = format!(
            "The API server's certificate is not valid for {address}, so clients refuse the connection."
        );
        let finding = Problem.finding("CertificateLacksAddress", &names(nodes.split(',')), message);
        findings.push(finding.next(format!(
            "Add {address} to tls-san (k3s, RKE2) or certSANs (Talos, kubeadm)."
        )));
    }
    if ready.is_empty() {
        let message = "No API server is an endpoint. The controller uses only API servers that run on a Node, and that it can reach.";
        let finding = Problem.finding("NoAPIServer", &key, message);
        findings.push(finding.next("Read the log of the active controller."));
    }
    findings.extend(unready.iter().map(|endpoint| {
        let message = "The node's API server is down or not ready, and gets no connections.";
        Warning.finding("APIServerNotReady", endpoint_node(endpoint), message)
    }));
    let mut findings = Vec::from_iter(
        findings
            .into_iter()
            .map(|finding| finding.see(book::API_ADDRESS)),
    );
    let verdict = services::by_conditions(service, snapshot.install.served().as_ref());
    findings.extend(Some(verdict).filter(|verdict| verdict.level >= Warning));
    let summary = format!(
        "{address}, {} of {} API servers ready",
        ready.len(),
        ready.len() + unready.len()
    );
    Some(Outcome::new(summary, findings))
}
