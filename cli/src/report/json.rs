//! A report as JSON or YAML. Within one `apiVersion`, fields are only added.

use serde_json::{Value, json};

use super::Report;
use super::text::is_unsafe;

fn value(report: &Report) -> Value {
    let mut all = json!({
        "apiVersion": "cli.ferrolb.io/v1",
        "kind": report.kind,
        "result": report.level(),
        "findings": report.findings,
        "gaps": report.gaps,
    });
    for section in &report.sections {
        let rows = section.rows.iter().map(|row| {
            section
                .columns
                .iter()
                .zip(row)
                .map(|(key, cell)| (*key, cell.value.clone()))
                .collect::<Value>()
        });
        all[section.key] = rows.collect();
    }
    all
}

pub(crate) fn json(report: &Report) -> String {
    escaped(&format!("{:#}\n", value(report)))
}

pub(crate) fn yaml(report: &Report) -> anyhow::Result<String> {
    Ok(escaped(&serde_saphyr::to_string(&value(report))?))
}

/// JSON permits C1 controls and direction overrides in strings, and terminals obey them.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        if character != '\n' && is_unsafe(character) {
            out += &format!("\\u{:04x}", u32::from(character));
        } else {
            out.push(character)
        }
    }
    out
}

/// What `--watch` compares. Ages change in every round, and are no news.
pub(crate) fn without_times(report: &Report) -> Value {
    let mut all = value(report);
    for address in all["addresses"].as_array_mut().into_iter().flatten() {
        address["since"].take();
        address["lastRequest"]["secondsAgo"].take();
    }
    all
}
