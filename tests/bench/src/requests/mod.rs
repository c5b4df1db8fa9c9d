//! `make bench-requests`: a client sends 50 requests a second to a Service with the default traffic
//! policy while a node fails. The table shows how long requests fail, and how many. The same fault hits
//! two baselines: a Service without detour and marks, and a Service of MetalLB. Kubernetes has its default timing.

pub(crate) mod clients;
mod rows;
mod trial;
pub(crate) mod workloads;

use std::time::Duration;

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::forwarding;
use ferrolb_lab::lab::{Options, Timing};

use self::rows::Row;
use self::trial::{Outcome, Trial};
use self::workloads::{Baselines, Measured};
use crate::figures::{Figures, Table};
use crate::say;
use crate::testbed::Testbed;

/// How long the cluster may take to recover.
const TIMEOUT: Duration = Duration::from_secs(240);
/// In the order of a trial's results.
const BALANCERS: [&str; 3] = ["FerroLB", "FerroLB without marks", "MetalLB"];
/// The window of the row in which no endpoint can ever change.
const WITHOUT_API_SERVER: u64 = 10;

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct RequestsArgs {
    /// Trials per row.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    trials: u32,
    /// How many of these trials also measure the baselines, which takes a minute longer [default: all].
    #[arg(long)]
    baseline_trials: Option<u32>,
    /// Turns forwarding off, so that only the marks help.
    #[arg(long)]
    no_forwarding: bool,
    /// Ends each trial so many seconds after the fault [default: when the endpoints have changed].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    window: Option<u64>,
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
    if args.no_forwarding {
        forwarding::turn_off(&testbed.lab)?;
    }
    for &row in rows {
        let series = Series {
            args,
            testbed: &testbed,
            row,
            measured: workloads::prepare(&testbed.lab, row)?,
            baselines: baselines.as_ref().filter(|_| row.has_baselines()),
        };
        series.run(baseline_trials, table)?;
    }
    Ok(())
}

/// The trials of one row.
struct Series<'a> {
    args: &'a RequestsArgs,
    testbed: &'a Testbed,
    row: Row,
    measured: Measured,
    baselines: Option<&'a Baselines>,
}

impl Series<'_> {
    /// Adds the row's lines to the table. The first `compared` trials include the baselines.
    fn run(&self, compared: u32, table: &mut Table) -> Result<()> {
        let (row, is_frozen) = (self.row.name(), self.row == Row::LinkOnlyServer);
        let window = self.args.window.or(is_frozen.then_some(WITHOUT_API_SERVER));
        let mut results: Vec<_> = BALANCERS.iter().map(|name| (*name, Vec::new())).collect();
        for number in 0..self.args.trials {
            if !self.args.no_forwarding {
                self.testbed.wait_until_ready()?;
                forwarding::expect_ready_for_pauses(&self.testbed.lab)?;
            }
            let trial = Trial {
                testbed: self.testbed,
                row: self.row,
                measured: &self.measured,
                baselines: self.baselines.filter(|_| number < compared),
                window: window.map(Duration::from_secs),
            };
            for ((balancer, trials), outcome) in results.iter_mut().zip(trial.run()?) {
                let (lost, failing) = (outcome.requests.lost, outcome.requests.failing);
                say::note(&format!("{row}, {balancer}: {lost} failed, {failing:.2?}"));
                trials.push(outcome);
            }
        }
        for (balancer, trials) in results {
            for line in lines(&row, balancer, &trials) {
                table.row(line);
            }
        }
        Ok(())
    }
}

/// The line of the requests and the line of the UDP flow; none without a trial.
fn lines(row: &str, balancer: &str, trials: &[Outcome]) -> Vec<Vec<String>> {
    let figures = |value: fn(&Outcome) -> Option<f64>| {
        Figures::of(&Vec::from_iter(trials.iter().filter_map(value)))
    };
    let line = |row: String, seconds: Figures, failed: [String; 2]| {
        let mut line = vec![row, balancer.to_owned(), trials.len().to_string()];
        line.extend([seconds.median, seconds.max].map(|time| format!("{time:.2}")));
        line.extend(failed);
        line
    };
    let requests = figures(|trial| Some(trial.requests.failing.as_secs_f64()))
        .zip(figures(|trial| Some(trial.requests.lost as f64)))
        .map(|(seconds, failed)| {
            let failed = [failed.median, failed.max].map(|count| count.to_string());
            line(row.to_owned(), seconds, failed)
        });
    let flow = figures(|trial| Some(trial.flow?.as_secs_f64()))
        .map(|seconds| line(format!("{row}, UDP"), seconds, Default::default()));
    requests.into_iter().chain(flow).collect()
}
