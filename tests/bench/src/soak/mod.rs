//! `make soak`: one cluster with the usual workloads lives through a series of ordinary events.
//! The run fails on harm.

mod attempts;
mod bounds;
mod census;
mod clients;
mod events;
mod evidence;
mod excuses;
mod leaks;
mod observer;
mod pins;
mod report;
mod scene;
mod verdict;
mod work;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrolb_lab::lab::{ControlPlane, Dns, Lab, Options, PodNetwork, Timing};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{self, Need, Tools};
use ferrolb_lab::{files, firewall, forwarding};

use self::events::{Event, OnCluster, Step};
use self::evidence::Span;
use self::observer::Observer;
use crate::ingress::visitors::now;
use crate::proc::Processors;
use crate::say;
use crate::testbed::{SYSTEM, Testbed};

/// The seconds between two steps, and after the last step, in which a client can still turn out to hang.
const GAP: u64 = 6;
const LAST_GAP: u64 = 30;
/// The nodes hand out their lowest pod addresses again after this many steps.
const REUSE_STEPS: usize = 4;

/// How to soak.
#[derive(Debug, clap::Args)]
pub(crate) struct SoakArgs {
    /// Decides the order of the events, but not their exact timing.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// No event begins after this time. A shorter run than 8 minutes could not show a leak.
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u16).range(8..))]
    minutes: u16,
    /// These events in place of a seed's, as in `rollout:shop,reboot:2+scale:traefik,rest`.
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["seed", "minutes"])]
    events: Vec<Step>,
    /// Where the control plane runs.
    #[arg(long, value_enum, default_value_t = ControlPlane::Apart)]
    control_plane: ControlPlane,
    /// The control: no detours, substitutes, resets or marks.
    #[arg(long)]
    no_redirections: bool,
    /// The control in which addresses do not follow their pods.
    #[arg(long)]
    ignore_pod_placement: bool,
    /// Runs the speakers without a forwarder and marks all pods, as the book has it beside Cilium.
    #[arg(long)]
    no_forwarding: bool,
}

/// Shows each step, and prints the report also after an error.
pub(crate) fn run(args: &SoakArgs) -> Result<()> {
    let folder = tools::checkout().join("target/soak");
    let testbed = up(args)?;
    files::remove_dir(&folder)?;
    say::note("starting the workloads and their clients");
    let entrances = scene::deploy(&testbed.lab)?;
    if !args.no_forwarding {
        forwarding::expect_active(&testbed.lab)?;
    }
    let mut observer = Observer::start(&testbed, &entrances, &folder)?;
    observer.report.evidence.lacks_forwarding = args.no_forwarding;
    if args.no_forwarding {
        observer.logs.expect_no_forwarder();
    }
    if let Err(error) = live(args, &testbed.lab, &mut observer) {
        observer
            .report
            .harm(&testbed.lab, "Unfinished", &format!("{error:#}"))?;
    }
    observer.logs.save(&folder.join("logs"))?;
    observer.report.finish()?;
    let is_seeded = args.events.is_empty();
    ensure!(
        !is_seeded || observer.report.reused_addresses() > 0,
        "no pod address was reused; add minutes"
    );
    Ok(())
}

fn up(args: &SoakArgs) -> Result<Testbed> {
    for need in [Need::Traefik, Need::Visitors] {
        Tools::standard().ensure(need, &Stderr::new())?;
    }
    let rolls_back = |step: &Step| step.0.contains(&Event::Cluster(OnCluster::Rollback));
    let release = (args.events.is_empty() || args.events.iter().any(rolls_back))
        .then(|| tools::release(tools::PREVIOUS_RELEASE, &Stderr::new()))
        .transpose()?;
    let testbed = Testbed::up_with(&Options {
        control_plane: args.control_plane,
        timing: Timing::K3s,
        pod_network: PodNetwork::Flannel,
        dns: Dns::Coredns,
        ..Options::default()
    })?;
    if let Some(release) = &release {
        testbed.lab.add_release(release)?;
    }
    firewall::connect(&testbed.lab)?;
    if args.no_forwarding {
        forwarding::turn_off(&testbed.lab)?;
        let setting = "deployment/ferrolb-controller FERROLB_MARK_PODS=all";
        work::kubectl(&testbed.lab, &format!("-n {SYSTEM} set env {setting}"))?;
    }
    if args.ignore_pod_placement {
        let setting = "daemonset/ferrolb-speaker FERROLB_IGNORE_POD_PLACEMENT=true";
        work::kubectl(&testbed.lab, &format!("-n {SYSTEM} set env {setting}"))?;
    }
    if args.no_redirections {
        for setting in [
            "deployment/ferrolb-controller FERROLB_MARK_PODS=none",
            "daemonset/ferrolb-speaker FERROLB_NODE_SILENCE_MS=0",
        ] {
            work::kubectl(&testbed.lab, &format!("-n {SYSTEM} set env {setting}"))?;
        }
    }
    testbed.lab.wait_for_ferrolb(Duration::from_secs(180))?;
    Ok(testbed)
}

fn live(args: &SoakArgs, lab: &Lab, observer: &mut Observer<'_>) -> Result<()> {
    let (start, length) = (
        Instant::now(),
        Duration::from_secs(60) * args.minutes.into(),
    );
    let seeded = events::schedule(args.seed)
        .take_while(|_| args.events.is_empty() && start.elapsed() < length);
    for (step, number) in args.events.iter().cloned().chain(seeded).zip(1..) {
        if number % REUSE_STEPS == 0 {
            work::reuse_addresses(lab)?;
        }
        let (began, processors) = (now(), Processors::now()?);
        let span = Span {
            step: step.clone(),
            began,
            ended: f64::INFINITY,
        };
        observer.report.evidence.spans.push(span);
        observer
            .during(|| work::run(lab, &step).and_then(|()| work::rest(GAP)))
            .context(step.to_string())?;
        observer.report.evidence.spans[number - 1].ended = now();
        let (minutes, took) = (start.elapsed().as_secs() / 60, now() - began);
        let (clock, load) = (
            say::clock(began),
            Processors::now()?.used_since(processors) * 100.0,
        );
        say::note(&format!(
            "minute {minutes}, step {number}: {step} took {took:.0} s from {clock}, CPUs {load:.0} % busy"
        ));
    }
    say::note("waiting for the quiet end, for up to four minutes");
    observer.during(|| work::rest(LAST_GAP))?;
    observer.end()
}
