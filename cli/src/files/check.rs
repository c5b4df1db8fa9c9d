//! Reads files as one configuration, and gives each fault its file, line and column. Pure.

use std::collections::BTreeMap;

use ferrolb_core::config::{self, Fault, Sources};

use super::documents::{self, Document, File, Form, invalid};
use super::positions::{Index, join};
use super::schema;
use super::select::{self, Namespaces, Source, Sourced};
use crate::model::manifest::name;
use crate::model::sources::{map_text, object};
use crate::report::cell::{Cell, names, plural};
use crate::report::finding::Level::{Problem, Warning};
use crate::report::finding::{Finding, Level};
use crate::report::{Report, Section};

/// The input of the controller's reader, and the document behind each part.
#[derive(Default)]
pub(super) struct Input<'a> {
    sources: Sources,
    text: Option<(&'a Document<'a>, Index)>,
    /// By `Kind/name`, with which the path of a fault begins.
    objects: BTreeMap<String, &'a Document<'a>>,
}

pub(crate) fn check(files: &[File], namespaces: Namespaces<'_>) -> Report {
    let indices: Vec<_> = files.iter().map(|file| Index::of(&file.text)).collect();
    let mut documents = Vec::new();
    let mut sources = Vec::new();
    let mut findings = Vec::new();
    for (file, index) in files.iter().zip(&indices) {
        documents.extend(documents::split(file, index, &mut findings));
    }
    for document in &documents {
        let source = select::source(document, &mut findings);
        findings.extend(refusals(source, document));
        sources.extend(source.map(|source| (source, document)));
    }
    let in_values = documents
        .iter()
        .find_map(|values| values.value["controller"]["flags"]["metallb-namespace"].as_str());
    let metallb = namespaces.metallb.or(in_values);
    let selected = select::select(
        &sources,
        Namespaces {
            metallb,
            ..namespaces
        },
        &mut findings,
    );
    let whole = names(files.iter().map(|file| &file.name));
    if selected.is_empty() && Level::of(&findings) != Problem {
        findings.push(invalid(&whole, "found neither the ConfigMap ferrolb, nor the Helm value config, nor any of MetalLB's resources"));
    }
    let mut summary = plural(files.len(), "file");
    if let Some(pools) = Input::new(&selected, &mut findings).load(&whole, &mut findings) {
        summary += &format!(", {}", plural(pools, "pool"));
    }
    if let skipped @ 1.. = documents.len() - selected.len() {
        summary += &format!("; {} not checked", plural(skipped, "other object"));
    }
    let row = [
        Cell::text("files"),
        Cell::result(Level::of(&findings)),
        Cell::text(summary),
    ];
    let table = Section::table("checks", ["check", "result", "summary"], 3, [row]);
    Report::new("Check", vec![table], findings)
}

/// Why the document would never reach the controller.
pub(super) fn refusals(
    source: Option<Source>,
    document: &Document<'_>,
) -> impl Iterator<Item = Finding> {
    let violations = match (document.form, source) {
        (Form::HelmValues, _) => schema::helm_values(&document.value),
        (Form::Manifest, Some(Source::Resource(kind))) => schema::resource(kind, &document.value),
        (Form::Manifest, Some(_)) => schema::config_map(&document.value),
        _ => Vec::new(),
    };
    violations
        .into_iter()
        .map(|(path, cause)| invalid(&document.at(&path), format!("{path}: {cause}")))
}

impl<'a> Input<'a> {
    pub(super) fn new(selected: &[Sourced<'a>], findings: &mut Vec<Finding>) -> Self {
        let mut input = Self::default();
        for &(source, document) in selected {
            let value = &document.value;
            if let Source::Resource(kind) = source {
                input.sources.objects.push(object(kind, value));
                input
                    .objects
                    .insert(format!("{kind}/{}", name(value)), document);
                continue;
            }
            let text = match (&input.text, document.form) {
                (Some((first, _)), _) => Err(format!(
                    "the controller reads only one ConfigMap, and {} has one too; check each separately",
                    first.file.name
                )),
                (None, Form::Manifest) => map_text(value),
                (None, Form::HelmValues) => Ok(value["config"].to_string()),
                (None, Form::Text) => Ok(document.file.text.clone()),
            };
            match text {
                Ok(text) => {
                    input.text = Some((document, Index::of(&text)));
                    input.sources.text = Some(text);
                }
                Err(why) => findings.push(invalid(&document.at("data"), why)),
            }
        }
        input
    }

    /// Runs the controller's reader. Returns the number of pools of a valid configuration.
    fn load(&self, whole: &str, findings: &mut Vec<Finding>) -> Option<usize> {
        let loaded = config::load(&self.sources);
        let (level, reason, faults): (_, _, Vec<_>) = match &loaded {
            Ok(loaded) => (Warning, "ConfigWarning", loaded.warnings.iter().collect()),
            Err(faults) => (Problem, "ConfigInvalid", faults.iter().collect()),
        };
        let problems = findings.iter().filter(|finding| finding.level == Problem);
        let refused: Vec<_> = problems.map(|finding| finding.subject.clone()).collect();
        for fault in faults {
            let place = self.locate(fault).unwrap_or_else(|| whole.to_owned());
            if !refused.contains(&place) {
                findings.push(level.finding(reason, &place, fault.to_string()));
            }
        }
        loaded.ok().map(|loaded| loaded.config.pools.len())
    }

    pub(super) fn locate(&self, fault: &Fault) -> Option<String> {
        let (object, field) = fault
            .path
            .split_once(' ')
            .unwrap_or((&fault.path, "metadata.name"));
        if let Some(document) = self.objects.get(object) {
            return Some(document.at(field));
        }
        let ((document, index), text) = self.text.as_ref().zip(self.sources.text.as_ref())?;
        let field = index
            .documents
            .first()
            .map(|positions| positions.find(&fault.path));
        let (line, column) = index
            .error
            .filter(|_| fault.path.is_empty())
            .or(field)
            .unwrap_or((1, 1));
        let position = match document.form {
            Form::Text => (line, column),
            Form::HelmValues => document.find(&join("config", &fault.path)),
            // In a literal block, each line of the text is an indented line of the file. Any other
            // style of string gets the position of its key.
            Form::Manifest => {
                let mut data = document.value["data"].as_object().into_iter().flatten();
                let key = data
                    .find(|(_, value)| *value == text)
                    .map_or("", |(key, _)| key);
                let key = document.find(&join("data", key));
                let lines = document
                    .file
                    .text
                    .lines()
                    .nth(key.0 + line - 1)
                    .zip(text.lines().nth(line - 1));
                let indent = lines.and_then(|(outer, inner)| outer.strip_suffix(inner));
                indent.map_or(key, |indent| (key.0 + line, indent.len() + column))
            }
        };
        Some(document.file.at(position))
    }
}
