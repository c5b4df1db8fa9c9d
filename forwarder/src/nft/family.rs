//! What differs between the IPv4 and the IPv6 table. Pure.
//!
//! The `inet` family has no `dup`, so each address family needs its own table.

use std::net::IpAddr;

use ferrolb_core::range::Family;
use netlink_packet_netfilter::NetfilterProtoFamily;

/// A family's IP header, as lengths and offsets in bytes, and its ICMP numbers.
pub(crate) struct Layout {
    pub(crate) table: NetfilterProtoFamily,
    pub(crate) ethernet_type: u16,
    /// Without options or extension headers.
    pub(crate) header_length: u32,
    pub(crate) address_length: u32,
    pub(crate) ttl: u32,
    pub(crate) source: u32,
    pub(crate) destination: u32,
    pub(crate) icmp: u8,
    pub(crate) echo_request: u8,
    /// The ICMP type that reports a smaller path MTU.
    pub(crate) too_big: u8,
}

impl Layout {
    pub(crate) const fn of(family: Family) -> Self {
        match family {
            Family::V4 => Self {
                table: NetfilterProtoFamily::IPv4,
                ethernet_type: 0x0800,
                header_length: 20,
                address_length: 4,
                ttl: 8,
                source: 12,
                destination: 16,
                icmp: 1,
                echo_request: 8,
                too_big: 3,
            },
            Family::V6 => Self {
                table: NetfilterProtoFamily::IPv6,
                ethernet_type: 0x86dd,
                header_length: 40,
                address_length: 16,
                ttl: 7,
                source: 8,
                destination: 24,
                icmp: 58,
                echo_request: 128,
                too_big: 2,
            },
        }
    }
}

pub(crate) fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().into(),
        IpAddr::V6(ip) => ip.octets().into(),
    }
}

pub(crate) fn from_octets(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}
