//! The bytes of the plan's elements. Pure.

use ferrolb_core::forwarding::ServicePort;
use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::{DataAttribute, Verdict, VerdictAttribute};

use super::plan::{Element, NextHop, TrailOwner};
use crate::nft::attributes::{concatenation, to_chain};
use crate::nft::dup_method::{DupMethod, node_of_chain};
use crate::nft::elements::Entry;
use crate::nft::family::{from_octets, octets};
use crate::nft::sets::{
    ADDRESSES, ANNOUNCED, AWAITED, MOVED, OWNERS, PARTED, PORTS, RING, SPREAD, UNSERVED, chain_of,
    map_of,
};

/// The table and the set of an element.
pub(crate) fn place(element: &Element) -> (Family, String) {
    match *element {
        Element::Address(ip) => (Family::of(ip), ADDRESSES.to_owned()),
        Element::Announced(ip) => (Family::of(ip), ANNOUNCED.to_owned()),
        Element::Moved(ip) => (Family::of(ip), MOVED.to_owned()),
        Element::Unserved(ip) => (Family::of(ip), UNSERVED.to_owned()),
        Element::Parted(ip) => (Family::of(ip), PARTED.to_owned()),
        Element::Port(_, via) => (Family::of(via), PORTS.to_owned()),
        Element::Awaited(port) => (Family::of(port.address.ip()), AWAITED.to_owned()),
        Element::Spread(ip, _) => (Family::of(ip), SPREAD.to_owned()),
        Element::Ring { via, .. } => (Family::of(via), RING.to_owned()),
        Element::NextHop(NextHop { owner, via, .. }) => match owner {
            TrailOwner::Address(_) => (Family::of(via), OWNERS.to_owned()),
            TrailOwner::Group(group) => (Family::of(via), map_of(group)),
        },
    }
}

/// Each part of a key fills whole registers.
pub(crate) fn encode(element: &Element, dup_method: DupMethod) -> Entry {
    match *element {
        Element::Address(ip)
        | Element::Announced(ip)
        | Element::Moved(ip)
        | Element::Parted(ip)
        | Element::Unserved(ip) => Entry::key(octets(ip)),
        Element::Port(port, via) => Entry::mapping(port_key(port), dup_method.next_hop(via)),
        Element::Awaited(port) => Entry::key(port_key(port)),
        // During a commit, a packet can find the new element, and its chain still empty. The packet then returns,
        // and goes around the ring.
        Element::Spread(ip, group) => {
            Entry::mapping(octets(ip), to_chain(Verdict::Jump, &chain_of(group)))
        }
        Element::Ring { link, ttl, via } => {
            let key = concatenation(&[&[ttl], &link.to_ne_bytes()]);
            Entry::mapping(key, dup_method.next_hop(via))
        }
        Element::NextHop(hop) => {
            let mut key = vec![hop.ttl, 0, 0, 0];
            if let TrailOwner::Address(ip) = hop.owner {
                key.extend(octets(ip));
            }
            let bucket = hop.bucket.map(|bucket| u32::from(bucket).to_ne_bytes());
            key.extend(bucket.into_iter().flatten());
            Entry::mapping(key, dup_method.next_hop(hop.via))
        }
    }
}

fn port_key(port: ServicePort) -> Vec<u8> {
    concatenation(&[
        &octets(port.address.ip()),
        &[port.protocol.number()],
        &port.address.port().to_be_bytes(),
    ])
}

/// Reads an element of a map. `group` is the group of that map, if it has one.
pub(crate) fn decode(group: Option<u32>, key: &[u8], data: &DataAttribute) -> Option<Element> {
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
    let (owner, bucket) = match group {
        Some(group) => (TrailOwner::Group(group), rest),
        None => {
            let (ip, bucket) = rest.split_at_checked(octets(via).len())?;
            (TrailOwner::Address(from_octets(ip)?), bucket)
        }
    };
    let bucket = bucket
        .first_chunk()
        .and_then(|bytes| u32::from_ne_bytes(*bytes).try_into().ok());
    Some(Element::NextHop(NextHop {
        owner,
        bucket,
        ttl,
        via,
    }))
}
