//! Addresses that the standards reserve: no host on a LAN may have them, or
//! kernels and switches treat them specially. Pure; independent of pools.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::range::{Family, IpRange, bits};

/// Why the standards reserve an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SpecialUse {
    /// `0.0.0.0/8` and `::` (RFC 1122, RFC 4291).
    Unspecified,
    /// `127.0.0.0/8` and `::1`.
    Loopback,
    /// `169.254.0.0/16` and `fe80::/10`: valid on one link only (RFC 3927).
    LinkLocal,
    /// `224.0.0.0/4` and `ff00::/8`.
    Multicast,
    /// `240.0.0.0/4` (RFC 1112), the limited broadcast address included.
    Reserved,
    /// IPv4 addresses written as IPv6, which never appear on a LAN.
    Mapped,
    /// The subnet-router anycast address of an IPv6 /64 (RFC 4291, 2.6.1).
    SubnetRouter,
    /// One of the 128 reserved anycast addresses of an IPv6 /64 (RFC 2526).
    SubnetAnycast,
}

impl fmt::Display for SpecialUse {
    /// Follows "is".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unspecified => "an unspecified address",
            Self::Loopback => "a loopback address",
            Self::LinkLocal => "a link-local address",
            Self::Multicast => "a multicast address",
            Self::Reserved => "a reserved address",
            Self::Mapped => "an IPv4-mapped address",
            Self::SubnetRouter => "the subnet-router anycast address",
            Self::SubnetAnycast => "a reserved anycast address",
        })
    }
}

/// The special use of an address, whatever network it is in.
///
/// IPv6 subnets are taken to be /64s, as almost all LANs are.
#[must_use]
pub fn special_use(ip: IpAddr) -> Option<SpecialUse> {
    let ranges = ranges().into_iter();
    let mut ranges = ranges.filter(|(range, _)| range.contains(ip));
    let range = ranges.next().map(|(_, special)| special);
    range.or_else(|| match ip {
        IpAddr::V4(_) => None,
        IpAddr::V6(ip) => anycast(ip.to_bits()),
    })
}

/// The ranges that are reserved as a whole.
#[must_use]
pub fn ranges() -> [(IpRange, SpecialUse); 10] {
    let v4 = |first: [u8; 4], last: [u8; 4]| {
        let ends = (Ipv4Addr::from(first), Ipv4Addr::from(last));
        IpRange::between(ends.0.into(), ends.1.into())
    };
    let v6 = |first: u128, last: u128| {
        let ends = (Ipv6Addr::from_bits(first), Ipv6Addr::from_bits(last));
        IpRange::between(ends.0.into(), ends.1.into())
    };
    let link_local = 0xfe80_u128 << 112;
    let mapped = 0xffff_u128 << 32;
    [
        (
            v4([0, 0, 0, 0], [0, 255, 255, 255]),
            SpecialUse::Unspecified,
        ),
        (
            v4([127, 0, 0, 0], [127, 255, 255, 255]),
            SpecialUse::Loopback,
        ),
        (
            v4([169, 254, 0, 0], [169, 254, 255, 255]),
            SpecialUse::LinkLocal,
        ),
        (
            v4([224, 0, 0, 0], [239, 255, 255, 255]),
            SpecialUse::Multicast,
        ),
        (
            v4([240, 0, 0, 0], [255, 255, 255, 255]),
            SpecialUse::Reserved,
        ),
        (v6(0, 0), SpecialUse::Unspecified),
        (v6(1, 1), SpecialUse::Loopback),
        (v6(mapped, mapped | 0xffff_ffff), SpecialUse::Mapped),
        (
            v6(link_local, link_local | (u128::MAX >> 10)),
            SpecialUse::LinkLocal,
        ),
        (v6(0xff_u128 << 120, u128::MAX), SpecialUse::Multicast),
    ]
}

/// The lowest of the reserved anycast interface identifiers of a /64 (RFC 2526):
/// all ones but the universal/local bit.
const ANYCAST: u64 = 0xfdff_ffff_ffff_ff80;

/// Whether the number of an IPv6 address is an anycast address of its /64.
#[must_use]
pub fn anycast(number: u128) -> Option<SpecialUse> {
    // The lower half: the interface identifier.
    match number as u64 {
        0 => Some(SpecialUse::SubnetRouter),
        ANYCAST..=0xfdff_ffff_ffff_ffff => Some(SpecialUse::SubnetAnycast),
        _ => None,
    }
}

/// How many anycast addresses an IPv6 range contains.
#[must_use]
pub fn anycast_count(range: &IpRange) -> u128 {
    if range.family() == Family::V4 {
        return 0;
    }
    // Counts the reserved addresses below `end`: in each whole /64, and in the last partial /64.
    let below = |end: u128| {
        let subnets = end >> 64;
        let rest = end & u128::from(u64::MAX);
        let last = rest.saturating_sub(u128::from(ANYCAST)).min(128);
        subnets * 129 + u128::from(rest > 0) + last
    };
    let last = bits(range.last());
    let count = below(last) - below(bits(range.first()));
    count + u128::from(anycast(last).is_some())
}

/// The lowest and the highest address of a connected IPv4 network, which hosts take
/// for broadcast addresses; none where the network is too small to have them
/// (RFC 3021), nor in IPv6.
#[must_use]
pub fn broadcasts(network: IpNet) -> Option<[IpAddr; 2]> {
    let IpNet::V4(network) = network else {
        return None;
    };
    let ends = [network.network().into(), network.broadcast().into()];
    (network.prefix_len() < 31).then_some(ends)
}

#[cfg(test)]
mod tests {
    use super::SpecialUse::{
        LinkLocal, Loopback, Multicast, Reserved, SubnetAnycast, SubnetRouter, Unspecified,
    };
    use super::{anycast, anycast_count, broadcasts, special_use};
    use crate::range::bits;

    #[test]
    fn each_special_range_ends_where_the_standards_say() {
        let cases = [
            ("0.0.0.0", Some(Unspecified)),
            ("1.0.0.0", None),
            ("126.255.255.255", None),
            ("127.0.0.1", Some(Loopback)),
            ("169.254.20.10", Some(LinkLocal)),
            ("169.255.0.0", None),
            ("223.255.255.255", None),
            ("224.0.0.0", Some(Multicast)),
            ("240.0.0.1", Some(Reserved)),
            ("255.255.255.255", Some(Reserved)),
            ("::", Some(Unspecified)),
            ("::1", Some(Loopback)),
            ("fe80::5", Some(LinkLocal)),
            ("febf::5", Some(LinkLocal)),
            ("fec0::5", None),
            ("ff02::1", Some(Multicast)),
            ("fd77::", Some(SubnetRouter)),
            ("fd77::1", None),
            ("fd77::fdff:ffff:ffff:ff7f", None),
            ("fd77::fdff:ffff:ffff:ff80", Some(SubnetAnycast)),
            ("fd77::fdff:ffff:ffff:ffff", Some(SubnetAnycast)),
            ("fd77::fe00:0:0:0", None),
        ];
        for (ip, expected) in cases {
            assert_eq!(special_use(ip.parse().unwrap()), expected, "{ip}");
        }
    }

    #[test]
    fn anycast_addresses_are_counted_as_they_are_recognised() {
        let ranges = [
            ("fd77::/64", 129),
            ("fd77::-fd77::", 1),
            ("fd77::1-fd77::9", 0),
            ("fd77::fdff:ffff:ffff:ff00-fd77:0:0:1::", 129),
            ("fd77::fdff:ffff:ffff:ff8f-fd77::fdff:ffff:ffff:ff91", 3),
            ("fd77::/62", 4 * 129),
            ("10.0.0.0/8", 0),
        ];
        for (text, expected) in ranges {
            let range = text.parse().unwrap();
            assert_eq!(anycast_count(&range), expected, "{text}");
            if range.size() < 1000 {
                let numbers = bits(range.first())..=bits(range.last());
                let counted = numbers.filter(|number| anycast(*number).is_some());
                assert_eq!(counted.count() as u128, expected, "{text}");
            }
        }
    }

    #[test]
    fn a_network_of_two_addresses_has_no_broadcast() {
        let ends =
            |net: &str| broadcasts(net.parse().unwrap()).map(|ends| ends.map(|ip| ip.to_string()));
        let ordinary = ["10.0.0.64", "10.0.0.127"].map(str::to_owned);
        assert_eq!(ends("10.0.0.77/26"), Some(ordinary));
        assert_eq!(ends("10.0.0.2/31"), None);
        assert_eq!(ends("10.0.0.2/32"), None);
        assert_eq!(ends("fd77::1/64"), None);
    }
}
