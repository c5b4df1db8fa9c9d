//! `make bench NAME=plugin`: the time of each command of the kubectl plugin, beside kubectl's list of all Services.

use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Result, ensure};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::{files, interrupt};

use super::TIMEOUT;
use super::results::{self, Results};
use super::scene::Scene;
use crate::figures::cell;
use crate::pause::pause;
use crate::{manifests, say};

const KUBECTL: &str = "get services -A -o json";
const COMMANDS: [&str; 12] = [
    "status",
    "check",
    "services -A",
    "pools",
    "nodes",
    "peers",
    "explain kept/scale-0",
    "drain node-1 --dry-run",
    "history -A",
    "plan -f same.json",
    "check -f same.json",
    "bundle bundle.tar.gz",
];
const WITH_DEAD_NODE: [&str; 3] = ["status", "services -A", "explain kept/scale-0"];
/// The node fails as long before the commands run.
const NOTICED: std::time::Duration = std::time::Duration::from_secs(2);

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct PluginArgs {
    /// Numbers of Services, separated by commas; each adds to those that are there.
    #[arg(long, value_delimiter = ',', default_values_t = [10, 1000, 10_000],
          value_parser = clap::value_parser!(u16).range(1..=60_000))]
    services: Vec<u16>,
    /// Runs of each command.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    trials: u8,
}

/// Measures each number of Services, and prints the table.
pub(crate) fn run(args: &PluginArgs) -> Result<()> {
    let scene = Scene::up()?;
    let lab = &scene.testbed.lab;
    files::write(
        &lab.dirs().file("same.json"),
        manifests::configuration().to_string(),
    )?;
    let mut columns = Vec::new();
    for count in BTreeSet::from_iter(args.services.iter().copied().map(usize::from)) {
        scene.workload.create(count - scene.workload.ips().len())?;
        scene.settle(TIMEOUT);
        scene.wait_until_calm()?;
        let mut results = Results::default();
        results.add("Services", count.to_string());
        let kubectl = || {
            let mut command = lab.kubectl_command();
            command.args(KUBECTL.split(' '));
            Ok(command)
        };
        results.add(
            "kubectl get services -A -o json",
            time(args.trials, kubectl)?,
        );
        for words in COMMANDS {
            results.add(words, time(args.trials, || plugin(lab, words))?);
        }
        if columns.is_empty() {
            with_dead_node(&scene, args.trials)?;
        }
        columns.push(results);
    }
    results::table(&columns)
        .lines()
        .iter()
        .for_each(|line| say::print(line));
    say::print("Each cell has the median in milliseconds, and in brackets the worst run.");
    Ok(())
}

/// The lab's Kubernetes notices a dead node within seconds, and the first runs come before that.
fn with_dead_node(scene: &Scene, trials: u8) -> Result<()> {
    let lab = &scene.testbed.lab;
    lab.fail(3, FailureMode::Power)?;
    pause(NOTICED)?;
    for words in WITH_DEAD_NODE {
        say::print(&format!(
            "with a dead node, {words}: {} ms",
            time(trials, || plugin(lab, words))?
        ));
    }
    lab.heal(3)?;
    scene.testbed.wait_until_ready()
}

/// The plugin that was built beside this program.
fn plugin(lab: &Lab, words: &str) -> Result<Command> {
    let bundle = lab.dirs().file("bundle.tar.gz");
    if bundle.exists() {
        std::fs::remove_file(&bundle)?;
    }
    let mut command = Command::new(std::env::current_exe()?.with_file_name("kubectl-ferrolb"));
    command
        .args(words.split(' '))
        .envs(lab.env()?)
        .current_dir(lab.dirs().file(""));
    Ok(command)
}

fn time(trials: u8, command: impl Fn() -> Result<Command>) -> Result<String> {
    let mut times = Vec::new();
    for _ in 0..trials {
        interrupt::check()?;
        let mut command = command()?;
        let start = Instant::now();
        let output = command.stdout(Stdio::null()).output()?;
        times.push(Some((start.elapsed().as_secs_f64() * 1e3).round()));
        // The exit code 4 is an answer too.
        ensure!(
            matches!(output.status.code(), Some(0 | 4)),
            "{command:?}: {output:?}"
        );
    }
    Ok(cell(times.into_iter()))
}
