//! ARP frames on a packet socket.

use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};

use ferrolb_core::mac::Mac;
use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, bind, send, socket,
};

use crate::error::LabError;
use crate::host::netns;

/// The operations of RFC 826.
pub(crate) const REQUEST: u8 = 1;
pub(crate) const REPLY: u8 = 2;

/// A socket for all frames of a NIC, and the NIC's hardware address.
pub(crate) fn open(namespace: &str, nic: &str) -> Result<(OwnedFd, Mac), LabError> {
    let open = || -> nix::Result<(OwnedFd, Mac)> {
        let mut addresses = getifaddrs()?.filter(|interface| interface.interface_name == nic);
        let address = addresses.find_map(|interface| interface.address?.as_link_addr().copied());
        let address = address.ok_or(Errno::ENODEV)?;
        let (flags, all) = (SockFlag::SOCK_CLOEXEC, SockProtocol::EthAll);
        let socket = socket(AddressFamily::Packet, SockType::Raw, flags, all)?;
        bind(socket.as_raw_fd(), &address)?;
        Ok((socket, Mac(address.addr().ok_or(Errno::ENODEV)?)))
    };
    netns::enter(namespace, open)?.map_err(|source| LabError::System {
        doing: format!("open a packet socket on {nic}"),
        source,
    })
}

/// What the kernel has no room for is lost, as on a LAN.
pub(crate) fn put(socket: &OwnedFd, frame: &[u8]) {
    let _lost = send(socket.as_raw_fd(), frame, MsgFlags::empty());
}

/// An ARP frame to all stations.
pub(crate) fn frame(operation: u8, (mac, ip): (Mac, Ipv4Addr), target: Ipv4Addr) -> Vec<u8> {
    let (header, ip, target) = (header(operation), ip.octets(), target.octets());
    let parts: [&[u8]; 7] = [&[0xff; 6], &mac.0, &header, &mac.0, &ip, &[0; 6], &target];
    parts.concat()
}

/// ARP for IPv4 over Ethernet.
pub(crate) const fn header(operation: u8) -> [u8; 10] {
    [8, 6, 0, 1, 8, 0, 6, 4, 0, operation]
}

/// The sender of a frame that is a reply to `asker`.
pub(crate) fn reply_to(asker: Ipv4Addr, frame: &[u8]) -> Option<(Mac, Ipv4Addr)> {
    let frame: &[u8; 42] = frame.first_chunk()?;
    if frame[12..22] != header(REPLY) || frame[38..] != asker.octets() {
        return None;
    }
    let ip: [u8; 4] = frame[28..32].try_into().ok()?;
    Some((Mac(frame[22..28].try_into().ok()?), ip.into()))
}
