//! A frame of either family, so that the other modules need not distinguish: ARP
//! for IPv4, neighbour discovery for IPv6. Pure.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ferrolb_core::range::Family;
use thiserror::Error;

use super::arp::{ArpError, ArpFrame, Operation};
use super::bytes::FrameBytes;
use super::ndp::{Message, NdpError, NdpFrame, group_mac, solicited_node};
use ferrolb_core::mac::Mac;

/// The source of our frames on a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sender {
    /// The link's hardware address.
    pub mac: Mac,
    /// The link's link-local IPv6 address, unless that address is missing or tentative.
    pub link_local: Option<Ipv6Addr>,
}

/// What a frame is to the address that it claims.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FrameKind {
    /// A request for another address, sent from this one.
    Request,
    /// A reply to a request for this address.
    Reply,
    /// Gratuitous ARP or an unsolicited advertisement for this address. IPv6
    /// answers duplicate-address probes in this form.
    Gratuitous,
    /// A test whether the address is free: duplicate-address detection, IPv6.
    DadProbe,
    /// An ARP probe. Some hosts request every address in this form.
    ArpProbe,
}

/// The purpose of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A request that does not claim the address that it asks for.
    Probe,
    /// Gratuitous ARP, or an unsolicited advertisement to all hosts.
    Announcement,
    /// A reply, or an advertisement to one host.
    Other,
}

/// The form in which an IP is announced: some equipment accepts only the request and some only
/// the reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Gratuitous ARP as a request. An unsolicited advertisement, the only form for IPv6, counts
    /// as such.
    Request,
    /// Gratuitous ARP as a reply.
    Reply,
}

impl Form {
    /// The forms for an IP, in the order in which they are sent.
    #[must_use]
    pub const fn of(ip: IpAddr) -> &'static [Self] {
        match ip {
            IpAddr::V4(_) => &[Self::Request, Self::Reply],
            IpAddr::V6(_) => &[Self::Request],
        }
    }
}

/// A request for the owner of an address, or an answer to one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Frame {
    Arp(ArpFrame),
    Ndp(NdpFrame),
}

/// Why bytes are not a frame of their family.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum FrameError {
    #[error("malformed ARP frame")]
    Arp(#[from] ArpError),
    /// Malformed neighbour discovery.
    #[error("malformed neighbour discovery frame")]
    Ndp(#[from] NdpError),
}

impl From<ArpFrame> for Frame {
    fn from(frame: ArpFrame) -> Self {
        Self::Arp(frame)
    }
}

impl From<NdpFrame> for Frame {
    fn from(frame: NdpFrame) -> Self {
        Self::Ndp(frame)
    }
}

impl Frame {
    /// Parses a frame of one family.
    ///
    /// # Errors
    /// The first defect.
    pub fn parse(family: Family, bytes: &[u8]) -> Result<Self, FrameError> {
        Ok(match family {
            Family::V4 => Self::Arp(ArpFrame::parse(bytes)?),
            Family::V6 => Self::Ndp(NdpFrame::parse(bytes)?),
        })
    }

    #[must_use]
    pub fn emit(&self) -> FrameBytes {
        match self {
            Self::Arp(frame) => frame.emit(),
            Self::Ndp(frame) => frame.emit(),
        }
    }

    /// Asks all hosts for `ip` without claiming it.
    #[must_use]
    pub const fn probe(ip: IpAddr, from: Sender) -> Self {
        match ip {
            IpAddr::V4(ip) => Self::Arp(ArpFrame::probe(ip, from.mac)),
            IpAddr::V6(ip) => Self::Ndp(NdpFrame::probe(ip, from.mac, from.link_local)),
        }
    }

    /// The same request to one host only.
    #[must_use]
    pub const fn probe_to(ip: IpAddr, from: Sender, host: Mac) -> Self {
        match ip {
            IpAddr::V4(ip) => Self::Arp(ArpFrame::probe_to(ip, from.mac, host)),
            IpAddr::V6(ip) => Self::Ndp(NdpFrame::request(ip, from.mac, from.link_local, host)),
        }
    }

    /// The same request with the sender's own IPv4 address, if it has one there.
    #[must_use]
    pub const fn sent_from(self, address: Option<Ipv4Addr>) -> Self {
        match (self, address) {
            (Self::Arp(frame), Some(address)) => Self::Arp(frame.sent_from(address)),
            _ => self,
        }
    }

    /// Announces to all hosts that `ip` is ours, in one of its forms.
    #[must_use]
    pub fn announcement(ip: IpAddr, mac: Mac, form: Form) -> Self {
        match (ip, form) {
            (IpAddr::V4(ip), Form::Request) => ArpFrame::gratuitous_request(ip, mac).into(),
            (IpAddr::V4(ip), Form::Reply) => ArpFrame::gratuitous_reply(ip, mac).into(),
            (IpAddr::V6(ip), _) => NdpFrame::unsolicited(ip, mac).into(),
        }
    }

    /// The same frame, sent from the link `mac` for the host that it names: switches learn ports
    /// from the header.
    #[must_use]
    pub const fn sent_by(self, mac: Mac) -> Self {
        match self {
            Self::Arp(frame) => Self::Arp(ArpFrame {
                eth_src: mac,
                ..frame
            }),
            Self::Ndp(frame) => Self::Ndp(NdpFrame {
                eth_src: mac,
                ..frame
            }),
        }
    }

    #[must_use]
    pub const fn family(&self) -> Family {
        match self {
            Self::Arp(_) => Family::V4,
            Self::Ndp(_) => Family::V6,
        }
    }

    /// The source in the Ethernet header.
    #[must_use]
    pub const fn eth_src(&self) -> Mac {
        match self {
            Self::Arp(frame) => frame.eth_src,
            Self::Ndp(frame) => frame.eth_src,
        }
    }

    /// The hardware address that the sender gives; a relay may have forwarded it.
    #[must_use]
    pub fn sender(&self) -> Mac {
        match self {
            Self::Arp(frame) => frame.sender_mac,
            Self::Ndp(frame) => frame.sender(),
        }
    }

    /// The address that it asks for or announces.
    #[must_use]
    pub const fn target(&self) -> IpAddr {
        match self {
            Self::Arp(frame) => IpAddr::V4(frame.target_ip),
            Self::Ndp(frame) => IpAddr::V6(frame.target),
        }
    }

    /// What it is sent for.
    #[must_use]
    pub fn purpose(&self) -> Purpose {
        let (probe, announcement) = match self {
            Self::Arp(frame) => {
                let announcement = frame.is_gratuitous();
                let is_request = frame.operation == Operation::Request;
                (is_request && !announcement, announcement)
            }
            Self::Ndp(frame) => match frame.message {
                Message::Solicitation { .. } => (true, false),
                Message::Advertisement { solicited, .. } => {
                    (false, !solicited && frame.dst.is_multicast())
                }
            },
        };
        match (probe, announcement) {
            (true, _) => Purpose::Probe,
            (_, true) => Purpose::Announcement,
            _ => Purpose::Other,
        }
    }

    /// The address that the sender has or wants, and the kind of the frame.
    #[must_use]
    pub fn claim(&self) -> (IpAddr, FrameKind) {
        match self {
            Self::Arp(frame) => match frame.operation {
                // A switch that asks one host whether it is still there tests nothing.
                Operation::Request if frame.is_probe() && !frame.eth_dst.is_unicast() => {
                    (IpAddr::V4(frame.target_ip), FrameKind::ArpProbe)
                }
                Operation::Request => (IpAddr::V4(frame.sender_ip), FrameKind::Request),
                Operation::Reply if frame.is_gratuitous() => {
                    (IpAddr::V4(frame.sender_ip), FrameKind::Gratuitous)
                }
                Operation::Reply => (IpAddr::V4(frame.sender_ip), FrameKind::Reply),
            },
            Self::Ndp(frame) => match frame.message {
                Message::Advertisement {
                    solicited: false, ..
                } => (IpAddr::V6(frame.target), FrameKind::Gratuitous),
                Message::Advertisement { .. } => (IpAddr::V6(frame.target), FrameKind::Reply),
                Message::Solicitation { .. } if frame.src.is_unspecified() => {
                    (IpAddr::V6(frame.target), FrameKind::DadProbe)
                }
                Message::Solicitation { .. } => (IpAddr::V6(frame.src), FrameKind::Request),
            },
        }
    }
}

/// The group to join on a link in order to receive solicitations for `ip`; IPv4
/// uses broadcast.
#[must_use]
pub const fn group_of(ip: IpAddr) -> Option<Ipv6Addr> {
    match ip {
        IpAddr::V4(_) => None,
        IpAddr::V6(ip) => Some(solicited_node(ip)),
    }
}

/// Whether a frame to `eth_dst` is meant for the link `mac` as owner of `target`. The destination must
/// be that link, the broadcast address, or the target's multicast group.
pub(super) fn is_for(eth_dst: Mac, mac: Mac, target: IpAddr) -> bool {
    let group = group_of(target).map(group_mac);
    eth_dst == mac || eth_dst == Mac::BROADCAST || Some(eth_dst) == group
}

#[cfg(test)]
mod tests;
