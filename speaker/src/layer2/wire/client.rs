//! A host that has resolved an IP, and the frame that tells this host of a new owner. Pure.

use std::net::IpAddr;

use ferrolb_core::mac::Mac;

use super::arp::ArpFrame;
use super::frame::{Frame, FrameKind, Purpose};
use super::ndp::NdpFrame;

/// A requester. Both addresses identify it, because some Wi-Fi repeaters put many hosts behind one MAC address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Client {
    mac: Mac,
    address: IpAddr,
}

impl Client {
    /// None unless both addresses belong to a single host.
    #[must_use]
    pub fn new(mac: Mac, address: IpAddr) -> Option<Self> {
        let is_broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
        let is_host = !(is_broadcast || address.is_multicast() || address.is_unspecified());
        (is_host && mac.is_unicast()).then_some(Self { mac, address })
    }

    /// The sender of a request. A probe or an announcement has no client.
    #[must_use]
    pub fn of(request: &Frame) -> Option<Self> {
        let (source, kind) = request.claim();
        let resolves = request.purpose() == Purpose::Probe && kind == FrameKind::Request;
        Self::new(request.sender(), source).filter(|_| resolves && source != request.target())
    }

    #[must_use]
    pub const fn mac(self) -> Mac {
        self.mac
    }

    #[must_use]
    pub const fn address(self) -> IpAddr {
        self.address
    }

    /// Tells this client alone that `ip` is at `mac`: an ordinary ARP reply, or an unsolicited advertisement
    /// with the override flag. None if the families differ.
    #[must_use]
    pub fn announcement(self, ip: IpAddr, mac: Mac) -> Option<Frame> {
        match (ip, self.address) {
            (IpAddr::V4(ip), IpAddr::V4(address)) => {
                let request = ArpFrame::probe(ip, self.mac).sent_from(address);
                Some(ArpFrame::reply_to(&request, mac).into())
            }
            (IpAddr::V6(ip), IpAddr::V6(dst)) => Some(Frame::Ndp(NdpFrame {
                eth_dst: self.mac,
                dst,
                ..NdpFrame::unsolicited(ip, mac)
            })),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
