//! What may drop the connections to an address although the address is announced.

use ferrolb_core::selector::{Expression, LabelSelector, Labels, Operator};
use k8s_openapi::api::networking::v1::{NetworkPolicyIngressRule, NetworkPolicySpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1 as meta;

use crate::book;
use crate::model::objects::name;
use crate::model::service::Service;
use crate::model::{Policies, Snapshot};
use crate::report::cell::names;
use crate::report::finding::Finding;
use crate::report::finding::Level::Note;

/// Notes only, because the plugin knows neither the clients nor the routes to the pods.
pub(crate) fn find(
    snapshot: &Snapshot,
    service: &Service,
    policies: &Policies,
) -> impl Iterator<Item = Finding> + use<> {
    let findings = [
        network_policies(service, policies),
        bridge(snapshot, service),
    ];
    findings
        .into_iter()
        .flatten()
        .map(|finding| finding.see(book::CURL_FAILS))
}

fn network_policies(service: &Service, policies: &Policies) -> Option<Finding> {
    let selecting = policies.all.iter().filter(|policy| {
        policy
            .spec
            .as_ref()
            .is_some_and(|spec| restricts_ingress(spec, &policies.pods))
    });
    let admits_all = selecting
        .clone()
        .filter_map(|policy| policy.spec.as_ref()?.ingress.as_ref())
        .flatten()
        .any(admits_everything);
    let selecting =
        Some(names(selecting.map(name))).filter(|names| !names.is_empty() && !admits_all)?;
    let source = if service.is_local() {
        "the client's address"
    } else {
        "a node's address"
    };
    let message = format!(
        "NetworkPolicies restrict the ingress of the Service's pods: {selecting}. Connections fail unless a rule allows the pods' port from {source}."
    );
    let finding = Note.finding("NetworkPolicy", &service.key(), message);
    Some(finding.next(format!(
        "kubectl -n {} describe networkpolicies",
        service.metadata.namespace
    )))
}

fn restricts_ingress(policy: &NetworkPolicySpec, pods: &[Labels]) -> bool {
    let selector = selector(policy.pod_selector.clone().unwrap_or_default());
    let mut directions = policy.policy_types.iter().flatten();
    directions.any(|direction| direction == "Ingress")
        && pods.iter().any(|labels| selector.matches(labels))
}

fn admits_everything(rule: &NetworkPolicyIngressRule) -> bool {
    rule.from.as_ref().is_none_or(Vec::is_empty) && rule.ports.as_ref().is_none_or(Vec::is_empty)
}

/// Reads a selector that the API server has validated.
fn selector(selector: meta::LabelSelector) -> LabelSelector {
    let expressions = selector
        .match_expressions
        .into_iter()
        .flatten()
        .map(|expression| Expression {
            key: expression.key,
            operator: match expression.operator.as_str() {
                "In" => Operator::In,
                "NotIn" => Operator::NotIn,
                "Exists" => Operator::Exists,
                _ => Operator::DoesNotExist,
            },
            values: expression.values.into_iter().flatten().collect(),
        });
    LabelSelector {
        match_labels: selector.match_labels.unwrap_or_default(),
        match_expressions: expressions.collect(),
    }
}

/// With policy `Local`, no packet leaves through the bridge on which it arrived.
fn bridge(snapshot: &Snapshot, service: &Service) -> Option<Finding> {
    let mut views = service.ips().filter_map(|ip| snapshot.view_of(ip));
    let (owner, link) = views.find_map(|view| {
        let owner = view.owner.as_ref()?;
        let interfaces = &view.ownership.as_ref()?.interfaces;
        let mut links = snapshot.speakers.get(owner)?.links.iter();
        let link = links.find(|link| link.bridge && interfaces.contains_key(&link.name))?;
        (!service.is_local()).then_some((owner, &link.name))
    })?;
    let message = format!(
        "{owner} answers on the bridge {link}. If only connections to pods on other nodes fail, br_netfilter drops the packets that leave through that bridge."
    );
    let finding = Note.finding("BridgedUplink", &service.key(), message);
    Some(finding.next("Set externalTrafficPolicy: Local."))
}
