//! Breaks the cluster in each way of `verdicts.yaml`, and holds FerroLB's verdicts against curl.

use serde::Deserialize;
use serde_json::Value;

use super::shell::{outcome, run};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

/// A client without a cached reply, which would hide that no speaker answers.
const CURL: &str = "client ip neighbour flush all; curl --fail --max-time 2 http://10.77.0.245/";
const CONDITION: &str = r#"kubectl -n demo get service web \
    '-ojsonpath={.status.conditions[?(@.type=="ferrolb.io/Announced")].status}'"#;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Row {
    fault: String,
    cause: String,
    expected: Verdicts,
    #[serde(default)]
    undo: String,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Verdicts {
    curl: bool,
    announced: String,
    explain: (u8, String),
    status: u8,
}

fn verdicts(fixture: &Fixture) -> Result<Verdicts, Failure> {
    let (exit, explanation) = outcome(fixture, "kubectl ferrolb explain demo/web -o json")?;
    let explanation: Value = serde_json::from_str(&explanation)?;
    let reason = explanation["services"][0]["status"].as_str();
    Ok(Verdicts {
        explain: (exit, reason.unwrap_or_default().to_owned()),
        status: outcome(fixture, "kubectl ferrolb status")?.0,
        announced: run(fixture, CONDITION)?.trim().to_owned(),
        curl: outcome(fixture, CURL)?.0 == 0,
    })
}

pub(crate) fn agree_with_curl(fixture: &Fixture) -> Result<(), Failure> {
    let rows: Vec<Row> = serde_saphyr::from_str(include_str!("verdicts.yaml"))?;
    for row in rows {
        run(fixture, "kubectl ferrolb status --wait --timeout=90s")?;
        run(fixture, &row.cause)?;
        // The cluster needs time to notice the fault.
        let found = fixture.wait(&row.fault, || {
            let found = verdicts(fixture)?;
            ensure(found == row.expected, || format!("{found:?}"))?;
            Ok(found)
        })?;
        note(&format!("{}: {found:?}", row.fault));
        let is_honest = found.curl == (found.explain.0 == 0) && (found.curl || found.status == 4);
        ensure(is_honest, || format!("{}: curl disagrees", row.fault))?;
        run(fixture, &format!("clean_up; {}", row.undo))?;
    }
    fixture.settle()
}
