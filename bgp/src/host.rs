//! Asks the kernel about the node's subnets, its neighbours and its paths to the peers. Needs no
//! privilege.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use ferrolb_cluster::netlink;
use ferrolb_core::config::{BgpPeer, Neighbour};
use ferrolb_core::mac::Mac;
use ipnet::IpNet;
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourFlags, NeighbourMessage, NeighbourState,
};
use nix::ifaddrs::getifaddrs;
use nix::net::if_::{InterfaceFlags, if_nametoindex};
use nix::sys::socket::SockaddrStorage;

use crate::errors::PeerError;
use crate::plan::{Cluster, Resolution};
use crate::sessions::{self, Distance, Path, Paths};

/// The port on which hosts ignore datagrams (RFC 863).
const DISCARD: u16 = 9;

/// The addresses of the node's interfaces.
pub(crate) struct Host(Vec<Address>);

struct Address {
    own: IpAddr,
    /// On a point-to-point link, the address of the other end.
    network: IpNet,
    flags: InterfaceFlags,
}

impl Host {
    pub(crate) fn read() -> io::Result<Self> {
        let ip = |address: SockaddrStorage| {
            let ipv4 = address.as_sockaddr_in().map(|v4| IpAddr::V4(v4.ip()));
            ipv4.or(address.as_sockaddr_in6().map(|v6| v6.ip().into()))
        };
        let addresses = getifaddrs()?.filter_map(|entry| {
            let own = ip(entry.address?)?;
            let far = entry.destination.and_then(ip).unwrap_or(own);
            Some(Address {
                own,
                network: IpNet::with_netmask(far, ip(entry.netmask?)?).ok()?,
                flags: entry.flags,
            })
        });
        Ok(Self(addresses.collect()))
    }

    /// The subnets in which hosts find each other by ARP or neighbour discovery.
    pub(crate) fn subnets(&self) -> BTreeSet<IpNet> {
        let without_neighbours = InterfaceFlags::IFF_LOOPBACK | InterfaceFlags::IFF_NOARP;
        let shared = self
            .0
            .iter()
            .filter(|address| !address.flags.intersects(without_neighbours));
        let networks = shared.map(|address| address.network.trunc());
        networks
            .filter(|network| network.prefix_len() < network.max_prefix_len())
            .collect()
    }

    /// The paths to the peers that select this node.
    pub(crate) async fn paths(&self, cluster: &Cluster) -> Paths {
        let mut paths = Paths::new();
        for peer in sessions::peers(cluster) {
            paths.insert(peer.name.clone(), self.path(peer).await);
        }
        paths
    }

    fn has(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || self.0.iter().any(|address| address.own == ip)
    }

    async fn path(&self, peer: &BgpPeer) -> Result<Path, PeerError> {
        if let Some(vrf) = &peer.vrf {
            index("vrf", vrf)?;
        }
        if let Some(source) = peer.source_address.filter(|source| !self.has(*source)) {
            return Err(PeerError::ForeignSource(source));
        }
        let neighbour = match &peer.neighbour {
            Neighbour::Address(IpAddr::V6(ip)) if ip.is_unicast_link_local() => {
                return Err(PeerError::LinkLocal);
            }
            Neighbour::Address(ip) => *ip,
            Neighbour::Interface(name) => return unnumbered(name).await,
        };
        let distance = if self.has(neighbour) {
            Distance::SameHost
        } else if self
            .0
            .iter()
            .any(|address| address.network.contains(&neighbour))
        {
            Distance::OnLink
        } else {
            Distance::Routed
        };
        // Connecting a UDP socket only looks up the route.
        let chosen = || {
            connect(neighbour)
                .and_then(|socket| socket.local_addr())
                .ok()
        };
        let source = peer
            .source_address
            .or_else(|| Some(chosen().filter(|_| peer.vrf.is_none())?.ip()));
        let is_multihop = peer.ebgp_multi_hop || distance != Distance::OnLink;
        if source.is_none() && peer.bfd_profile.is_some() && is_multihop {
            return Err(PeerError::SourceRequired);
        }
        Ok(Path {
            neighbour,
            source,
            distance,
        })
    }
}

fn index(field: &'static str, name: &str) -> Result<u32, PeerError> {
    if_nametoindex(name).map_err(|_| PeerError::NoInterface {
        field,
        name: name.to_owned(),
    })
}

/// The path to the one router whose link-local address is in an interface's neighbour cache.
async fn unnumbered(name: &str) -> Result<Path, PeerError> {
    let index = index("interface", name)?;
    let cache = neighbour_cache().await;
    let cache = cache.map_err(|error| PeerError::NeighbourCache(error.kind()))?;
    let routers = cache.iter().filter(|entry| {
        entry.header.ifindex == index && entry.header.flags.contains(NeighbourFlags::Router)
    });
    let is_link_local = |ip: &IpAddr| matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local());
    let found: Vec<_> = routers
        .filter_map(destination)
        .filter(is_link_local)
        .collect();
    match found[..] {
        [neighbour] => Ok(Path {
            neighbour,
            source: None,
            distance: Distance::OnLink,
        }),
        _ => Err(PeerError::NotOneRouter {
            interface: name.to_owned(),
            count: found.len(),
        }),
    }
}

fn connect(neighbour: IpAddr) -> io::Result<UdpSocket> {
    let any: IpAddr = if neighbour.is_ipv6() {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        Ipv4Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect((neighbour, DISCARD))?;
    Ok(socket)
}

/// Makes the kernel resolve an address, by an empty datagram. [`resolutions`] shows the result.
pub(crate) fn solicit(ip: IpAddr) {
    if let Err(error) = connect(ip).and_then(|socket| socket.send(&[])) {
        tracing::debug!(%ip, %error, "cannot probe an address");
    }
}

/// The addresses that the kernel has resolved, or is resolving.
pub(crate) async fn resolutions() -> io::Result<BTreeMap<IpAddr, Resolution>> {
    let read = |entry: &NeighbourMessage| {
        let resolution = match entry.header.state {
            NeighbourState::Reachable | NeighbourState::Permanent => {
                Resolution::Reachable(mac(entry)?)
            }
            NeighbourState::Incomplete
            | NeighbourState::Stale
            | NeighbourState::Delay
            | NeighbourState::Probe => Resolution::Pending,
            _ => return None,
        };
        Some((destination(entry)?, resolution))
    };
    Ok(neighbour_cache().await?.iter().filter_map(read).collect())
}

async fn neighbour_cache() -> io::Result<Vec<NeighbourMessage>> {
    netlink::dump(|kernel| kernel.neighbour().dump().execute()).await
}

fn destination(entry: &NeighbourMessage) -> Option<IpAddr> {
    entry
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            NeighbourAttribute::Destination(NeighbourAddress::Inet(ip)) => Some((*ip).into()),
            NeighbourAttribute::Destination(NeighbourAddress::Inet6(ip)) => Some((*ip).into()),
            _ => None,
        })
}

fn mac(entry: &NeighbourMessage) -> Option<Mac> {
    entry
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            NeighbourAttribute::LinkLayerAddress(octets) => octets[..].try_into().ok().map(Mac),
            _ => None,
        })
}
