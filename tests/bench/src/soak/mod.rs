//! `make soak`: one cluster with the usual workloads lives through a series of ordinary events.
//! The run fails if FerroLB breaks a promise or a bound, or loses more than MetalLB does in the same events.

mod balancers;
mod bounds;
mod census;
mod clients;
mod events;
mod evidence;
mod history;
mod leaks;
mod losses;
mod observer;
mod report;
mod scene;
mod switch;
mod verdict;
mod work;

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use ferrolb_lab::lab::{ControlPlane, Lab};
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{self, Need, Tools};
use ferrolb_lab::{files, forwarding};
use sha2::{Digest, Sha256};

use self::events::{Event, OnCluster, Step};
use self::evidence::{Setup, Span};
use self::losses::Losses;
use self::observer::Observer;
use self::report::{Harm, Report};
use crate::ingress::visitors::now;
use crate::proc::Processors;
use crate::say;
use crate::testbed::Testbed;

/// The seconds between two steps, and after the last step, in which a client can still turn out to hang.
const GAP: u64 = 6;
const LAST_GAP: u64 = 30;
/// The nodes hand out their lowest pod addresses again after this many steps.
const REUSE_STEPS: usize = 4;
/// A step's usual length in seconds. All runs of a seed need the same steps, so no clock may end them.
const STEP_TIME: usize = 23;
/// MetalLB's stored runs are valid while these files stay the same.
const SCENE: [&str; 8] = [
    include_str!("balancers.rs"),
    include_str!("clients.rs"),
    include_str!("events.rs"),
    include_str!("evidence.rs"),
    include_str!("report.rs"),
    include_str!("scene.rs"),
    include_str!("verdict.rs"),
    include_str!("work.rs"),
];

/// How to soak.
#[derive(Debug, clap::Args)]
pub(crate) struct SoakArgs {
    /// Decides the order of the events, but not their exact timing.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The approximate length of each load balancer's run. A shorter run than 8 minutes could not show a leak.
    #[arg(long, default_value_t = 25, value_parser = clap::value_parser!(u16).range(8..))]
    minutes: u16,
    /// These events in place of a seed's, as in `rollout:shop,reboot:2+scale:traefik,rest`.
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["seed", "minutes"])]
    events: Vec<Step>,
    /// Where the control plane runs.
    #[arg(long, value_enum, default_value_t = ControlPlane::Apart)]
    control_plane: ControlPlane,
    /// A variable for the speakers, as in `FERROLB_ARP_LIMIT=0`: for a control, or to plant a fault.
    #[arg(long)]
    speaker_env: Option<String>,
    /// Runs the speakers without a forwarder, as beside Cilium.
    #[arg(long)]
    no_forwarding: bool,
    /// How often MetalLB runs. Its runs' spread is the tolerance; 0 checks only the promises and the bounds.
    #[arg(long, default_value_t = 2)]
    metallb_runs: u8,
}

/// Shows each step, and prints the report also after an error in a step.
pub(crate) fn run(args: &SoakArgs) -> Result<()> {
    for need in [Need::Traefik, Need::Visitors] {
        Tools::standard().ensure(need, &Stderr::new())?;
    }
    let steps = match &args.events[..] {
        [] => Vec::from_iter(
            events::schedule(args.seed).take(usize::from(args.minutes) * 60 / STEP_TIME),
        ),
        chosen => chosen.to_vec(),
    };
    let folder = tools::checkout().join("target/soak");
    let setup = if args.no_forwarding {
        Setup::NoForwarding
    } else {
        Setup::Forwarding
    };
    let report = soak(args, setup, &steps, &folder)?;
    // A failed run of MetalLB must not cost FerroLB's results.
    report.save(&[])?;
    let metallb = (1..=args.metallb_runs).map(|run| baseline(args, &steps, run));
    let (text, faults) = report.save(&metallb.collect::<Result<Vec<_>>>()?)?;
    say::print(&text);
    ensure!(
        faults == 0,
        "the soak has failed; {} has the evidence",
        folder.display()
    );
    ensure!(
        !args.events.is_empty() || report.reused_addresses() > 0,
        "no pod address was reused; add minutes"
    );
    Ok(())
}

/// The losses of one of MetalLB's runs, which is stored for the next soak with the same scene and steps.
fn baseline(args: &SoakArgs, steps: &[Step], run: u8) -> Result<Losses> {
    let inputs = format!("{SCENE:?} {steps:?} {:?}", args.control_plane);
    let digest = Sha256::digest(inputs);
    let key = String::from_iter(digest[..8].iter().map(|byte| format!("{byte:02x}")));
    let folder = tools::checkout().join(format!("target/soak-metallb/{key}-{run}"));
    let file = folder.join("losses.json");
    if !file.exists() {
        say::note(&format!("run {run} of MetalLB"));
        files::write_json(&file, &soak(args, Setup::MetalLB, steps, &folder)?.losses)?;
    }
    Ok(files::read_json(&file)?)
}

fn soak(args: &SoakArgs, setup: Setup, steps: &[Step], folder: &Path) -> Result<Report> {
    let testbed = up(args, setup, steps)?;
    let lab = &testbed.lab;
    files::remove_dir(folder)?;
    say::note("starting the workloads and their clients");
    let entrances = scene::deploy(lab, setup)?;
    if setup == Setup::Forwarding {
        forwarding::expect_active(lab)?;
    }
    let mut observer = Observer::start(&testbed, setup, &entrances, folder)?;
    let outcome = live(lab, setup, steps, &mut observer);
    if setup == Setup::MetalLB {
        outcome?;
    } else {
        say::note("waiting for the quiet end, for up to four minutes");
        let error = outcome.and_then(|()| observer.end()).err();
        let details = error.map(|error| format!("{error:#}"));
        observer.report.harms(Harm::Unfinished, details)?;
    }
    observer.logs.save(&folder.join("logs"))?;
    Ok(observer.report)
}

fn up(args: &SoakArgs, setup: Setup, steps: &[Step]) -> Result<Testbed> {
    if setup == Setup::MetalLB {
        Tools::standard().ensure(Need::MetalLb, &Stderr::new())?;
        return balancers::up(setup, args.control_plane);
    }
    let rolls_back = |step: &Step| step.0.contains(&Event::Cluster(OnCluster::Rollback));
    let release = (steps.iter().any(rolls_back))
        .then(|| tools::release(tools::PREVIOUS_RELEASE, &Stderr::new()))
        .transpose()?;
    let testbed = balancers::up(setup, args.control_plane)?;
    if let Some(release) = &release {
        testbed.lab.add_release(release)?;
    }
    if let Some(variable) = &args.speaker_env {
        testbed.set_variable(variable)?;
    }
    Ok(testbed)
}

fn live(lab: &Lab, setup: Setup, steps: &[Step], observer: &mut Observer<'_>) -> Result<()> {
    let start = Instant::now();
    for (step, number) in steps.iter().zip(1..) {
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
            .during(|| work::run(lab, setup, step).and_then(|()| work::rest(GAP)))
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
    observer.during(|| work::rest(LAST_GAP))
}
