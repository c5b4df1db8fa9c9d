//! Network links, and which of them may carry announcements. Pure; `links` reads
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use ferrolb_core::announcement::MAX_NETWORKS;
use ferrolb_core::mac::Mac;
use ferrolb_core::range::Family;
use ferrolb_core::special_use::special_use;

/// Every link of this node by its kernel index.
pub type Links = BTreeMap<u32, Link>;

/// One network link as the kernel describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The kernel's index; not reused while the link exists.
    pub index: u32,
    /// Interface name; may change.
    pub name: String,
    /// Hardware address; zero if the link is not Ethernet.
    pub mac: Mac,
    /// Administratively up (`IFF_UP`).
    pub up: bool,
    /// The lower layer is up (`IFF_LOWER_UP`).
    pub carrier: bool,
    /// How often the carrier has come or gone (`IFLA_CARRIER_CHANGES`).
    pub carrier_changes: u32,
    pub kind: LinkKind,
    pub mtu: u32,
    pub default_routes: DefaultRoutes,
    pub reverse_path: Filtering,
    /// Index of the bridge or bond that this link is a port of. A VRF does not
    /// count: its members keep their own addresses.
    pub master: Option<u32>,
    /// IPv4 and IPv6 addresses with their prefix lengths, the oldest first.
    pub addresses: Vec<IpNet>,
}

/// What the reverse path filter does to the packets of IPv4 clients on a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Filtering {
    Harmless,
    /// It drops the clients that another link leads to.
    Strict,
    /// It drops even the clients on the link.
    DropsClients,
}

/// The default routes that use a link.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DefaultRoutes {
    /// Empty if the node has no other link in use.
    pub families: Vec<Family>,
    /// The next hop of the first route.
    pub router: Option<IpAddr>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkKind {
    /// `IFF_LOOPBACK`.
    Loopback,
    /// `IFF_NOARP`: tunnels and the like.
    NoArp,
    /// A bond or a team, which keeps its carrier while it switches to another cable.
    Bond,
    Plain,
}

/// Why a link does not carry announcements.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Unsuitable {
    /// The name matches an exclusion.
    #[error("excluded by the pattern {0:?}")]
    Excluded(String),
    /// Reaches this node only.
    #[error("it is a loopback interface")]
    Loopback,
    /// Neighbours do not use ARP on it.
    #[error("it does not use ARP")]
    NoArp,
    #[error("it has no Ethernet address")]
    NotEthernet,
    /// The link is a port, so its frames arrive at its master.
    #[error("it is a port of link {0}")]
    Port(u32),
    #[error("it is down")]
    Down,
    /// The cable is not connected, or the other end is down.
    #[error("it has no carrier")]
    NoCarrier,
    #[error("it has lost the node's address")]
    AddressLost,
}

/// Patterns for names of links: `docker*` matches a prefix, a pattern without `*`
/// at its end one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Patterns(Vec<String>);

/// Devices that container runtimes, network plugins and kube-proxy create.
const DEFAULT_EXCLUSIONS: [&str; 33] = [
    "antrea-*",
    "bpfin.cali",
    "bpfout.cali",
    "br-int",
    "cali*",
    "cbr*",
    "cilium_*",
    "cni*",
    "docker*",
    "dummy*",
    "flannel*",
    "genev_sys_*",
    "ifb*",
    "kube-bridge",
    "kube-dummy-if",
    "kube-ipvs*",
    "lo",
    "lxc*",
    "lxdbr*",
    "nerdctl*",
    "nodelocaldns*",
    "ovn-*",
    "ovn0",
    "ovs-netdev",
    "ovs-system",
    "podman*",
    "tunl*",
    "veth*",
    "virbr*",
    "vxlan-v6.calico",
    "vxlan.calico",
    "vxlan_sys_*",
    "weave*",
];

impl Default for Patterns {
    fn default() -> Self {
        Self::new(DEFAULT_EXCLUSIONS.map(String::from))
    }
}

impl Patterns {
    /// Exclusions as an administrator writes them.
    pub fn new(patterns: impl IntoIterator<Item = String>) -> Self {
        Self(patterns.into_iter().collect())
    }

    /// The default exclusions and `more`.
    #[must_use]
    pub fn with_defaults(more: &[String]) -> Self {
        let mut patterns = Self::default();
        patterns.0.extend_from_slice(more);
        patterns
    }

    /// Whether `name` itself is in the list.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|pattern| pattern == name)
    }

    /// The first pattern that `name` matches.
    #[must_use]
    pub fn matching(&self, name: &str) -> Option<&str> {
        let matches = |pattern: &&String| match pattern.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == pattern.as_str(),
        };
        self.0.iter().find(matches).map(String::as_str)
    }
}

/// Whether `link` may carry announcements now.
///
/// # Errors
/// The first reason against it, permanent ones first, so that a tunnel that is
/// down is reported as a tunnel.
pub fn suitable(link: &Link, exclude: &Patterns) -> Result<(), Unsuitable> {
    if let Some(pattern) = exclude.matching(&link.name) {
        return Err(Unsuitable::Excluded(pattern.to_owned()));
    }
    match link {
        Link {
            kind: LinkKind::Loopback,
            ..
        } => Err(Unsuitable::Loopback),
        Link {
            kind: LinkKind::NoArp,
            ..
        } => Err(Unsuitable::NoArp),
        Link { mac, .. } if !mac.is_unicast() => Err(Unsuitable::NotEthernet),
        Link {
            master: Some(master),
            ..
        } => Err(Unsuitable::Port(*master)),
        Link { up: false, .. } => Err(Unsuitable::Down),
        Link { carrier: false, .. } => Err(Unsuitable::NoCarrier),
        Link { .. } => Ok(()),
    }
}

/// The name of a bond in use. The bond itself need not be suitable: it often carries VLANs, or is a
/// port of a bridge.
#[must_use]
pub fn active_bond<'a>(links: &'a Links, exclude: &Patterns) -> Option<&'a str> {
    let bonds = links
        .values()
        .filter(|link| link.kind == LinkKind::Bond && link.carrier);
    let mut names = bonds.map(|link| link.name.as_str());
    names.find(|name| exclude.matching(name).is_none())
}

/// Links on which proxies of Services put the IPs of the Services.
const SERVICE_LINKS: [&str; 2] = ["kube-dummy-if", "kube-ipvs0"];

/// The node's own addresses with their networks, on all interfaces and in any state, and the number of
/// addresses beyond the report's limit. Addresses with only local meaning do not count.
#[must_use]
pub fn own_networks(links: &Links) -> (BTreeSet<IpNet>, usize) {
    let links = links.values();
    let links = links.filter(|link| !SERVICE_LINKS.contains(&link.name.as_str()));
    let addresses = links.flat_map(|link| link.addresses.iter().copied());
    let addresses = addresses.filter(|net| special_use(net.addr()).is_none());
    let mut reported = BTreeSet::new();
    let mut over_limit = BTreeSet::new();
    for address in addresses {
        if reported.len() < MAX_NETWORKS {
            reported.insert(address);
        } else if !reported.contains(&address) {
            over_limit.insert(address);
        }
    }
    (reported, over_limit.len())
}

/// Whether a link with carrier, both now and before, lost it in between: other
/// nodes may have taken over and given back meanwhile.
#[must_use]
pub fn flapped(before: &[Link], now: &[Link]) -> bool {
    let known = |link: &Link| {
        before
            .iter()
            .find(|known| known.index == link.index)
            .cloned()
    };
    let pairs = now.iter().filter_map(|link| Some((known(link)?, link)));
    let mut steady = pairs.filter(|(before, now)| before.carrier && now.carrier);
    steady.any(|(before, now)| before.carrier_changes != now.carrier_changes)
}

#[cfg(test)]
mod tests;
