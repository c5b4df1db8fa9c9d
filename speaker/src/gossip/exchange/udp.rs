//! The UDP socket of gossip and its options. Apart from the packet sockets, the
//! only file of the speaker that names socket2.

use std::io;
use std::net::{SocketAddr, UdpSocket};

use ferrolb_runtime::listen::open_any;
use socket2::{Domain, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// Room for datagrams that the kernel queues while it resolves the MAC of a
/// dead member.
const BUFFER: usize = 1 << 20;

/// Binds a non-blocking socket with large buffers. `[::]` includes IPv4.
pub(in crate::gossip) fn bind(listen: SocketAddr) -> io::Result<UdpSocket> {
    open_any(listen, |address| {
        let socket = Socket::new(
            Domain::for_address(address),
            Type::DGRAM.nonblocking(),
            None,
        )?;
        if address.is_ipv6() {
            socket.set_only_v6(false)?;
        }
        // The kernel caps both at its own limits.
        socket.set_send_buffer_size(BUFFER)?;
        socket.set_recv_buffer_size(BUFFER)?;
        socket.bind(&address.into())?;
        Ok(socket.into())
    })
}

/// Lets tasks wait until the socket has something to read, and for nothing else. Tokio's own
/// socket also wakes the thread each time the kernel has sent a datagram.
#[expect(
    deprecated,
    reason = "unsound for types that close their file descriptor early, which UdpSocket does not"
)]
pub(in crate::gossip) fn register(socket: UdpSocket) -> io::Result<AsyncFd<UdpSocket>> {
    AsyncFd::with_interest(socket, Interest::READABLE)
}
