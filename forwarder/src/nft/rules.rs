//! The chains of a table. `docs/forwarding-rules.md` shows them as `nft list` prints them. Pure.
//!
//! No rule asks which node owns an address: a packet stays if conntrack knows its connection, and
//! otherwise follows the maps.

use ferrolb_core::forwarding::SpreadBy;
use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::{InetHookNumber, MetaKey, Operator};

use super::expressions::{Conntrack, Field, Rule};
use super::family::Layout;
use super::sets::{ADDRESSES, LEASE, OWNERS, PROBED, SPREAD, chain_of, map_of};
use crate::plan::{Group, SEARCH_TTL, SPREAD_TTL};

/// The UDP port of the firewall probe: discard.
pub(crate) const PROBE_PORT: u16 = 9;
/// The TTL of the firewall probe. A passed packet has a lower TTL.
pub(crate) const PROBE_TTL: u8 = SPREAD_TTL + 1;

const TCP: u8 = 6;
const UDP: u8 = 17;
const FIN: u8 = 1;
const SYN: u8 = 2;
const RST: u8 = 4;
const ICMP_HEADER_LENGTH: u32 = 8;
const SOURCE_PORT: Field = Field::transport(0, 2);
const DESTINATION_PORT: Field = Field::transport(2, 2);
const TCP_FLAGS: Field = Field::transport(13, 1);
const ICMP_TYPE: Field = Field::transport(0, 1);

const BEFORE_CONNTRACK: i32 = -300;
const AFTER_CONNTRACK: i32 = -190;
const BEFORE_KUBE_PROXY: i32 = -120;
const AFTER_FIREWALLS: i32 = 1000;

pub(super) struct Chain {
    pub(super) name: String,
    /// For a base chain: its type, hook and priority.
    pub(super) hook: Option<(&'static str, InetHookNumber, i32)>,
    pub(super) rules: Vec<Rule>,
}

/// The chains that every table has; each comes before the chains that refer to it.
pub(super) fn fixed(family: Family) -> Vec<Chain> {
    let passing = Passing {
        family,
        map: OWNERS,
        key: &[ttl(family), destination(family)],
        client: &[],
        quoted: &[],
    };
    let keep = Chain {
        name: "keep".to_owned(),
        hook: None,
        rules: passing.search(),
    };
    [keep].into_iter().chain(base_chains(family)).collect()
}

/// The chain of a group.
pub(super) fn spread(group: Group) -> Chain {
    let layout = Layout::of(group.family);
    let client = [
        Field::network(layout.source, layout.address_length),
        SOURCE_PORT,
    ];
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
    let passing = Passing {
        family: group.family,
        map: &map_of(group.number),
        key: &[ttl(group.family)],
        client: &client[..fields],
        quoted: &quoted[..fields],
    };
    Chain {
        name: chain_of(group.number),
        hook: None,
        rules: passing.spread(),
    }
}

fn base_chains(family: Family) -> [Chain; 4] {
    use InetHookNumber::{LocalOut, PostRouting, PreRouting};
    let layout = Layout::of(family);
    let from_lan = || {
        Rule::default()
            .meta(MetaKey::Iif)
            .member_of(LEASE)
            .load(destination(family))
    };
    let entry = vec![
        Rule::default().conntrack(Conntrack::Confirmed).accept(),
        from_lan().verdict_from(SPREAD),
        from_lan().member_of(ADDRESSES).goto("keep"),
    ];
    let ping = from_lan()
        .member_of(ADDRESSES)
        .protocol(layout.icmp)
        .load(ICMP_TYPE)
        .is(&[layout.echo_request])
        .other("redir", []);
    let probe = Rule::default()
        .load(ttl(family))
        .is(&[PROBE_TTL])
        .protocol(UDP)
        .load(DESTINATION_PORT)
        .is(&PROBE_PORT.to_be_bytes())
        .load(destination(family))
        .member_of(ADDRESSES);
    let probe_end = probe.clone().meta(MetaKey::Oif).record_in(PROBED).discard();
    let base = [
        ("entry", ("filter", PreRouting, AFTER_CONNTRACK), entry),
        ("ping", ("nat", PreRouting, BEFORE_KUBE_PROXY), vec![ping]),
        (
            "probe_start",
            ("filter", LocalOut, BEFORE_CONNTRACK),
            vec![probe.other("notrack", [])],
        ),
        (
            "probe_end",
            ("filter", PostRouting, AFTER_FIREWALLS),
            vec![probe_end],
        ),
    ];
    base.map(|(name, hook, rules)| Chain {
        name: name.to_owned(),
        hook: Some(hook),
        rules,
    })
}

/// How a chain finds a packet's next hop.
struct Passing<'a> {
    family: Family,
    map: &'a str,
    /// The key of the map, before the bucket.
    key: &'a [Field],
    /// The fields that select the bucket.
    client: &'a [Field],
    /// Those fields inside an ICMP error.
    quoted: &'a [Field],
}

impl Passing<'_> {
    /// Sends a client's packet to the head of its bucket's trail; there the search begins.
    fn spread(&self) -> Vec<Rule> {
        let from_client = || Rule::default().load(ttl(self.family)).is(&[SPREAD_TTL]);
        let mut rules = vec![
            self.limit_ttl(SPREAD_TTL),
            self.pass(from_client().protocol(TCP), self.client),
            self.pass(from_client().protocol(UDP), self.client),
            self.pass_icmp_error(from_client()),
        ];
        rules.extend(self.search());
        rules
    }

    /// Sends a packet of an unknown connection along the trail.
    ///
    /// A segment beyond the window is invalid on the node that has its connection, and must end there:
    /// any other node would reset the connection. FIN and RST are invalid wherever they are unknown.
    fn search(&self) -> Vec<Rule> {
        let flags = |rule: Rule| rule.protocol(TCP).load(TCP_FLAGS);
        vec![
            self.limit_ttl(SEARCH_TTL),
            self.pass(
                flags(Rule::default().conntrack(Conntrack::New)).has_none(SYN),
                self.client,
            ),
            self.pass(flags(Rule::default()).has_any([FIN | RST]), self.client),
            self.pass_icmp_error(Rule::default()),
            Rule::default().conntrack(Conntrack::Invalid).discard(),
        ]
    }

    fn limit_ttl(&self, most: u8) -> Rule {
        Rule::default()
            .load(ttl(self.family))
            .compare(Operator::GreaterThan, &[most])
            .set_ttl(self.family, most)
    }

    fn pass_icmp_error(&self, rule: Rule) -> Rule {
        let layout = Layout::of(self.family);
        self.pass(
            rule.protocol(layout.icmp)
                .load(ICMP_TYPE)
                .is(&[layout.too_big]),
            self.quoted,
        )
    }

    fn pass(&self, rule: Rule, hashed: &[Field]) -> Rule {
        rule.pass(self.map, self.key, hashed)
    }
}

const fn ttl(family: Family) -> Field {
    Field::network(Layout::of(family).ttl, 1)
}

const fn destination(family: Family) -> Field {
    Field::network(
        Layout::of(family).destination,
        Layout::of(family).address_length,
    )
}
