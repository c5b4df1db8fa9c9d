//! What clients do all the time: steady requests on established connections, as of databases
//! and web sockets; datagrams; and new connections.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::Result;
use ferrolb_lab::connections::{Connections, Traffic as Load};
use ferrolb_lab::probe::{Kind, Probe, Target};
use ferrolb_lab::wait;

use super::results::Outcome;

/// Established connections for each policy, spread over its IPs.
const CONNECTIONS: usize = 40;
/// The time between two requests on one of them.
const CHATTER: Duration = Duration::from_millis(20);
/// The time between two datagrams to an IP, and between two new connections.
const DATAGRAMS: Duration = Duration::from_millis(10);
const CONNECTS: Duration = Duration::from_millis(80);
/// How long the first answers may take.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Traffic {
    /// Of the policies `Local` and `Cluster`.
    connections: [Vec<Connections>; 2],
    datagrams: Vec<Probe>,
    connects: Vec<Probe>,
}

impl Traffic {
    /// Starts the clients in a network namespace. Datagrams and new connections go only to the IPs with
    /// policy `Local`. With `Cluster` they would also reach pods on the failed node, which says nothing
    /// about the owner.
    pub(super) fn start(client: &str, [local, cluster]: &[Vec<Ipv4Addr>; 2]) -> Result<Self> {
        Ok(Self {
            connections: [connect(client, local)?, connect(client, cluster)?],
            datagrams: probe(client, local, (Kind::Udp, 82, DATAGRAMS))?,
            connects: probe(client, local, (Kind::Http, 80, CONNECTS))?,
        })
    }

    /// Ends them, and returns what they noticed.
    pub(super) fn finish(self) -> Result<Outcome> {
        let mut outcome = Outcome::default();
        for probe in self.datagrams {
            let silence = probe.finish()?;
            outcome.datagrams += silence.lost;
            outcome.wait = outcome.wait.max(silence.longest);
        }
        for probe in self.connects {
            outcome.connects += probe.finish()?.lost;
        }
        for (broken, connections) in outcome.broken.iter_mut().zip(self.connections) {
            for some in connections {
                let end = some.finish();
                *broken += end.broken;
                outcome.wait = outcome.wait.max(end.longest);
            }
        }
        Ok(outcome)
    }
}

/// Opens the established connections of one policy. Until Kubernetes has noticed that a node has
/// failed, some go to its pods and cannot be opened.
fn connect(client: &str, ips: &[Ipv4Addr]) -> Result<Vec<Connections>> {
    let count = CONNECTIONS.div_ceil(ips.len().max(1));
    let open = |ip: &Ipv4Addr| {
        let to = SocketAddr::from((*ip, 80));
        let what = format!("connections to {to}");
        wait::until(&what, TIMEOUT, || {
            let opened = Connections::open_with(client, to, count, Load::Requests(CHATTER));
            opened.map_err(|error| error.sentence())
        })
    };
    Ok(ips.iter().map(open).collect::<Result<_, _>>()?)
}

/// Starts a probe of each IP, and waits until it is answered.
fn probe(
    client: &str,
    ips: &[Ipv4Addr],
    (kind, port, every): (Kind, u16, Duration),
) -> Result<Vec<Probe>> {
    let start = |ip: &Ipv4Addr| -> Result<Probe> {
        let addr = SocketAddr::from((*ip, port));
        let target = Target {
            kind,
            addr,
            every,
            host: None,
            addresses: 1,
        };
        let probe = Probe::start(client, target)?;
        probe.expect("an answer to the probes", TIMEOUT, |_| true)?;
        Ok(probe)
    };
    ips.iter().map(start).collect()
}
