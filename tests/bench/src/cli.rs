//! The time of `kubectl ferrolb status` and `explain` beside `kubectl get services -A`, as the
//! number of Services grows.

use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result};
use clap::Args;
use ferrolb_lab::lab::{Lab, Options, Timing};
use ferrolb_lab::{interrupt, run};

use crate::client::apply;
use crate::figures::{Figures, Table};
use crate::testbed::Testbed;
use crate::workload::Workload;
use crate::{manifests, say};

#[derive(Debug, Args)]
pub(crate) struct CliArgs {
    /// The program kubectl-ferrolb.
    plugin: PathBuf,
    /// The numbers of Services, ascending.
    #[arg(long, value_delimiter = ',', default_value = "100,1000,10000")]
    services: Vec<usize>,
    /// Runs of each command at each size.
    #[arg(long, default_value_t = 7)]
    runs: usize,
}

pub(crate) fn run(args: &CliArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::Default,
        ..Options::default()
    })?;
    apply(&testbed.lab, &manifests::configuration())?;
    let workload = Workload::of(&testbed.lab)?;
    let head = [
        "Services",
        "kubectl ms",
        "status ms",
        "ratio",
        "explain NAME ms",
        "explain IP ms",
    ];
    let (mut table, mut created) = (Table::new(0, &head), 0);
    for &count in &args.services {
        let more = count.checked_sub(created).filter(|missing| *missing > 0);
        workload.create(more.context("--services must be ascending, and above 0")?)?;
        created = count;
        run::output(&mut plugin(
            args,
            &testbed.lab,
            "status --wait --strict --timeout=15m",
        )?)?;
        let [kubectl, status, name, ip] = medians(args, &testbed)?;
        let mut row = vec![count.to_string()];
        row.extend([kubectl, status, name, ip].map(|time| format!("{time:.0}")));
        row.insert(3, format!("{:.2}", status / kubectl));
        say::note(&row.join(" "));
        table.row(row);
    }
    table.lines().iter().for_each(|line| say::print(line));
    Ok(())
}

fn plugin(args: &CliArgs, lab: &Lab, words: &str) -> Result<Command> {
    let program = args
        .plugin
        .canonicalize()
        .context("cannot find the plugin")?;
    let mut command = lab.kubectl_command();
    command.env(
        "PATH",
        program.parent().context("the plugin has no folder")?,
    );
    command.arg("ferrolb").args(words.split(' '));
    Ok(command)
}

/// The commands take turns, so that background load affects all alike. With `--strict`, an
/// incomplete answer fails the bench.
fn medians(args: &CliArgs, testbed: &Testbed) -> Result<[f64; 4]> {
    let lab = &testbed.lab;
    let mut kubectl = lab.kubectl_command();
    kubectl.args(["get", "services", "-A"]);
    let commands = [
        kubectl,
        plugin(args, lab, "status --strict")?,
        plugin(args, lab, "explain --strict kept/scale-0")?,
        plugin(args, lab, &format!("explain --strict {}", testbed.v4))?,
    ];
    let mut series = commands.map(|command| (command, Vec::new()));
    for _ in 0..args.runs {
        interrupt::check()?;
        for (command, times) in &mut series {
            let start = Instant::now();
            run::output(command)?;
            times.push(start.elapsed().as_secs_f64() * 1000.0);
        }
    }
    Ok(series.map(|(_, times)| Figures::of(&times).map_or(f64::NAN, |figures| figures.median)))
}
