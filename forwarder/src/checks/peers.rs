//! Sends the probes for a filter between the nodes.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsRawFd, OwnedFd};

use ferrolb_core::forwarding::Protocol;
use ferrolb_core::range::Family;
use nix::errno::Errno;
use nix::sys::socket::{
    MsgFlags, SockaddrStorage, bind, connect, getsockname, sendto, setsockopt, sockopt,
};

use super::open;
use super::rules::{PEER_TTL, QUESTION_MSS};
use super::source_filter::{Form, Kind, Outgoing, foreign_source};

/// The copies of a question with a foreign source. A lost frame must not look like a filter.
const FOREIGN_COPIES: usize = 3;

/// Sends a question or an answer. A question needs its twin, or the answer would report a filter.
pub(crate) fn send(message: Outgoing) -> io::Result<()> {
    let Outgoing {
        from,
        to,
        kind,
        form,
    } = message;
    let foreign = foreign_source(Family::of(from));
    match form {
        Form::Datagram if kind != Kind::Question => {
            datagram(&socket(Protocol::Udp, from, 0)?, kind, to)?
        }
        Form::Datagram => {
            let twin = socket(Protocol::Udp, foreign, 0)?;
            for _ in 0..FOREIGN_COPIES {
                match datagram(&twin, kind, to) {
                    // This node's own firewall is a filter too.
                    Err(Errno::EPERM) => {}
                    outcome => outcome?,
                }
            }
            datagram(&socket(Protocol::Udp, from, port_of(&twin)?)?, kind, to)?;
        }
        Form::Kept(service_port) | Form::Spread(service_port) => {
            let to = SocketAddr::new(to.ip(), service_port);
            let question = socket(Protocol::Tcp, from, 0)?;
            let port = port_of(&question)?;
            if matches!(form, Form::Spread(_)) {
                syn(&socket(Protocol::Tcp, foreign, port)?, to)?;
            }
            segments(&socket(Protocol::Tcp, foreign, port)?, to)?;
            setsockopt(&question, sockopt::TcpMaxSeg, &QUESTION_MSS.into())?;
            syn(&question, to)?;
        }
    }
    Ok(())
}

fn datagram(socket: &OwnedFd, kind: Kind, to: SocketAddr) -> Result<(), Errno> {
    sendto(
        socket.as_raw_fd(),
        &kind.payload(),
        &SockaddrStorage::from(to),
        MsgFlags::empty(),
    )
    .map(drop)
}

/// The socket closes before any retransmission, and without another segment.
fn syn(socket: &OwnedFd, to: SocketAddr) -> Result<(), Errno> {
    match connect(socket.as_raw_fd(), &SockaddrStorage::from(to)) {
        Err(Errno::EINPROGRESS) => Ok(()),
        outcome => outcome,
    }
}

/// In repair mode, a socket connects and closes without any segment. It sends a bare ACK whenever it leaves that mode.
fn segments(socket: &OwnedFd, to: SocketAddr) -> Result<(), Errno> {
    let repair = |is_on: bool| setsockopt(socket, sockopt::TcpRepair, &is_on.into());
    repair(true)?;
    connect(socket.as_raw_fd(), &SockaddrStorage::from(to))?;
    (0..FOREIGN_COPIES).try_for_each(|_| repair(false).and_then(|()| repair(true)))
}

/// `IP_TRANSPARENT` permits any source address, also in IPv6.
fn socket(protocol: Protocol, source: IpAddr, port: u16) -> Result<OwnedFd, Errno> {
    let socket = open(protocol, Family::of(source), PEER_TTL)?;
    setsockopt(&socket, sockopt::IpTransparent, &true)?;
    bind(
        socket.as_raw_fd(),
        &SockaddrStorage::from(SocketAddr::new(source, port)),
    )?;
    Ok(socket)
}

fn port_of(socket: &OwnedFd) -> Result<u16, Errno> {
    let address: SockaddrStorage = getsockname(socket.as_raw_fd())?;
    let v4 = address.as_sockaddr_in().map(|address| address.port());
    let v6 = address.as_sockaddr_in6().map(|address| address.port());
    v4.or(v6).ok_or(Errno::EAFNOSUPPORT)
}
