//! The types of the programs' `/state` pages. Pure.

mod controller;

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_core::forwarding::Feature;
use ferrolb_core::ineligible::{Ineligible, UnannouncedReason};
use ferrolb_core::key::NodeName;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_core::range::Family;
use ferrolb_core::stay::Stay;
use serde::{Deserialize, Serialize};

pub use self::controller::{
    AddressState, ControllerState, PoolState, QuarantinedAddress, RefusedService, SilentNode,
    Verdict,
};
use crate::history::Lack;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SpeakerState {
    pub node: NodeName,
    /// Whether it knows enough to announce anything.
    pub settled: bool,
    /// How many seconds old the state is that the speaker before this one has kept; absent unless
    /// this one uses it, because the API server has not answered since it was started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_seconds: Option<u64>,
    /// Forwarding between nodes; absent while that option is off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forwarding: Option<ForwardingView>,
    pub members: Vec<MemberView>,
    pub links: Vec<LinkView>,
    /// The IPs that this speaker announces, and the IPs that no speaker announces.
    pub ips: Vec<IpView>,
    /// The number of IPs that each live node owns, including this node.
    #[serde(default)]
    pub held: BTreeMap<NodeName, usize>,
    /// Cause and fix, if kube-proxy makes the node's kernel answer ARP for all IPs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loose_arp: Option<String>,
    /// What kube-proxy's health port and the forwarder's probes show; absent with `--proxy-health-port=0`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<ProxyHealth>,
    /// The gateways of the pools that this node may announce.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gateways: Vec<GatewayView>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detect_time: Option<DetectTime>,
    /// The first of the Services that get no answer now. Their conditions follow some seconds later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub down: Vec<DownView>,
}

/// An address at which a Service gets no answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DownView {
    /// Namespace and name.
    pub service: String,
    pub ip: IpAddr,
    pub lack: Lack,
    /// The reason that the condition `Announced` will have.
    pub reason: UnannouncedReason,
}

/// The silence after which the other nodes take a node's addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetectTime {
    pub milliseconds: u64,
    pub reason: DetectReason,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DetectReason {
    Default,
    Bond,
    /// `--detect-time-ms` or `--profile` sets the time.
    Configured,
    /// Some node cannot pass packets on, so a move would break connections.
    NoForwarding,
    /// The speaker has stalled twice within a few seconds.
    Stalls,
}

/// Whether a node sends a pool's replies through one of the pool's gateways.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayView {
    pub pool: String,
    pub gateway: IpAddr,
    /// The interface that leads to the gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interface: Option<String>,
    /// The cause and the fix, if the node cannot use the gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Whether the gateway answers this node's ARP requests or neighbour solicitations; absent until that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<bool>,
}

impl SpeakerState {
    /// The nodes whose kernel does not reply.
    pub fn unreachable_members(&self) -> impl Iterator<Item = &NodeName> {
        let unreachable = self
            .members
            .iter()
            .filter(|member| matches!(&*member.state, "away" | "dead"));
        unreachable.map(|member| &member.node)
    }

    /// The other speakers that are alive in gossip.
    pub fn live_members(&self) -> impl Iterator<Item = &MemberView> {
        self.members.iter().filter(|member| member.alive)
    }
}

/// Whether a node passes packets to other nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardingView {
    /// Whether the node's rules for keep and spread are up to date.
    pub active: bool,
    /// The cause and the fix, if a feature is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Whether `problem` needs no action: the node cannot forward, and no Service asks for spread.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inert: bool,
    /// The parts of forwarding that work on this node.
    #[serde(default, rename = "abilities")]
    pub features: Vec<Feature>,
    /// The nodes to which this node passes packets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub peers: Vec<NodeName>,
    /// Whether this node's detours are known to work, and the grace time is not 0.
    #[serde(default, rename = "defersMarks")]
    pub defers_marks: bool,
    /// The live nodes, including this one, whose probes show that kube-proxy's rules are gone.
    #[serde(
        default,
        rename = "proxyRulesLost",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub proxy_rules_lost: Vec<NodeName>,
    /// The addresses whose new connections this node sends around silent nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub detours: Vec<DetourView>,
    /// Present while this node's pods need a detour.
    #[serde(
        default,
        rename = "podDetours",
        skip_serializing_if = "Option::is_none"
    )]
    pub pod_detours: Option<PodDetoursView>,
    /// The nodes whose pods this node avoids because of a shutdown, and not of a failure.
    #[serde(default, rename = "shutDown", skip_serializing_if = "Vec::is_empty")]
    pub shut_down: Vec<NodeName>,
    /// The Services with a terminating pod that this node avoids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub terminating: Vec<String>,
    /// The TCP connections so far that clients began at this node after their address had moved to another node.
    /// None if this node cannot count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strays: Option<u64>,
}

/// The detours for the pods of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodDetoursView {
    /// The ports with a detour, on ClusterIPs and on the external addresses of `Local` Services.
    pub cluster_ip_ports: usize,
    /// The lost endpoints for which a proxy gets another endpoint.
    pub substitutes: usize,
    /// The Services that lack a detour because of the limit of rules.
    pub services_over_limit: usize,
}

/// A detour for one address of a Service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DetourView {
    /// Namespace and name.
    pub service: String,
    pub ip: IpAddr,
    /// The nodes whose endpoints get no new connections.
    pub silent_nodes: Vec<NodeName>,
}

/// The nodes that serve a spread address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpreadView {
    /// The nodes that get new connections.
    pub nodes: Vec<NodeName>,
    /// Why eligible nodes are missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Another member of the gossip cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberView {
    pub node: NodeName,
    /// Whether the failure detector considers it alive.
    pub alive: bool,
    /// Hellos do not reach this member. Only ARP or neighbour discovery shows whether the member answers
    /// on the LAN, so its failure is noticed later.
    pub hellos_dropped: bool,
    /// The state in the transition table, such as `up`, `late`, `away` or `dead`.
    #[serde(default)]
    pub state: String,
    /// The member's entry in the neighbour table; absent if this speaker does not probe the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lan: Option<LanView>,
}

/// What the probes on the LAN show about a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LanView {
    /// `init`, `up`, `suspect`, `down` or `restarting`.
    pub state: String,
    /// The cause of the last transition, such as `detect_time_expired`.
    pub cause: String,
    /// Seconds since the last transition; absent before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_seconds: Option<u64>,
    /// The best probe to which the member replies: `hello`, `arp_hello`, `request` or `unknown`.
    pub method: String,
}

/// A network link of the speaker's node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LinkView {
    pub name: String,
    /// Whether it is a bridge on which the speaker can announce.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bridge: bool,
    /// The families whose default route uses this link; absent if the node has no other link in use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub default_routes: Vec<Family>,
    /// Why the speaker announces nothing on this link; absent for a link in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsuitable: Option<String>,
}

/// One IP, its owner, and why the other nodes may not announce it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct IpView {
    pub ip: IpAddr,
    /// Namespace and name of each Service that has it.
    pub services: Vec<String>,
    /// The node that announces it.
    pub owner: Option<NodeName>,
    /// Present on the owner if a Service asks for the address to be spread.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<SpreadView>,
    /// Why no node may announce it; absent where a node may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<UnannouncedReason>,
    /// The nodes that may not announce the IP, each with the reason.
    pub ineligible: BTreeMap<NodeName, Ineligible>,
    /// The nodes that can announce the IP, by descending precedence and rank.
    #[serde(default)]
    pub candidates: Vec<Candidate>,
    /// Present on the owner's page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ownership: Option<Ownership>,
}

/// A node that can announce an IP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub node: NodeName,
    /// The sum of the advertisements' weights; negative for a node that is a last resort.
    pub preference: i64,
    /// The number of the IP's Services with a ready pod on the node; absent unless the IP follows its pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub services: Option<u16>,
}

impl Candidate {
    /// The candidates with the highest precedence are the first successors.
    #[must_use]
    pub const fn precedence(&self) -> (i64, Option<u16>) {
        (self.preference, self.services)
    }
}

/// How a speaker came to announce an IP, and what it has seen of clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ownership {
    pub since_seconds: u64,
    /// `fresh`, `failover`, `hand_over`, `preferred`, `rebalance`, `pods`, or `resumed` after a restart.
    pub cause: String,
    /// The previous owner.
    pub from: Option<NodeName>,
    /// The MAC address of each interface that answers.
    pub interfaces: BTreeMap<String, String>,
    /// The last ARP request or neighbour solicitation for the IP that reached the node.
    pub last_request: Option<LastRequest>,
    /// Why the address stays on this node; absent while the node offers it to a node with its pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stays: Option<Stay>,
}

/// An ARP request or a neighbour solicitation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LastRequest {
    pub seconds_ago: u64,
    pub mac: String,
    /// The node with that MAC address; absent for a client or a router.
    pub node: Option<NodeName>,
}

#[cfg(test)]
mod tests;
