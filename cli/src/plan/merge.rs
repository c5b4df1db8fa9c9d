//! What the API server would store after `kubectl apply`. Pure.

use serde_json::{Map, Value, json};

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Lays a manifest over the live object, which is null if there is none. A field that was applied earlier, and that the
/// manifest lacks, is removed.
pub(super) fn applied(mut live: Value, manifest: &Value) -> Value {
    let metadata = &live["metadata"];
    let last = metadata["annotations"][LAST_APPLIED].as_str();
    let mut earlier = Vec::from_iter(last.and_then(|text| serde_json::from_str(text).ok()));
    let managers = metadata["managedFields"].as_array().into_iter().flatten();
    let appliers =
        managers.filter(|entry| entry["operation"] == "Apply" || entry["manager"] == "helm");
    earlier.extend(appliers.map(|entry| managed(&entry["fieldsV1"])));
    // A manifest can neither set these fields, nor remove them.
    let fixed = [
        "/status",
        "/metadata/uid",
        "/metadata/creationTimestamp",
        "/metadata/namespace",
    ];
    let kept = fixed.map(|path| live.pointer(path).cloned().unwrap_or_default());
    earlier.iter().for_each(|fields| remove(&mut live, fields));
    merge(&mut live, manifest);
    let [status, uid, created, namespace] = kept;
    merge(
        &mut live,
        &json!({"metadata": {"uid": uid, "creationTimestamp": created, "namespace": namespace}}),
    );
    live["status"] = status;
    live
}

/// The fields that an entry of `managedFields` names.
fn managed(fields: &Value) -> Value {
    let all = fields.as_object().into_iter().flatten();
    let named =
        all.filter_map(|(key, below)| Some((key.strip_prefix("f:")?.to_owned(), managed(below))));
    Some(Map::from_iter(named))
        .filter(|named| !named.is_empty())
        .into()
}

fn remove(live: &mut Value, fields: &Value) {
    let Some(live) = live.as_object_mut() else {
        return;
    };
    for (key, below) in fields.as_object().into_iter().flatten() {
        match live.get_mut(key) {
            Some(value) if below.is_object() => remove(value, below),
            _ => drop(live.remove(key)),
        }
    }
}

fn merge(live: &mut Value, manifest: &Value) {
    match (live, manifest) {
        (Value::Object(live), Value::Object(fields)) => {
            for (key, value) in fields {
                merge(live.entry(key).or_insert(Value::Null), value);
            }
        }
        (live, value) => live.clone_from(value),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{LAST_APPLIED, applied};

    #[test]
    fn only_the_fields_that_were_applied_earlier_are_removed() {
        let last = json!({"metadata": {"annotations": {"by-kubectl": "x"}}}).to_string();
        let flux = json!({"operation": "Apply", "fieldsV1": {"f:spec": {"f:loadBalancerIP": {}}}});
        let live = json!({
            "metadata": {"uid": "u", "annotations": {LAST_APPLIED: last, "by-kubectl": "x", "by-hand": "x"}, "managedFields": [flux]},
            "spec": {"loadBalancerIP": "10.0.0.1", "ipFamilies": ["IPv6"], "ports": [{"port": 1}]},
            "status": {"loadBalancer": "live"},
        });
        let result = applied(
            live,
            &json!({"metadata": {"uid": "old"}, "spec": {"ports": [{"port": 2}]}, "status": {}}),
        );
        assert_eq!(
            result["spec"],
            json!({"ipFamilies": ["IPv6"], "ports": [{"port": 2}]})
        );
        assert_eq!(
            result["metadata"]["annotations"],
            json!({LAST_APPLIED: last, "by-hand": "x"})
        );
        assert_eq!(
            (&result["metadata"]["uid"], &result["status"]),
            (&json!("u"), &json!({"loadBalancer": "live"}))
        );
    }
}
