//! `make bench NAME=rest`: what speakers use at rest and how fast they fail over, by their number.

mod failovers;
mod metallb;
mod overload;
mod usage;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;

use self::usage::Pod;
use crate::figures::{Figures, Table};
use crate::members::{Members, Rig};
use crate::pause::pause;
use crate::say;

/// How long a new cluster is left alone before it is measured.
const WARM_UP: Duration = Duration::from_secs(15);

/// How to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct RestArgs {
    /// Numbers of speakers, separated by commas; at most 150.
    #[arg(long, value_delimiter = ',', default_values_t = [3, 10, 30, 100],
          value_parser = clap::value_parser!(u8).range(2..=150))]
    members: Vec<u8>,
    /// Services for each speaker.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..))]
    services: u8,
    /// Seconds at rest.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Failovers of FerroLB at each size.
    #[arg(long, default_value_t = 9)]
    trials: usize,
    /// Seconds between two failovers. Many speakers on few CPUs all stall during a failover, which
    /// raises their detect time for the next one.
    #[arg(long, default_value_t = 10)]
    gap: u64,
    /// Failovers of MetalLB at each size; 0 leaves MetalLB out.
    #[arg(long, default_value_t = 1)]
    metallb_trials: usize,
    /// Also starves this many speakers of CPU for a minute, if that is one of the sizes.
    #[arg(long, default_value_t = 30)]
    starve: u8,
    /// A folder with ferrolb-controller, -speaker and -forwarder, in place of this checkout's.
    #[arg(long)]
    programs: Option<PathBuf>,
}

/// Measures each number of speakers and prints the table.
pub(crate) fn run(args: &RestArgs) -> Result<()> {
    let head = [
        "",
        "speakers",
        "CPU %",
        "wake-ups/s",
        "frames/s",
        "kB/s",
        "MiB",
        "needless takeovers",
        "failover ms",
        "worst",
        "trials",
    ];
    let (mut table, mut sentences) = (Table::new(1, &head), Vec::new());
    let mut add = |row: Vec<String>| {
        say::note(&row.join("  "));
        table.row(row);
    };
    for &count in &args.members {
        let rig = Rig::up(count, args.programs.as_deref())?;
        let members = rig.members(count, usize::from(count) * usize::from(args.services))?;
        add(ferrolb(args, &rig, &members)?);
        if count == args.starve {
            let sentence = overload::run(&rig, &members)?;
            say::note(&sentence);
            sentences.push(sentence);
        }
        drop(members);
        if args.metallb_trials > 0 {
            add(beside_metallb(args, &rig, count)?);
        }
    }
    for line in table.lines().iter().chain(&sentences) {
        say::print(line);
    }
    Ok(())
}

fn ferrolb(args: &RestArgs, rig: &Rig, members: &Members<'_>) -> Result<Vec<String>> {
    pause(WARM_UP)?;
    let (pods, before) = (members.pods(), members.takeovers()?);
    let mut row = at_rest("FerroLB", args, rig, &pods)?;
    row.push(format!("{:.0}", members.takeovers()? - before));
    let times = failovers::run(rig, args.trials, || {
        members.wait_until_agreed()?;
        pause(Duration::from_secs(args.gap))
    })?;
    row.extend(cells(&times));
    Ok(row)
}

fn beside_metallb(args: &RestArgs, rig: &Rig, count: u8) -> Result<Vec<String>> {
    let speakers = metallb::start(rig, count)?;
    pause(WARM_UP)?;
    let pods = Vec::from_iter(speakers.iter().map(|speaker| vec![speaker.pid()]));
    let mut row = at_rest("MetalLB", args, rig, &pods)?;
    row.push(String::new());
    // A returning speaker takes its addresses back, and tells nobody when it has.
    let times = failovers::run(rig, args.metallb_trials, || pause(WARM_UP))?;
    row.extend(cells(&times));
    Ok(row)
}

fn at_rest(name: &str, args: &RestArgs, rig: &Rig, pods: &[Pod]) -> Result<Vec<String>> {
    let used = usage::median(pods, || {
        rig.workload.rest(Duration::from_secs(args.seconds))
    })?;
    Ok(vec![
        name.to_owned(),
        pods.len().to_string(),
        format!("{:.2}", used.cpu * 100.0),
        format!("{:.0}", used.wake_ups),
        format!("{:.0}", used.frames),
        format!("{:.1}", used.bytes / 1000.0),
        format!("{:.0}", used.resident),
    ])
}

fn cells(milliseconds: &[f64]) -> [String; 3] {
    let figure = |pick: fn(Figures) -> f64| {
        let figures = Figures::of(milliseconds);
        figures.map_or_else(String::new, |figures| format!("{:.0}", pick(figures)))
    };
    [
        figure(|figures| figures.median),
        figure(|figures| figures.max),
        milliseconds.len().to_string(),
    ]
}
