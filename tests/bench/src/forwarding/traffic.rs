//! Round trips and downloads from the lab's client.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};

use ferrolb_lab::connections::{ask, connect};
use ferrolb_lab::lab::Lab;

use ferrolb_lab::{netns, plan, run};

use super::CONNECTIONS;
use crate::figures::Figures;

const ROUNDS: usize = 50;
const REQUESTS: usize = 100;
const DOWNLOAD: Duration = Duration::from_secs(5);
const SHAPE: &str = "root tbf rate 100mbit burst 128k latency 10ms";

/// The median microseconds of a request on a connection to the owner's pod, with and without our rules.
/// The table is dormant in every second round, so that both figures see the same noise.
pub(super) fn round_trips(lab: &Lab, address: SocketAddr, owner: u8) -> Result<[f64; 2]> {
    netns::enter(&lab.client_namespace(), || {
        let on_owner = (0..100)
            .flat_map(|_| connect(address))
            .find(|(node, _)| *node == plan::node_name(owner));
        let (_, mut stream) = on_owner.context("no connection to the owner")?;
        let mut both = [Vec::new(), Vec::new()];
        for side in [1, 0].repeat(ROUNDS) {
            let table = [
                "add table ip ferrolb",
                "add table ip ferrolb { flags dormant; }",
            ][side];
            run::output(&mut netns::exec(&lab.node_namespace(owner), ["nft", table]))?;
            for _ in 0..REQUESTS {
                let start = Instant::now();
                ask(&mut stream)?;
                both[side].push(start.elapsed().as_secs_f64() * 1e6);
            }
        }
        Ok(both.map(|times| Figures::of(&times).map_or(f64::NAN, |figures| figures.median)))
    })?
}

/// Mbit/s of all connections together, with each node's port shaped in both directions.
pub(super) fn download(lab: &Lab, address: SocketAddr) -> Result<f64> {
    shape(lab, "add", SHAPE)?;
    let streams: io::Result<Vec<_>> = netns::enter(&lab.client_namespace(), || {
        (0..CONNECTIONS).map(|_| connect(address)).collect()
    })?;
    let end = Instant::now() + DOWNLOAD;
    let readers: Vec<_> = streams?
        .into_iter()
        .map(|(_, stream)| std::thread::spawn(move || read_until(stream, end)))
        .collect();
    let mut bytes = 0;
    for reader in readers {
        bytes += reader.join().map_err(|_| anyhow!("a reader panicked"))??;
    }
    shape(lab, "del", "root")?;
    Ok(bytes as f64 * 8e-6 / DOWNLOAD.as_secs_f64())
}

fn read_until(mut stream: TcpStream, end: Instant) -> io::Result<usize> {
    stream.write_all(&b"GET /large HTTP/1.1\r\nHost: echo\r\n\r\n".repeat(100))?;
    let (mut buffer, mut total) = (vec![0; 1 << 16], 0);
    loop {
        match stream.read(&mut buffer)? {
            _ if Instant::now() > end => return Ok(total),
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            length => total += length,
        }
    }
}

fn shape(lab: &Lab, verb: &str, how: &str) -> Result<()> {
    for node in 1..=lab.nodes() {
        for (namespace, device) in [
            (lab.node_namespace(node), "eth0".to_owned()),
            (lab.lan_namespace(), lab.node_port(node)),
        ] {
            run::line(&format!(
                "tc -n {namespace} qdisc {verb} dev {device} {how}"
            ))?;
        }
    }
    Ok(())
}
