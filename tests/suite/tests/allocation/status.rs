//! What a status write does to a stored Service.

use ferrolb_allocation::decide::ConditionChange;
use ferrolb_allocation::reconcile::StatusWrite;
use ferrolb_api::former::Former;
use ferrolb_api::tenure::condition_type;
use ferrolb_core::names::{ALLOCATED, ANNOUNCED};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

pub(crate) fn apply(write: &StatusWrite, object: &mut Value) {
    if let Some(addresses) = &write.addresses {
        let entry = |ip: &std::net::IpAddr| json!({"ip": ip, "ipMode": "VIP"});
        let ingress: Vec<Value> = addresses.iter().map(entry).collect();
        object["status"]["loadBalancer"] = json!({"ingress": ingress});
        object["metadata"]["managedFields"] = managed_by("ferrolb-controller");
    }
    let shown = object["status"]["conditions"].as_array();
    let mut conditions = shown.cloned().unwrap_or_default();
    for (kind, change) in [(ALLOCATED, &write.allocated), (ANNOUNCED, &write.announced)] {
        conditions
            .retain(|condition| *change == ConditionChange::Keep || condition["type"] != kind);
        if let ConditionChange::Set(condition) = change {
            conditions.push(json!({
                "type": kind, "status": condition.status.as_str(),
                "reason": condition.reason.as_str(), "message": condition.message,
                "lastTransitionTime": "2001-01-01T00:00:00Z",
            }));
        }
    }
    for (ip, tenure) in &write.tenures {
        let kind = condition_type(*ip);
        conditions.retain(|shown| shown["type"] != kind);
        conditions.extend(tenure.map(|tenure| json!({"type": kind, "status": "True", "reason": tenure.texts().0, "message": "", "lastTransitionTime": "2001-01-01T00:00:00Z"})));
    }
    for (ip, former) in &write.formers {
        let kind = Former::condition_type(*ip);
        conditions.retain(|shown| shown["type"] != kind);
        conditions.extend(former.map(|former| json!({"type": kind, "status": "True", "reason": former.departure.texts().0, "message": "", "lastTransitionTime": Timestamp::from_second(former.since).unwrap()})));
    }
    object["status"]["conditions"] = json!(conditions);
}

/// What the API server notes about the last write of the addresses.
pub(crate) fn managed_by(manager: &str) -> Value {
    json!([{
        "manager": manager, "operation": "Update", "subresource": "status",
        "fieldsV1": {"f:status": {"f:loadBalancer": {"f:ingress": {}}}},
    }])
}
