//! The sets and maps of a table, and the bytes of their elements. Pure.

use std::net::IpAddr;

use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::{SetAttribute, SetFlags};

use super::expressions::BUCKETS;
use super::family::Layout;
use crate::plan::{Element, NextHop, Set};

/// The interfaces on which the rules apply. Its elements expire, which makes an abandoned table inert.
pub(super) const LEASE: &str = "lease";
/// Has an element for a moment after a probe has passed the firewall.
pub(super) const PROBED: &str = "probed";
const PROBED_MS: u64 = 1_500;

// The kernel only stores the following numbers. The `nft` program needs them to print a set, and
// defines them in its `datatype.h`, `expression.h` and `proto.h`.
const TYPE_INTEGER: u32 = 4;
const TYPE_IFINDEX: u32 = 20;
/// The type of a concatenation has this many bits for each part.
const TYPE_BITS: u32 = 6;
const EXPR_PAYLOAD: u32 = 7;
const EXPR_CONCAT: u32 = 13;
const EXPR_NUMGEN: u32 = 23;
const KEY_BYTE_ORDER: u8 = 0;
const HOST_ENDIAN: u32 = 1;
const KEY_TYPEOF: u8 = 3;
const DATA_TYPEOF: u8 = 4;

pub(super) const fn name(set: Set) -> &'static str {
    match set {
        Set::Addresses => "addresses",
        Set::ByFlow => "by_flow",
        Set::ByClient => "by_client",
        Set::Owners => "owners",
        Set::Buckets => "buckets",
    }
}

/// The name and the attributes of each set.
pub(super) fn declarations(family: Family) -> [(&'static str, Vec<SetAttribute>); 7] {
    use SetAttribute::{DataLen, DataType, Flags, KeyLen, KeyType, Timeout, UserData};
    let length = Layout::of(family).address_length;
    let (address_type, header, ttl_field, destination_field) = match family {
        Family::V4 => (7, 12, 8, 12),
        Family::V6 => (8, 13, 7, 9),
    };
    let ttl = (
        TYPE_INTEGER,
        4,
        expression(EXPR_PAYLOAD, &numbers(&[header, ttl_field])),
    );
    let address = (
        address_type,
        length,
        expression(EXPR_PAYLOAD, &numbers(&[header, destination_field])),
    );
    let bucket = (
        TYPE_INTEGER,
        4,
        expression(EXPR_NUMGEN, &numbers(&[0, BUCKETS, 0])),
    );
    let map = |key: &[&(u32, u32, Vec<u8>)]| {
        let parts = list(key.iter().map(|(_, _, typeof_)| typeof_));
        vec![
            Flags(SetFlags::Map),
            KeyType(
                key.iter()
                    .fold(0, |all, (kind, ..)| all << TYPE_BITS | kind),
            ),
            KeyLen(key.iter().map(|(_, length, _)| length).sum()),
            DataType(address_type),
            DataLen(length),
            UserData(
                [
                    tlv(KEY_TYPEOF, &expression(EXPR_CONCAT, &parts)),
                    tlv(DATA_TYPEOF, &address.2),
                ]
                .concat(),
            ),
        ]
    };
    let addresses = |set| (name(set), vec![KeyType(address_type), KeyLen(length)]);
    let mut probed = interfaces(SetFlags::Timeout | SetFlags::Eval);
    probed.push(Timeout(PROBED_MS));
    [
        (LEASE, interfaces(SetFlags::Timeout)),
        (PROBED, probed),
        addresses(Set::Addresses),
        addresses(Set::ByFlow),
        addresses(Set::ByClient),
        (name(Set::Owners), map(&[&ttl, &address])),
        (name(Set::Buckets), map(&[&ttl, &address, &bucket])),
    ]
}

fn interfaces(flags: SetFlags) -> Vec<SetAttribute> {
    vec![
        SetAttribute::Flags(flags),
        SetAttribute::KeyType(TYPE_IFINDEX),
        SetAttribute::KeyLen(4),
        SetAttribute::UserData(tlv(KEY_BYTE_ORDER, &HOST_ENDIAN.to_ne_bytes())),
    ]
}

fn expression(kind: u32, data: &[u8]) -> Vec<u8> {
    list([&kind.to_ne_bytes(), data])
}

fn numbers(numbers: &[u32]) -> Vec<u8> {
    list(numbers.iter().map(|number| number.to_ne_bytes()))
}

fn list(values: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    (0..)
        .zip(values)
        .flat_map(|(kind, value)| tlv(kind, value.as_ref()))
        .collect()
}

fn tlv(kind: u8, value: &[u8]) -> Vec<u8> {
    [&[kind, value.len() as u8], value].concat()
}

/// The table and the set of an element.
pub(super) const fn place(element: &Element) -> (Family, Set) {
    match *element {
        Element::Member(set, ip) => (Family::of(ip), set),
        Element::NextHop(hop) if hop.bucket.is_some() => (Family::of(hop.ip), Set::Buckets),
        Element::NextHop(hop) => (Family::of(hop.ip), Set::Owners),
    }
}

/// The key of an element, and its value if it belongs to a map. Each part of a key fills whole registers.
pub(super) fn encode(element: &Element) -> (Vec<u8>, Option<Vec<u8>>) {
    match *element {
        Element::Member(_, ip) => (octets(ip), None),
        Element::NextHop(hop) => {
            let mut key = [vec![hop.ttl, 0, 0, 0], octets(hop.ip)].concat();
            key.extend(
                hop.bucket
                    .into_iter()
                    .flat_map(|bucket| u32::from(bucket).to_ne_bytes()),
            );
            (key, Some(octets(hop.via)))
        }
    }
}

/// Reads an element of a map.
pub(super) fn decode(key: &[u8], value: &[u8]) -> Option<NextHop> {
    let (&[ttl, ..], rest) = key.split_first_chunk::<4>()?;
    let (ip, bucket) = rest.split_at_checked(value.len())?;
    let bucket = bucket
        .first_chunk()
        .and_then(|bytes| u32::from_ne_bytes(*bytes).try_into().ok());
    Some(NextHop {
        ip: address(ip)?,
        bucket,
        ttl,
        via: address(value)?,
    })
}

fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().into(),
        IpAddr::V6(ip) => ip.octets().into(),
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}
