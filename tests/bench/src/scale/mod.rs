//! `make bench-scale`: many Services at once on a real cluster. Are they announced soon,
//! by one node each, while the cluster is busy with them; what do they cost at rest; and
//! how soon are they announced by others when their owner loses its link?

pub(crate) mod plugin;
mod ports;
mod results;
mod scene;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::{bgp, files, forwarding, interrupt};

use self::results::Results;
use self::scene::Scene;
use crate::pause::pause;
use crate::proc::{Usage, container_peak};
use crate::say;
use crate::services;
use crate::stolen::Standstills;

/// How long IPs may take to be announced or to get the right owners.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Announcements are repeated for that long after a takeover.
const REPEATED: Duration = Duration::from_secs(20);
/// From the start of the deletion until a node fails.
const LEAD: Duration = Duration::from_millis(300);
const NOTES: [&str; 4] = [
    "Before the time at rest and before a link is cut, less than a third of all processors is in \
     use, or two minutes have passed.",
    "On a virtual machine, the hypervisor may stop a processor, and a speaker with it: counted from \
     60 ms on.",
    "A speaker that was delayed, or whose answers were late, is replaced later for some minutes.",
    "kube-proxy serves the first 1,000 Services only.",
];
/// Whose processor time is shown: the whole speaker's, and that of two of its threads.
const THREADS: [(&str, Option<&str>); 3] = [
    ("CPU of a speaker, %", None),
    ("of it for decisions and gossip", Some("engine")),
    ("of it for answers", Some("wire")),
];

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct ScaleArgs {
    /// Numbers of Services, separated by commas; each adds to those that are there.
    #[arg(long, value_delimiter = ',', default_values_t = [100, 1000, 5000],
          value_parser = clap::value_parser!(u16).range(1..=60_000))]
    services: Vec<u16>,
    /// How often an owner loses its link.
    #[arg(long, default_value_t = 3)]
    trials: u32,
    /// Seconds to measure at rest.
    #[arg(long, default_value_t = 30)]
    seconds: u64,
    /// Turns forwarding off, for a comparison.
    #[arg(long)]
    no_forwarding: bool,
    /// Directory in which to keep the logs of the speakers and the controller.
    #[arg(long)]
    logs: Option<PathBuf>,
}

/// Measures each number of Services, and prints the table.
pub(crate) fn run(args: &ScaleArgs) -> Result<()> {
    let counts: BTreeSet<usize> = args.services.iter().copied().map(usize::from).collect();
    let scene = Scene::up()?;
    if args.no_forwarding {
        forwarding::turn_off(&scene.testbed.lab)?;
    }
    let mut columns = Vec::new();
    for count in &counts {
        let mut results = Results::default();
        results.add("Services", count.to_string());
        let is_last = counts.last() == Some(count);
        let measured = phases(&scene, (*count, is_last), args, &mut results);
        columns.push(results);
        if let Err(error) = measured {
            say::note(&format!("{count} Services: {error:#}"));
            break;
        }
    }
    for line in results::table(&columns).lines() {
        say::print(&line);
    }
    NOTES.iter().for_each(|note| say::print(note));
    if let Some(dir) = &args.logs {
        keep_logs(&scene.testbed.lab, dir)?;
    }
    interrupt::check()?;
    Ok(())
}

fn phases(
    scene: &Scene,
    (count, is_last): (usize, bool),
    args: &ScaleArgs,
    results: &mut Results,
) -> Result<()> {
    creation(scene, count, results)?;
    rest(scene, Duration::from_secs(args.seconds), results)?;
    lost_links(scene, args.trials, results)?;
    for (name, program) in [
        (
            "peak memory of a speaker's container, MiB",
            "ferrolb-speaker",
        ),
        ("of a forwarder's", "ferrolb-forwarder"),
    ] {
        let lab = &scene.testbed.lab;
        let pids = (1..=lab.nodes()).flat_map(|node| bgp::pids(lab, node, program));
        let peaks = pids.map(container_peak).collect::<Result<Vec<f64>>>()?;
        results.add_each(name, &peaks, 1);
    }
    if is_last {
        deletion(scene, count, results)
    } else {
        Ok(())
    }
}

/// The burst of Services that are missing, and the time in which its announcements are repeated.
fn creation(scene: &Scene, count: usize, results: &mut Results) -> Result<()> {
    scene.settle(TIMEOUT);
    let (before, known) = (scene.count()?, scene.workload.ips());
    let contested = scene.workload.heard().contested();
    let standstills = Standstills::watch();
    let start = Instant::now();
    let burst = scene.workload.create(count - known.len())?;
    results.add("created, s", seconds(burst.created));
    results.add("all have an IP, s", seconds(burst.addressed));
    let new = &scene.workload.ips() - &known;
    let announced = scene.wait_until_announced(&new, start, None, TIMEOUT)?;
    let last = announced.values().max().copied().unwrap_or(start);
    let missing = new.len() - announced.len();
    results.add(
        "all announced, s",
        with_missing(seconds(last - start), missing),
    );
    pause(REPEATED)?;
    let during = scene.count()? - before;
    results.add(
        "until at rest: false failovers",
        during.failovers.to_string(),
    );
    results.add("stalls", during.stalls.to_string());
    results.add(
        "processors stopped from outside",
        standstills.count().to_string(),
    );
    results.add("mute, s", format!("{:.1}", during.mute));
    let contested = scene.workload.heard().contested() - contested;
    results.add("IPs answered by two hosts", contested.to_string());
    Ok(())
}

fn rest(scene: &Scene, time: Duration, results: &mut Results) -> Result<()> {
    // What follows a burst on the API server is no rest yet.
    scene.wait_until_calm()?;
    let before = scene.count()?;
    let used = || -> Result<Vec<Vec<Usage>>> {
        let threads = THREADS.into_iter();
        threads.map(|(_, thread)| scene.usage(thread)).collect()
    };
    let (start, usage) = (Instant::now(), used()?);
    let frames = ports::read(&scene.testbed.lab)?;
    scene.workload.rest(time)?;
    let passed = start.elapsed().as_secs_f64();
    let rate = |now: f64, before: f64| (now - before) / passed;
    let now = ports::read(&scene.testbed.lab)?;
    let rates: Vec<f64> = now.iter().zip(&frames).map(|(a, b)| rate(*a, *b)).collect();
    results.add_each("at rest: ARP and NDP frames/s by node", &rates, 1);
    for ((name, _), (now, before)) in THREADS.into_iter().zip(used()?.iter().zip(&usage)) {
        let pairs = now.iter().zip(before);
        let cpu = pairs.map(|(a, b)| 100.0 * rate(a.seconds, b.seconds));
        results.add_each(name, &cpu.collect::<Vec<f64>>(), 1);
    }
    let resident = scene.usage(None)?;
    let resident: Vec<f64> = resident.iter().map(|usage| usage.resident).collect();
    results.add_each("RSS of a speaker, MiB", &resident, 1);
    results.add_each("IPs owned by a node", &scene.owned()?, 0);
    let moved = scene.count()? - before;
    results.add("takeovers", (moved.failovers + moved.others).to_string());
    Ok(())
}

/// The owner of most IPs loses its link, several times.
fn lost_links(scene: &Scene, trials: u32, results: &mut Results) -> Result<()> {
    let [mut lost, mut busy, mut asked] = [const { Vec::new() }; 3];
    let [mut first, mut median, mut last] = [const { Vec::new() }; 3];
    let mut missing = 0;
    for _ in 0..trials {
        scene.settle(TIMEOUT);
        busy.push(100.0 * scene.wait_until_calm()?);
        let (node, mac, ips) = scene.owner_of_most()?;
        asked.push(scene.mute_after(node)?);
        let cut = Instant::now();
        scene.testbed.lab.fail(node, FailureMode::Link)?;
        let moved = scene.wait_until_announced(&ips, cut, Some(mac), TIMEOUT);
        scene.testbed.lab.heal(node)?;
        let mut times: Vec<f64> = moved?
            .values()
            .map(|at| (*at - cut).as_secs_f64() * 1000.0)
            .collect();
        times.sort_by(f64::total_cmp);
        missing += ips.len() - times.len();
        lost.push(ips.len() as f64);
        first.extend(times.first());
        median.extend(times.get(times.len() / 2));
        last.extend(times.last());
        let when = match (times.first(), times.get(times.len() / 2), times.last()) {
            (Some(first), Some(median), Some(last)) => {
                format!("first after {first:.0} ms, half after {median:.0}, all after {last:.0}")
            }
            _ => "none".to_owned(),
        };
        say::note(&format!(
            "node {node} lost {} IPs; announced by others: {when}",
            ips.len()
        ));
    }
    results.add_each("link lost: IPs of its owner", &lost, 0);
    results.add_each("processors in use just before, %", &busy, 0);
    results.add_each("time that the owner had asked for, ms", &asked, 0);
    results.add_figures("first announced by others, ms (median / max)", &first);
    results.add_figures("half of them", &median);
    results.add_figures("all", &last);
    results.add("never", missing.to_string());
    Ok(())
}

/// Most Services are deleted at once while a node fails.
fn deletion(scene: &Scene, count: usize, results: &mut Results) -> Result<()> {
    scene.settle(TIMEOUT);
    scene.wait_until_calm()?;
    let (node, ..) = scene.owner_of_most()?;
    let start = Instant::now();
    let deletion = scene.workload.start_deletion();
    std::thread::sleep(LEAD);
    scene.testbed.lab.fail(node, FailureMode::Link)?;
    scene.workload.finish(deletion)?;
    let deleted = Instant::now();
    results.add("deletion: API server done, s", seconds(deleted - start));
    let right = scene.wait_until_right(services::kept(count), node, TIMEOUT);
    let late = match right {
        Ok(()) => seconds(deleted.elapsed()),
        Err(error) => format!("{error:#}"),
    };
    results.add("owners right after that, s", late);
    scene.testbed.lab.heal(node)?;
    Ok(())
}

fn seconds(time: Duration) -> String {
    format!("{:.1}", time.as_secs_f64())
}

fn with_missing(time: String, missing: usize) -> String {
    match missing {
        0 => time,
        missing => format!("{time}, {missing} never"),
    }
}

fn keep_logs(lab: &Lab, dir: &Path) -> Result<()> {
    let speakers = (1..=lab.nodes()).map(|node| format!("speaker-{node}"));
    for name in speakers.chain(["controller".to_owned()]) {
        files::write(&dir.join(format!("{name}.log")), lab.logs(&name)?)?;
    }
    Ok(())
}
