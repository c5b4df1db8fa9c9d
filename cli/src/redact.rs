//! Removes from an object whatever may contain a secret. Pure.

use ferrolb_core::config::{REDACTED, redact_peer};
use ferrolb_core::names::ANNOTATION_PREFIXES;
use serde_json::Value;

/// Annotations and variables of other programs keep only their names. kubectl's annotation with the
/// last applied manifest, for example, repeats a BGP password.
pub(crate) fn redact(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(redact),
        Value::Object(fields) => {
            fields.remove("managedFields");
            fields.iter_mut().for_each(|(key, value)| field(key, value));
        }
        _ => {}
    }
}

fn field(key: &str, value: &mut Value) {
    match (key, value) {
        ("password" | "httpHeaders", value) => *value = REDACTED.into(),
        ("annotations", Value::Object(all)) => {
            let foreign = all.iter_mut().filter(|(name, _)| {
                !ANNOTATION_PREFIXES
                    .iter()
                    .any(|prefix| name.starts_with(prefix))
            });
            foreign.for_each(|(_, value)| *value = REDACTED.into());
        }
        ("env", Value::Array(all)) => {
            let foreign = all.iter_mut().filter(|variable| {
                !variable["name"]
                    .as_str()
                    .is_some_and(|name| name.starts_with("FERROLB_"))
            });
            foreign
                .filter_map(|variable| variable.get_mut("value"))
                .for_each(|value| *value = REDACTED.into());
        }
        ("containers" | "initContainers" | "ephemeralContainers", Value::Array(all)) => {
            all.retain(is_ours);
            all.iter_mut().for_each(redact);
        }
        // Only a BGPPeer has this field, and its CRD keeps unknown fields.
        ("spec", peer) if peer.get("myASN").is_some() => {
            redact_peer(peer);
            redact(peer);
        }
        (_, value) => redact(value),
    }
}

/// An injected sidecar may have secrets in its arguments and in its log.
pub(crate) fn is_ours(container: &Value) -> bool {
    container["command"][0]
        .as_str()
        .is_some_and(|command| command.starts_with("/ferrolb-"))
}
