//! The roles that keep an address from Services. Pure.

use std::fmt;
use std::net::IpAddr;

use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::special_use::SpecialUse;
use ipnet::IpNet;

/// What an address is used for already. Of several roles the first counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// The standards reserve it.
    Special(SpecialUse),
    /// A node has it on an interface.
    Node(NodeName),
    /// Clients reach the API server at it.
    ApiServer,
    /// `peerAddress` of a BGP peer, mostly a router.
    BgpPeer(String),
    /// `spec.clusterIPs` of a Service.
    ClusterIp(ObjectKey),
    /// In a range of this ServiceCIDR.
    ServiceRange(String),
    /// The lowest or highest address of a network that nodes are connected to.
    Broadcast(IpNet),
    /// In a range that a node assigns to its pods.
    PodRange(NodeName),
    /// `spec.externalIPs` of a Service: every node takes its traffic.
    ExternalIp(ObjectKey),
    /// In this EndpointSlice, and no pod: a host outside of the cluster.
    Endpoint(ObjectKey),
    /// Requested by a Service that another load balancer serves.
    OtherClass(ObjectKey),
    /// Ends in .0 or .255 like the broadcast addresses of a /24 with this node, whose
    /// network is not known yet.
    AssumedBroadcast(IpAddr),
    /// `--api-address`, which the Service `ferrolb-api` requests.
    ApiAddress,
}

impl Role {
    /// Whether a Service must release such an address unless nodes have announced it. Roles
    /// that any user can give to an address, or that are only assumed, take nothing away.
    #[must_use]
    pub fn is_certain(&self) -> bool {
        !matches!(self, Self::PodRange(_)) && !self.allows_requests() && self.namespace().is_none()
    }

    /// Whether a Service gets the address if it requests the address. The user may know the network
    /// better than an assumption does.
    #[must_use]
    pub fn allows_requests(&self) -> bool {
        matches!(self, Self::AssumedBroadcast(_) | Self::ApiAddress)
    }

    /// Whether a node answers for the address without FerroLB, so that the address can serve.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        matches!(self, Self::Node(_) | Self::ApiServer)
    }

    /// The namespace whose users gave the address this role. They can do so with any address.
    pub(super) fn namespace(&self) -> Option<&str> {
        match self {
            Self::ExternalIp(by) | Self::Endpoint(by) | Self::OtherClass(by) => Some(&by.namespace),
            _ => None,
        }
    }

    /// Whether this Service gave the address its role by itself.
    pub(super) fn is_of(&self, key: &ObjectKey) -> bool {
        matches!(self, Self::ExternalIp(by) | Self::OtherClass(by) if by == key)
    }
}

impl fmt::Display for Role {
    /// Follows "is".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Special(special) => special.fmt(f),
            Self::Node(name) => write!(f, "an address of node {name}"),
            Self::ApiServer => f.write_str("the address of the API server"),
            Self::BgpPeer(name) => write!(f, "the address of BGP peer {name}"),
            Self::ClusterIp(key) => write!(f, "the cluster IP of Service {key}"),
            Self::ServiceRange(name) => write!(f, "in the range of ServiceCIDR {name}"),
            Self::Broadcast(net) => write!(f, "a broadcast address of {net}"),
            Self::PodRange(name) => write!(f, "in the pod range of node {name}"),
            Self::ExternalIp(key) => write!(f, "an external IP of Service {key}"),
            Self::Endpoint(key) => write!(f, "an endpoint in EndpointSlice {key}"),
            Self::OtherClass(key) => {
                write!(f, "requested from another load balancer by Service {key}")
            }
            Self::AssumedBroadcast(_) => f.write_str("probably a broadcast address"),
            Self::ApiAddress => f.write_str("reserved for the API server (--api-address)"),
        }
    }
}
