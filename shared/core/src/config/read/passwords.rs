//! Keeps a mistyped BGP password out of faults, and so out of Events, logs and bundles. Pure.
//!
//! A missing blank, comma or quotation mark turns a password into a key, or into the end of another
//! field's value. Such text is redacted before the reader sees the peer.

use serde_json::{Map, Value};

use super::bgp::PEER_FIELDS;
use crate::config::{Kind, Object};
use crate::text::resembles;

/// Replaces text that may be secret.
pub const REDACTED: &str = "<redacted>";
const PASSWORD: &str = "password";
/// The characters that can stand between the word `password` and the secret.
const SEPARATORS: &[char] = &[':', '=', ' ', '\t', '"', '\'', ';'];

pub(super) fn redact_sources(text: Option<&mut Value>, objects: &mut [Object]) {
    let sections = text.and_then(Value::as_object_mut).into_iter().flatten();
    let lists = sections.filter(|(name, _)| ["bgpPeers", "peers"].contains(&name.as_str()));
    let in_text = lists
        .filter_map(|(_, peers)| peers.as_array_mut())
        .flatten();
    let resources = objects
        .iter_mut()
        .filter(|object| object.kind == Kind::BgpPeer);
    in_text
        .chain(resources.map(|peer| &mut peer.spec))
        .for_each(redact_peer);
}

/// Redacts whatever may be a stray password among a peer's fields. The field `password` itself stays.
pub fn redact_peer(peer: &mut Value) {
    let Some(fields) = peer.as_object_mut() else {
        return;
    };
    for (mut key, mut value) in std::mem::take(fields) {
        match (key.as_str(), &mut value) {
            (PASSWORD, _) | ("passwordSecret", Value::Null) => {}
            ("passwordSecret", reference @ Value::Object(_)) => redact_nested(reference),
            // A name may have blanks.
            ("name" | "bfdProfile", Value::String(name)) => redact_tail(name, &[':']),
            (key, value) if is_field(key) => redact_nested(value),
            (key, value) if is_misspelt_field(key) => *value = REDACTED.into(),
            _ => {
                key = REDACTED.to_owned();
                value = REDACTED.into();
            }
        }
        fields.insert(key, value);
    }
}

/// Whether `key` is a field that contains no secret. The legacy format spells the same names with dashes.
fn is_field(key: &str) -> bool {
    let key = key.replace('-', "");
    let mut fields = PEER_FIELDS.iter().chain(&["name"]);
    fields.any(|field| !field.starts_with(PASSWORD) && field.eq_ignore_ascii_case(&key))
}

fn is_misspelt_field(key: &str) -> bool {
    PEER_FIELDS
        .iter()
        .chain(&["name"])
        .any(|field| resembles(key, field))
}

fn redact_nested(value: &mut Value) {
    match value {
        Value::String(text) => redact_tail(text, SEPARATORS),
        Value::Array(items) => items.iter_mut().for_each(redact_nested),
        Value::Object(fields) => redact_fields(fields, resembles),
        _ => {}
    }
}

fn redact_fields(fields: &mut Map<String, Value>, is_same_word: fn(&str, &str) -> bool) {
    for (mut key, mut value) in std::mem::take(fields) {
        match (&*key, &mut value) {
            // A label may have any name, such as `passport`.
            ("matchLabels" | "match-labels", Value::Object(labels)) => {
                redact_fields(labels, str::eq_ignore_ascii_case);
            }
            _ if is_same_word(&key, PASSWORD) => value = REDACTED.into(),
            _ => redact_nested(&mut value),
        }
        redact_tail(&mut key, SEPARATORS);
        fields.insert(key, value);
    }
}

/// Redacts everything after the word `password` and a separator.
fn redact_tail(text: &mut String, separators: &[char]) {
    let lower = text.to_ascii_lowercase();
    let mut ends = lower
        .match_indices(PASSWORD)
        .map(|(start, _)| start + PASSWORD.len());
    if let Some(end) = ends.find(|end| lower[*end..].starts_with(separators)) {
        text.replace_range(end + 1.., REDACTED);
    }
}
