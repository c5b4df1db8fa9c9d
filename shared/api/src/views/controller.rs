//! The types of the controller's `/state` page. Pure.

use std::net::IpAddr;

use ferrolb_core::key::NodeName;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ControllerState {
    /// Whether this replica allocates addresses; otherwise only `silentNodes` has entries.
    pub active: bool,
    /// The pools and how full they are.
    pub pools: Vec<PoolState>,
    /// The addresses in use, ascending.
    pub addresses: Vec<AddressState>,
    /// The addresses that only Services that request them get, ascending.
    pub quarantined: Vec<QuarantinedAddress>,
    /// The Services that do not have what they request.
    pub refused: Vec<RefusedService>,
    /// The nodes that speakers report as silent.
    #[serde(default)]
    pub silent_nodes: Vec<SilentNode>,
}

/// A node that speakers report as silent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SilentNode {
    pub node: NodeName,
    pub verdict: Verdict,
    /// The nodes whose speakers report it.
    pub reported_by: Vec<NodeName>,
    /// For how long the marks wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u64>,
    /// The pods on some reporting node get no lasting detours, so the marks cover all Services.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pods_lack_detours: bool,
}

/// What the controller concludes about a node that is reported as silent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// The node has failed, and its pods are marked not ready.
    Failed,
    /// A second report or the controller's own probe is missing.
    Unconfirmed,
    /// The node replies to the controller.
    Reachable,
    /// More than half of the nodes are silent, so the network is the likelier cause.
    MajoritySilent,
}

/// How full a pool is in one family. Counts are text, because an IPv6 pool
/// does not fit a JSON number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PoolState {
    pub name: String,
    /// `IPv4` or `IPv6`.
    pub family: String,
    /// Addresses that may be allocated.
    pub total: String,
    pub used: String,
    /// Addresses that are free but in quarantine, see `quarantined`.
    pub withheld: String,
    pub free: String,
}

/// One address and the Services that have it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AddressState {
    pub ip: IpAddr,
    pub pool: Option<String>,
    /// Namespace and name of each Service that has it.
    pub services: Vec<String>,
}

/// An address that another host on the LAN uses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct QuarantinedAddress {
    pub ip: IpAddr,
    pub pool: Option<String>,
    /// The other host's hardware address.
    pub foreign_mac: String,
    /// For how many more seconds it is not allocated.
    pub seconds_left: u64,
}

/// A Service that does not have what it requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusedService {
    /// Namespace and name.
    pub service: String,
    /// The reason in one word.
    pub reason: String,
    /// The reason in a sentence.
    pub message: String,
}
