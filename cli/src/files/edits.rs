//! The objects in files that can affect an address, in the order in which kubectl would apply them. Pure.

use ferrolb_core::config::{Fault, Kind};
use ferrolb_core::names::{CONFIG_KEY, CONFIG_MAP};
use serde_json::{Value, json};

use super::check::{Input, refusals};
use super::documents::{self, Document, File, Form, invalid};
use super::positions::Index;
use super::select::{self, Namespaces, Source};
use crate::model::manifest::{api_version, kind};
use crate::report::cell::names;
use crate::report::finding::{Finding, Level};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    ConfigMap,
    /// MetalLB's ConfigMap `config`.
    LegacyConfigMap,
    Resource(Kind),
    Service,
    Namespace,
}

pub(crate) struct Edit {
    pub(crate) target: Target,
    pub(crate) manifest: Value,
    /// File, line and column.
    pub(crate) place: String,
}

/// Finds the file, line and column of a fault, if one of the files has the fault.
pub(crate) type Locate<'a> = &'a dyn Fn(&Fault) -> Option<String>;

/// Calls `then` with the edits, and with what is wrong with the files whatever the cluster has.
pub(crate) fn read<T>(
    files: &[File],
    namespaces: Namespaces<'_>,
    then: impl FnOnce(Vec<Edit>, Vec<Finding>, Locate<'_>) -> T,
) -> T {
    let indices: Vec<_> = files.iter().map(|file| Index::of(&file.text)).collect();
    let (mut documents, mut findings) = (Vec::new(), Vec::new());
    for (file, index) in files.iter().zip(&indices) {
        documents.extend(documents::split(file, index, &mut findings));
    }
    let (mut edits, mut sources) = (Vec::new(), Vec::new());
    for document in &documents {
        let source = select::source(document, &mut findings);
        findings.extend(refusals(source, document));
        if let Some(ignored) =
            source.and_then(|source| select::misplaced(source, document, namespaces))
        {
            findings.push(ignored);
            continue;
        }
        sources.extend(source.map(|source| (source, document)));
        edits.extend(edit(source, document));
    }
    if edits.is_empty() && Level::of(&findings) != Level::Problem {
        let whole = names(files.iter().map(|file| &file.name));
        findings.push(invalid(
            &whole,
            "found no Service, no Namespace, and no configuration that the controller reads",
        ));
    }
    let input = Input::new(&sources, &mut findings);
    then(edits, findings, &|fault| input.locate(fault))
}

fn edit(source: Option<Source>, document: &Document<'_>) -> Option<Edit> {
    let value = &document.value;
    let target = match (source, api_version(value), kind(value)) {
        (Some(Source::ConfigMap), ..) => Target::ConfigMap,
        (Some(Source::LegacyConfigMap), ..) => Target::LegacyConfigMap,
        (Some(Source::Resource(kind)), ..) => Target::Resource(kind),
        (None, "v1", "Service") => Target::Service,
        (None, "v1", "Namespace") => Target::Namespace,
        _ => return None,
    };
    let map = |text: &str| json!({"metadata": {"name": CONFIG_MAP}, "data": {CONFIG_KEY: text}});
    let manifest = match document.form {
        Form::Manifest => value.clone(),
        Form::HelmValues => map(&value["config"].to_string()),
        Form::Text => map(&document.file.text),
    };
    Some(Edit {
        target,
        manifest,
        place: document.at(""),
    })
}
