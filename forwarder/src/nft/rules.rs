//! The chains of the table `ferrolb`. `docs/forwarding-rules.md` shows them as `nft list` prints them. Pure.
//!
//! No rule asks which node owns an address: a packet stays if conntrack knows its connection, and
//! otherwise follows the maps.

use std::collections::BTreeSet;

use ferrolb_core::forwarding::{Feature, PingSources, Protocol, SpreadBy};
use ferrolb_core::range::Family;
use ipnet::IpNet;
use netlink_packet_netfilter::nftables::InetHookNumber::{self, LocalOut, PostRouting, PreRouting};
use netlink_packet_netfilter::nftables::{MetaKey, Operator};

use super::copier::Copier;
use super::expressions::{Conntrack, Rule};
use super::family::{Layout, octets};
use super::field::{DESTINATION_PORT, Field, PROTOCOL, SOURCE_PORT, destination, source, ttl};
use super::sets::{
    ADDRESSES, HOLD, LEASE, OWNERS, PING_LEASE, PROBED, RING, SAMPLES, SEEN, SPREAD, TRANSLATED,
    chain_of, map_of,
};
use crate::plan::{Group, LAST_TTL, RING_TTL, SEARCH_TTL, SPREAD_TTL};

/// The UDP port of the firewall probe: discard.
pub(crate) const PROBE_PORT: u16 = 9;
/// The TTL of the firewall probe. A passed packet has a lower TTL.
pub(crate) const PROBE_TTL: u8 = SPREAD_TTL + 1;
/// The TTL of a probe to a Service.
pub(crate) const SAMPLE_TTL: u8 = PROBE_TTL + 1;

const PING_SOURCES: &str = "ping_sources";
/// Each source range takes a rule. An address whose ranges do not fit answers no ping.
const MAX_PING_RANGES: usize = 1_000;

const TCP: u8 = Protocol::Tcp.number();
const UDP: u8 = Protocol::Udp.number();
const FIN: u8 = 1;
const SYN: u8 = 2;
const RST: u8 = 4;
const ICMP_HEADER_LENGTH: u32 = 8;
const TCP_FLAGS: Field = Field::transport(13, 1);
const ICMP_TYPE: Field = Field::transport(0, 1);

const BEFORE_CONNTRACK: i32 = -300;
const AFTER_CONNTRACK: i32 = -190;
const BEFORE_KUBE_PROXY: i32 = -120;
const AFTER_NAT: i32 = -99;
const AFTER_FIREWALLS: i32 = 1000;

/// The type, hook and priority of a base chain.
type Hook = (&'static str, InetHookNumber, i32);

pub(super) struct Chain {
    pub(super) name: String,
    pub(super) hook: Option<Hook>,
    pub(super) rules: Vec<Rule>,
}

impl Chain {
    pub(super) const fn regular(name: String, rules: Vec<Rule>) -> Self {
        let hook = None;
        Self { name, hook, rules }
    }

    pub(super) fn base(name: &str, hook: Hook, rules: Vec<Rule>) -> Self {
        let (name, hook) = (name.to_owned(), Some(hook));
        Self { name, hook, rules }
    }
}

/// The chains of a table with these features; each comes before the chains that refer to it.
pub(super) fn fixed(family: Family, features: &BTreeSet<Feature>, copier: Copier) -> Vec<Chain> {
    let arrives = |lease| {
        let on_link = Rule::default()
            .load(Field::Meta(MetaKey::Iif))
            .member_of(lease);
        on_link.load(destination(family))
    };
    let mut chains = Vec::new();
    if features.contains(&Feature::Forward) {
        let passing = Forward {
            family,
            copier,
            map: OWNERS,
            key: &[ttl(family), destination(family)],
            client: &[],
            quoted: &[],
        };
        let entry = vec![
            Rule::default().conntrack(Conntrack::Confirmed).accept(),
            arrives(LEASE).verdict_from(SPREAD),
            arrives(LEASE).member_of(ADDRESSES).goto("keep"),
        ];
        chains.extend([
            Chain::regular(RING.to_owned(), passing.ring()),
            Chain::regular("keep".to_owned(), passing.search()),
            Chain::base("entry", ("filter", PreRouting, AFTER_CONNTRACK), entry),
        ]);
    }
    if features.contains(&Feature::Ping) {
        let layout = Layout::of(family);
        let ping = arrives(PING_LEASE)
            .member_of(ADDRESSES)
            .protocol(layout.icmp)
            .load(ICMP_TYPE)
            .is(&[layout.echo_request])
            .goto(PING_SOURCES);
        let hook = ("nat", PreRouting, BEFORE_KUBE_PROXY);
        chains.extend([
            Chain::regular(PING_SOURCES.to_owned(), Vec::new()),
            Chain::base("ping", hook, vec![ping]),
        ]);
    }
    chains.extend(probes(family));
    chains
}

/// The chain that lets the node's kernel answer the admitted clients.
pub(super) fn ping_sources(family: Family, sources: &PingSources) -> Chain {
    let answer = |rule: Rule| rule.other("redir", []);
    let (mut rules, mut room) = (Vec::new(), MAX_PING_RANGES);
    for (ip, ranges) in sources.iter().filter(|(ip, _)| Family::of(**ip) == family) {
        let to_address = Rule::default().load(destination(family)).is(&octets(*ip));
        if let Some(rest) = room.checked_sub(ranges.len()) {
            room = rest;
            let admitted = |range: &IpNet| answer(to_address.clone().comes_from(*range));
            rules.extend(ranges.iter().map(admitted));
        }
        rules.push(to_address.discard());
    }
    rules.push(answer(Rule::default()));
    Chain::regular(PING_SOURCES.to_owned(), rules)
}

pub(super) fn spread(group: Group, copier: Copier) -> Chain {
    let layout = Layout::of(group.family);
    let client = [source(group.family), SOURCE_PORT];
    // An ICMP error comes from a router, and quotes our packet to the client.
    let quoted = [
        Field::transport(
            ICMP_HEADER_LENGTH + layout.destination,
            layout.address_length,
        ),
        Field::transport(ICMP_HEADER_LENGTH + layout.header_length + 2, 2),
    ];
    let fields = match group.by {
        SpreadBy::Flow => 2,
        SpreadBy::Client => 1,
    };
    let passing = Forward {
        family: group.family,
        copier,
        map: &map_of(group.number),
        key: &[ttl(group.family)],
        client: &client[..fields],
        quoted: &quoted[..fields],
    };
    Chain::regular(chain_of(group.number), passing.spread())
}

/// Two probes that the forwarder sends through the output hook. One shows whether the firewall lets passed
/// packets out. The other goes to a Service, and shows whether netfilter sees and translates it.
fn probes(family: Family) -> [Chain; 3] {
    let with_ttl = |value| Rule::default().load(ttl(family)).is(&[value]);
    let probe = with_ttl(PROBE_TTL)
        .protocol(UDP)
        .load(DESTINATION_PORT)
        .is(&PROBE_PORT.to_be_bytes())
        .load(destination(family))
        .member_of(ADDRESSES);
    let sample = |address| with_ttl(SAMPLE_TTL).load(address).member_of(SAMPLES);
    let (current, original) = (destination(family), Field::OriginalDestination(family));
    let start = vec![
        probe.clone().other("notrack", []),
        sample(current).load(current).record_in(SEEN),
    ];
    let translated = sample(original).conntrack(Conntrack::Translated);
    let nat = vec![
        translated.load(original).record_in(TRANSLATED),
        sample(original).discard(),
    ];
    let end = vec![
        probe
            .load(Field::Meta(MetaKey::Oif))
            .record_in(PROBED)
            .discard(),
    ];
    [
        Chain::base("probe_start", ("filter", LocalOut, BEFORE_CONNTRACK), start),
        Chain::base("probe_nat", ("filter", LocalOut, AFTER_NAT), nat),
        Chain::base("probe_end", ("filter", PostRouting, AFTER_FIREWALLS), end),
    ]
}

/// How a chain finds a packet's next hop.
struct Forward<'a> {
    family: Family,
    copier: Copier,
    map: &'a str,
    /// The key of the map, before the bucket.
    key: &'a [Field],
    /// The fields that select the bucket.
    client: &'a [Field],
    /// The same fields in the packet that an ICMP error quotes.
    quoted: &'a [Field],
}

impl Forward<'_> {
    /// Sends a client's packet to the head of its bucket's trail; there the search begins.
    fn spread(&self) -> Vec<Rule> {
        let from_client = || Rule::default().load(ttl(self.family)).is(&[SPREAD_TTL]);
        let mut rules = vec![
            self.limit_ttl(SPREAD_TTL),
            self.pass(from_client().protocol(TCP), self.client),
            self.pass(from_client().protocol(UDP), self.client),
            self.pass(self.icmp_error(from_client()), self.quoted),
        ];
        rules.extend(self.search());
        rules
    }

    /// Sends a packet of an unknown connection along the trail, and then around the ring.
    ///
    /// A segment beyond the window is invalid on the node that has its connection, and must end there:
    /// any other node would reset the connection. FIN and RST are invalid wherever they are unknown.
    fn search(&self) -> Vec<Rule> {
        let flags = |rule: Rule| rule.protocol(TCP).load(TCP_FLAGS);
        let new = Rule::default().conntrack(Conntrack::New);
        let unknown = [
            (flags(new).masked_is(&[SYN], &[0]), self.client),
            (flags(Rule::default()).has_any([FIN | RST]), self.client),
            (self.icmp_error(Rule::default()), self.quoted),
        ];
        let mut rules = vec![self.limit_ttl(SEARCH_TTL)];
        for (packet, hashed) in unknown {
            rules.extend([self.pass(packet.clone(), hashed), packet.goto(RING)]);
        }
        rules.push(Rule::default().conntrack(Conntrack::Invalid).discard());
        rules
    }

    /// The end of every search. A segment that no node knows waits, or else gets a reset from the owner's pod.
    fn ring(&self) -> Vec<Rule> {
        let next_node = Forward {
            map: RING,
            key: &[ttl(self.family), Field::Meta(MetaKey::Iif)],
            ..*self
        };
        vec![
            self.limit_ttl(RING_TTL),
            next_node.pass(Rule::default(), &[]),
            Rule::default().conntrack(Conntrack::Invalid).discard(),
            Rule::default().load(PROTOCOL).member_of(HOLD).discard(),
            self.limit_ttl(LAST_TTL),
            self.pass(Rule::default(), &[]),
        ]
    }

    fn limit_ttl(&self, most: u8) -> Rule {
        Rule::default()
            .load(ttl(self.family))
            .compare(Operator::GreaterThan, &[most])
            .set_ttl(self.family, most)
    }

    fn icmp_error(&self, rule: Rule) -> Rule {
        let layout = Layout::of(self.family);
        rule.protocol(layout.icmp)
            .load(ICMP_TYPE)
            .is(&[layout.too_big])
    }

    fn pass(&self, rule: Rule, hashed: &[Field]) -> Rule {
        self.copier
            .pass(rule.load_with_bucket(self.key, hashed), self.map)
    }
}
