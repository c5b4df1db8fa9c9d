//! `make bench NAME=one-pod`: FerroLB and MetalLB each announce a default Service for the same single pod.

mod replicas;
mod trial;

use std::collections::BTreeMap;

use anyhow::Result;
use clap::ValueEnum;
use ferrolb_lab::lab::{ControlPlane, Options, PodNetwork, Timing};

use self::trial::{Cells, HEAD, Row, Scene};
use crate::figures::Table;
use crate::say;
use crate::testbed::{SYSTEM, Testbed};

const BALANCERS: [&str; 2] = ["FerroLB", "MetalLB"];

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct OnePodArgs {
    /// Trials per row. The pod runs on each node in turn.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    trials: u8,
    /// Rows to measure, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Row::value_variants().to_vec())]
    rows: Vec<Row>,
    /// Measure these rows instead, with a pod on each node; without a value, all of them.
    #[arg(long, value_enum, value_delimiter = ',', num_args = 0.., conflicts_with = "rows")]
    replicas: Option<Vec<replicas::Row>>,
    /// Give both Services the traffic policy `Local`.
    #[arg(long, conflicts_with = "replicas")]
    local: bool,
    /// Give the speakers this flag, as a control.
    #[arg(long)]
    ignore_pod_placement: bool,
    /// Where the control plane runs.
    #[arg(long, value_enum, default_value_t = ControlPlane::Apart)]
    control_plane: ControlPlane,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &OnePodArgs) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        timing: Timing::Default,
        control_plane: args.control_plane,
        pod_network: PodNetwork::Flannel,
        ..Options::default()
    })?;
    if args.ignore_pod_placement {
        let set = format!(
            "-n {SYSTEM} set env daemonset/ferrolb-speaker FERROLB_IGNORE_POD_PLACEMENT=true"
        );
        testbed.lab.kubectl(set.split(' '))?;
    }
    if let Some(rows) = &args.replicas {
        return replicas::run(&testbed, rows, args.trials);
    }
    let scene = Scene::create(&testbed, if args.local { "Local" } else { "Cluster" })?;
    let mut results: BTreeMap<Row, Vec<[Cells; 2]>> = BTreeMap::new();
    let mut nodes = (1..=testbed.nodes()).cycle().take(args.trials.into());
    let measured = nodes.try_for_each(|node| {
        args.rows.iter().try_for_each(|&row| {
            let cells = scene.trial(row, node)?;
            say::note(&format!("{row:?}, pod on node {node}: {cells:?}"));
            results.entry(row).or_default().push(cells);
            Ok(())
        })
    });
    let mut table = Table::new(2, &[&["row", "load balancer"][..], &HEAD].concat());
    for (row, trials) in results {
        for (index, balancer) in BALANCERS.into_iter().enumerate() {
            let cell = |column: usize| {
                Vec::from_iter(trials.iter().map(|trial| &*trial[index][column])).join(" ")
            };
            let names = [format!("{row:?}"), balancer.to_owned()];
            table.row(names.into_iter().chain((0..HEAD.len()).map(cell)).collect());
        }
    }
    table.lines().iter().for_each(|line| say::print(line));
    say::print("Each cell has every trial.");
    measured
}
