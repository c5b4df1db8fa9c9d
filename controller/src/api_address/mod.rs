//! Decides which API servers get the traffic of the API server's address. Pure; the task is in
//! `k8s::api_address`.
//!
//! Health only ranks the servers: one loses its endpoint only while another is ready. So a slow etcd,
//! which makes all servers unready, changes nothing.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_core::key::NodeName;

use ferrolb_allocation::reconcile::NodeView;

/// A server that refuses connections loses its endpoint after this many rounds of probes.
const DOWN_ROUNDS: u8 = 2;
/// The number of rounds after which a server counts as unready if `/readyz` fails or times out.
const UNREADY_ROUNDS: u8 = 3;
/// The servers recover from a slow etcd one after the other, so for this many rounds none counts as unready.
const RECOVERY_ROUNDS: u8 = 10;

/// An API server as an endpoint of the Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Endpoint {
    pub ip: IpAddr,
    /// Whether the server gets traffic.
    pub is_ready: bool,
}

pub type Endpoints = BTreeMap<NodeName, Endpoint>;

/// The result of one probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// `/readyz` passes.
    Ready,
    /// `/readyz` fails, or takes too long.
    Unready,
    /// The connection fails, an extra port is closed, or the node has failed.
    Down,
}

/// An API server that is probed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Server {
    pub node: NodeName,
    /// The server's address in the IP family of the Service.
    pub ip: IpAddr,
    /// Whether it is an endpoint of `default/kubernetes`.
    pub is_advertised: bool,
}

/// The servers to probe for the Service with `address`: the `advertised` ones that run on a node, and
/// the present endpoints. After a stall of etcd, `default/kubernetes` lacks healthy servers for a while.
#[must_use]
pub fn servers(
    address: IpAddr,
    advertised: &[IpAddr],
    nodes: &BTreeMap<NodeName, NodeView>,
    present: &Endpoints,
) -> Vec<Server> {
    let servers = nodes.iter().filter_map(|(node, view)| {
        let own = &view.addresses;
        let advertised = own.iter().find(|ip| advertised.contains(ip));
        let first = advertised.or(present.get(node).map(|endpoint| &endpoint.ip))?;
        let mut ips = std::iter::once(first).chain(own);
        Some(Server {
            node: node.clone(),
            ip: *ips.find(|ip| ip.is_ipv4() == address.is_ipv4())?,
            is_advertised: advertised.is_some(),
        })
    });
    servers.collect()
}

/// The endpoints with those on `failed` nodes not ready, unless no ready endpoint would remain.
#[must_use]
pub fn without_failed(present: &Endpoints, failed: &BTreeSet<NodeName>) -> Endpoints {
    let mut wanted = present.clone();
    for (node, endpoint) in &mut wanted {
        endpoint.is_ready &= !failed.contains(node);
    }
    if wanted.values().any(|endpoint| endpoint.is_ready) {
        wanted
    } else {
        present.clone()
    }
}

/// The result of all probes of one server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probed {
    pub server: Server,
    pub health: Health,
    /// The Service's other TCP ports that accept connections on the server's node.
    pub open_ports: BTreeSet<u16>,
}

/// A server counts as down if another ready server has all its open ports and more. So a port that is
/// closed everywhere changes nothing, and some ready server always stays ready.
#[must_use]
pub fn by_open_ports(probed: &[Probed]) -> Vec<(Server, Health)> {
    let ready = probed.iter().filter(|other| other.health == Health::Ready);
    let judged = probed.iter().map(|one| {
        let own = &one.open_ports;
        let mut others = ready.clone().map(|other| &other.open_ports);
        if one.health == Health::Ready && others.any(|ports| ports != own && ports.is_superset(own))
        {
            (one.server.clone(), Health::Down)
        } else {
            (one.server.clone(), one.health)
        }
    });
    judged.collect()
}

/// Turns rounds of probes into endpoints.
#[derive(Debug, Default)]
pub struct Ranking {
    /// The number of consecutive rounds in which some server was ready.
    good_rounds: u8,
    /// For each server, the number of consecutive rounds that count against it.
    bad_rounds: BTreeMap<NodeName, u8>,
}

impl Ranking {
    /// The endpoints after a round. `present` are the endpoints from before the probes were sent.
    pub fn round(&mut self, present: &Endpoints, probed: &[(Server, Health)]) -> Endpoints {
        if probed.iter().all(|(_, health)| *health != Health::Ready) {
            *self = Self::default();
            return present.clone();
        }
        self.good_rounds = self.good_rounds.saturating_add(1);
        let before = std::mem::take(&mut self.bad_rounds);
        let mut wanted = Endpoints::new();
        for (
            Server {
                node,
                ip,
                is_advertised,
            },
            health,
        ) in probed
        {
            let was_ready = present.get(node).is_some_and(|endpoint| endpoint.is_ready);
            let mut is_tolerated = |limit: u8| {
                let rounds = before
                    .get(node)
                    .map_or(1, |rounds| rounds.saturating_add(1));
                self.bad_rounds.insert(node.clone(), rounds);
                rounds < limit
            };
            let is_ready = match health {
                Health::Ready => true,
                Health::Unready if self.good_rounds <= RECOVERY_ROUNDS => was_ready,
                Health::Unready => is_tolerated(UNREADY_ROUNDS) && was_ready,
                Health::Down => is_tolerated(DOWN_ROUNDS) && was_ready,
            };
            if is_ready || *is_advertised {
                wanted.insert(node.clone(), Endpoint { ip: *ip, is_ready });
            }
        }
        wanted
    }
}
