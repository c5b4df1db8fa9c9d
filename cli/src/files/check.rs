//! Reads files as one configuration, and gives each fault its file, line and column. Pure.

use std::collections::BTreeMap;

use ferrolb_core::config::{self, Fault, Kind, Sources};
use ferrolb_core::names::{CONFIG_MAP, METALLB_GROUP};
use serde_json::Value;

use super::positions::{Index, Position, Positions, join};
use crate::checks::config::ignored_namespace;
use crate::model::objects::{items, name, namespace, text};
use crate::model::sources::{map_text, object};
use crate::report::cell::{Cell, names, plural};
use crate::report::finding::Level::{Problem, Warning};
use crate::report::finding::{Finding, Level};
use crate::report::{Report, Section};

pub(crate) struct File {
    pub(crate) name: String,
    pub(crate) text: String,
}

impl File {
    fn at(&self, (line, column): Position) -> String {
        format!("{}:{line}:{column}", self.name)
    }
}

/// Where a manifest is. `path` is empty, except for an item of a List.
#[derive(Clone)]
struct Place<'a> {
    file: &'a File,
    positions: &'a Positions,
    path: String,
}

impl Place<'_> {
    fn find(&self, field: &str) -> Position {
        self.positions.find(&join(&self.path, field))
    }

    fn at(&self, field: &str) -> String {
        self.file.at(self.find(field))
    }
}

/// Where the text of the configuration is.
struct TextPlace<'a> {
    file: &'a File,
    /// The key in a ConfigMap; none if the text is the whole file.
    key: Option<Position>,
    index: Index,
}

#[derive(Default)]
struct Collected<'a> {
    /// The namespace in which the controller reads MetalLB's resources.
    namespace: &'a str,
    sources: Sources,
    text: Option<TextPlace<'a>>,
    /// By `Kind/name`, with which the path of a fault begins.
    objects: BTreeMap<String, Place<'a>>,
    skipped: usize,
    findings: Vec<Finding>,
}

pub(crate) fn check(files: &[File], namespace: &str) -> Report {
    let indices: Vec<_> = files.iter().map(|it| Index::of(&it.text)).collect();
    let mut all = Collected {
        namespace,
        ..Collected::default()
    };
    files
        .iter()
        .zip(&indices)
        .for_each(|(file, index)| all.file(file, index));
    let whole = names(files.iter().map(|it| &it.name));
    if all.sources == Sources::default() && all.findings.is_empty() {
        all.invalid(
            &whole,
            "found neither the ConfigMap ferrolb nor any of MetalLB's resources",
        );
    }
    let mut summary = plural(files.len(), "file");
    let (level, reason, faults) = match config::load(&all.sources) {
        Ok(loaded) => {
            summary += &format!(", {}", plural(loaded.config.pools.len(), "pool"));
            (Warning, "ConfigWarning", loaded.warnings)
        }
        Err(faults) => (Problem, "ConfigInvalid", faults.iter().cloned().collect()),
    };
    for fault in faults {
        let place = all.locate(&fault);
        all.findings.push(level.finding(
            reason,
            place.as_ref().unwrap_or(&whole),
            fault.to_string(),
        ));
    }
    if all.skipped > 0 {
        summary += &format!("; {} not checked", plural(all.skipped, "other object"));
    }
    let row = [
        Cell::text("files"),
        Cell::result(Level::of(&all.findings)),
        Cell::text(summary),
    ];
    Report::new(
        "Check",
        vec![Section::table(
            "checks",
            ["check", "result", "summary"],
            3,
            [row],
        )],
        all.findings,
    )
}

impl<'a> Collected<'a> {
    fn invalid(&mut self, place: &str, message: impl Into<String>) {
        self.findings
            .push(Problem.finding("ConfigInvalid", place, message));
    }

    fn file(&mut self, file: &'a File, index: &'a Index) {
        let options = serde_saphyr::options! { with_snippet: false };
        let documents: Result<Vec<Value>, _> =
            serde_saphyr::from_multiple_with_options(&file.text, options);
        match documents {
            // kubectl also skips a file that has only comments.
            Ok(documents) if documents.iter().all(Value::is_null) => {}
            Ok(documents)
                if documents
                    .iter()
                    .any(|it| it.get("kind").or(it.get("apiVersion")).is_some()) =>
            {
                for (manifest, positions) in documents
                    .iter()
                    .filter(|it| it.is_object())
                    .zip(&index.documents)
                {
                    self.manifest(
                        manifest,
                        Place {
                            file,
                            positions,
                            path: String::new(),
                        },
                    );
                }
            }
            Err(error) if file.text.contains("apiVersion") => self.invalid(
                &file.at(index.error.unwrap_or((1, 1))),
                format!("invalid YAML: {error}"),
            ),
            _ => self.text(file, None, file.text.clone()),
        }
    }

    fn text(&mut self, file: &'a File, key: Option<Position>, text: String) {
        if let Some(first) = &self.text {
            let message = format!(
                "the controller reads only one ConfigMap, and {} has one too; check each separately",
                first.file.name
            );
            return self.invalid(&file.at(key.unwrap_or((1, 1))), message);
        }
        self.text = Some(TextPlace {
            file,
            key,
            index: Index::of(&text),
        });
        self.sources.text = Some(text);
    }

    fn manifest(&mut self, manifest: &Value, place: Place<'a>) {
        let kind = text(manifest, "/kind");
        let is_legacy =
            name(manifest) == "config" && text(manifest, "/data/config").contains("address-pools");
        if kind.ends_with("List") {
            for (index, item) in items(manifest, "/items").iter().enumerate() {
                let path = join(&place.path, &format!("items[{index}]"));
                self.manifest(item, Place { path, ..place });
            }
        } else if kind == "ConfigMap" && (name(manifest) == CONFIG_MAP || is_legacy) {
            match map_text(manifest) {
                Ok(text) => {
                    let mut data = manifest["data"].as_object().into_iter().flatten();
                    let key = data
                        .find(|(_, it)| **it == *text)
                        .map_or("", |(key, _)| key);
                    self.text(place.file, Some(place.find(&join("data", key))), text);
                }
                Err(why) => self.invalid(&place.at("data"), why),
            }
        } else if text(manifest, "/apiVersion").starts_with(METALLB_GROUP) {
            self.resource(manifest, place);
        } else {
            self.skipped += 1;
        }
    }

    fn resource(&mut self, manifest: &Value, place: Place<'a>) {
        let written = text(manifest, "/kind");
        let Some(kind) = Kind::ALL.into_iter().find(|it| it.name() == written) else {
            let kinds = Kind::ALL.map(Kind::name).join(", ");
            return self.invalid(
                &place.at("kind"),
                format!("kind: {written:?} is not one of {kinds}"),
            );
        };
        if name(manifest).is_empty() {
            return self.invalid(
                &place.at("metadata.name"),
                "metadata.name: a string is required",
            );
        }
        let version = format!("{METALLB_GROUP}/{}", kind.version());
        if manifest["apiVersion"] != *version {
            self.invalid(
                &place.at("apiVersion"),
                format!(
                    "apiVersion: {} is not served for {kind}; write {version}",
                    manifest["apiVersion"]
                ),
            );
        }
        if !["", self.namespace].contains(&namespace(manifest)) {
            self.findings.push(ignored_namespace(
                &place.at("metadata.namespace"),
                self.namespace,
                namespace(manifest),
            ));
        }
        self.sources.objects.push(object(kind, manifest));
        self.objects
            .insert(format!("{kind}/{}", name(manifest)), place);
    }

    fn locate(&self, fault: &Fault) -> Option<String> {
        let (object, field) = fault
            .path
            .split_once(' ')
            .unwrap_or((&fault.path, "metadata.name"));
        if let Some(place) = self.objects.get(object) {
            return Some(place.at(field));
        }
        let TextPlace { file, key, index } = self.text.as_ref()?;
        let field = index.documents.first().map(|it| it.find(&fault.path));
        let (line, column) = index
            .error
            .filter(|_| fault.path.is_empty())
            .or(field)
            .unwrap_or((1, 1));
        let Some(key) = *key else {
            return Some(file.at((line, column)));
        };
        // In a literal block, each line of the text is an indented line of the file. Any other
        // style of string gets the position of its key.
        let inner = self.sources.text.as_ref()?.lines().nth(line - 1);
        let lines = file.text.lines().nth(key.0 + line - 1).zip(inner);
        let indent = lines.and_then(|(outer, inner)| outer.strip_suffix(inner));
        Some(file.at(indent.map_or(key, |it| (key.0 + line, it.len() + column))))
    }
}
