//! Parses the text of the ConfigMap and recognises which of the two formats it
//! has. Pure.

use serde_json::Value;
use serde_saphyr::{DuplicateKeyPolicy, Error as YamlError};

use crate::config::Kind;
use crate::config::fault::Findings;
use crate::config::node::{Mapping, Node};
use crate::range::IpRange;
use crate::text::Quoted;

/// The fields of the native format and the kinds of their items.
pub(super) const SECTIONS: [(&str, Kind); 6] = [
    ("pools", Kind::IpAddressPool),
    ("l2Advertisements", Kind::L2Advertisement),
    ("bgpAdvertisements", Kind::BgpAdvertisement),
    ("bgpPeers", Kind::BgpPeer),
    ("bfdProfiles", Kind::BfdProfile),
    ("communities", Kind::Community),
];

/// A document by its format.
pub(super) enum Document<'a> {
    /// FerroLB's own.
    Native(Mapping<'a>),
    /// MetalLB's, from before it had custom resources.
    Legacy(Mapping<'a>),
}

/// Parses the document. A duplicate key is a fault; reading continues with the
/// first value.
pub(super) fn tree(text: &str, found: &mut Findings) -> Option<Value> {
    if text.contains('\0') {
        found.fault(
            "",
            "the text has NUL bytes; save the file as plain text in UTF-8",
        );
        return None;
    }
    let error = match parse(text, DuplicateKeyPolicy::Error) {
        Ok(value) => return Some(value),
        Err(error) => error,
    };
    found.fault("", yaml_problem(&error, text));
    parse(text, DuplicateKeyPolicy::FirstWins).ok()
}

/// A byte that was not UTF-8 is a likely cause of other faults, unless it is in a comment.
pub(super) fn name_wrong_encoding(text: &str, found: &mut Findings) {
    let mut lines = text.lines().filter_map(|line| line.split('#').next());
    if let Some(index) = lines.position(|line| line.contains(char::REPLACEMENT_CHARACTER)) {
        let line = index + 1;
        found.fault(
            "",
            format!("line {line}: a character is not UTF-8; save the file in UTF-8"),
        );
    }
}

/// The format of a document: `address-pools` or `peers` without `pools` is the
/// legacy format.
pub(super) fn document<'a>(tree: &'a Value, found: &mut Findings) -> Option<Document<'a>> {
    if let Some(problem) = misplaced(tree) {
        found.fault("", problem);
        return None;
    }
    let root = Node::root("", tree).mapping(found)?;
    let legacy = root.has("address-pools") || root.has("peers");
    if legacy && !root.has("pools") {
        return Some(Document::Legacy(root));
    }
    root.reject_unknown_fields(&SECTIONS.map(|(field, _)| field), found);
    root.required("pools", found);
    Some(Document::Native(root))
}

/// Cause and fix, if the document belongs elsewhere, or is more or less than a configuration.
fn misplaced(tree: &Value) -> Option<String> {
    let has_pools = |tree: &Value| tree.get("pools").or(tree.get("address-pools")).is_some();
    if has_pools(tree) {
        return None;
    }
    if let Some(kind) = tree["kind"].as_str() {
        return Some(format!(
            "the text is a manifest of kind {}; delete this ConfigMap and give the manifest to `kubectl apply -f`",
            Quoted(kind)
        ));
    }
    let is_range = tree
        .as_str()
        .is_some_and(|text| text.parse::<IpRange>().is_ok());
    if is_range || tree.get("addresses").or(tree[0].get("addresses")).is_some() {
        return Some("the text lacks the list `pools`; write `pools: [{name: lan, addresses: [10.0.0.1-10.0.0.9]}]`".to_owned());
    }
    let is_config = |value: &Value| {
        has_pools(value) || value.as_str().is_some_and(|text| text.contains("pools:"))
    };
    let (key, _) = tree
        .as_object()?
        .iter()
        .find(|(_, value)| is_config(value))?;
    Some(format!(
        "the configuration is nested below {}; keep only what is below that key",
        Quoted(key)
    ))
}

fn parse(text: &str, duplicate_keys: DuplicateKeyPolicy) -> Result<Value, YamlError> {
    let options = || {
        serde_saphyr::options! {
            duplicate_keys: duplicate_keys,
            with_snippet: false,
            strict_booleans: true,
        }
    };
    let error = match serde_saphyr::from_str_with_options(text, options()) {
        Err(error @ YamlError::MultipleDocuments { .. }) => error,
        other => return other,
    };
    // Templates leave documents without content, which are skipped here.
    let documents: Vec<Value> = serde_saphyr::from_multiple_with_options(text, options())?;
    match <[Value; 1]>::try_from(documents) {
        Ok([only]) => Ok(only),
        // `document` refuses a misplaced document with better advice than to join the documents.
        Err(all) => all
            .into_iter()
            .next()
            .filter(|first| misplaced(first).is_some())
            .ok_or(error),
    }
}

fn yaml_problem(error: &YamlError, text: &str) -> String {
    let number = error.location().map_or(0, |location| location.line());
    let mut lines = text.lines().zip(1..);
    let has_password =
        lines.any(|(line, at)| at == number && line.to_lowercase().contains("password"));
    match error.without_snippet() {
        // The parser's messages quote keys, tags and numbers.
        _ if has_password => {
            format!("line {number}: invalid YAML or a duplicate key; put the password in quotes")
        }
        YamlError::DuplicateMappingKey { key, location } => {
            let key = key.as_deref().unwrap_or_default();
            format!("line {}: duplicate key {key:?}", location.line())
        }
        YamlError::MultipleDocuments { location, .. } => format!(
            "line {}: a second YAML document begins; write all sections in one",
            location.line()
        ),
        other => format!("invalid YAML: {other}"),
    }
}
