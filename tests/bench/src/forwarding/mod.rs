//! Forwarding between nodes: one Service with policy `Local`, with the option off, on, and with spread.

mod changes;
mod listing;
mod traffic;

use std::net::{IpAddr, SocketAddr};

use anyhow::Result;
use ferrolb_lab::bgp::kubectl;
use ferrolb_lab::connections::Connections;
use ferrolb_lab::forwarding::{self, exclude, expect_owner, expect_serving};
use ferrolb_lab::lab::FailureMode;

use crate::figures::Table;
use crate::say::print;
use crate::testbed::Testbed;

const CONNECTIONS: usize = 60;

/// The options of the bench.
#[derive(Debug, clap::Args)]
pub(crate) struct ForwardingArgs {
    /// Sizes of the cluster, separated by commas.
    #[arg(long, value_delimiter = ',', num_args = 0.., default_values_t = [3, 6])]
    nodes: Vec<u8>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Off,
    Keep,
    Spread,
}

pub(crate) fn run(args: &ForwardingArgs) -> Result<()> {
    for table in [changes::measure()?, listing::measure()?] {
        table.lines().iter().for_each(|line| print(line));
    }
    for &nodes in &args.nodes {
        let testbed = Testbed::up(nodes)?;
        let mut table = Table::new(
            2,
            &[
                "nodes",
                "mode",
                "round trip µs",
                "without rules µs",
                "download Mbit/s",
                "broken by a move",
                "by the owner's failure",
                "on the owner",
            ],
        );
        for mode in [Mode::Off, Mode::Keep, Mode::Spread] {
            table.row(row(&testbed, mode)?);
        }
        table.lines().iter().for_each(|line| print(line));
    }
    Ok(())
}

fn row(testbed: &Testbed, mode: Mode) -> Result<Vec<String>> {
    let (lab, ip) = (&testbed.lab, IpAddr::from(testbed.v4));
    let address = SocketAddr::new(ip, 80);
    match mode {
        Mode::Off => forwarding::turn_off(lab)?,
        Mode::Keep => forwarding::turn_on(lab)?,
        Mode::Spread => drop(kubectl(
            lab,
            "-n demo annotate service echo ferrolb.io/spread=true",
        )?),
    }
    let owner = settled_owner(testbed, mode)?;
    let [round_trip, without_rules] = traffic::round_trips(lab, address, owner)?;
    let download = traffic::download(lab, address)?;

    let owner = settled_owner(testbed, mode)?;
    let connections = Connections::open(&lab.client_namespace(), address, CONNECTIONS)?;
    exclude(lab, owner, true)?;
    expect_owner(lab, ip, |node| node != owner)?;
    let moved = connections.finish().broken;
    exclude(lab, owner, false)?;

    let owner = settled_owner(testbed, mode)?;
    let connections = Connections::open(&lab.client_namespace(), address, CONNECTIONS)?;
    let own = connections.on(owner);
    lab.fail(owner, FailureMode::Link)?;
    expect_owner(lab, ip, |node| node != owner)?;
    let failed = connections.finish().broken;
    lab.heal(owner)?;

    let mut cells = vec![lab.nodes().to_string(), format!("{mode:?}")];
    cells.extend([round_trip, without_rules, download].map(|value| format!("{value:.1}")));
    cells.extend([moved, failed, own].map(|count| count.to_string()));
    Ok(cells)
}

/// Also removes the conntrack entries of earlier trials, which would catch a reused client port.
fn settled_owner(testbed: &Testbed, mode: Mode) -> Result<u8> {
    let (lab, ip) = (&testbed.lab, IpAddr::from(testbed.v4));
    let all: Vec<u8> = (1..=lab.nodes()).collect();
    testbed.wait_until_agreed()?;
    testbed.wait_until_ready()?;
    testbed.wait_until_served(&[ip])?;
    for node in &all {
        lab.node(*node)
            .exec(["sh", "-c", &format!("conntrack -D -d {ip} || true")])?;
    }
    Ok(match mode {
        Mode::Spread => expect_serving(lab, ip, &all)?,
        Mode::Off | Mode::Keep => expect_owner(lab, ip, |_| true)?,
    })
}
