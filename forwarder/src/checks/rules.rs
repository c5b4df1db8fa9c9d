//! The chains that record the forwarder's probes, and then drop them. Pure.

use std::net::SocketAddr;

use ferrolb_core::forwarding::Protocol;
use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::InetHookNumber::{LocalOut, PostRouting};
use netlink_packet_netfilter::nftables::MetaKey;

use super::source_filter::{Datagram, Kind, foreign_source};
use crate::nft::chain::Chain;
use crate::nft::expressions::{Conntrack, Rule};
use crate::nft::family::{from_octets, octets};
use crate::nft::field::{
    ACK, DESTINATION_PORT, End, Field, PROTOCOL, SOURCE_PORT, SYN, TCP_FLAGS, destination, source,
    ttl,
};
use crate::nft::sets::{
    ADDRESSES, HEARD, PROBED, REACHED, SAMPLES, SEEN, TRACKED, TRANSLATED, UNTRACKED,
};
use crate::passing::plan::SPREAD_TTL;

/// The TTL of the firewall probe. A passed packet has a lower TTL.
pub(crate) const PROBE_TTL: u8 = SPREAD_TTL + 1;
/// The TTL of a probe to a Service.
pub(crate) const SAMPLE_TTL: u8 = PROBE_TTL + 1;
/// The TTL of a datagram between forwarders. No packet from beyond a router has this TTL (RFC 5082).
pub(crate) const PEER_TTL: u8 = u8::MAX;
/// The maximum segment size by which a peer knows a SYN as a question. No link has the matching MTU.
pub(crate) const QUESTION_MSS: u16 = 777;

const PEERS: &str = "probe_peers";
const UDP: u8 = Protocol::Udp.number();
const TCP: u8 = Protocol::Tcp.number();
/// Linux begins the options of a SYN with the maximum segment size.
const FIRST_MSS: Field = Field::transport(22, 2);
const UDP_LENGTH: Field = Field::transport(4, 2);
const PAYLOAD: Field = Field::transport(8, 4);
/// The UDP header, and a payload of four bytes.
const DATAGRAM_LENGTH: u16 = 12;

const BEFORE_CONNTRACK: i32 = -300;
const AFTER_NAT: i32 = -99;
const AFTER_FIREWALLS: i32 = 1000;

/// Two probes that the forwarder sends through the output hook. One shows whether the firewall lets passed
/// packets out. The other goes to a Service, and shows whether netfilter sees and translates it.
pub(crate) fn of_this_node(family: Family) -> [Chain; 3] {
    let probe = with_ttl(family, PROBE_TTL)
        .load(destination(family))
        .member_of(ADDRESSES);
    let sample = |address| {
        with_ttl(family, SAMPLE_TTL)
            .load(address)
            .member_of(SAMPLES)
    };
    let current = destination(family);
    let original = Field::TrackedAddress(End::Called, family);
    let foreign = with_ttl(family, PEER_TTL)
        .load(source(family))
        .is(&octets(foreign_source(family)));
    let start = vec![
        probe.clone().other("notrack", []),
        // Like a passed packet, this datagram must not be masqueraded.
        foreign.other("notrack", []),
        question_in_tcp(with_ttl(family, PEER_TTL)).other("notrack", []),
        sample(current).load(current).record_in(SEEN),
    ];
    let translated = sample(original).conntrack(Conntrack::Translated);
    let nat = vec![
        translated.load(original).record_in(TRANSLATED),
        sample(original)
            .load_all(&[original, current])
            .record_in(REACHED),
        sample(original).load(original).record_in(TRACKED).discard(),
        // Only a packet without a conntrack entry has no original destination.
        sample(current).load(current).record_in(UNTRACKED).discard(),
    ];
    let end = vec![
        probe
            .load_all(&[current, PROTOCOL, DESTINATION_PORT])
            .record_in(PROBED)
            .discard(),
    ];
    [
        Chain::base("probe_start", ("filter", LocalOut, BEFORE_CONNTRACK), start),
        Chain::base("probe_nat", ("filter", LocalOut, AFTER_NAT), nat),
        Chain::base("probe_end", ("filter", PostRouting, AFTER_FIREWALLS), end),
    ]
}

/// The rule that hands a peer's datagram to [`of_peers`]. Any other packet returns from there.
pub(crate) fn from_peer(family: Family) -> Rule {
    with_ttl(family, PEER_TTL).jump(PEERS)
}

/// Records the probes of other forwarders, before this node's firewall or gossip sees them. The mark only
/// carries the kind into the set.
pub(crate) fn of_peers(family: Family) -> Chain {
    let record = |rule: Rule, kind: Kind| {
        rule.set_mark(u32::from_ne_bytes(kind.payload()))
            .load_all(&[source(family), SOURCE_PORT, Field::Meta(MetaKey::Mark)])
            .record_in(HEARD)
            .discard()
    };
    let datagram = Rule::default()
        .protocol(UDP)
        .load(UDP_LENGTH)
        .is(&DATAGRAM_LENGTH.to_be_bytes());
    let datagrams =
        Kind::ALL.map(|kind| record(datagram.clone().load(PAYLOAD).is(&kind.payload()), kind));
    let foreign = Rule::default()
        .load(source(family))
        .is(&octets(foreign_source(family)))
        .protocol(TCP);
    let segments = [
        record(question_in_tcp(Rule::default()), Kind::Question),
        record(foreign.clone().load(TCP_FLAGS).is(&[ACK]), Kind::Question),
        foreign.discard(),
    ];
    Chain::regular(PEERS.to_owned(), [datagrams, segments].concat())
}

fn question_in_tcp(rule: Rule) -> Rule {
    let syn = rule
        .protocol(TCP)
        .load(TCP_FLAGS)
        .masked_is(&[SYN | ACK], &[SYN]);
    syn.load(FIRST_MSS).is(&QUESTION_MSS.to_be_bytes())
}

/// Reads an element of the set `heard`.
pub(crate) fn datagram_of_key(key: &[u8]) -> Option<Datagram> {
    let (rest, mark) = key.split_last_chunk()?;
    let (ip, &[high, low, _, _]) = rest.split_last_chunk()?;
    Some(Datagram {
        source: SocketAddr::new(from_octets(ip)?, u16::from_be_bytes([high, low])),
        kind: Kind::ALL.into_iter().find(|kind| kind.payload() == *mark)?,
    })
}

fn with_ttl(family: Family, value: u8) -> Rule {
    Rule::default().load(ttl(family)).is(&[value])
}
