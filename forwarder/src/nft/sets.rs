//! The sets and maps of a table, and the bytes of their elements. Pure.

use std::time::Duration;

use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::{
    DataAttribute, MetaKey, SetAttribute, SetElementAttribute, SetFlags, VerdictAttribute,
};

use super::copier::{Copier, node_of_chain};
use super::expressions::{BUCKETS, concatenation, goto};
use super::family::{Layout, from_octets, octets};
use crate::plan::{Element, Holder, NextHop};

/// The interfaces on which packets are passed on, or the protocols that take a detour. Its elements expire,
/// which makes an abandoned table inert.
pub(super) const LEASE: &str = "lease";
/// The interfaces on which ping is answered.
pub(super) const PING_LEASE: &str = "ping_lease";
/// The addresses of the Services that we probe.
pub(super) const SAMPLES: &str = "samples";
/// Has such an address for a moment after a probe has reached netfilter.
pub(super) const SEEN: &str = "seen";
/// Has such an address for a moment after netfilter has sent a probe to an endpoint.
pub(super) const TRANSLATED: &str = "translated";
/// Has an element for a moment after a probe has passed the firewall.
pub(super) const PROBED: &str = "probed";
const PROBED_MS: u64 = 1_500;
pub(super) const ADDRESSES: &str = "addresses";
/// The next hops of the addresses that are not spread.
pub(super) const OWNERS: &str = "owners";
/// The next hops around the ring of each link, and the chain that uses them.
pub(super) const RING: &str = "ring";
/// Has the protocol TCP while unknown connections wait for an absent node.
pub(super) const HOLD: &str = "hold";
/// The chain of each spread address. A group's chain has this name with a number.
pub(super) const SPREAD: &str = "spread";
/// A group's map has this name with a number. Format 2 has one such map for all addresses.
pub(super) const BUCKETS_MAP: &str = "buckets";
/// The chain of each port with a detour.
pub(super) const PORTS: &str = "ports";
/// The clients whose session affinity leads to a silent node, each with the address of the Service.
pub(super) const STRANDED: &str = "stranded";
/// The chain of each lost endpoint that has substitutes.
pub(super) const SUBSTITUTES: &str = "substitutes";
/// This node's pods that are a proxy.
pub(super) const PROXIES: &str = "proxies";
/// The interfaces on the LAN. No pod is behind them.
pub(super) const UPLINKS: &str = "uplinks";
/// Each live endpoint's address twice, to match a pod that is sent to itself.
pub(super) const HAIRPINS: &str = "hairpins";

/// `NFT_DATA_VERDICT`
const TYPE_VERDICT: u32 = 0xffff_ff00;

// The kernel only stores the following numbers. The `nft` program needs them to print a set, and
// defines them in its `datatype.h`, `expression.h` and `proto.h`.
//
// Before version 1.0.3, `nft` ignores the `typeof` of our maps, and aborts if a part of a key has the
// type `integer`, which has no size. So the TTL and the bucket get types of their sizes.
const TYPE_IPADDR: u32 = 7;
const TYPE_IP6ADDR: u32 = 8;
const TYPE_PROTOCOL: u32 = 12;
const TYPE_PORT: u32 = 13;
const TYPE_MARK: u32 = 19;
const TYPE_IFINDEX: u32 = 20;
/// The type of a concatenation has this many bits for each part.
const TYPE_BITS: u32 = 6;
const EXPR_VERDICT: u32 = 1;
const EXPR_PAYLOAD: u32 = 7;
const EXPR_META: u32 = 9;
const EXPR_CONCAT: u32 = 13;
const EXPR_NUMGEN: u32 = 23;
const PROTO_DESC_IP: u32 = 12;
const PROTO_DESC_IP6: u32 = 13;
const IPHDR_TTL: u32 = 8;
const IPHDR_DADDR: u32 = 12;
const IP6HDR_HOPLIMIT: u32 = 7;
const IP6HDR_DADDR: u32 = 9;
const KEY_BYTE_ORDER: u8 = 0;
const HOST_ENDIAN: u32 = 1;
const KEY_TYPEOF: u8 = 3;
const DATA_TYPEOF: u8 = 4;

/// A set's name and attributes.
pub(super) type Declaration = (String, Vec<SetAttribute>);

/// An element of a set: its key, and then its value or its timeout.
pub(super) struct Entry(pub(super) Vec<SetElementAttribute>);

impl Entry {
    pub(super) fn key(key: Vec<u8>) -> Self {
        Self(vec![SetElementAttribute::Key(DataAttribute::Value(key))])
    }

    pub(super) fn mapping(key: Vec<u8>, data: DataAttribute) -> Self {
        Self::key(key).with(SetElementAttribute::Data(data))
    }

    pub(super) fn expiring(key: Vec<u8>, time: Duration) -> Self {
        let milliseconds = time.as_millis().try_into().unwrap_or(1).max(1);
        Self::key(key).with(SetElementAttribute::Timeout(milliseconds))
    }

    fn with(mut self, attribute: SetElementAttribute) -> Self {
        self.0.push(attribute);
        self
    }
}

/// A part of a map's key.
struct KeyPart {
    kind: u32,
    length: u32,
    typeof_: Vec<u8>,
}

/// The name of a group's chain.
pub(super) fn chain_of(group: u32) -> String {
    format!("{SPREAD}_{group}")
}

/// The name of a group's map.
pub(super) fn map_of(group: u32) -> String {
    format!("{BUCKETS_MAP}_{group}")
}

/// The sets of the table `ferrolb`, without the groups' maps.
pub(super) fn fixed(family: Family, copier: Copier) -> Vec<Declaration> {
    let addresses = || key(&[address(family)]);
    let recent = |key| {
        let mut attributes = with(key, SetFlags::Timeout | SetFlags::Eval);
        attributes.push(SetAttribute::Timeout(PROBED_MS));
        attributes
    };
    let link = KeyPart {
        kind: TYPE_IFINDEX,
        length: 4,
        typeof_: expression(EXPR_META, &numbers(&[MetaKey::Iif.into()])),
    };
    named([
        (LEASE, with(interfaces(), SetFlags::Timeout)),
        (PING_LEASE, with(interfaces(), SetFlags::Timeout)),
        (PROBED, recent(interfaces())),
        (SAMPLES, addresses()),
        (SEEN, recent(addresses())),
        (TRANSLATED, recent(addresses())),
        (ADDRESSES, addresses()),
        (OWNERS, next_hops(family, address(family), copier)),
        (RING, next_hops(family, link, copier)),
        (HOLD, protocols()),
        (SPREAD, verdicts(&[address(family)])),
    ])
}

/// The sets of a table of detours.
pub(super) fn of_detours(family: Family, is_for_pods: bool) -> Vec<Declaration> {
    let port = port(family);
    let pair = [address(family), address(family)];
    let mut sets = named([
        (LEASE, protocols()),
        (STRANDED, with(key(&pair), SetFlags::Eval)),
        (PORTS, verdicts(&port)),
    ]);
    if is_for_pods {
        sets.extend(named([
            (SUBSTITUTES, verdicts(&port)),
            (PROXIES, key(&[address(family)])),
            (UPLINKS, interfaces()),
            (HAIRPINS, key(&pair)),
        ]));
    }
    sets
}

/// The only set of the table `ferrolb-ending`.
pub(super) fn ending(family: Family) -> Vec<Declaration> {
    named([(PORTS, with(key(&port(family)), SetFlags::Timeout))])
}

fn port(family: Family) -> [KeyPart; 3] {
    let part = |kind, length| KeyPart {
        kind,
        length,
        typeof_: Vec::new(),
    };
    [address(family), part(TYPE_PROTOCOL, 4), part(TYPE_PORT, 4)]
}

fn named<const N: usize>(sets: [(&str, Vec<SetAttribute>); N]) -> Vec<Declaration> {
    sets.map(|(name, attributes)| (name.to_owned(), attributes))
        .into()
}

fn with(mut attributes: Vec<SetAttribute>, flags: SetFlags) -> Vec<SetAttribute> {
    attributes.push(SetAttribute::Flags(flags));
    attributes
}

/// The map of a group.
pub(super) fn buckets(family: Family, group: u32, copier: Copier) -> Declaration {
    let bucket = KeyPart {
        kind: TYPE_MARK,
        length: 4,
        typeof_: expression(EXPR_NUMGEN, &numbers(&[0, BUCKETS, 0])),
    };
    (map_of(group), next_hops(family, bucket, copier))
}

fn address(family: Family) -> KeyPart {
    let (kind, destination_field) = match family {
        Family::V4 => (TYPE_IPADDR, [PROTO_DESC_IP, IPHDR_DADDR]),
        Family::V6 => (TYPE_IP6ADDR, [PROTO_DESC_IP6, IP6HDR_DADDR]),
    };
    KeyPart {
        kind,
        length: Layout::of(family).address_length,
        typeof_: expression(EXPR_PAYLOAD, &numbers(&destination_field)),
    }
}

fn key(parts: &[KeyPart]) -> Vec<SetAttribute> {
    let kinds = parts.iter().map(|part| part.kind);
    vec![
        SetAttribute::KeyType(kinds.fold(0, |all, kind| all << TYPE_BITS | kind)),
        SetAttribute::KeyLen(parts.iter().map(|part| part.length).sum()),
    ]
}

fn verdicts(parts: &[KeyPart]) -> Vec<SetAttribute> {
    let mut attributes = with(key(parts), SetFlags::Map);
    attributes.push(SetAttribute::DataType(TYPE_VERDICT));
    attributes
}

/// A map from the TTL and one more value to a next hop.
fn next_hops(family: Family, second: KeyPart, copier: Copier) -> Vec<SetAttribute> {
    let ttl_field = match family {
        Family::V4 => [PROTO_DESC_IP, IPHDR_TTL],
        Family::V6 => [PROTO_DESC_IP6, IP6HDR_HOPLIMIT],
    };
    let ttl = KeyPart {
        kind: TYPE_PROTOCOL,
        length: 4,
        typeof_: expression(EXPR_PAYLOAD, &numbers(&ttl_field)),
    };
    let key_typeof = expression(EXPR_CONCAT, &list([&ttl.typeof_, &second.typeof_]));
    let (parts, node) = ([ttl, second], address(family));
    let (mut attributes, data_typeof) = match copier {
        Copier::Dup => {
            let mut attributes = with(key(&parts), SetFlags::Map);
            attributes.extend([
                SetAttribute::DataType(node.kind),
                SetAttribute::DataLen(node.length),
            ]);
            (attributes, node.typeof_)
        }
        Copier::Tee => (verdicts(&parts), expression(EXPR_VERDICT, &[])),
    };
    let typeofs = [tlv(KEY_TYPEOF, &key_typeof), tlv(DATA_TYPEOF, &data_typeof)];
    attributes.push(SetAttribute::UserData(typeofs.concat()));
    attributes
}

/// A set of transport protocols that expire.
fn protocols() -> Vec<SetAttribute> {
    vec![
        SetAttribute::KeyType(TYPE_PROTOCOL),
        SetAttribute::KeyLen(1),
        SetAttribute::Flags(SetFlags::Timeout),
    ]
}

fn interfaces() -> Vec<SetAttribute> {
    vec![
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
pub(super) fn place(element: &Element) -> (Family, String) {
    match *element {
        Element::Address(ip) => (Family::of(ip), ADDRESSES.to_owned()),
        Element::Spread(ip, _) => (Family::of(ip), SPREAD.to_owned()),
        Element::Ring { via, .. } => (Family::of(via), RING.to_owned()),
        Element::NextHop(NextHop { holder, via, .. }) => match holder {
            Holder::Address(_) => (Family::of(via), OWNERS.to_owned()),
            Holder::Group(group) => (Family::of(via), map_of(group)),
        },
    }
}

/// Each part of a key fills whole registers.
pub(super) fn encode(element: &Element, copier: Copier) -> Entry {
    match *element {
        Element::Address(ip) => Entry::key(octets(ip)),
        Element::Spread(ip, group) => Entry::mapping(octets(ip), goto(&chain_of(group))),
        Element::Ring { link, ttl, via } => {
            let key = concatenation(&[&[ttl], &link.to_ne_bytes()]);
            Entry::mapping(key, copier.next_hop(via))
        }
        Element::NextHop(hop) => {
            let mut key = vec![hop.ttl, 0, 0, 0];
            if let Holder::Address(ip) = hop.holder {
                key.extend(octets(ip));
            }
            let bucket = hop.bucket.map(|bucket| u32::from(bucket).to_ne_bytes());
            key.extend(bucket.into_iter().flatten());
            Entry::mapping(key, copier.next_hop(hop.via))
        }
    }
}

/// Reads an element of a map. `group` is the group of that map, if it has one.
pub(super) fn decode(group: Option<u32>, key: &[u8], data: &DataAttribute) -> Option<Element> {
    let via = match data {
        DataAttribute::Value(via) => from_octets(via)?,
        DataAttribute::Verdict(verdict) => {
            let chain = verdict.iter().find_map(|attribute| match attribute {
                VerdictAttribute::Chain(chain) => Some(chain),
                _ => None,
            })?;
            let Some(via) = node_of_chain(chain) else {
                let group = chain.rsplit_once('_')?.1.parse().ok()?;
                return Some(Element::Spread(from_octets(key)?, group));
            };
            via
        }
        _ => return None,
    };
    let (&[ttl, ..], rest) = key.split_first_chunk::<4>()?;
    let (holder, bucket) = match group {
        Some(group) => (Holder::Group(group), rest),
        None => {
            let (ip, bucket) = rest.split_at_checked(octets(via).len())?;
            (Holder::Address(from_octets(ip)?), bucket)
        }
    };
    let bucket = bucket
        .first_chunk()
        .and_then(|bytes| u32::from_ne_bytes(*bytes).try_into().ok());
    Some(Element::NextHop(NextHop {
        holder,
        bucket,
        ttl,
        via,
    }))
}
