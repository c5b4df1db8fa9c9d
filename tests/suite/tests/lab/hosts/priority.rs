//! A test of which threads of a speaker come first where the processor is scarce.

use std::fs::{read_dir, read_to_string};
use std::path::Path;

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

/// The nice value, counted from the field after the name (proc_pid_stat(5)).
const NICE: usize = 16;

pub(crate) fn engine_and_responder_come_first(fixture: &Fixture) -> Result<(), Failure> {
    let pids = fixture.lab.pids("speaker-1")?;
    ensure(!pids.is_empty(), || "no speaker runs on node-1".to_owned())?;
    let mut unseen = vec!["engine", "wire", "ferrolb-speaker"];
    for pid in pids {
        for thread in read_dir(format!("/proc/{pid}/task"))? {
            let (name, nice) = name_and_nice(&thread?.path())?;
            unseen.retain(|expected| *expected != name);
            let is_right = match name.as_str() {
                "engine" | "wire" => nice <= 0,
                "ferrolb-speaker" => nice > 0,
                _ => true,
            };
            ensure(is_right, || {
                format!("thread {name} has the nice value {nice}")
            })?;
        }
    }
    ensure(unseen.is_empty(), || {
        format!("no thread is named {unseen:?}")
    })
}

fn name_and_nice(thread: &Path) -> Result<(String, i32), Failure> {
    let name = read_to_string(thread.join("comm"))?.trim().to_owned();
    let stat = read_to_string(thread.join("stat"))?;
    let fields = stat.rsplit(") ").next().unwrap_or_default();
    let nice = fields.split(' ').nth(NICE).unwrap_or_default();
    Ok((name, nice.parse()?))
}
