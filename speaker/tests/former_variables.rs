//! The speaker program reads variables by the names that they had in 0.1.0.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::process::Command;

/// The complaint of a speaker with these variables, which shows the value that it has read.
fn complaint(variables: &[(&str, &str)]) -> String {
    let mut speaker = Command::new(env!("CARGO_BIN_EXE_ferrolb-speaker"));
    let output = speaker.env_clear().envs(variables.iter().copied()).output();
    String::from_utf8(output.unwrap().stderr).unwrap()
}

#[test]
fn probe_fresh_ms_sets_the_initial_probe_time() {
    let text = complaint(&[("FERROLB_PROBE_FRESH_MS", "old")]);
    assert!(text.contains("'old' for '--initial-probe-ms"), "{text}");
}

#[test]
fn the_present_name_wins() {
    let text = complaint(&[
        ("FERROLB_PROBE_FRESH_MS", "old"),
        ("FERROLB_INITIAL_PROBE_MS", "new"),
    ]);
    assert!(text.contains("'new' for '--initial-probe-ms"), "{text}");
}
