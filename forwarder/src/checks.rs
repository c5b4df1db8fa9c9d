//! The conditions under which this node must not pass packets on, and the checks for them.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use ferrolb_core::range::Family;
use nix::sys::socket::{setsockopt, sockopt};
use thiserror::Error;

use crate::nft::{Nft, PROBE_PORT, PROBE_TTL};

const TCP_LOOSE: &str = "/proc/sys/net/netfilter/nf_conntrack_tcp_loose";

/// Each text continues "Node X does not forward: ".
#[derive(Debug, Error)]
pub(crate) enum Problem {
    #[error(
        "the kernel refused the nftables rules: {0}. The forwarder needs NET_ADMIN and the modules \
        nft_ct, nft_dup_ipv4, nft_dup_ipv6, nft_hash and nft_redir"
    )]
    Kernel(#[from] io::Error),
    #[error(
        "the node's firewall drops untracked packets. Accept `ct state untracked` in its output chain"
    )]
    Firewall,
    #[error(
        "net.netfilter.nf_conntrack_tcp_loose is 0, so conntrack takes other nodes' connections for \
        invalid. Set it to 1"
    )]
    StrictConntrack,
}

/// Checks the node with one Service address of each family.
pub(crate) fn run(nft: &mut Nft, samples: impl Iterator<Item = IpAddr>) -> Result<(), Problem> {
    if std::fs::read_to_string(TCP_LOOSE).is_ok_and(|value| value.trim() == "0") {
        return Err(Problem::StrictConntrack);
    }
    for ip in samples {
        // Any other result, such as a missing route, says nothing about the firewall.
        let was_dropped = probe(ip).is_err_and(|it| it.raw_os_error() == Some(nix::libc::EPERM));
        if was_dropped && !nft.has_probe_passed(Family::of(ip))? {
            return Err(Problem::Firewall);
        }
    }
    Ok(())
}

/// Sends a datagram that crosses the node's firewall as a passed packet does: untracked, through the
/// output hook. Our last rule records the datagram and drops it, so it never leaves the node.
fn probe(ip: IpAddr) -> io::Result<usize> {
    let socket = match ip {
        IpAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        IpAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    match ip {
        IpAddr::V4(_) => socket.set_ttl(PROBE_TTL.into())?,
        IpAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6Ttl, &PROBE_TTL.into())?,
    }
    socket.send_to(&[], (ip, PROBE_PORT))
}
