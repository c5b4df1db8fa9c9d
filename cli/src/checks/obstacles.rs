//! What may drop the connections to an address although the address is announced.

use ferrolb_core::selector::{Expression, LabelSelector, Operator};
use serde_json::Value;

use crate::book;
use crate::model::objects::{items, name, text};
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
        let selector = selector(&policy["spec"]["podSelector"]);
        items(policy, "/spec/policyTypes").contains(&"Ingress".into())
            && policies.pods.iter().any(|labels| selector.matches(labels))
    });
    let mut rules = selecting
        .clone()
        .flat_map(|policy| items(policy, "/spec/ingress"));
    let admits_all =
        rules.any(|rule| items(rule, "/from").is_empty() && items(rule, "/ports").is_empty());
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

/// Reads a selector that the API server has validated.
fn selector(object: &Value) -> LabelSelector {
    let expressions = items(object, "/matchExpressions")
        .iter()
        .map(|expression| Expression {
            key: text(expression, "/key").to_owned(),
            operator: match text(expression, "/operator") {
                "In" => Operator::In,
                "NotIn" => Operator::NotIn,
                "Exists" => Operator::Exists,
                _ => Operator::DoesNotExist,
            },
            values: serde_json::from_value(expression["values"].clone()).unwrap_or_default(),
        });
    LabelSelector {
        match_labels: serde_json::from_value(object["matchLabels"].clone()).unwrap_or_default(),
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
