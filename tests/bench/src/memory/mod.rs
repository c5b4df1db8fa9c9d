//! `make bench-memory`: the memory of a speaker and of a controller, by the number of
//! Services that they serve, and beside objects of others that do not concern them.
//!
//! Both are restarted for each row, so that the peak shows their first lists. A real
//! API server, a controller and one speaker share a network namespace of their own.

mod objects;
mod programs;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{self, Need, Tools};
use ferrolb_lab::{interrupt, netns, run};

use self::objects::Objects;
use self::programs::{Measured, Programs};
use crate::figures::Table;
use crate::say;

const NETWORK: &str = "ferrolb-memory";

/// How long the programs are left alone before they are measured.
const REST: Duration = Duration::from_secs(15);

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct MemoryArgs {
    /// The controller's program.
    controller: PathBuf,
    /// The speaker's program.
    speaker: PathBuf,
    /// Numbers of Services, growing, separated by commas; at most 60,000.
    #[arg(long, value_delimiter = ',', default_values_t = [100, 1_000, 10_000])]
    services: Vec<u32>,
    /// Leave out the rows with objects of others.
    #[arg(long)]
    alone: bool,
    /// Numbers of EndpointSlices with a thousand endpoints each, growing, separated by commas.
    #[arg(long, value_delimiter = ',', default_values_t = [50, 200, 800])]
    slices: Vec<u32>,
}

/// Measures, and prints the table.
pub(crate) fn run(args: &MemoryArgs) -> Result<()> {
    interrupt::watch()?;
    // What has to be built may need the network.
    Tools::standard().ensure(Need::ApiServer, &Stderr::new())?;
    let _network = Network::create()?;
    netns::join(NETWORK)?;
    measure(args)
}

#[tokio::main]
async fn measure(args: &MemoryArgs) -> Result<()> {
    let dir = tools::checkout().join("target/bench-memory");
    if dir.exists() {
        std::fs::remove_dir_all(&dir).context("cannot remove the last run")?;
    }
    let server = ApiServer::start(&dir)?;
    let objects = Objects::install(&server).await?;
    let mut table = Table::new(
        0,
        &[
            "Services",
            "speaker MiB",
            "peak",
            "threads",
            "stalls",
            "CPU s",
            "controller MiB",
            "peak",
        ],
    );
    let mut there = 0;
    for &count in &args.services {
        objects.services(there..count).await?;
        there = count;
        let measured = restarted(args, &server, &dir, count).await?;
        add(&mut table, count.to_string(), &measured);
    }
    if !args.alone {
        objects.of_others().await?;
        let measured = restarted(args, &server, &dir, there).await?;
        add(&mut table, format!("{there} and others"), &measured);
        let mut slices = 0;
        for &count in &args.slices {
            objects.large_slices(slices..count).await?;
            slices = count;
            let measured = restarted(args, &server, &dir, there).await?;
            add(&mut table, format!("and {count} large slices"), &measured);
        }
    }
    for line in table.lines() {
        say::print(&line);
    }
    Ok(())
}

async fn restarted(
    args: &MemoryArgs,
    server: &ApiServer,
    dir: &Path,
    count: u32,
) -> Result<Measured> {
    let programs = Programs::start(&args.controller, &args.speaker, server, dir)?;
    programs.wait_until_announced(count)?;
    tokio::time::sleep(REST).await;
    programs.measure()
}

fn add(table: &mut Table, what: String, measured: &Measured) {
    let (speaker, controller) = (&measured.speaker, &measured.controller);
    let cells = vec![
        what,
        format!("{:.1}", speaker.resident),
        format!("{:.1}", speaker.peak),
        speaker.threads.to_string(),
        format!("{:.0}", measured.stalls),
        format!("{:.2}", measured.seconds),
        format!("{:.1}", controller.resident),
        format!("{:.1}", controller.peak),
    ];
    say::note(&cells.join("  "));
    table.row(cells);
}

/// A LAN in a namespace: two ends of a cable, one of them the node's.
struct Network;

impl Network {
    fn create() -> Result<Self> {
        netns::delete(NETWORK)?;
        netns::create(NETWORK)?;
        let network = Self;
        for line in [
            "link add eth0 type veth peer name lan",
            "addr add 10.200.0.1/16 dev eth0",
            "link set eth0 up",
            "link set lan up",
        ] {
            run::line(&format!("ip -n {NETWORK} {line}"))?;
        }
        Ok(network)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if let Err(error) = netns::delete(NETWORK) {
            say::note(&error.sentence());
        }
    }
}
