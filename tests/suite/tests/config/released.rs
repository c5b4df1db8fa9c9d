//! Nothing that `released.txt` lists may vanish. The suite `api` checks the routes, and the tests in
//! `cli` check the plugin's commands, exit codes and JSON.

use std::collections::BTreeSet;
use std::path::Path;

use clap::CommandFactory;
use ferrolb_api::bgp_status::BgpState;
use ferrolb_api::views::{ControllerState, SpeakerState};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::documents::{documents, has_place, redirect};
use crate::flags::programs;
use crate::{checkout, metrics, read};

/// The rest of each line that begins with this word.
fn released(kind: &str) -> Vec<&'static str> {
    let lines = include_str!("released.txt").lines();
    let found: Vec<_> = lines
        .filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '))
        .collect();
    assert!(!found.is_empty(), "released.txt has no line for {kind}");
    found
}

#[track_caller]
fn assert_all_exist(kind: &str, exists: impl Fn(&str) -> bool) {
    let mut gone = released(kind);
    gone.retain(|name| !exists(name));
    assert_eq!(gone, [""; 0], "{kind}");
}

/// The lines that `released.txt` would have for this version.
fn present() -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    let forwarder = ("forwarder", ferrolb_forwarder::args::Args::command());
    for (program, command) in programs().into_iter().chain([forwarder]) {
        for flag in command.get_arguments() {
            let aliases = flag.get_all_aliases().unwrap_or_default();
            let names = flag.get_long().into_iter().chain(aliases);
            lines.extend(names.map(|name| format!("{program} --{name}")));
            lines.extend(
                flag.get_env()
                    .map(|name| format!("{program} {}", name.display())),
            );
        }
    }
    for (program, metrics) in [
        ("controller", metrics::controller()),
        ("speaker", metrics::speaker()),
        ("bgp", metrics::bgp()),
    ] {
        let metrics = metrics.expect("metrics").into_iter();
        lines.extend(metrics.map(|metric| format!("{program} {}", metric.name)));
    }
    lines
}

#[test]
fn released_flags_variables_and_metrics_still_exist() {
    let present = present();
    for program in ["controller", "speaker", "bgp", "forwarder"] {
        assert_all_exist(program, |name| {
            present.contains(&format!("{program} {name}"))
        });
    }
}

#[test]
fn released_helm_values_still_exist() {
    let schema = read(&checkout().join("deploy/helm/ferrolb/values.schema.json"));
    let schema: Value = serde_json::from_str(&schema).expect("JSON");
    assert_all_exist("helm", |path| {
        let mut names = path.split('.');
        names
            .try_fold(&schema, |schema, name| schema["properties"].get(name))
            .is_some()
    });
}

/// Released programs, alerts and manifests send their users to these places.
#[test]
fn released_places_in_the_book_still_exist_or_are_redirected() {
    let documents = documents();
    assert_all_exist("page", |place| {
        has_place(&documents, redirect(place).as_deref().unwrap_or(place))
    });
}

/// The tests in `reasons` hold the reference to the code.
#[test]
fn released_reasons_still_exist() {
    let reference = read(&checkout().join("docs/reference.md"));
    assert_all_exist("reason", |reason| {
        reference.contains(&format!("`{reason}`"))
    });
    let plugin = source(&checkout().join("cli/src"));
    assert_all_exist("finding", |reason| {
        plugin.contains(&format!("\"{reason}\""))
    });
}

fn source(path: &Path) -> String {
    match path.read_dir() {
        Ok(_) if path.ends_with("tests") => String::new(),
        Ok(entries) => entries
            .map(|entry| source(&entry.expect("an entry").path()))
            .collect(),
        Err(_) => read(path),
    }
}

/// Today's types must read the released pages, and write each field back unchanged.
#[test]
fn released_state_fields_still_exist() {
    let mut pages = Value::Null;
    for line in released("state") {
        let (pointer, sample) = line.split_once(' ').expect("a sample value");
        let field = pointer.split('/').skip(1).fold(&mut pages, |parent, step| {
            if step != "0" {
                return &mut parent[step];
            }
            *parent = json!([parent.get(0)]);
            &mut parent[0]
        });
        *field = sample.parse().expect("JSON");
    }
    let today = json!({
        "controller": ControllerState::deserialize(&pages["controller"]).expect("the controller's page"),
        "speaker": SpeakerState::deserialize(&pages["speaker"]).expect("the speaker's page"),
        "bgp": BgpState::deserialize(&pages["bgp"]).expect("the page of ferrolb-bgp"),
    });
    assert_all_exist("state", |line| {
        line.split_once(' ')
            .is_some_and(|(pointer, _)| today.pointer(pointer) == pages.pointer(pointer))
    });
}
