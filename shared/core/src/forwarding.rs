//! What a speaker tells the forwarder in its pod, and the forwarder's reply. Both come from one
//! image, so this format is not versioned. Pure.

pub mod pool_rules;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use self::pool_rules::PoolRules;
use crate::key::NodeName;

/// The most addresses that are spread.
pub const MAX_SPREAD: usize = 1_000;
/// The most different sets of nodes that serve spread addresses. Each has up to 1,280 entries in the
/// kernel, which kube-proxy reads in each sync.
pub const MAX_NODE_SETS: usize = 100;

/// One message of the speaker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// Which addresses `routes` names.
    pub scope: Scope,
    /// How long the rules stay active without another update.
    pub lease: Duration,
    /// For how long from now no unknown connection is reset, because an absent node may know it.
    pub hold: Duration,
    /// The nodes that take part.
    pub lan: Lan,
    /// The addresses of Services; no route removes an address.
    pub routes: BTreeMap<IpAddr, Option<Route>>,
    pub probes: Probes,
    /// The detours of external addresses, if they have changed.
    pub detours: Option<DetourPlan>,
    /// The detours for this node's pods, if they have changed.
    pub pod_detours: Option<DetourPlan>,
    /// The connections that must end, if they have changed.
    pub resets: Option<ResetPlan>,
    /// The sources that may ping, if they have changed.
    pub ping_sources: Option<PingSources>,
    /// None while the speaker has no configuration.
    pub pools: Option<PoolRules>,
    /// No further pod will follow this one, so the rules must not outlive the forwarder.
    pub is_uninstalled: bool,
}

/// Where the forwarder sends its probes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probes {
    /// A few ports with ready endpoints. Probes to them show whether the Service proxy uses netfilter.
    pub samples: Vec<ServicePort>,
    /// The gossip addresses of the peers that answer probes for a source filter.
    pub peers: ProbePeers,
}

/// The only clients that may ping each address. Any client may ping the other addresses.
pub type PingSources = BTreeMap<IpAddr, Vec<IpNet>>;

/// Each peer's addresses on this node's networks, with the gossip port, which firewalls leave open.
pub type ProbePeers = BTreeMap<NodeName, Vec<SocketAddr>>;

/// Which addresses an update names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// Every address.
    All,
    /// The addresses that changed since the previous update.
    Changes,
}

/// The forwarder's answer to an update.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The kernel has the rules.
    Applied {
        /// The features whose rules do not apply, each with the cause and the fix.
        missing: BTreeMap<Feature, String>,
        kube_proxy: ProxyRules,
        /// Whether the forwarder answers its peers' probes for a source filter.
        answers_probes: bool,
        /// The packets that the rules have counted since the previous reply.
        packets: BTreeMap<Action, u64>,
        /// The address of each sample that was probed since the previous reply, with the address to which kube-proxy's
        /// rules sent the probe.
        reached: BTreeSet<(IpAddr, IpAddr)>,
        /// The cause and the fix, if the rules for the pools' gateways do not apply.
        gateway_problem: Option<String>,
        /// The lost addresses that may still have connections to substitutes; none if that is unknown.
        substituted: Option<BTreeSet<IpAddr>>,
    },
    /// The forwarder has just started, and needs every address.
    SendAll,
}

/// What probes have shown about kube-proxy's rules in netfilter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProxyRules {
    /// No probe has reached an endpoint yet, so we only assume that the proxy uses netfilter.
    Unseen,
    Seen,
    /// The rules have worked, and are gone.
    Lost,
}

/// What a rule does to a client's packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Action {
    /// The packet goes to another node.
    Passed,
    /// The packet is dropped, so that its connection waits for an absent node.
    Held,
    /// The packet begins a connection, which avoids an unreachable node.
    Detoured,
    /// The packet is answered with a TCP reset.
    Reset,
    /// The packet begins a TCP connection at a former owner: its client has not followed the address.
    Stray,
}

impl Action {
    pub const ALL: [Self; 5] = [
        Self::Passed,
        Self::Held,
        Self::Detoured,
        Self::Reset,
        Self::Stray,
    ];

    /// The name of the counter in nftables, and its label in the metrics.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Held => "held",
            Self::Detoured => "detoured",
            // `reset` is a keyword of `nft`.
            Self::Reset => "rejected",
            Self::Stray => "stray",
        }
    }
}

/// A part of forwarding. Each feature works without the other features.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Feature {
    /// Passing packets to other nodes, for keep and spread.
    #[serde(rename = "passing")]
    Forward,
    /// Ending the connections to the endpoints on a dead node.
    Reset,
    Ping,
    /// Sending new connections around the endpoints on a silent node.
    Detour,
}

impl Feature {
    pub const ALL: [Self; 4] = [Self::Forward, Self::Reset, Self::Ping, Self::Detour];

    /// The name in `/state` and in the metrics.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Forward => "passing",
            Self::Reset => "reset",
            Self::Ping => "ping",
            Self::Detour => "detour",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Protocol {
    Tcp,
    Udp,
}

impl Protocol {
    /// The number in an IP header.
    #[must_use]
    pub const fn number(self) -> u8 {
        match self {
            Self::Tcp => 6,
            Self::Udp => 17,
        }
    }
}

/// One port on one address of a Service or of an endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ServicePort {
    pub address: SocketAddr,
    pub protocol: Protocol,
}

/// The detours for one kind of client.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetourPlan {
    pub rules: DetourRules,
    /// The endpoints whose node has been silent, or shutting down, for the whole grace time.
    pub dead: BTreeSet<IpAddr>,
}

/// The established TCP connections that get a reset when their client next sends.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResetPlan {
    /// The connections of any client to a Service's port that lead to a dead endpoint's address.
    pub of_services: BTreeSet<(ServicePort, IpAddr)>,
    /// The connections that lead to a dead endpoint's port, and come from a proxy's address.
    pub of_proxies: BTreeSet<(ServicePort, IpAddr)>,
    /// The lost addresses that no live pod can have. Only the connections to their substitutes go on.
    pub unused: BTreeSet<IpAddr>,
}

/// The contents of one table of detours.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetourRules {
    /// The detours whose port is on an address of a Service.
    pub services: Vec<Detour>,
    /// The detours whose port is a lost endpoint itself. Only `proxies` take these detours.
    pub substitutes: Vec<Detour>,
    /// This node's pods that are an Ingress or Gateway proxy.
    pub proxies: BTreeSet<IpAddr>,
}

impl DetourRules {
    pub fn all(&self) -> impl Iterator<Item = &Detour> {
        self.services.iter().chain(&self.substitutes)
    }
}

/// A port whose new connections this node sends to live endpoints itself, because kube-proxy or an Ingress
/// proxy may still use the endpoints on a silent node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detour {
    pub port: ServicePort,
    /// What selects the endpoint.
    pub by: SpreadBy,
    /// The only clients that may connect, if the Service limits them in the family of the port.
    pub source_ranges: Option<Vec<IpNet>>,
    /// Whether `live` is on this node and must see the client's address, as with the policy `Local`.
    pub is_local: bool,
    /// The ready endpoints that get the connections; never empty.
    pub live: Vec<SocketAddr>,
    /// The endpoints on silent nodes.
    pub lost: Vec<SocketAddr>,
}

/// The nodes that forward, as one node sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lan {
    pub me: NodeName,
    /// The links on which this node receives packets from clients, by the kernel's index, each with its networks.
    pub links: BTreeMap<u32, Vec<IpNet>>,
    /// This node's addresses on those networks.
    pub addresses: Vec<IpAddr>,
    /// The other nodes to which packets may be passed, each with its addresses.
    pub peers: BTreeMap<NodeName, Vec<IpAddr>>,
    /// The addresses of the nodes that get no packets now, but may return with their connections.
    pub absent: BTreeSet<IpAddr>,
}

/// Where a packet goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hop {
    /// The packet stays on this node.
    Here,
    /// The packet goes to the node with this address.
    Via(IpAddr),
}

impl Lan {
    /// This node's networks on all links.
    pub fn networks(&self) -> impl Iterator<Item = &IpNet> {
        self.links.values().flatten()
    }

    /// Whether `ip` is on none of this node's networks, like the addresses of a routed pool.
    #[must_use]
    pub fn is_routed(&self, ip: IpAddr) -> bool {
        !self.networks().any(|net| net.contains(&ip))
    }

    /// The networks over which packets for `ip` may be passed: its own, or for a routed address those of its
    /// family.
    pub fn networks_for(&self, ip: IpAddr) -> impl Iterator<Item = &IpNet> {
        let is_routed = self.is_routed(ip);
        self.networks().filter(move |net| {
            net.contains(&ip) || (is_routed && net.addr().is_ipv4() == ip.is_ipv4())
        })
    }

    /// How packets for `ip` reach a node: over the first suitable network that both nodes are on.
    #[must_use]
    pub fn hop(&self, ip: IpAddr, node: &str) -> Option<Hop> {
        if node == self.me {
            return Some(Hop::Here);
        }
        let addresses = self.peers.get(node)?;
        self.networks_for(ip)
            .find_map(|net| addresses.iter().find(|address| net.contains(*address)))
            .map(|address| Hop::Via(*address))
    }
}

/// Which nodes serve one address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The node that announces the address.
    pub owner: Option<NodeName>,
    /// Without it, the owner gets all new connections.
    pub spread: Option<Spread>,
    /// This node has no pod for new clients, so it passes them to the owner.
    pub lacks_endpoint: bool,
    /// The ports of a shared address whose pods are on other nodes.
    pub ports: Vec<PassedPort>,
    /// A hash of the nodes that could serve such ports. When it changes, any node may pass a port elsewhere.
    pub port_nodes: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassedPort {
    pub port: ServicePort,
    /// The node with the pod. While packets cannot reach that node, they are dropped, so that its connections wait.
    pub node: NodeName,
}

/// How new connections are shared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    /// What selects the node.
    pub by: SpreadBy,
    /// The nodes that get new connections; if there is none, the owner does.
    pub nodes: Vec<NodeName>,
}

/// The part of a packet that selects its node or its endpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SpreadBy {
    /// The client's address and port.
    Flow,
    /// The client's address alone, for `sessionAffinity: ClientIP`.
    Client,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_hop_is_on_the_network_of_the_address() {
        let ip = |text: &str| text.parse::<IpAddr>().unwrap();
        let networks = ["fd00::/64", "10.1.0.0/24", "10.2.0.0/24"].map(|net| net.parse().unwrap());
        let lan = Lan {
            links: [(1, networks.into())].into(),
            peers: [
                (
                    "both".into(),
                    ["fd00::2", "10.1.0.2", "10.2.0.2"].map(ip).into(),
                ),
                ("first".into(), vec![ip("10.1.0.3")]),
            ]
            .into(),
            ..Lan::default()
        };
        for (address, node, via) in [
            ("10.2.0.240", "both", Some("10.2.0.2")),
            ("10.2.0.240", "first", None),
            ("192.0.2.1", "both", Some("10.1.0.2")),
            ("fd00::f0", "both", Some("fd00::2")),
            ("fd00::f0", "first", None),
            ("10.1.0.240", "unknown", None),
        ] {
            assert_eq!(
                lan.hop(ip(address), node),
                via.map(ip).map(Hop::Via),
                "{address} {node}"
            );
        }
    }
}
