//! Tests of committed files: the CRDs match the types, every sample is a valid
//! configuration without warnings, documents and manifests match the code and each other.

#![allow(
    clippy::expect_used,
    clippy::panic,
    reason = "every line here is a test"
)]

mod documents;
mod fields;
mod flags;
mod metrics;
mod monitoring;
mod pods;
mod reasons;
mod released;
mod versions;

use std::fs;
use std::path::{Path, PathBuf};

use ferrolb_core::config::{Config, IMPLIED_ADVERTISEMENT, Kind, Object, Sources, load};
use ferrolb_core::names::{CONFIG_KEY, LEGACY_CONFIG_KEY};
use serde_json::Value;

fn checkout() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).expect("a checkout").to_owned()
}

fn folder(name: &str) -> PathBuf {
    checkout().join("config").join(name)
}

/// Compares a generated file with the committed one; `make reference` writes it.
fn compare_or_write(path: &str, text: &str) {
    let file = checkout().join(path);
    if std::env::var_os("FERROLB_WRITE_DOCS").is_some() {
        fs::write(&file, text).unwrap_or_else(|error| panic!("{path}: {error}"));
    }
    let committed = fs::read_to_string(&file).unwrap_or_default();
    assert_eq!(
        committed, text,
        "{path} is out of date; run `make reference`"
    );
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The configuration sources in a file of manifests.
fn sources(text: &str) -> Sources {
    let documents: Vec<Value> = serde_saphyr::from_multiple(text).expect("YAML");
    let mut sources = Sources::default();
    for document in documents {
        let keys = [CONFIG_KEY, LEGACY_CONFIG_KEY];
        let mut texts = keys
            .iter()
            .filter_map(|&key| document["data"][key].as_str());
        if let Some(text) = texts.next() {
            sources.text = Some(text.to_owned());
        }
        sources.objects.extend(object(&document));
    }
    sources
}

fn object(document: &Value) -> Option<Object> {
    let kind = document["kind"].as_str()?;
    let kind = Kind::ALL.into_iter().find(|known| known.name() == kind)?;
    let labels = document["metadata"]["labels"].clone();
    Some(Object {
        kind,
        name: document["metadata"]["name"].as_str()?.to_owned(),
        labels: serde_json::from_value(labels).unwrap_or_default(),
        gateways: document["metadata"]["annotations"]["ferrolb.io/gateways"].clone(),
        spec: document["spec"].clone(),
    })
}

fn samples() -> Vec<(PathBuf, Sources)> {
    let entries = fs::read_dir(folder("samples")).expect("the folder of samples");
    let paths = entries.map(|entry| entry.expect("a sample").path());
    let with_sources = paths.map(|path| {
        let sources = sources(&read(&path));
        (path, sources)
    });
    with_sources
        .filter(|(_, sources)| *sources != Sources::default())
        .collect()
}

#[test]
fn committed_crds_match_the_types() {
    for (name, text) in ferrolb_api::crds::files().expect("CRDs as YAML") {
        compare_or_write(&format!("config/crd/{name}"), &text);
    }
}

#[test]
fn every_sample_is_valid_without_warnings() {
    let samples = samples();
    assert!(samples.len() >= 6, "only {} samples", samples.len());
    for (path, sources) in samples {
        let loaded = load(&sources).unwrap_or_else(|faults| panic!("{}: {faults}", path.display()));
        assert_eq!(loaded.warnings, [], "{}", path.display());
        assert_ne!(loaded.config.pools, [], "{}", path.display());
    }
}

#[test]
fn both_formats_of_the_tenants_sample_give_the_same_configuration() {
    let read = |name: &str| {
        let sources = sources(&read(&folder("samples").join(name)));
        load(&sources).expect("no fault").config
    };
    let (text, objects): (Config, Config) = (read("tenants.yaml"), read("tenants-objects.yaml"));
    assert_eq!(text, objects);
    assert_ne!(text.l2_advertisements[0].name, IMPLIED_ADVERTISEMENT);
}
