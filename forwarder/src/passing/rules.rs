//! The chains that pass packets on. `forwarder/README.md` shows them as `nft list` prints them. Pure.
//!
//! No rule asks which node owns an address: a packet stays if conntrack knows its connection, and
//! otherwise follows the maps.

use ferrolb_core::forwarding::{Action, Protocol, SpreadBy};
use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::InetHookNumber::PreRouting;
use netlink_packet_netfilter::nftables::{MetaKey, Operator};

use super::plan::{Group, LAST_TTL, RING_TTL, SEARCH_TTL, SPREAD_TTL};
use crate::nft::chain::Chain;
use crate::nft::dup_method::DupMethod;
use crate::nft::expressions::{Conntrack, Rule};
use crate::nft::family::Layout;
use crate::nft::field::{
    DESTINATION_PORT, FIN, Field, ICMP_TYPE, PROTOCOL, RST, SOURCE_PORT, SYN, TCP_FLAGS,
    destination, source, ttl,
};
use crate::nft::sets::{
    ADDRESSES, AWAITED, HOLD, LEASE, MOVED, ORPHANED, OWNERS, PARTED, PORTS, RING, SPREAD,
    UNSERVED, chain_of, map_of,
};

const TCP: u8 = Protocol::Tcp.number();
const UDP: u8 = Protocol::Udp.number();
const ICMP_HEADER_LENGTH: u32 = 8;

const AFTER_CONNTRACK: i32 = -190;
const UNKNOWN: &str = "unknown";
const BY_PORT: &str = "by_port";
const TO_OWNER: &str = "to_owner";

/// The chains that every address shares. `for_probes` takes the peers' probes out of the entry chain.
pub(crate) fn chains(family: Family, dup_method: DupMethod, for_probes: Rule) -> [Chain; 5] {
    let passing = Forward {
        family,
        dup_method,
        map: OWNERS,
        key: &[ttl(family), destination(family)],
        client: &[],
        quoted: &[],
    };
    let entry = vec![
        Rule::default().conntrack(Conntrack::Served).accept(),
        for_probes,
        Rule::arrives(family, LEASE).member_of(PARTED).jump(BY_PORT),
        Rule::arrives(family, LEASE).verdict_from(SPREAD),
        Rule::arrives(family, LEASE)
            .member_of(ADDRESSES)
            .goto("keep"),
    ];
    let to_owner = vec![
        passing.limit_ttl(LAST_TTL),
        passing.pass(Rule::default(), &[]),
    ];
    let mut keep = passing.search();
    keep.extend(for_strays(family));
    [
        Chain::regular(RING.to_owned(), passing.ring()),
        Chain::regular(TO_OWNER.to_owned(), to_owner),
        Chain::regular(BY_PORT.to_owned(), passing.by_port()),
        Chain::regular("keep".to_owned(), keep),
        Chain::base("entry", ("filter", PreRouting, AFTER_CONNTRACK), entry),
    ]
}

/// The rules for a client that has not followed its address. After the search, the only TCP segment left is a SYN.
/// With policy `Local`, kube-proxy would drop that SYN and the client's datagrams on a node without a pod.
fn for_strays(family: Family) -> [Rule; 3] {
    let to = |protocol, set| {
        let rule = Rule::default().protocol(protocol);
        rule.load(destination(family)).member_of(set)
    };
    [
        to(TCP, MOVED).count(Action::Stray),
        to(TCP, UNSERVED).goto(TO_OWNER),
        to(UDP, UNSERVED).goto(TO_OWNER),
    ]
}

/// What the owner does with a segment that no node knows. A pod usually gets the segment, and resets the connection,
/// or continues it after a flush of conntrack. But conntrack takes no FIN to a pod, and a pod with a socket in
/// TIME_WAIT for the same ports would only acknowledge. And kube-proxy drops the segments for a port without a local pod.
pub(crate) fn unknown(family: Family, can_reject: bool) -> Chain {
    let tcp = || Rule::default().protocol(TCP);
    let new_for = |set| {
        tcp()
            .conntrack(Conntrack::New)
            .load(destination(family))
            .member_of(set)
    };
    let hopeless = [
        tcp().load(TCP_FLAGS).has_any([FIN]),
        new_for(ORPHANED),
        new_for(PARTED),
    ];
    let mut rules = Vec::new();
    if can_reject {
        rules.extend(hopeless.map(|segment| segment.count(Action::Reset).reset()));
    }
    rules.push(Rule::default().conntrack(Conntrack::Invalid).discard());
    rules.push(Rule::default().accept());
    Chain::regular(UNKNOWN.to_owned(), rules)
}

pub(crate) fn spread(group: Group, dup_method: DupMethod) -> Chain {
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
        dup_method,
        map: &map_of(group.number),
        key: &[ttl(group.family)],
        client: &client[..fields],
        quoted: &quoted[..fields],
    };
    Chain::regular(chain_of(group.number), passing.spread())
}

/// How a chain finds a packet's next hop.
struct Forward<'a> {
    family: Family,
    dup_method: DupMethod,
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
        rules.push(Rule::default().accept());
        rules
    }

    /// Sends a client's packet to the node with the pod of its port. That node searches for a connection that it lacks.
    fn by_port(&self) -> Vec<Rule> {
        let port = [destination(self.family), PROTOCOL, DESTINATION_PORT];
        let from_client = Rule::default()
            .load(ttl(self.family))
            .is(&[SPREAD_TTL])
            .load_all(&port);
        vec![
            self.limit_ttl(SPREAD_TTL),
            self.dup_method.pass(from_client.clone(), PORTS),
            from_client.member_of(AWAITED).count(Action::Held).discard(),
        ]
    }

    /// Sends a packet of an unknown connection along the trail, and then around the ring.
    ///
    /// A segment beyond the window is invalid on the node that has its connection, and must end there:
    /// any other node would reset the connection. But the first node may only have an older connection with
    /// the same ports. So the first node passes the segment on, and drops it if the trail brings it back.
    /// FIN and RST are invalid wherever they are unknown.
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
        let invalid = Rule::default().conntrack(Conntrack::Invalid);
        let on_first_node = invalid.clone().load(ttl(self.family)).is(&[SEARCH_TTL]);
        rules.push(self.pass(on_first_node.protocol(TCP), self.client));
        rules.push(invalid.discard());
        rules
    }

    /// The end of every search. A segment that no node knows waits, or else gets a reset at the owner.
    fn ring(&self) -> Vec<Rule> {
        let next_node = Forward {
            map: RING,
            key: &[ttl(self.family), Field::Meta(MetaKey::Iif)],
            ..*self
        };
        vec![
            self.limit_ttl(RING_TTL),
            next_node.pass(Rule::default(), &[]),
            Rule::default()
                .load(PROTOCOL)
                .member_of(HOLD)
                .count(Action::Held)
                .discard(),
            self.limit_ttl(LAST_TTL),
            self.pass(Rule::default(), &[]),
            Rule::default().goto(UNKNOWN),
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
        self.dup_method
            .pass(rule.load_with_bucket(self.key, hashed), self.map)
    }
}
