//! `make soak`: many speakers on a LAN that loses frames, with all processors busy,
//! for a long time. Unless faults are asked for, nothing fails, so there should be no
//! takeovers; and never may a program hold more and more, which is an error.

mod faults;
mod held;
mod warnings;

use std::ops::Add;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{files, interrupt, netns, run as program};

use self::held::Course;
use self::warnings::Warnings;
use crate::busy::Busy;
use crate::count::Count;
use crate::manifests;
use crate::members::{Members, Rig};
use crate::pause::pause;
use crate::say;
use crate::stolen::Standstills;
use crate::wire::stranger::{Flood, Kind, Stranger};

/// How often an interim report is printed.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// How to soak.
#[derive(Debug, clap::Args)]
pub(crate) struct SoakArgs {
    /// Duration in minutes.
    #[arg(long, default_value_t = 30)]
    minutes: u64,
    /// Number of speakers, at most 38.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(2..=38))]
    members: u8,
    /// Number of Services.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u16).range(1..=60_000))]
    services: u16,
    /// Percentage of frames that the LAN drops at random.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(0..=50))]
    loss: u8,
    /// Leave the processors to the speakers.
    #[arg(long)]
    idle: bool,
    /// So many Services are deleted each minute, and as many created.
    #[arg(long, default_value_t = 0)]
    churn: usize,
    /// Each minute one speaker loses its link, is frozen, or is killed and started again.
    #[arg(long)]
    faults: bool,
    /// So many times a second a stranger claims an IP of the pool; every second one has an owner.
    #[arg(long, default_value_t = 0)]
    flood: u32,
}

/// Soaks, prints interim reports, and prints the final one.
pub(crate) fn run(args: &SoakArgs) -> Result<()> {
    let rig = Rig::up(args.members, None)?;
    let mut members = rig.members(args.members, usize::from(args.services))?;
    lose(&rig.lab, args.loss)?;
    let _busy = (!args.idle).then(Busy::everywhere);
    let stranger = (args.flood > 0).then(|| flood(&rig, args)).transpose()?;
    let contested = || rig.workload.heard().contested();
    let before = contested();
    let standstills = Standstills::watch();
    let (mut last, mut sum, mut course) = (counts(&members)?, Count::default(), Course::default());
    let end = Instant::now() + Duration::from_secs(args.minutes * 60);
    let mut now = String::new();
    for round in 0.. {
        course.add(&rig, &members)?;
        let start = Instant::now();
        let Some(left) = end.checked_duration_since(start) else {
            break;
        };
        if let Err(error) = disturb(args, &rig, &mut members, round) {
            say::note(&format!("round {round}: {error:#}"));
        }
        let rest = left.min(REPORT_INTERVAL).saturating_sub(start.elapsed());
        // Also after an interrupt, the counts are printed.
        let passed = pause(rest);
        let counted = counts(&members)?;
        let more = counted
            .iter()
            .zip(&last)
            .map(|(now, last)| now.since(*last));
        sum = more.fold(sum, Count::add);
        last = counted;
        let contested = contested() - before;
        now = sentence(&sum, contested, standstills.count());
        say::note(&now);
        if passed.is_err() {
            break;
        }
    }
    if let Some(claims) = stranger.map(Stranger::stop) {
        say::print(&format!("a stranger sent {claims} claims"));
    }
    say::print(&format!(
        "{} speakers, {} IPs, {} % loss, processors {}, {} minutes: {now}",
        args.members,
        args.services,
        args.loss,
        if args.idle { "idle" } else { "busy" },
        args.minutes,
    ));
    let warnings = warnings(&rig.lab, args.members)?.lines();
    let lines = course.table().lines().into_iter().chain(warnings);
    lines.for_each(|line| say::print(&line));
    interrupt::check()?;
    no_node_failed(args, &rig.lab)?;
    let growth = course.growth();
    ensure!(growth.is_empty(), "{}", growth.join("; "));
    Ok(())
}

/// Without `--faults` every node stays reachable, so the controller must mark no pods.
fn no_node_failed(args: &SoakArgs, lab: &Lab) -> Result<()> {
    let log = files::read(&lab.dirs().log("controller"))?;
    let verdicts = log.matches("node has failed").count();
    say::print(&format!("{verdicts} times a node counted as failed"));
    ensure!(
        args.faults || verdicts == 0,
        "a reachable node counted as failed"
    );
    Ok(())
}

/// Starts a stranger with as many hardware addresses as a switch remembers.
fn flood(rig: &Rig, args: &SoakArgs) -> Result<Stranger> {
    let first = rig.workload.ips().first().copied();
    let flood = Flood {
        kind: Kind::Claims,
        ips: (first.context("no IP")?, 2 * u32::from(args.services)),
        macs: 8192,
        rate: args.flood,
    };
    Stranger::start(&rig.lab.client_namespace(), flood)
}

/// What a round brings, if that was asked for.
fn disturb(args: &SoakArgs, rig: &Rig, members: &mut Members<'_>, round: usize) -> Result<()> {
    if args.churn > 0 {
        rig.workload.replace(args.churn)?;
    }
    if args.faults {
        faults::happen(rig, members, round)?;
    }
    Ok(())
}

/// Each speaker's counters; on a LAN that loses frames reading may fail at first.
fn counts(members: &Members<'_>) -> Result<Vec<Count>> {
    let all = ferrolb_lab::wait::until("the speakers' metrics", REPORT_INTERVAL, || {
        members.metrics().map_err(|error| format!("{error:#}"))
    })?;
    let each = all.iter().map(|one| Count::of(std::slice::from_ref(one)));
    Ok(each.collect())
}

/// The warnings in the logs of the speakers and the controller.
fn warnings(lab: &Lab, members: u8) -> Result<Warnings> {
    let mut warnings = Warnings::default();
    let names = (1..=members).map(manifests::name);
    for name in names.chain(["controller".to_owned()]) {
        warnings.add(&files::read(&lab.dirs().log(&name))?);
    }
    Ok(warnings)
}

fn sentence(count: &Count, contested: usize, standstills: usize) -> String {
    format!(
        "{} failovers, {} other takeovers, {} withdrawals, {} silent members, {} stalls, \
         {contested} IPs answered by two hosts, {standstills} standstills of a processor",
        count.failovers, count.others, count.withdrawals, count.silences, count.stalls
    )
}

/// Makes the bridge drop frames at random.
fn lose(lab: &Lab, percent: u8) -> Result<()> {
    let rules = format!(
        "table bridge soak {{ chain lose {{ type filter hook prerouting priority 0; \
         numgen random mod 100 < {percent} counter drop; }}; }}\n"
    );
    let mut nft = netns::exec(&lab.lan_namespace(), ["nft", "-f", "-"]);
    program::with_input(&mut nft, &rules).context("cannot make the LAN lose frames")?;
    Ok(())
}
