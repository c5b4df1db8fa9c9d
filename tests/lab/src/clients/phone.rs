//! The machine `phone`: a Linux client that drops the same announcements as Android's Wi-Fi filter.

use std::net::IpAddr;

use crate::cluster::lan;
pub use crate::cluster::lan::PHONE;
use crate::error::LabError;
use crate::host::run;
use crate::lab::Lab;
use crate::plan::{self, Network};

/// The phone's network namespace.
#[must_use]
pub fn namespace(lab: &Lab) -> String {
    lab.dirs().name(PHONE)
}

/// Makes the phone a client that never follows: it sends to `node` for `ip` until [`forget`].
pub fn pin(lab: &Lab, ip: IpAddr, node: u8) -> Result<(), LabError> {
    let mac = Network::Lan.mac(plan::node_host(node));
    let entry = format!("neighbour replace {ip} lladdr {mac} nud permanent dev eth0\n");
    lan::batch(&namespace(lab), &entry)
}

/// Empties the phone's neighbour table, pinned entries included.
pub fn forget(lab: &Lab) -> Result<(), LabError> {
    lan::batch(&namespace(lab), "neighbour flush dev eth0 nud all\n")
}

/// The node to which the phone sends for `ip`, if it has an entry. This sends no request.
pub fn next_hop(lab: &Lab, ip: IpAddr) -> Result<Option<u8>, LabError> {
    let entry = run::line(&format!("ip -n {} neighbour show {ip}", namespace(lab)))?;
    let is_named = |node: &u8| entry.contains(&Network::Lan.mac(plan::node_host(*node)));
    Ok((1..=lab.nodes()).find(is_named))
}
