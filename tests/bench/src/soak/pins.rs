//! Asks the owner of an address to which pod its conntrack entry sends the client with one port.

use std::net::IpAddr;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::{netns, run};

use super::clients::ONE_PORT;

/// The owner is the node with this `mac`. There is no answer while that node is off.
pub(super) fn pod_of(lab: &Lab, mac: &str, entrance: IpAddr) -> Option<IpAddr> {
    let node = (1..=lab.nodes()).find(|node| Network::Lan.mac(plan::node_host(*node)) == mac)?;
    let namespace = lab.namespace_of(&plan::node_name(node)).ok()?;
    let list = format!("conntrack -L -p tcp --sport {ONE_PORT} --orig-dst {entrance}");
    let entry = run::output(&mut netns::exec(&namespace, list.split(' '))).ok()?;
    // The second source is that of the replies.
    let mut sources = entry
        .split(' ')
        .filter_map(|word| word.strip_prefix("src="));
    sources.nth(1)?.parse().ok()
}
