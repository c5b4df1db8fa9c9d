//! Two namespaces joined by a veth pair: the responder in one, the client in the
//! other.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use ferrolb_core::mac::Mac;
use ferrolb_lab::{netns, run, tools, wait};
use ferrolb_speaker::host::interfaces::Link;
use ferrolb_speaker::layer2::io::counters::WireCounters;
use ferrolb_speaker::layer2::io::responder::{Wire, WireEvent, WireEvents};
use ipnet::IpNet;
use nix::ifaddrs::getifaddrs;

/// The name of both ends, each in its own namespace.
const NIC: &str = "eth0";
/// Longer than any bench takes.
const LONG: Duration = Duration::from_secs(24 * 3600);

/// The responder and its client; removed when dropped.
pub(crate) struct Bench {
    names: [String; 2],
    ips: u16,
    wire: Option<Wire>,
    events: Option<WireEvents>,
}

impl Bench {
    /// Makes the namespaces and starts the responder's thread with so many owned IPs.
    pub(crate) fn new(ips: u16) -> Result<Self> {
        tools::require_root()?;
        tools::require(&["ip", "nsenter"])?;
        let name = |of: &str| format!("flbench-{}-{of}", std::process::id());
        let mut bench = Self {
            names: [name("speaker"), name("client")],
            ips,
            wire: None,
            events: None,
        };
        let [speaker, client] = &bench.names;
        netns::create(speaker)?;
        netns::create(client)?;
        run::line(&format!(
            "ip -n {speaker} link add {NIC} type veth peer name {NIC} netns {client}"
        ))?;
        for namespace in [speaker, client] {
            run::line(&format!("ip -n {namespace} link set {NIC} up"))?;
        }
        let (wire, events) = netns::enter(speaker, || answer(&bench.ips()))??;
        (bench.wire, bench.events) = (Some(wire), Some(events));
        Ok(bench)
    }

    /// The client's namespace.
    pub(crate) fn client(&self) -> &str {
        &self.names[1]
    }

    /// The owned IPs.
    pub(crate) fn ips(&self) -> Vec<Ipv4Addr> {
        (0..self.ips).map(|number| ip(number.into())).collect()
    }

    /// What the responder reports; the first caller gets it.
    pub(crate) fn take_events(&mut self) -> Option<WireEvents> {
        self.events.take()
    }
}

impl Drop for Bench {
    fn drop(&mut self) {
        if let Some(wire) = self.wire.take() {
            wire.stop();
        }
        for name in &self.names {
            // One that was never created is gone already.
            let _ = netns::delete(name);
        }
    }
}

/// An IP of the pool, 198.18.0.0/16 (for benchmarks, RFC 2544). The first ones are owned.
pub(crate) const fn ip(number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits(0xc612_0000 + number)
}

/// Starts the responder in the namespace of the calling thread; on return it answers for
/// these IPs, and watches them.
fn answer(ips: &[Ipv4Addr]) -> Result<(Wire, WireEvents)> {
    let (wire, mut events) = Wire::start(Arc::new(WireCounters::default()))?;
    let link = link()?;
    let index = link.index;
    wire.renew(Instant::now() + LONG);
    wire.set_links(vec![link]);
    let links: Arc<[u32]> = [index].into();
    let owned = ips.iter().map(|ip| (IpAddr::V4(*ip), Arc::clone(&links)));
    wire.set_owned(owned.collect());
    wire.set_watched(ips.iter().map(|ip| (IpAddr::V4(*ip), true)).collect());
    wire.set_networks(vec![IpNet::new(ip(0).into(), 16)?]);
    let opened = wait::until(
        "the responder's socket",
        Duration::from_secs(5),
        || match events.try_recv() {
            Some(WireEvent::LinkOpened { .. }) => Ok(true),
            Some(WireEvent::LinkFailed { .. }) => Ok(false),
            other => Err(format!("{other:?}")),
        },
    )?;
    if !opened {
        bail!("cannot open the responder's socket");
    }
    Ok((wire, events))
}

fn link() -> Result<Link> {
    let address = getifaddrs()?
        .filter(|interface| interface.interface_name == NIC)
        .find_map(|interface| interface.address?.as_link_addr().copied())
        .with_context(|| format!("there is no NIC {NIC}"))?;
    Ok(Link {
        index: u32::try_from(address.ifindex())?,
        name: NIC.to_owned(),
        mac: Mac(address.addr().context("the NIC has no hardware address")?),
        up: true,
        carrier: true,
        carrier_changes: 1,
        loopback: false,
        noarp: false,
        bond: false,
        drops_clients: false,
        master: None,
        addresses: Vec::new(),
    })
}
