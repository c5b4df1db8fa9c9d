//! Reads Services, Nodes and reports as far as the plan needs them. Pure.

use std::net::IpAddr;

use ferrolb_api::bgp_status::{BgpState, ReportBody};
use ferrolb_api::objects::{Node, Service};
use ferrolb_api::reason::Reason;
use ferrolb_api::tenure::Tenure;
use ferrolb_cluster::convert;
use ferrolb_core::bgp::Group;
use ferrolb_core::class::Installation;
use ferrolb_core::key::NodeName;
use ferrolb_core::names::ANNOUNCED;
use ferrolb_eligibility::{NodeView, ServiceView};
use kube::ResourceExt;
use kube::core::DynamicObject;

use crate::plan::{NodeDetails, OwnReport, ServiceDetails};

pub(super) fn service(
    object: &Service,
    installation: &Installation,
) -> Option<(ServiceView, ServiceDetails)> {
    let view = convert::service(object, installation)?;
    let port = object.spec.as_ref()?.health_check_node_port;
    // The health check counts only local endpoints.
    let port = port.filter(|_| !view.is_served_by_cilium());
    let details = ServiceDetails {
        health_port: port.and_then(|port| port.try_into().ok()),
        unproven: view
            .ips
            .iter()
            .copied()
            .filter(|ip| !is_proven(object, *ip, view.ips.len() == 1))
            .collect(),
    };
    Some((view, details))
}

/// Whether some node has announced an address, and no conflict is known. A controller before format 3
/// records no tenure. The reason `AddressConflict` names no address, so that reason counts only against
/// a Service's only address.
fn is_proven(service: &Service, ip: IpAddr, is_only_address: bool) -> bool {
    let conditions = || {
        service
            .status
            .iter()
            .flat_map(|status| status.conditions.iter().flatten())
    };
    let announced = conditions().find(|condition| condition.type_ == ANNOUNCED);
    let mut tenures =
        conditions().filter_map(|condition| Tenure::read(&condition.type_, &condition.reason));
    match (announced, tenures.find(|(address, _)| *address == ip)) {
        (Some(shown), _) if is_only_address && shown.reason == Reason::AddressConflict.as_str() => {
            false
        }
        (_, Some((_, tenure))) => tenure > Tenure::Tentative,
        (shown, None) => shown.is_some_and(|shown| shown.status == "True"),
    }
}

pub(super) fn node(object: Node) -> (NodeView, NodeDetails) {
    let addresses = object.status.addresses.iter().flatten();
    let internal = addresses.filter(|address| address.type_ == "InternalIP");
    let details = NodeDetails {
        uid: object.uid().unwrap_or_default(),
        addresses: internal
            .filter_map(|entry| entry.address.parse().ok())
            .collect(),
    };
    (convert::node(&object), details)
}

pub(super) fn own_report(report: &DynamicObject) -> OwnReport {
    let body = ReportBody::read(&report.data);
    OwnReport {
        is_failed: body.is_node_failed(),
        awaited: body.status.map(BgpState::from).unwrap_or_default().awaited,
    }
}

/// What a node exports. A failed node's report is out of date, so that node can be no successor.
pub(super) fn exports(report: DynamicObject) -> Option<(NodeName, Vec<Group>)> {
    let body = ReportBody::read(&report.data);
    if body.is_node_failed() {
        return None;
    }
    Some((report.name_any(), body.into_state()?.groups))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::{ANNOUNCED, Installation, exports, service};

    fn condition(kind: &str, status: &str, reason: &str) -> Value {
        json!({"type": kind, "status": status, "reason": reason, "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"})
    }

    fn unproven(ips: &[&str], conditions: &Value) -> Vec<String> {
        let ingress = Vec::from_iter(ips.iter().map(|ip| json!({"ip": ip})));
        let object = from_value(json!({
            "metadata": {"name": "web", "namespace": "demo", "uid": "1"},
            "spec": {"type": "LoadBalancer"},
            "status": {"conditions": conditions, "loadBalancer": {"ingress": ingress}},
        }));
        let (_, details) = service(&object.unwrap(), &Installation::default()).unwrap();
        details.unproven.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_address_is_proven_by_its_tenure_and_until_a_conflict() {
        let tenure = |reason| condition("address.ferrolb.io/10.0.0.1", "True", reason);
        let announced = || condition(ANNOUNCED, "True", "Announced");
        let missing = |reason| condition(ANNOUNCED, "False", reason);
        for (conditions, expected) in [
            (json!([]), false),
            (json!([announced()]), true),
            (json!([announced(), tenure("Tentative")]), false),
            (json!([tenure("Inherited")]), true),
            (
                json!([missing("BGPSessionDown"), tenure("Established")]),
                true,
            ),
            (
                json!([missing("AddressConflict"), tenure("Established")]),
                false,
            ),
        ] {
            let is_proven = unproven(&["10.0.0.1"], &conditions).is_empty();
            assert_eq!(is_proven, expected, "{conditions}");
        }
    }

    #[test]
    fn a_conflict_of_one_address_leaves_the_other_address_proven() {
        let conditions = json!([
            condition(ANNOUNCED, "False", "AddressConflict"),
            condition("address.ferrolb.io/10.0.0.1", "True", "Established"),
            condition("address.ferrolb.io/fd00-0-0-0-0-0-0-1", "True", "Tentative"),
        ]);
        assert_eq!(unproven(&["10.0.0.1", "fd00::1"], &conditions), ["fd00::1"]);
    }

    #[test]
    fn a_failed_node_is_no_successor() {
        let outcome = json!({"exports": [{"peer": "router", "length": 32}]});
        for is_failed in [false, true] {
            let report = from_value(json!({
                "metadata": {"name": "b"},
                "spec": {"nodeFailed": is_failed},
                "status": {"groups": [{"outcome": outcome, "addresses": ["10.90.0.1"]}]},
            }));
            let found = exports(report.unwrap()).map(|(node, groups)| (node, groups.len()));
            assert_eq!(found, (!is_failed).then(|| ("b".to_owned(), 1)));
        }
    }
}
