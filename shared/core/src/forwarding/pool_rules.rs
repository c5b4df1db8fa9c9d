//! The forwarder's rules that follow no route of an address: for whole pools, and for source ranges. Pure.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::ServicePort;

/// The rules of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolRules {
    pub gateways: Vec<GatewayRoute>,
    /// The links in use.
    pub uplinks: Vec<Uplink>,
    /// The IPv4 ranges of all pools.
    pub ipv4: Vec<RangeInclusive<IpAddr>>,
    /// The ranges that are on none of the node's networks.
    pub routed: Vec<RangeInclusive<IpAddr>>,
    /// None until the speaker knows the Services.
    pub restricted: Option<Restricted>,
}

/// The ports whose source ranges kube-proxy may not apply, each with the only clients that may connect.
pub type Restricted = Vec<(ServicePort, Vec<IpNet>)>;

/// The way of the replies from one pool in one family.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayRoute {
    pub ranges: Vec<RangeInclusive<IpAddr>>,
    pub gateway: IpAddr,
    pub link: Uplink,
    /// The gateway's network, if the pool is routed. The clients there reach the pool through the gateway too.
    pub neighbours: Option<IpNet>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Uplink {
    /// The kernel's index, which a new device with the same name does not inherit.
    pub index: u32,
    pub name: String,
    pub mtu: u32,
}
