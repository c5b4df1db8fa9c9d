//! The common fields of an object that stays untyped: a user's file, which may be invalid, or an object
//! whose kind varies. A missing or malformed field reads as empty.

use ferrolb_core::selector::Labels;
use serde::Deserialize;
use serde_json::Value;

pub(crate) fn api_version(manifest: &Value) -> &str {
    manifest["apiVersion"].as_str().unwrap_or_default()
}

pub(crate) fn kind(manifest: &Value) -> &str {
    manifest["kind"].as_str().unwrap_or_default()
}

pub(crate) fn name(manifest: &Value) -> &str {
    manifest["metadata"]["name"].as_str().unwrap_or_default()
}

pub(crate) fn namespace(manifest: &Value) -> &str {
    manifest["metadata"]["namespace"]
        .as_str()
        .unwrap_or_default()
}

pub(crate) fn labels(manifest: &Value) -> Labels {
    Labels::deserialize(&manifest["metadata"]["labels"]).unwrap_or_default()
}
