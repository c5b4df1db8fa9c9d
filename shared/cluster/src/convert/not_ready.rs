//! Tests of endpoints that a Service publishes although they are not ready, or have no port.

use serde_json::{Value, json};

use super::slice;

/// How many endpoints serve, of one with these conditions.
fn serving(conditions: &Value) -> usize {
    let object = json!({
        "metadata": {"name": "web-1", "namespace": "default",
                     "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": "IPv4",
        "ports": [{"port": 80}],
        "endpoints": [{"addresses": ["192.0.2.9"], "nodeName": "a", "conditions": conditions}],
    });
    let view = slice(&serde_json::from_value(object).unwrap()).unwrap();
    view.serving.len()
}

#[test]
fn an_endpoint_that_is_published_before_it_serves_counts() {
    let published = json!({"ready": true, "serving": false, "terminating": false});
    assert_eq!(serving(&published), 1);
    let not_ready = json!({"ready": false, "serving": false, "terminating": false});
    assert_eq!(serving(&not_ready), 0);
    assert_eq!(serving(&json!({})), 1, "no word on it means ready");
}

#[test]
fn a_pod_without_the_named_port_does_not_count() {
    for (ports, serving) in [(json!(null), 0), (json!([]), 0), (json!([{"port": 80}]), 1)] {
        let object = json!({
            "metadata": {"name": "web-1", "labels": {"kubernetes.io/service-name": "web"}},
            "ports": ports,
            "endpoints": [{"nodeName": "a"}],
        });
        let view = slice(&serde_json::from_value(object).unwrap()).unwrap();
        assert_eq!(view.serving.len(), serving, "{ports}");
    }
}
