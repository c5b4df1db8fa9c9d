//! Checks the node's settings, its firewall, its Service proxy and its network. Our rules record and drop the
//! probes, so that only those for a source filter leave the node.

pub(crate) mod peers;
pub(crate) mod problem;
pub(crate) mod proxy;
mod read;
pub(crate) mod rules;
pub(crate) mod source_filter;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsRawFd, OwnedFd};

use ferrolb_core::forwarding::{Lan, Protocol, ServicePort};
use ferrolb_core::range::Family;
use nix::errno::Errno;
use nix::net::if_::{if_indextoname, if_nametoindex};
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockType, SockaddrStorage, connect, send, setsockopt,
    socket, sockopt,
};

use self::problem::Problem;
use self::proxy::ProbeResult;
use self::rules::{PROBE_TTL, SAMPLE_TTL};
use crate::nft::Nft;

const DISCARD_PORT: u16 = 9;
const TCP_LOOSE: &str = "netfilter/nf_conntrack_tcp_loose";
/// Every node of OVN-Kubernetes has this interface.
const OVN_LINK: &str = "ovn-k8s-mp0";

/// Why this node must not pass packets on. `ips` has one Service address of each family, and `tcp_ports` a few
/// ports of Services.
pub(crate) fn passing(
    nft: &mut Nft,
    ips: impl Iterator<Item = IpAddr>,
    tcp_ports: impl Iterator<Item = ServicePort>,
) -> io::Result<Option<Problem>> {
    if sysctl(TCP_LOOSE) == Some(0) {
        return Ok(Some(Problem::StrictConntrack));
    }
    let udp_ports = ips.map(|ip| ServicePort {
        address: SocketAddr::new(ip, DISCARD_PORT),
        protocol: Protocol::Udp,
    });
    for port in udp_ports.chain(tcp_ports) {
        // Twice, because the record of one probe can expire while the node is paused.
        if is_filtered(nft, port)? && is_filtered(nft, port)? {
            return Ok(Some(Problem::Firewall));
        }
    }
    Ok(None)
}

/// The probe crosses the firewall as a passed packet does: untracked, through the output hook.
fn is_filtered(nft: &mut Nft, port: ServicePort) -> io::Result<bool> {
    // Any other result, such as a missing route, says nothing about the firewall.
    let was_sent = matches!(
        (port.protocol, probe(port, PROBE_TTL)),
        (Protocol::Udp, Err(Errno::EPERM)) | (Protocol::Tcp, Err(Errno::EINPROGRESS))
    );
    Ok(was_sent && !nft.has_probe_passed(port)?)
}

/// A strict filter drops a client's packet that arrives on a link which does not lead back to the client.
pub(crate) fn reverse_path(lan: &Lan) -> Option<Problem> {
    const STRICT: u8 = 1;
    let mode = |link: &str| sysctl(&format!("ipv4/conf/{link}/rp_filter"));
    let links = lan
        .links
        .iter()
        .filter(|(_, networks)| networks.iter().any(|net| net.addr().is_ipv4()));
    let mut names = links.filter_map(|(index, _)| if_indextoname(*index).ok()?.into_string().ok());
    let strict = names.find(|name| mode(name).max(mode("all")) == Some(STRICT));
    strict.map(Problem::ReversePathFilter)
}

/// Starts a connection to each sample, and reads what netfilter saw. An eBPF proxy has already changed
/// the destination in the socket.
pub(crate) fn proxy(nft: &mut Nft, samples: &[ServicePort]) -> io::Result<Option<ProbeResult>> {
    if if_nametoindex(OVN_LINK).is_ok() {
        return Ok(Some(ProbeResult::OpenVSwitch));
    }
    let is_sent = |sample: &&ServicePort| {
        // Netfilter drops a datagram with an error, and a SYN without one.
        let outcome = probe(**sample, SAMPLE_TTL);
        matches!(outcome, Ok(()) | Err(Errno::EINPROGRESS))
            || (outcome == Err(Errno::EPERM) && sample.protocol == Protocol::Udp)
    };
    let sent = samples.iter().filter(is_sent);
    let sent: BTreeSet<IpAddr> = sent.map(|sample| sample.address.ip()).collect();
    if sent.is_empty() {
        return Ok(None);
    }
    Ok(nft.probe_trace()?.result(&sent))
}

/// Sends one SYN, or one empty datagram.
fn probe(port: ServicePort, ttl: u8) -> Result<(), Errno> {
    let socket = open(port.protocol, Family::of(port.address.ip()), ttl)?;
    connect(socket.as_raw_fd(), &SockaddrStorage::from(port.address))?;
    send(socket.as_raw_fd(), &[], MsgFlags::empty()).map(drop)
}

fn open(protocol: Protocol, family: Family, ttl: u8) -> Result<OwnedFd, Errno> {
    let kind = match protocol {
        Protocol::Tcp => SockType::Stream,
        Protocol::Udp => SockType::Datagram,
    };
    let domain = match family {
        Family::V4 => AddressFamily::Inet,
        Family::V6 => AddressFamily::Inet6,
    };
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket(domain, kind, flags, None)?;
    match family {
        Family::V4 => setsockopt(&socket, sockopt::Ipv4Ttl, &ttl.into())?,
        Family::V6 => setsockopt(&socket, sockopt::Ipv6Ttl, &ttl.into())?,
    }
    Ok(socket)
}

/// A setting below `net`.
fn sysctl(path: &str) -> Option<u8> {
    let text = std::fs::read_to_string(format!("/proc/sys/net/{path}")).ok()?;
    text.trim().parse().ok()
}
