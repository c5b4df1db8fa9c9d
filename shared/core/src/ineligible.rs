//! Why no node announces an IP: the list of reasons for one node, and what they
//! amount to for the IP. Both programs and every client use this list. Pure.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::key::NodeName;
use crate::special_use::SpecialUse;

#[cfg(test)]
mod tests;

/// The most names given per reason; a count covers the others.
pub const MAX_NAMES: usize = 3;

/// Why a node may not announce an IP.
///
/// In the order of the checks: policy, then liveness, then links. So the later
/// the reason, the closer the node came to announcing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "reason")]
pub enum Ineligible {
    /// The speaker is a gossip member, but the API server has no such Node.
    NoNode,
    /// No L2 advertisement for the IP selects the node.
    NotSelected,
    /// The Node has the well-known exclude label.
    Excluded,
    /// The Node's condition `NetworkUnavailable` is true, or the network plugin has tainted the Node.
    NetworkUnavailable,
    NotReady,
    /// The node's kube-proxy does not work.
    ProxyUnhealthy,
    /// The node's forwarder does not reply, so its rules may still pass packets to a former owner.
    ForwarderSilent,
    /// The Node has this taint of a drain.
    Draining {
        taint: String,
    },
    /// The kubelet reports that the machine is about to shut down.
    ShuttingDown,
    /// No endpoint serves traffic that arrives at this node.
    NoEndpoint,
    /// The node announces a shared address for other Services, and has no endpoint of this one.
    NoCommonNode,
    /// No live speaker runs on it.
    NoSpeaker,
    /// The node has no suitable interface with carrier.
    NoLink,
    /// The advertisements select none of its interfaces.
    InterfaceNotSelected,
    /// The node's interfaces in the IP's subnet are down or have no carrier.
    LinkDown,
    /// None of the node's selected interfaces is in the IP's subnet, but another node's interface is.
    NotInSubnet,
    /// The node's reverse path filter drops the clients' packets on all links for the IP.
    ReversePathFilter,
    /// A node has the address itself, so no node may announce it.
    NodeAddress {
        of: NodeName,
    },
    /// Hosts on a network of the nodes take the address for a broadcast.
    Broadcast {
        network: IpNet,
    },
    /// The standards reserve the address, so no node may announce it.
    Special {
        what: SpecialUse,
    },
    /// A newer version has a reason that this one does not know.
    #[serde(other)]
    Unknown,
}

impl Ineligible {
    /// A node that is about to go still serves what arrives.
    #[must_use]
    pub const fn still_serves(&self) -> bool {
        matches!(self, Self::Draining { .. } | Self::ShuttingDown)
    }

    /// What the administrator can do, as a sentence without its full stop.
    #[must_use]
    pub fn next_step(&self) -> &'static str {
        match self {
            Self::NoNode => "Start the speaker with the name of its Node (--node-name)",
            Self::NotSelected => "Select the pool and a node in an L2Advertisement",
            Self::Excluded => {
                "Remove the label node.kubernetes.io/exclude-from-external-load-balancers from a \
                 node, or start the speakers with --ignore-exclude-label"
            }
            Self::NetworkUnavailable => "Check the network plugin",
            Self::NotReady => "Check the conditions of the Node",
            Self::ProxyUnhealthy => {
                "Check kube-proxy; if the node uses another proxy, set --proxy-health-port=0"
            }
            Self::ForwarderSilent => {
                "The kubelet restarts the container `forwarder`; if that does not help, read its log"
            }
            Self::ReversePathFilter => {
                "Set net.ipv4.conf.all.rp_filter and the interface's rp_filter to 0, or route the \
                 clients' subnet through that interface"
            }
            Self::Draining { .. } => "Remove the taint, or add a node without it",
            Self::ShuttingDown => "Wait until the node is up again, or add another one",
            Self::NoEndpoint => {
                "Check that a pod of the Service is ready; with externalTrafficPolicy Local, on a \
                 node that may announce"
            }
            Self::NoCommonNode => {
                "The nodes cannot pass this Service's ports on, so run all pods of the address on one node, or give the Service an address of its own"
            }
            Self::NoSpeaker => {
                "Check the speaker pods, and that nodes reach each other on UDP port 9618"
            }
            Self::NoLink => {
                "Connect an interface that is not in --exclude-interfaces, and see the \
                 Events of the Node"
            }
            Self::InterfaceNotSelected => {
                "Name an interface of the node in `interfaces` of the L2Advertisement"
            }
            Self::LinkDown => "Check cable and switch port, and that the interface is up",
            Self::NotInSubnet => {
                "Give the node an address in the subnet, or select a node that has one"
            }
            Self::NodeAddress { .. } | Self::Broadcast { .. } | Self::Special { .. } => {
                "Request another address"
            }
            Self::Unknown => "Upgrade the controller, which does not know the reason",
        }
    }
}

impl Display for Ineligible {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoNode => "no Node object for",
            Self::NotSelected => "no L2Advertisement selects",
            Self::Excluded => "exclude label on",
            Self::NetworkUnavailable => "network unavailable on",
            Self::NotReady => "no condition Ready on",
            Self::ProxyUnhealthy => "no working kube-proxy on",
            Self::ForwarderSilent => "no reply from the forwarder on",
            Self::ReversePathFilter => "the reverse path filter drops clients on",
            Self::Draining { taint } => return write!(f, "drain taint {taint} on"),
            Self::ShuttingDown => "shutdown of",
            Self::NoEndpoint => "no endpoint on",
            Self::NoCommonNode => "only other Services of this shared address have an endpoint on",
            Self::NoSpeaker => "no running speaker on",
            Self::NoLink => "no usable interface on",
            Self::InterfaceNotSelected => "no interface selected by an L2Advertisement on",
            Self::LinkDown => "link down on",
            Self::NotInSubnet => "no interface in the subnet on",
            Self::NodeAddress { of } => return write!(f, "an address of node {of}, refused by"),
            Self::Broadcast { network } => {
                return write!(f, "a broadcast address of {network}, refused by");
            }
            Self::Special { what } => return write!(f, "{what}, refused by"),
            Self::Unknown => "another reason on",
        })
    }
}

/// Why an IP is not announced: the reason of the condition `Announced`, and the
/// label of the speakers' gauge.
///
/// Of the nodes' reasons the furthest decides: where one node lacks only a link,
/// the link is what to look at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UnannouncedReason {
    /// No L2 advertisement for the IP selects any node.
    NotSelected,
    /// Nodes are selected, but their labels, taints or conditions exclude each.
    NoEligibleNode,
    /// No node that is left has an endpoint of the Service.
    NoEndpoint,
    /// No node that is left runs a live speaker.
    NoSpeaker,
    /// No node that is left has a suitable link for the IP.
    NoLink,
    /// The IP is the address of a node, a broadcast address, or one that the standards reserve.
    AddressInUse,
    /// No speaker reports a reason, or the reason is from a newer version.
    #[serde(other)]
    NotAnnounced,
}

impl UnannouncedReason {
    /// Every reason that a speaker reports.
    pub const ALL: [Self; 6] = [
        Self::NotSelected,
        Self::NoEligibleNode,
        Self::NoEndpoint,
        Self::NoSpeaker,
        Self::NoLink,
        Self::AddressInUse,
    ];

    /// As value of a metric's label.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::NotSelected => "not_selected",
            Self::NoEligibleNode => "no_eligible_node",
            Self::NoEndpoint => "no_endpoint",
            Self::NoSpeaker => "no_speaker",
            Self::NoLink => "no_link",
            Self::AddressInUse => "address_in_use",
            Self::NotAnnounced => "not_announced",
        }
    }
}

impl From<&Ineligible> for UnannouncedReason {
    fn from(reason: &Ineligible) -> Self {
        match reason {
            Ineligible::NoNode | Ineligible::NotSelected => Self::NotSelected,
            Ineligible::Excluded
            | Ineligible::NetworkUnavailable
            | Ineligible::NotReady
            | Ineligible::ProxyUnhealthy
            | Ineligible::ForwarderSilent
            | Ineligible::Draining { .. }
            | Ineligible::ShuttingDown => Self::NoEligibleNode,
            Ineligible::NoEndpoint | Ineligible::NoCommonNode => Self::NoEndpoint,
            Ineligible::NoSpeaker => Self::NoSpeaker,
            Ineligible::NoLink
            | Ineligible::InterfaceNotSelected
            | Ineligible::LinkDown
            | Ineligible::ReversePathFilter
            | Ineligible::NotInSubnet => Self::NoLink,
            Ineligible::NodeAddress { .. }
            | Ineligible::Broadcast { .. }
            | Ineligible::Special { .. } => Self::AddressInUse,
            Ineligible::Unknown => Self::NotAnnounced,
        }
    }
}

/// The nodes that share a reason: how many, and the first few names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodesByReason {
    #[serde(flatten)]
    pub reason: Ineligible,
    /// How many nodes have it.
    pub count: usize,
    /// Up to [`MAX_NAMES`] node names, in order.
    pub nodes: Vec<NodeName>,
}

impl Display for NodesByReason {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let named = self.nodes.iter().take(MAX_NAMES).cloned();
        let named = named.collect::<Vec<_>>().join(", ");
        match self.count {
            1 => write!(f, "{} {named}", self.reason),
            count if count > self.nodes.len() => {
                write!(f, "{} {count} nodes ({named}, …)", self.reason)
            }
            count => write!(f, "{} {count} nodes ({named})", self.reason),
        }
    }
}

/// Why an IP is not announced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unannounced {
    /// In one word.
    pub reason: UnannouncedReason,
    /// The nodes by reason, those closest to announcing first.
    pub nodes: Vec<NodesByReason>,
}

impl Unannounced {
    /// What the nodes' reasons amount to.
    #[must_use]
    pub fn new(reasons: &BTreeMap<NodeName, Ineligible>) -> Self {
        let mut by_reason: BTreeMap<&Ineligible, Vec<&NodeName>> = BTreeMap::new();
        for (node, reason) in reasons {
            by_reason.entry(reason).or_default().push(node);
        }
        let furthest = by_reason.keys().next_back();
        let furthest = furthest.map_or(UnannouncedReason::NotSelected, |why| (*why).into());
        let nodes = by_reason.into_iter().rev();
        let nodes = nodes.map(|(reason, nodes)| NodesByReason {
            reason: reason.clone(),
            count: nodes.len(),
            nodes: nodes.into_iter().take(MAX_NAMES).cloned().collect(),
        });
        Self {
            reason: furthest,
            nodes: nodes.collect(),
        }
    }
}

impl Unannounced {
    /// What the administrator can do about the node that is closest to announcing.
    #[must_use]
    pub fn next_step(&self) -> &'static str {
        let closest = self.nodes.first();
        closest.map_or("Check the speaker pods", |nodes| nodes.reason.next_step())
    }

    /// All names in it, of nodes and of taints.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.nodes.iter().flat_map(|group| {
            let other = match &group.reason {
                Ineligible::Draining { taint: name } | Ineligible::NodeAddress { of: name } => {
                    Some(name)
                }
                _ => None,
            };
            group.nodes.iter().chain(other).map(String::as_str)
        })
    }
}

impl Display for Unannounced {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.nodes.is_empty() {
            f.write_str("there is no node")?;
        }
        for (number, nodes) in self.nodes.iter().enumerate() {
            let separator = if number > 0 { "; " } else { "" };
            write!(f, "{separator}{nodes}")?;
        }
        Ok(())
    }
}
