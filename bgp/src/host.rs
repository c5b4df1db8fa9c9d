//! Asks the kernel how the node reaches its peers. Needs no privilege, and sends no packet.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use ferrolb_core::config::{BgpPeer, Neighbour};
use futures::TryStreamExt;
use ipnet::IpNet;
use netlink_packet_route::neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourFlags};
use nix::ifaddrs::getifaddrs;
use nix::net::if_::if_nametoindex;
use nix::sys::socket::SockaddrStorage;

use crate::plan::Cluster;
use crate::sessions::{self, Path, Paths};

/// The paths to the peers that select this node.
pub(crate) async fn paths(cluster: &Cluster) -> Paths {
    let (networks, mut paths) = (networks(), Paths::new());
    for peer in sessions::peers(cluster) {
        paths.insert(peer.name.clone(), path(peer, &networks).await);
    }
    paths
}

async fn path(peer: &BgpPeer, networks: &[IpNet]) -> Result<Path, String> {
    let index = |field: &str, name: &str| {
        if_nametoindex(name).map_err(|_| format!("{field}: the node has no interface {name:?}"))
    };
    if let Some(vrf) = &peer.vrf {
        index("vrf", vrf)?;
    }
    let neighbour = match &peer.neighbour {
        Neighbour::Address(IpAddr::V6(ip)) if ip.is_unicast_link_local() => {
            return Err(
                "peerAddress: a link-local address needs the field interface instead".to_owned(),
            );
        }
        Neighbour::Address(ip) => *ip,
        Neighbour::Interface(name) => {
            return match routers(index("interface", name)?).await.unwrap_or_default()[..] {
                [neighbour] => Ok(Path {
                    neighbour,
                    source: None,
                    is_on_link: true,
                }),
                ref found => Err(format!(
                    "interface: {} neighbours send IPv6 router advertisements on {name:?}; exactly one must",
                    found.len()
                )),
            };
        }
    };
    let is_on_link = networks.iter().any(|it| it.contains(&neighbour));
    let source = peer
        .source_address
        .or_else(|| source(neighbour).filter(|_| peer.vrf.is_none()));
    if !is_on_link && !peer.is_internal() && !peer.ebgp_multi_hop {
        return Err("peerAddress: in no subnet of the node; set ebgpMultiHop".to_owned());
    }
    if source.is_none() && peer.bfd_profile.is_some() && (peer.ebgp_multi_hop || !is_on_link) {
        return Err(
            "sourceAddress: needed for multihop BFD in a VRF or without a route".to_owned(),
        );
    }
    Ok(Path {
        neighbour,
        source,
        is_on_link,
    })
}

/// The subnets of all interfaces.
fn networks() -> Vec<IpNet> {
    let ip = |it: SockaddrStorage| {
        it.as_sockaddr_in()
            .map(|it| IpAddr::V4(it.ip()))
            .or(it.as_sockaddr_in6().map(|it| it.ip().into()))
    };
    let addresses = getifaddrs().into_iter().flatten();
    addresses
        .filter_map(|it| {
            IpNet::with_netmask(ip(it.destination.or(it.address)?)?, ip(it.netmask?)?).ok()
        })
        .collect()
}

/// Connecting a UDP socket only looks up the route.
fn source(neighbour: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if neighbour.is_ipv6() {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        Ipv4Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((neighbour, 179)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// The link-local addresses of the routers in an interface's neighbour cache.
async fn routers(index: u32) -> Option<Vec<IpAddr>> {
    let (connection, handle, _) = rtnetlink::new_connection().ok()?;
    let all: Vec<_> = tokio::select! {
        () = connection => return None,
        all = handle.neighbours().get().execute().try_collect() => all.ok()?,
    };
    let routers = all.iter().filter(|it| {
        it.header.ifindex == index && it.header.flags.contains(NeighbourFlags::Router)
    });
    let addresses = routers
        .flat_map(|it| &it.attributes)
        .filter_map(|it| match it {
            NeighbourAttribute::Destination(NeighbourAddress::Inet6(ip))
                if ip.is_unicast_link_local() =>
            {
                Some(IpAddr::V6(*ip))
            }
            _ => None,
        });
    Some(addresses.collect())
}
