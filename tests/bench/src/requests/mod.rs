//! `make bench-requests`: a client sends 50 requests a second to a Service with the default traffic
//! policy while a node fails. The table shows how long requests fail, and how many. The same fault hits
//! two baselines: a Service without marks, and a Service of MetalLB. Kubernetes has its default timing.

mod rows;
mod trial;
mod workloads;

use std::time::Duration;

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::lab::{Options, Timing};
use ferrolb_lab::probe::Silence;

use self::rows::Row;
use self::trial::Trial;
use self::workloads::Baselines;
use crate::figures::{Figures, Table};
use crate::say;
use crate::testbed::Testbed;

/// How long the cluster may take to recover.
const TIMEOUT: Duration = Duration::from_secs(240);
/// In the order of a trial's results.
const BALANCERS: [&str; 3] = ["FerroLB", "FerroLB without marks", "MetalLB"];

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct RequestsArgs {
    /// Trials per row.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    trials: u32,
    /// How many of these trials also measure the baselines, which takes a minute longer [default: all].
    #[arg(long)]
    baseline_trials: Option<u32>,
    /// Rows to measure, separated by commas [default: all].
    #[arg(long, value_enum, value_delimiter = ',')]
    rows: Vec<Row>,
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=6))]
    nodes: u8,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &RequestsArgs) -> Result<()> {
    let head = [
        "row",
        "load balancer",
        "trials",
        "failing, s",
        "max",
        "failed requests",
        "max",
    ];
    let mut table = Table::new(2, &head);
    let rows = match args.rows.as_slice() {
        [] => Row::value_variants(),
        chosen => chosen,
    };
    let mut labs = rows.chunk_by(|row, next| row.control_plane() == next.control_plane());
    let measured = labs.try_for_each(|rows| measure_in_one_lab(args, rows, &mut table));
    table.lines().iter().for_each(|line| say::print(line));
    measured
}

fn measure_in_one_lab(args: &RequestsArgs, rows: &[Row], table: &mut Table) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        nodes: args.nodes,
        timing: Timing::Default,
        control_plane: rows[0].control_plane(),
        ..Options::default()
    })?;
    workloads::configure(&testbed.lab, None)?;
    let baseline_trials = args.baseline_trials.unwrap_or(args.trials);
    let is_compared = baseline_trials > 0 && rows.iter().any(|row| row.has_baselines());
    let baselines = is_compared
        .then(|| Baselines::install(&testbed.lab))
        .transpose()?;
    for &row in rows {
        let measured = workloads::prepare(&testbed.lab, row)?;
        let mut results = BALANCERS.map(|balancer| (balancer, Vec::new()));
        for number in 0..args.trials {
            let trial = Trial {
                testbed: &testbed,
                row,
                measured: &measured,
                baselines: baselines
                    .as_ref()
                    .filter(|_| row.has_baselines() && number < baseline_trials),
            };
            for ((balancer, trials), requests) in results.iter_mut().zip(trial.run()?) {
                let (row, lost, failing) = (row.name(), requests.lost, requests.failing);
                say::note(&format!("{row}, {balancer}: {lost} failed, {failing:.2?}"));
                trials.push(requests);
            }
        }
        for line in results
            .iter()
            .filter_map(|(balancer, trials)| line(row, balancer, trials))
        {
            table.row(line);
        }
    }
    Ok(())
}

/// One line of the table; none without a trial.
fn line(row: Row, balancer: &str, trials: &[Silence]) -> Option<Vec<String>> {
    let figures =
        |value: fn(&Silence) -> f64| Figures::of(&Vec::from_iter(trials.iter().map(value)));
    let seconds = figures(|trial| trial.failing.as_secs_f64())?;
    let failed = figures(|trial| trial.lost as f64)?;
    let mut line = vec![row.name(), balancer.to_owned(), trials.len().to_string()];
    line.extend([seconds.median, seconds.max].map(|time| format!("{time:.2}")));
    line.extend([failed.median, failed.max].map(|count| count.to_string()));
    Some(line)
}
