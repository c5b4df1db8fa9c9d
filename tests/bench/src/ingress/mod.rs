//! `make bench NAME=ingress`: real clients use sites behind Traefik through a whole outage of a node. MetalLB
//! follows in a lab of its own. Kubernetes has k3s's timing.

mod addresses;
pub(crate) mod records;
mod report;
pub(crate) mod site;
mod trial;
pub(crate) mod visitors;

use anyhow::Result;
use ferrolb_lab::lab::{ControlPlane, Options, Timing};
use ferrolb_lab::{files, tools};

use self::addresses::Addresses;
use self::report::Report;
use self::site::Balancer;
use crate::say;
use crate::testbed::Testbed;

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct IngressArgs {
    /// Trials per load balancer. The servers fail in turn.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    trials: u8,
}

/// Measures, and prints the table.
pub(crate) fn run(args: &IngressArgs) -> Result<()> {
    let mut report = Report::default();
    site::build_programs()?;
    let measured = Balancer::BOTH
        .into_iter()
        .try_for_each(|balancer| measure(balancer, args.trials, &mut report));
    report.lines().iter().for_each(|line| say::print(line));
    measured
}

fn measure(balancer: Balancer, trials: u8, report: &mut Report) -> Result<()> {
    let testbed = Testbed::up_with(&Options {
        control_plane: ControlPlane::ThreeNodes,
        timing: Timing::K3s,
        ..Options::default()
    })?;
    let lab = &testbed.lab;
    balancer.deploy(lab, &["traefik", "coredns", "visitors"], || {
        site::create(lab)
    })?;
    site::kubectl(lab, "rollout status daemonsets --timeout=180s")?;
    let all = (1..=lab.nodes())
        .map(|node| Addresses::create(lab, balancer, node))
        .collect::<Result<Vec<_>>>()?;
    for (number, addresses) in (1..=trials).zip(all.iter().cycle()) {
        say::note(&format!("{balancer:?}, trial {number}"));
        let logs = tools::checkout().join(format!("target/bench-ingress/{balancer:?}/{number}"));
        files::remove_dir(&logs)?;
        let (times, groups) = trial::run(lab, addresses, &logs)?;
        report.add(balancer, times, groups);
    }
    Ok(())
}
