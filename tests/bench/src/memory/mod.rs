//! `make bench-memory`: the memory of a speaker, its forwarder and a controller, by the number of
//! Services that they serve, and beside objects of others that do not concern them.
//!
//! All are restarted for each row, so that the peak shows their first lists. A real
//! API server, a controller and one speaker share a network namespace of their own.

mod objects;
mod programs;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::progress::Stderr;
use ferrolb_lab::tools::{self, Need, Tools};
use ferrolb_lab::{interrupt, netns, run};

use self::objects::Objects;
use self::programs::{Forwarding, Measured, Programs};
use crate::executables::{Executables, imitate_kube_proxy};
use crate::figures::Table;
use crate::say;

const NETWORK: &str = "ferrolb-memory";
const POOL: &str = "10.200.1.0-10.200.255.254";

const HEAD: [&str; 10] = [
    "Services",
    "forwarding",
    "speaker MiB (peak)",
    "threads",
    "stalls",
    "CPU s",
    "announced",
    "ignored objects",
    "forwarder MiB",
    "controller MiB",
];

/// How long the programs are left alone before they are measured.
const REST: Duration = Duration::from_secs(15);

/// What to measure.
#[derive(Debug, clap::Args)]
pub(crate) struct MemoryArgs {
    /// A folder with ferrolb-controller, -speaker and -forwarder, in place of this checkout's.
    #[arg(long)]
    programs: Option<PathBuf>,
    /// Numbers of Services, growing, separated by commas; at most 60,000.
    #[arg(long, value_delimiter = ',', default_values_t = [100, 1_000, 10_000])]
    services: Vec<u32>,
    /// Give each Service the five labels of a Helm chart.
    #[arg(long)]
    labels: bool,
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
    let executables = Executables::find(args.programs.as_deref())?;
    let _network = Network::create()?;
    netns::join(NETWORK)?;
    measure(args, &executables)
}

#[tokio::main]
async fn measure(args: &MemoryArgs, executables: &Executables) -> Result<()> {
    let dir = tools::checkout().join("target/bench-memory");
    if dir.exists() {
        std::fs::remove_dir_all(&dir).context("cannot remove the last run")?;
    }
    let server = ApiServer::start(&dir)?;
    let objects = Objects::install(&server, args.labels).await?;
    let mut table = Table::new(2, &HEAD);
    let mut add = async |what: String, count: u32, forwarding: Forwarding| {
        let programs = Programs::start(executables, forwarding, &server, &dir)?;
        programs.wait_until_announced(count)?;
        tokio::time::sleep(REST).await;
        let cells = cells(what, forwarding, &programs.measure()?);
        say::note(&cells.join("  "));
        table.row(cells);
        anyhow::Ok(())
    };
    let mut there = 0;
    for &count in &args.services {
        objects.services(there..count).await?;
        there = count;
        for forwarding in [Forwarding::Off, Forwarding::On] {
            add(count.to_string(), count, forwarding).await?;
        }
    }
    objects.second_slices(0..there).await?;
    add(format!("{there} with two slices"), there, Forwarding::On).await?;
    if !args.alone {
        objects.of_others().await?;
        add("and others".to_owned(), there, Forwarding::On).await?;
        let mut slices = 0;
        for &count in &args.slices {
            objects.large_slices(slices..count).await?;
            slices = count;
            add(format!("and {count} large slices"), there, Forwarding::On).await?;
        }
    }
    for line in table.lines() {
        say::print(&line);
    }
    Ok(())
}

fn cells(what: String, forwarding: Forwarding, measured: &Measured) -> Vec<String> {
    let (speaker, controller) = (&measured.speaker, &measured.controller);
    let forwarder = measured.forwarder.as_ref();
    vec![
        what,
        format!("{forwarding:?}"),
        speaker.to_string(),
        speaker.threads.to_string(),
        format!("{:.0}", measured.stalls),
        format!("{:.2}", measured.seconds),
        format!("{:.0}", measured.announced),
        format!("{:.0}", measured.ignored),
        forwarder.map(ToString::to_string).unwrap_or_default(),
        controller.to_string(),
    ]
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
        imitate_kube_proxy(NETWORK, POOL, "10.200.0.1")?;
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
