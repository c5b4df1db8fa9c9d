//! `make bench NAME=planned`: real clients use a site behind Traefik through reboots, drains and rollouts. MetalLB
//! follows in a lab of its own.

mod losses;
pub(crate) mod pods;
mod report;
pub(crate) mod site;
mod trial;
mod work;

use std::time::Instant;

use anyhow::{Context, Result};
use clap::ValueEnum;
use ferrolb_lab::lab::{ControlPlane, Options, PodNetwork, Timing};
use ferrolb_lab::{files, tools};

use self::report::Report;
use self::site::Addresses;
use self::work::{Row, Work};
use crate::ingress::site::Balancer;
use crate::testbed::Testbed;
use crate::{ingress, say};

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct PlannedArgs {
    /// Trials per row. The nodes own the addresses in turn.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    trials: u8,
    /// Rows to measure, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Row::value_variants().to_vec())]
    rows: Vec<Row>,
    /// HTTP/2 connections to each address, and as many WebSockets.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u16).range(1..))]
    kept: u16,
    /// Where the control plane runs.
    #[arg(long, value_enum, default_value_t = ControlPlane::Apart)]
    control_plane: ControlPlane,
    /// What connects the pods of different nodes.
    #[arg(long, value_enum, default_value_t = Options::default().pod_network)]
    pod_network: PodNetwork,
}

/// Measures the rows and prints the table.
pub(crate) fn run(args: &PlannedArgs) -> Result<()> {
    let mut report = Report::default();
    let measured = Balancer::BOTH
        .into_iter()
        .try_for_each(|balancer| measure(args, balancer, &mut report));
    report.lines().iter().for_each(|line| say::print(line));
    measured
}

fn measure(args: &PlannedArgs, balancer: Balancer, report: &mut Report) -> Result<()> {
    ingress::site::build_programs()?;
    let testbed = Testbed::up_with(&Options {
        control_plane: args.control_plane,
        timing: Timing::K3s,
        pod_network: args.pod_network,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    site::deploy(lab, balancer)?;
    let addresses = Addresses::find(lab, balancer)?;
    for (number, node) in (1..=args.trials).zip((1..=lab.nodes()).cycle()) {
        for &row in &args.rows {
            let (name, began) = (row.name(), Instant::now());
            let title = format!("{name}, trial {number}, node {node}");
            let logs = tools::checkout()
                .join(format!("target/bench-planned/{balancer:?}/{name}/{number}"));
            files::remove_dir(&logs)?;
            pods::set_pre_stop(lab, row == Row::RolloutPreStop)?;
            let entrances = trial::prepare(lab, &addresses, node).context(title.clone())?;
            let prepared = began.elapsed();
            let work = Work::new(lab, node, &logs)?;
            let outcome = trial::run(work, row, &entrances, args.kept).context(title.clone())?;
            say::note(&format!(
                "{title}: took {:.0?}, with {prepared:.0?} to prepare",
                began.elapsed()
            ));
            let lines = outcome.lines();
            lines.iter().for_each(|line| say::note(line));
            files::write(&logs.join("result.txt"), lines.join("\n") + "\n")?;
            report.add(row, outcome);
        }
    }
    Ok(())
}
