//! One packet socket per link and protocol: opened, filtered, read and written
//! here. Safe calls only. Decides nothing about frames.
//!
//! The socket receives ARP, neighbour discovery or hellos and is never promiscuous. A
//! socket made with a protocol receives from every link until it is bound, so a
//! filter drops everything until it is bound and emptied.

mod filter;
pub(super) mod groups;
pub(super) mod networks;

use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::sync::atomic::{AtomicU32, Ordering};

use nix::cmsg_space;
use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use nix::sys::socket::sockopt::RxqOvfl;
use nix::sys::socket::{ControlMessageOwned, LinkAddr, MsgFlags, bind, recvmsg, setsockopt};
use socket2::{Domain, Socket, Type};
use thiserror::Error;

use self::networks::Networks;
use super::protocol::Protocol;
use crate::host::interfaces::Link;
use crate::layer2::wire::hello::HelloForm;
use ferrolb_core::mac::Mac;

/// Room for any frame of a LAN without jumbo frames; a longer one is cut off
/// and then counted as malformed.
pub(super) const FRAME_ROOM: usize = 1514;
/// Room for a burst of answers to many probes; the kernel caps it.
const RECEIVE_BUFFER: usize = 4 << 20;

/// A link has no working socket.
#[derive(Debug, Error)]
pub enum SocketError {
    /// This process may not open packet sockets.
    #[error(
        "no permission to open a packet socket: the speaker needs the capability CAP_NET_RAW \
         (in Kubernetes: uid 0 and securityContext.capabilities.add [\"NET_RAW\"])"
    )]
    Forbidden(#[source] io::Error),
    /// No socket for another reason.
    #[error("cannot open a packet socket")]
    Open(#[source] io::Error),
    /// The link went away before the socket was bound.
    #[error("link {name} (index {index}) no longer exists")]
    Gone {
        /// The link's last known name.
        name: String,
        index: u32,
    },
    /// Binding, filtering or emptying failed.
    #[error("cannot {action} the packet socket of link {name}")]
    Setup {
        action: &'static str,
        name: String,
        #[source]
        source: io::Error,
    },
}

/// What the kernel needs to know to drop other frames early.
#[derive(Debug, Default)]
pub(super) struct Relevant {
    /// The pools' networks, if known.
    pub(super) networks: Option<Networks>,
    /// What a sealed message begins with that can be opened here.
    pub(super) heads: Vec<[u8; 5]>,
}

/// A packet socket for one protocol on one link.
#[derive(Debug)]
pub(super) struct LinkSocket {
    link: u32,
    mac: Mac,
    protocol: Protocol,
    socket: Socket,
    /// The kernel's count of frames that were lost because the socket's buffer was full.
    overflowed: AtomicU32,
}

/// A frame that was read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Received<'a> {
    pub(super) frame: &'a [u8],
    /// The number of frames before it that were lost.
    pub(super) lost: u32,
}

/// A reusable buffer for one frame.
#[derive(Debug)]
pub(super) struct Buffer {
    frame: [u8; FRAME_ROOM],
    /// For the count of lost frames (cmsg(3)).
    control: Vec<u8>,
}

impl Default for Buffer {
    fn default() -> Self {
        Self {
            frame: [0; FRAME_ROOM],
            control: cmsg_space!(u32),
        }
    }
}

impl LinkSocket {
    /// Opens, binds and filters a socket for `link`.
    pub(super) fn open(
        link: &Link,
        protocol: Protocol,
        relevant: &Relevant,
    ) -> Result<Self, SocketError> {
        let setup = |action| {
            let name = link.name.clone();
            move |source| SocketError::Setup {
                action,
                name,
                source,
            }
        };
        let address = address_of(link)?;
        let this = Self {
            link: link.index,
            mac: link.mac,
            protocol,
            socket: packet_socket(protocol)?,
            overflowed: AtomicU32::new(0),
        };
        // Best effort: a smaller buffer only loses frames sooner in a burst, and the count is only a
        // diagnostic.
        let _ = this.socket.set_recv_buffer_size(RECEIVE_BUFFER);
        let _ = setsockopt(&this.socket, RxqOvfl, &1);
        this.socket
            .attach_filter(&filter::DROP_ALL)
            .map_err(setup("silence"))?;
        // The address carries no protocol: the kernel keeps the socket's own.
        bind(this.socket.as_raw_fd(), &address)
            .map_err(io::Error::from)
            .map_err(setup("bind"))?;
        this.empty().map_err(setup("empty"))?;
        this.filter(relevant).map_err(setup("filter"))?;
        Ok(this)
    }

    /// Replaces the filter. If the kernel has no memory for the pools' networks, frames about all
    /// addresses pass.
    pub(super) fn filter(&self, relevant: &Relevant) -> io::Result<()> {
        self.attach(relevant.networks.as_ref(), &relevant.heads)
            .or_else(|_| self.attach(None, &relevant.heads))
    }

    fn attach(&self, networks: Option<&Networks>, heads: &[[u8; 5]]) -> io::Result<()> {
        let mut program = Vec::from(filter::received_by(self.link));
        program.extend(match self.protocol {
            Protocol::Discovery(family) => filter::discovery(family, self.mac, networks),
            Protocol::Hello(form) => filter::hello(form, heads),
        });
        self.socket.attach_filter(&program)
    }

    /// The kernel index of its link.
    pub(super) const fn link(&self) -> u32 {
        self.link
    }

    /// The hardware address of its link.
    pub(super) const fn mac(&self) -> Mac {
        self.mac
    }

    pub(super) const fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Reads one frame, if one is waiting.
    pub(super) fn receive<'a>(&self, buffer: &'a mut Buffer) -> io::Result<Option<Received<'a>>> {
        let mut frame = [IoSliceMut::new(&mut buffer.frame)];
        let socket = self.socket.as_raw_fd();
        let control = Some(&mut buffer.control[..]);
        let received = match recvmsg::<()>(socket, &mut frame, control, MsgFlags::empty()) {
            Ok(received) => received,
            Err(Errno::EAGAIN) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        let overflowed = received.cmsgs()?.find_map(|message| match message {
            ControlMessageOwned::RxqOvfl(count) => Some(count),
            _ => None,
        });
        // The kernel tells nothing before the first loss.
        let lost = overflowed.map_or(0, |count| {
            count.wrapping_sub(self.overflowed.swap(count, Ordering::Relaxed))
        });
        let length = received.bytes;
        let frame = buffer.frame.get(..length).unwrap_or_default();
        Ok(Some(Received { frame, lost }))
    }

    /// Writes one frame; never waits.
    pub(super) fn send(&self, frame: &[u8]) -> io::Result<()> {
        self.socket.send(frame).map(drop)
    }

    fn empty(&self) -> io::Result<()> {
        let mut buffer = Buffer::default();
        while self.receive(&mut buffer)?.is_some() {}
        Ok(())
    }
}

impl AsFd for LinkSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// Checks at start whether packet sockets are allowed.
///
/// # Errors
/// [`SocketError::Forbidden`] without `CAP_NET_RAW`.
pub(super) fn check_privilege() -> Result<(), SocketError> {
    packet_socket(Protocol::Hello(HelloForm::Plain)).map(drop)
}

fn packet_socket(protocol: Protocol) -> Result<Socket, SocketError> {
    let protocol = socket2::Protocol::from(i32::from(protocol.ethertype().to_be()));
    let kind = Type::RAW.nonblocking().cloexec();
    Socket::new(Domain::PACKET, kind, Some(protocol)).map_err(|error| {
        match error.raw_os_error().map(Errno::from_raw) {
            Some(Errno::EPERM | Errno::EACCES) => SocketError::Forbidden(error),
            _ => SocketError::Open(error),
        }
    })
}

fn address_of(link: &Link) -> Result<LinkAddr, SocketError> {
    let index = usize::try_from(link.index).ok();
    getifaddrs()
        .map_err(|errno| SocketError::Open(errno.into()))?
        .filter_map(|interface| interface.address?.as_link_addr().copied())
        .find(|address| Some(address.ifindex()) == index)
        .ok_or_else(|| SocketError::Gone {
            name: link.name.clone(),
            index: link.index,
        })
}
