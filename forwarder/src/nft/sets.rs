//! The sets and maps of a table. Pure.

use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::{MetaKey, SetAttribute, SetDescription, SetFlags};

use super::dup_method::DupMethod;
use super::expressions::BUCKETS;
use super::family::Layout;

/// The interfaces on which packets are passed on, or the protocols that take a detour. Its elements expire,
/// which makes an abandoned table inert.
pub(crate) const LEASE: &str = "lease";
/// The interfaces on the LAN, while ping is answered.
pub(crate) const PING_LEASE: &str = "ping_lease";
/// Contains the protocol ICMP while ping is answered.
pub(crate) const ICMP_LEASE: &str = "icmp_lease";
/// The addresses of the Services that we probe.
pub(crate) const SAMPLES: &str = "samples";
/// The probed addresses that netfilter saw in the last 1.5 s.
pub(crate) const SEEN: &str = "seen";
/// The probed addresses that netfilter translated to an endpoint in the last 1.5 s.
pub(crate) const TRANSLATED: &str = "translated";
/// Each address that was probed in the last 1.5 s, with the probe's destination after NAT.
pub(crate) const REACHED: &str = "reached";
/// The probed addresses that conntrack took in the last 1.5 s.
pub(crate) const TRACKED: &str = "tracked_samples";
/// The probed addresses that conntrack ignored in the last 1.5 s.
pub(crate) const UNTRACKED: &str = "untracked_samples";
/// The ports to which a probe passed the firewall in the last 1.5 s.
pub(crate) const PROBED: &str = "probed";
/// The timeout of the elements that a probe adds.
const PROBED_MS: u64 = 1_500;
/// The datagrams that peers have sent to find a source filter: source address, source port and kind.
pub(crate) const HEARD: &str = "heard";
/// Longer than the time between two checks.
const HEARD_MS: u64 = 6_000;
const MAX_HEARD: u32 = 1_024;
/// The addresses that have an owner.
pub(crate) const ANNOUNCED: &str = "announced";
pub(crate) const ADDRESSES: &str = "addresses";
/// The addresses that this node has handed to a peer.
pub(crate) const MOVED: &str = "moved";
/// The addresses of peers for which this node has no pod.
pub(crate) const UNSERVED: &str = "unserved";
/// The shared addresses with ports whose pods are on other nodes.
pub(crate) const PARTED: &str = "parted";
/// The ports whose only pod is on an absent node.
pub(crate) const AWAITED: &str = "awaited";
/// The clients that reach a pool without its gateway, each with the address of the Service. One set for each family.
pub(crate) const DIRECT: [&str; 2] = ["direct4", "direct6"];
const DIRECT_MS: u64 = 24 * 60 * 60 * 1_000;
const MAX_DIRECT: u32 = 65_536;
/// The next hops of the addresses that are not spread.
pub(crate) const OWNERS: &str = "owners";
/// The next hops around the ring of each link, and the chain that uses them.
pub(crate) const RING: &str = "ring";
/// Contains the protocol TCP while unknown connections wait for an absent node.
pub(crate) const HOLD: &str = "hold";
/// The addresses that have just lost a node.
pub(crate) const ORPHANED: &str = "orphaned";
/// The chain of each spread address. A group's chain has this name with a number.
pub(crate) const SPREAD: &str = "spread";
/// A group's map has this name with a number. Format 2 has one such map for all addresses.
pub(crate) const BUCKETS_MAP: &str = "buckets";
/// The chain of each port with a detour; in the table `ferrolb`, the next hop of each port that is passed on.
pub(crate) const PORTS: &str = "ports";
/// The clients whose session affinity leads to a silent node, each with the address of the Service.
pub(crate) const STRANDED: &str = "stranded";
/// The chain of each lost endpoint that has substitutes.
pub(crate) const SUBSTITUTES: &str = "substitutes";
/// This node's pods that are a proxy.
pub(crate) const PROXIES: &str = "proxies";
/// The interfaces on the LAN. No pod is behind them.
pub(crate) const UPLINKS: &str = "uplinks";
/// Each live endpoint's address twice, to match a pod that is sent to itself.
pub(crate) const HAIRPINS: &str = "hairpins";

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
pub(crate) type Declaration = (String, Vec<SetAttribute>);

/// A part of a map's key.
struct KeyPart {
    kind: u32,
    length: u32,
    typeof_: Vec<u8>,
}

/// The name of a group's chain.
pub(crate) fn chain_of(group: u32) -> String {
    format!("{SPREAD}_{group}")
}

/// The name of a group's map.
pub(crate) fn map_of(group: u32) -> String {
    format!("{BUCKETS_MAP}_{group}")
}

/// The sets of the table `ferrolb`, without the groups' maps.
pub(crate) fn fixed(family: Family, dup_method: DupMethod) -> Vec<Declaration> {
    let addresses = || key(&[address(family)]);
    let recent = |key| recorded(key, PROBED_MS);
    let datagram = [address(family), plain(TYPE_PORT), plain(TYPE_MARK)];
    let mut heard = recorded(key(&datagram), HEARD_MS);
    heard.push(SetAttribute::Description(vec![SetDescription::Size(
        MAX_HEARD,
    )]));
    let link = KeyPart {
        kind: TYPE_IFINDEX,
        length: 4,
        typeof_: expression(EXPR_META, &numbers(&[MetaKey::Iif.into()])),
    };
    named([
        (LEASE, with(interfaces(), SetFlags::Timeout)),
        (PING_LEASE, with(interfaces(), SetFlags::Timeout)),
        (ICMP_LEASE, protocols()),
        (PROBED, recent(key(&port(family)))),
        (SAMPLES, addresses()),
        (SEEN, recent(addresses())),
        (TRANSLATED, recent(addresses())),
        (REACHED, recent(key(&[address(family), address(family)]))),
        (TRACKED, recent(addresses())),
        (UNTRACKED, recent(addresses())),
        (HEARD, heard),
        (ADDRESSES, addresses()),
        (ANNOUNCED, addresses()),
        (MOVED, addresses()),
        (UNSERVED, addresses()),
        (PARTED, addresses()),
        (AWAITED, key(&port(family))),
        (PORTS, to_nodes(family, &port(family), dup_method)),
        (OWNERS, next_hops(family, address(family), dup_method)),
        (RING, next_hops(family, link, dup_method)),
        (HOLD, protocols()),
        (ORPHANED, with(addresses(), SetFlags::Timeout)),
        (SPREAD, verdicts(&[address(family)])),
    ])
}

/// The sets of a table of detours.
pub(crate) fn of_detours(family: Family, is_for_pods: bool) -> Vec<Declaration> {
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

/// The sets of the table `ferrolb-reset`: its lease, and a set of selectors for each of `names`.
pub(crate) fn of_resets(family: Family, names: [&str; 4]) -> Vec<Declaration> {
    let selector = Vec::from_iter(port(family).into_iter().chain([address(family)]));
    let mut sets = named([(LEASE, protocols())]);
    sets.extend(named(
        names.map(|name| (name, with(key(&selector), SetFlags::Eval))),
    ));
    sets
}

/// The sets of `ferrolb-replies`, `ferrolb-loops` and `ferrolb-ranges`.
pub(crate) fn of_pools() -> Vec<Declaration> {
    named([(LEASE, with(interfaces(), SetFlags::Timeout))])
}

/// The further sets of `ferrolb-replies`.
pub(crate) fn of_replies() -> [Declaration; 2] {
    Family::ALL.map(|family| {
        let mut set = recorded(key(&[address(family), address(family)]), DIRECT_MS);
        set.push(SetAttribute::Description(vec![SetDescription::Size(
            MAX_DIRECT,
        )]));
        (DIRECT[usize::from(family == Family::V6)].to_owned(), set)
    })
}

fn port(family: Family) -> [KeyPart; 3] {
    [address(family), plain(TYPE_PROTOCOL), plain(TYPE_PORT)]
}

/// A part that fills one register, and that `nft` can print without a `typeof`.
const fn plain(kind: u32) -> KeyPart {
    KeyPart {
        kind,
        length: 4,
        typeof_: Vec::new(),
    }
}

/// A set to which rules add elements that expire.
fn recorded(key: Vec<SetAttribute>, milliseconds: u64) -> Vec<SetAttribute> {
    let mut attributes = with(key, SetFlags::Timeout | SetFlags::Eval);
    attributes.push(SetAttribute::Timeout(milliseconds));
    attributes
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
pub(crate) fn buckets(family: Family, group: u32, dup_method: DupMethod) -> Declaration {
    let bucket = KeyPart {
        kind: TYPE_MARK,
        length: 4,
        typeof_: expression(EXPR_NUMGEN, &numbers(&[0, BUCKETS, 0])),
    };
    (map_of(group), next_hops(family, bucket, dup_method))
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
fn next_hops(family: Family, second: KeyPart, dup_method: DupMethod) -> Vec<SetAttribute> {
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
    let mut typeofs = tlv(KEY_TYPEOF, &key_typeof);
    // A `typeof` for a verdict would crash every command of nft 0.9.8.
    if dup_method == DupMethod::Dup {
        typeofs.extend(tlv(DATA_TYPEOF, &address(family).typeof_));
    }
    let mut attributes = to_nodes(family, &[ttl, second], dup_method);
    attributes.push(SetAttribute::UserData(typeofs));
    attributes
}

/// A map to next hops.
fn to_nodes(family: Family, parts: &[KeyPart], dup_method: DupMethod) -> Vec<SetAttribute> {
    if dup_method == DupMethod::Tee {
        return verdicts(parts);
    }
    let node = address(family);
    let mut attributes = with(key(parts), SetFlags::Map);
    attributes.extend([
        SetAttribute::DataType(node.kind),
        SetAttribute::DataLen(node.length),
    ]);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_of_verdicts_has_a_typeof_only_for_its_key() {
        let (_, attributes) = buckets(Family::V4, 1, DupMethod::Tee);
        let Some(SetAttribute::UserData(typeofs)) = attributes.last() else {
            panic!("{attributes:?}");
        };
        assert_eq!(typeofs[0], KEY_TYPEOF);
        assert_eq!(typeofs.len(), 2 + usize::from(typeofs[1]));
    }
}
