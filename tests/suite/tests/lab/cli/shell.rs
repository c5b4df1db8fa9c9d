//! Runs the plugin from a shell that has the functions of `helpers.sh`.

use serde_json::Value;

use crate::harness::commands;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

pub(super) fn run(fixture: &Fixture, script: &str) -> Result<String, Failure> {
    let script = format!("{}\n{script}", include_str!("helpers.sh"));
    commands::shell(&fixture.lab, commands::folder()?.path(), &script)
}

/// The exit code of a command, and both of its outputs.
pub(super) fn outcome(fixture: &Fixture, command: &str) -> Result<(u8, String), Failure> {
    let text = run(
        fixture,
        &format!("set +e; (set -e; {command}\n) 2>&1; printf '\\n%s' $?"),
    )?;
    let (output, code) = text.rsplit_once('\n').unwrap_or_default();
    Ok((code.parse()?, output.to_owned()))
}

pub(super) fn json(fixture: &Fixture, command: &str) -> Result<Value, Failure> {
    Ok(serde_json::from_str(&run(
        fixture,
        &format!("{command} -o json"),
    )?)?)
}

/// Waits until the cluster has noticed a change, so that the command prints all these parts. Line
/// breaks and padding count as one blank.
pub(crate) fn answers(
    fixture: &Fixture,
    command: &str,
    exit: u8,
    parts: &[impl AsRef<str>],
) -> Result<(), Failure> {
    let output = fixture.wait(command, || {
        let (code, output) = outcome(fixture, command)?;
        let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
        let missing = parts
            .iter()
            .map(AsRef::as_ref)
            .find(|part| !words.contains(part));
        ensure(code == exit && missing.is_none(), || {
            format!("exit code {code}, missing {missing:?}:\n{output}")
        })?;
        Ok(output)
    })?;
    note(&format!("$ {command}\n{output}"));
    Ok(())
}
