//! Checks the node's settings, its firewall and its Service proxy. Our rules record and drop the probes,
//! so that none leaves the node.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;

use ferrolb_core::forwarding::{Protocol, ServicePort};
use ferrolb_core::range::Family;
use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockType, SockaddrStorage, connect, send, setsockopt,
    socket, sockopt,
};

use crate::nft::{Nft, PROBE_PORT, PROBE_TTL, SAMPLE_TTL};
use crate::problem::Problem;
use crate::proxy::ProbeResult;

const TCP_LOOSE: &str = "/proc/sys/net/netfilter/nf_conntrack_tcp_loose";

/// Why this node must not pass packets on; `ips` has one Service address of each family.
pub(crate) fn passing(
    nft: &mut Nft,
    ips: impl Iterator<Item = IpAddr>,
) -> io::Result<Option<Problem>> {
    if std::fs::read_to_string(TCP_LOOSE).is_ok_and(|value| value.trim() == "0") {
        return Ok(Some(Problem::StrictConntrack));
    }
    for ip in ips {
        // The datagram crosses the firewall as a passed packet does: untracked, through the output hook.
        let discard = ServicePort {
            address: SocketAddr::new(ip, PROBE_PORT),
            protocol: Protocol::Udp,
        };
        // Any other result, such as a missing route, says nothing about the firewall.
        let was_dropped = probe(discard, PROBE_TTL) == Err(Errno::EPERM);
        if was_dropped && !nft.has_probe_passed(Family::of(ip))? {
            return Ok(Some(Problem::Firewall));
        }
    }
    Ok(None)
}

/// Starts a connection to each sample, and reads what netfilter saw. An eBPF proxy has already changed
/// the destination in the socket.
pub(crate) fn proxy(nft: &mut Nft, samples: &[ServicePort]) -> io::Result<Option<ProbeResult>> {
    let is_sent = |sample: &&ServicePort| {
        // Netfilter drops a datagram with an error, and a SYN without one.
        let outcome = probe(**sample, SAMPLE_TTL);
        matches!(outcome, Ok(()) | Err(Errno::EINPROGRESS))
            || (outcome == Err(Errno::EPERM) && sample.protocol == Protocol::Udp)
    };
    let sent = samples.iter().filter(is_sent);
    let sent: BTreeSet<IpAddr> = sent.map(|sample| sample.address.ip()).collect();
    Ok(if sent.is_empty() {
        None
    } else if !sent.is_subset(&nft.seen_samples()?) {
        Some(ProbeResult::Intercepted)
    } else if nft.translated_samples()?.is_empty() {
        Some(ProbeResult::Untranslated)
    } else {
        Some(ProbeResult::Translated)
    })
}

/// Sends one SYN, or one empty datagram.
fn probe(port: ServicePort, ttl: u8) -> Result<(), Errno> {
    let kind = match port.protocol {
        Protocol::Tcp => SockType::Stream,
        Protocol::Udp => SockType::Datagram,
    };
    let family = match port.address {
        SocketAddr::V4(_) => AddressFamily::Inet,
        SocketAddr::V6(_) => AddressFamily::Inet6,
    };
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket(family, kind, flags, None)?;
    match port.address {
        SocketAddr::V4(_) => setsockopt(&socket, sockopt::Ipv4Ttl, &ttl.into())?,
        SocketAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6Ttl, &ttl.into())?,
    }
    connect(socket.as_raw_fd(), &SockaddrStorage::from(port.address))?;
    send(socket.as_raw_fd(), &[], MsgFlags::empty()).map(drop)
}
