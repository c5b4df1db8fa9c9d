//! Which documents the controller would read, and why it would ignore the others. Pure.

use ferrolb_core::config::Kind;
use ferrolb_core::names::{ACCEPTED_CONFIG_MAP, CONFIG_MAP, HISTORY_CONFIG_MAP, METALLB_GROUP};
use ferrolb_core::text::resembles;
use serde_json::Value;

use super::documents::{Document, Form, invalid};
use crate::checks::config::ignored_namespace;
use crate::model::manifest::{api_version, kind, name, namespace};
use crate::model::sources::map_text;
use crate::report::finding::Finding;
use crate::report::finding::Level::Warning;

/// MetalLB's kinds that contain no configuration.
const STATUS_KINDS: [&str; 3] = ["ServiceL2Status", "ServiceBGPStatus", "ConfigurationState"];

/// The controller's `--namespace` and `--metallb-namespace`.
#[derive(Clone, Copy)]
pub(crate) struct Namespaces<'a> {
    pub(crate) ferrolb: &'a str,
    pub(crate) metallb: Option<&'a str>,
}

/// What a document contributes to the configuration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// The ConfigMap `ferrolb`, its bare text, or the Helm value `config`.
    ConfigMap,
    /// MetalLB's ConfigMap `config`.
    LegacyConfigMap,
    /// A ConfigMap that was probably meant to be ours.
    MisnamedConfigMap,
    Resource(Kind),
}

pub(super) type Sourced<'a> = (Source, &'a Document<'a>);

/// `None` for a document that has nothing to do with the configuration.
pub(super) fn source(document: &Document<'_>, findings: &mut Vec<Finding>) -> Option<Source> {
    let value = &document.value;
    match document.form {
        Form::Text => return Some(Source::ConfigMap),
        Form::HelmValues => {
            let is_empty = value["config"].is_null() || value["config"] == serde_json::json!({});
            return (!is_empty).then_some(Source::ConfigMap);
        }
        Form::Manifest => {}
    }
    let kind = kind(value);
    let version = api_version(value);
    // Calico, for example, also has a BGPPeer.
    let group = version.split_once('/').map(|(group, _)| group);
    let is_metallb =
        group.is_some_and(|group| resembles(group, METALLB_GROUP) || group.starts_with("ferrolb"));
    let cause = match Kind::ALL.into_iter().find(|known| known.name() == kind) {
        Some(kind) if is_metallb || group.is_none() => return Some(Source::Resource(kind)),
        _ if kind == "ConfigMap" => return config_map(value),
        _ if kind.is_empty() => "is missing".to_owned(),
        _ if resembles(kind, "ConfigMap") => format!("write ConfigMap, not {kind:?}"),
        _ if group == Some(METALLB_GROUP) && !STATUS_KINDS.contains(&kind) => {
            format!(
                "{kind:?} is not one of {}",
                Kind::ALL.map(Kind::name).join(", ")
            )
        }
        _ => return None,
    };
    findings.push(invalid(&document.at("kind"), format!("kind: {cause}")));
    None
}

fn config_map(manifest: &Value) -> Option<Source> {
    let content = map_text(manifest).unwrap_or_default();
    match name(manifest) {
        CONFIG_MAP => Some(Source::ConfigMap),
        ACCEPTED_CONFIG_MAP | HISTORY_CONFIG_MAP => None,
        "config" if content.contains("address-pools") => Some(Source::LegacyConfigMap),
        name if resembles(name, CONFIG_MAP) => Some(Source::MisnamedConfigMap),
        _ => {
            let tree: Value = serde_saphyr::from_str(&content).ok()?;
            let pools = tree.get("pools").or(tree.get("address-pools"))?;
            pools[0].get("addresses").map(|_| Source::MisnamedConfigMap)
        }
    }
}

/// The sources that the controller would read. If the controller would read none, returns the sources in
/// other namespaces, so that one run also shows their errors.
pub(super) fn select<'a>(
    all: &[Sourced<'a>],
    namespaces: Namespaces<'_>,
    findings: &mut Vec<Finding>,
) -> Vec<Sourced<'a>> {
    let mut selected: Vec<Sourced<'a>> = Vec::new();
    for &(source, document) in all {
        if let Some(finding) = misplaced(source, document, namespaces) {
            findings.push(finding);
            continue;
        }
        let is_same = |other: &Sourced<'_>| {
            matches!(source, Source::Resource(_))
                && other.0 == source
                && name(&other.1.value) == name(&document.value)
        };
        if let Some(index) = selected.iter().position(is_same) {
            let message = format!(
                "This object replaces the object of the same name at {}.",
                selected.remove(index).1.at("")
            );
            findings.push(Warning.finding("ConfigWarning", &document.at("metadata.name"), message));
        }
        selected.push((source, document));
    }
    let has_newer = selected.iter().any(|(source, _)| {
        matches!(
            source,
            Source::ConfigMap | Source::Resource(Kind::IpAddressPool)
        )
    });
    for (_, legacy) in selected.extract_if(.., |(source, _)| {
        has_newer && *source == Source::LegacyConfigMap
    }) {
        let message = "The controller ignores MetalLB's old ConfigMap beside the ConfigMap ferrolb or an IPAddressPool.";
        findings.push(Warning.finding("IgnoredConfigMap", &legacy.at("metadata.name"), message));
    }
    if selected.is_empty() {
        selected.extend(
            all.iter()
                .filter(|(source, _)| *source != Source::MisnamedConfigMap),
        );
    }
    selected
}

/// A manifest without a namespace is assumed to be applied in the right one.
pub(super) fn misplaced(
    source: Source,
    document: &Document<'_>,
    namespaces: Namespaces<'_>,
) -> Option<Finding> {
    let found = namespace(&document.value);
    let place = document.at("metadata.namespace");
    let Namespaces { ferrolb, metallb } = namespaces;
    let misnamed = || {
        let message = format!(
            "The controller reads the ConfigMap {CONFIG_MAP}, not {:?}.",
            name(&document.value)
        );
        Warning.finding("IgnoredConfigMap", &document.at("metadata.name"), message)
    };
    let rename = format!("Name the ConfigMap {CONFIG_MAP} in namespace {ferrolb}");
    match source {
        Source::MisnamedConfigMap => Some(misnamed().next(format!("{rename}. With kustomize, set disableNameSuffixHash."))),
        Source::LegacyConfigMap if metallb.is_none() => Some(misnamed().next(format!("{rename}, or give --metallb-namespace to the controller and to this command."))),
        _ if found.is_empty() => None,
        Source::ConfigMap => (found != ferrolb).then(|| {
            ignored_namespace(&place, ferrolb, found).next(format!("Move the ConfigMap there. If FerroLB runs in {found}, add --ferrolb-namespace={found}."))
        }),
        Source::LegacyConfigMap | Source::Resource(_) => {
            let read = metallb.unwrap_or(ferrolb);
            (found != read).then(|| ignored_namespace(&place, read, found))
        }
    }
}
