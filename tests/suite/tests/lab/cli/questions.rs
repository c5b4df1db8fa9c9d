//! Replays the support questions in `questions.yaml`.

use serde::Deserialize;

use super::shell::{answers, outcome, run};
use crate::harness::commands::commands;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    question: String,
    cause: String,
    ask: String,
    answer: Vec<String>,
    exit: u8,
    #[serde(default)]
    book: Vec<String>,
    #[serde(default)]
    undo: String,
}

pub(crate) fn are_answered(fixture: &Fixture) -> Result<(), Failure> {
    let cases: Vec<Case> = serde_saphyr::from_str(include_str!("questions.yaml"))?;
    for case in cases {
        note(&format!("# {}", case.question));
        run(fixture, "kubectl ferrolb status --wait --timeout=90s")?;
        run(fixture, &case.cause)?;
        answers(fixture, &case.ask, case.exit, &case.answer)?;
        for heading in &case.book {
            for block in commands("docs/troubleshoot.md", heading)? {
                let (code, output) = outcome(fixture, &block)?;
                note(&format!("[{heading}] $ {block}{output}"));
                ensure(code == 0 || code == case.exit, || {
                    format!("exit code {code}: {block}")
                })?;
            }
        }
        run(fixture, &format!("clean_up; {}", case.undo))?;
    }
    Ok(())
}
