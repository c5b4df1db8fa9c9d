//! The container engine, by its command line. A command that fails ends the test.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Output};

use ferrolb_lab::tools::checkout;

fn output(args: &[&str]) -> Output {
    let mut docker = Command::new("docker");
    docker.args(args).current_dir(checkout());
    docker.output().expect("docker")
}

/// What a command of the engine prints.
pub(crate) fn docker(args: &[&str]) -> Vec<u8> {
    let output = output(args);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "docker {args:?}: {errors}");
    output.stdout
}

/// Runs a command line in a new container, to its end (`--rm`) or in the background (`--detach`).
pub(crate) fn run(how: &str, flags: &[String], image: &str, command: &[&str]) -> String {
    let entrypoint = format!("--entrypoint={}", command[0]);
    let mut args = vec!["run", how, &entrypoint];
    args.extend(flags.iter().map(String::as_str));
    args.push(image);
    args.extend(&command[1..]);
    let printed = docker(&args);
    String::from_utf8_lossy(&printed).trim().to_owned()
}

/// A container, by its id, that is removed with this value.
pub(crate) struct Container(pub(crate) String);

impl Container {
    /// Runs a command in it. If that fails, the error has what it and the container's own program
    /// print.
    pub(crate) fn exec(&self, command: &[&str]) -> Result<(), String> {
        let mut args = vec!["exec", &self.0];
        args.extend(command);
        let exec = output(&args);
        if exec.status.success() {
            return Ok(());
        }
        let logs = output(&["logs", "--tail=5", &self.0]);
        let texts = [exec.stdout, exec.stderr, logs.stdout, logs.stderr];
        Err(String::from_utf8_lossy(&texts.concat()).into_owned())
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        output(&["rm", "--force", &self.0]);
    }
}

/// The size of each file in an image, by its path.
pub(crate) fn sizes(image: &str) -> BTreeMap<PathBuf, u64> {
    // The container is never started, so the command does not matter.
    let id = docker(&["create", image, "/none"]);
    let container = Container(String::from_utf8_lossy(&id).trim().to_owned());
    let exported = docker(&["export", &container.0]);
    let mut archive = tar::Archive::new(&*exported);
    let entries = archive.entries().expect("an archive").map(|entry| {
        let entry = entry.expect("an entry");
        (entry.path().expect("a path").into_owned(), entry.size())
    });
    entries.collect()
}
