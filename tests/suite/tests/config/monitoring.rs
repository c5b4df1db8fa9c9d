//! Alerts, dashboard and documents name metrics that exist; each alert is explained and has an
//! example. `make manifests` runs the examples.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use crate::documents::{documents, present};
use crate::metrics::{bgp, controller, speaker};
use crate::{checkout, read};

const RULES: &str = "deploy/monitoring/rules.yaml";
const DASHBOARD: &str = "deploy/monitoring/dashboard.json";

/// The words of a text that could be metrics of ours, or of the process.
fn metrics_in(text: &str) -> BTreeSet<&str> {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let words = text.split(|letter| !is_part(letter));
    let prefixes = ["ferrolb_", "process_"];
    let named = words.filter(|word| prefixes.iter().any(|prefix| word.starts_with(prefix)));
    // A histogram has series of three names.
    let named = named.map(|word| word.strip_suffix("_bucket").unwrap_or(word));
    named.collect()
}

fn alerts() -> Vec<Value> {
    let rules: Value = serde_saphyr::from_str(&read(&checkout().join(RULES))).expect("YAML");
    let rules = rules["spec"]["groups"][0]["rules"].as_array();
    rules.expect("rules").clone()
}

#[test]
fn alerts_dashboard_and_documents_name_metrics_that_exist() {
    let known = [controller(), speaker(), bgp()].map(|metrics| metrics.expect("metrics"));
    let known: BTreeSet<_> = known.iter().flatten().map(|metric| &*metric.name).collect();
    for file in [RULES, DASHBOARD] {
        let text = read(&checkout().join(file));
        let named = metrics_in(&text);
        assert!(named.len() > 10, "{file} names {named:?}");
        let unknown: Vec<_> = named.difference(&known).collect();
        assert_eq!(unknown, [&""; 0], "{file}");
    }
    for (path, document) in present() {
        let code = document.code.join(" ");
        // The names of crates, which log filters contain, are shorter.
        let is_long = |name: &&str| name.matches('_').count() > 1;
        let named = metrics_in(&code).into_iter().filter(is_long);
        let unknown: Vec<_> = named.filter(|name| !known.contains(name)).collect();
        assert_eq!(unknown, [""; 0], "{}", path.display());
    }
}

/// The values of labels that alerts select exist too; those of `reason` and `result` are
/// there from the start.
#[test]
fn alerts_select_label_values_that_exist() {
    let all = [controller(), speaker(), bgp()].map(|metrics| metrics.expect("metrics"));
    let values = all
        .iter()
        .flatten()
        .flat_map(|metric| metric.labels.values());
    let values: BTreeSet<_> = values.flatten().map(String::as_str).collect();
    for alert in alerts() {
        let expression = alert["expr"].as_str().expect("an expression");
        if !expression.contains("ferrolb_") {
            continue;
        }
        for value in expression
            .split('"')
            .skip(1)
            .step_by(2)
            .flat_map(|alternatives| alternatives.split('|'))
        {
            assert!(values.contains(value), "{}: {value}", alert["alert"]);
        }
    }
}

#[test]
fn each_alert_has_an_example_and_a_section_that_says_what_to_do() {
    let examples = read(&checkout().join("deploy/monitoring/rules-test.yaml"));
    let documents = documents();
    for alert in alerts() {
        let name = alert["alert"].as_str().expect("a name");
        assert!(
            examples.contains(&format!("name: {name}")),
            "{name} has no example"
        );
        let runbook = alert["annotations"]["runbook"].as_str().expect("a runbook");
        let (file, anchor) = runbook.split_once('#').expect("an anchor");
        assert_eq!(anchor, name.to_lowercase(), "{name}");
        let page = &documents[Path::new(file)];
        assert!(page.anchors.contains(anchor), "{runbook} does not exist");
    }
}
