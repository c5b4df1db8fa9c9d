//! The chains of the tables for whole pools, and of `ferrolb-ranges`. `forwarder/README.md` shows them. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ferrolb_core::forwarding::Protocol;
use ferrolb_core::forwarding::pool_rules::{GatewayRoute, PoolRules, Uplink};
use ferrolb_core::range::Family;
use ipnet::IpNet;
use netlink_packet_netfilter::nftables::{DevHookNumber, InetHookNumber, MetaKey, Operator};

use crate::nft::chain::Chain;
use crate::nft::expressions::Rule;
use crate::nft::family::{Layout, octets};
use crate::nft::field::{DESTINATION_PORT, Field, SYN, TCP_FLAGS, destination, source, ttl};
use crate::nft::sets::{self, LEASE};
use crate::nft::{Batch, Rewriting, Table};
use crate::passing::plan::SEARCH_TTL;

const TCP_HEADER_LENGTH: u32 = 20;
/// The TTLs with which hosts send.
const INITIAL_TTLS: [u8; 3] = [64, 128, 255];
/// kube-proxy's mark, which kube-proxy has removed before a packet reaches a device.
const DIVERTED: u32 = 0x4000;
const BEFORE_FILTERS: i32 = -10;
/// The kernel has reassembled the fragments by then.
const BEFORE_CONNTRACK: i32 = -310;

/// The families that need the table. One `netdev` table serves both, and counts as that of IPv4.
pub(super) fn families(table: Table, rules: &PoolRules) -> BTreeSet<Family> {
    if table == Table::Replies {
        return rules.gateways.iter().map(|_| Family::V4).collect();
    }
    if table == Table::Fragments {
        return rules.ipv4.iter().map(|_| Family::V4).collect();
    }
    if table == Table::Ranges {
        let ports = rules.restricted.iter().flatten();
        return ports
            .map(|(port, _)| Family::of(port.address.ip()))
            .collect();
    }
    let ranges = rules.routed.iter();
    ranges.map(|range| Family::of(*range.start())).collect()
}

impl Batch {
    pub(super) fn create_for_pools(
        &mut self,
        table: Table,
        rules: &PoolRules,
        rewriting: Rewriting,
    ) {
        for family in self.families() {
            let mut sets = sets::of_pools();
            let chains = if table == Table::Replies {
                sets.extend(sets::of_replies());
                let links = rules.uplinks.iter();
                let chains =
                    links.flat_map(|link| [replies(link, rules), requests(link, rules, rewriting)]);
                chains.filter(|chain| !chain.rules.is_empty()).collect()
            } else if table == Table::Fragments {
                let links = rules
                    .uplinks
                    .iter()
                    .filter(|_| rewriting == Rewriting::Allowed);
                links
                    .map(|link| passed_datagrams(link, &rules.ipv4))
                    .collect()
            } else if table == Table::Ranges {
                vec![source_ranges(family, rules)]
            } else {
                vec![loops(family, &rules.routed)]
            };
            self.create_table(family, sets, chains);
        }
    }
}

/// Takes the replies that are about to bypass their pool's gateway, and sends them there, unless their requests have
/// bypassed the gateway too.
fn replies(link: &Uplink, rules: &PoolRules) -> Chain {
    let rules = rules.gateways.iter().flat_map(|route| {
        let family = Family::of(route.gateway);
        each_range(route, source, MetaKey::Oif).filter_map(move |rule| {
            let rule = rule
                .load_all(&[destination(family), source(family)])
                .missing_from(direct(family));
            let rule = if route.link == *link {
                // The diverted frame meets this chain again.
                let unmarked = rule
                    .load(Field::Meta(MetaKey::Mark))
                    .compare(Operator::NotEqual, &DIVERTED.to_ne_bytes());
                in_network(unmarked.load(destination(family)), route.neighbours?).set_mark(DIVERTED)
            } else {
                rule
            };
            Some(rule.forward_to(route.gateway, route.link.index))
        })
    });
    Chain::of_device(link, DevHookNumber::Egress, rules.collect())
}

/// Remembers the clients that do not come through the gateway. A packet that a peer has passed on shows nothing.
///
/// On the gateway's own link, the TTL shows whether a router has handled a neighbour's packet. A MAC address would not:
/// with VRRP, a router sends from another MAC address than it receives on.
fn requests(link: &Uplink, rules: &PoolRules, rewriting: Rewriting) -> Chain {
    let is_narrow =
        rewriting == Rewriting::Allowed && rules.uplinks.iter().any(|other| other.mtu > link.mtu);
    let mut chain = Vec::new();
    for route in &rules.gateways {
        let family = Family::of(route.gateway);
        let client = |rule: Rule| rule.load_all(&[source(family), destination(family)]);
        for request in each_range(route, destination, MetaKey::Iif) {
            let unpassed = request
                .clone()
                .load(ttl(family))
                .compare(Operator::GreaterThan, &[SEARCH_TTL]);
            if route.link != *link {
                chain.push(client(unpassed).record_in(direct(family)));
                continue;
            }
            chain.extend(is_narrow.then(|| limit_mss(request.clone(), family, link.mtu)));
            for (network, initial) in route
                .neighbours
                .into_iter()
                .flat_map(|net| INITIAL_TTLS.map(|ttl| (net, ttl)))
            {
                let unrouted = request
                    .clone()
                    .comes_from(network)
                    .load(ttl(family))
                    .is(&[initial]);
                chain.push(client(unrouted).record_in(direct(family)).accept());
            }
            chain.push(client(unpassed).delete_from(direct(family)));
        }
    }
    Chain::of_device(link, DevHookNumber::Ingress, chain)
}

/// `fwd` checks no MTU, so segments that fit another link would be lost on this one. A lower MSS in the client's
/// SYN prevents such segments.
fn limit_mss(request: Rule, family: Family, mtu: u32) -> Rule {
    let headers = Layout::of(family).header_length + TCP_HEADER_LENGTH;
    let mss = u16::try_from(mtu.saturating_sub(headers)).unwrap_or(u16::MAX);
    request
        .protocol(Protocol::Tcp.number())
        .load(TCP_FLAGS)
        .has_any([SYN])
        .limit_mss(mss)
}

/// The kernel sets the DF bit in each packet that it passes on. The pods' network may be narrower than the LAN, and a
/// client that sent no such bit ignores the ICMP error. Since Linux 7.2, only an ingress chain may clear that bit.
fn passed_datagrams(link: &Uplink, ranges: &[RangeInclusive<IpAddr>]) -> Chain {
    let ipv4 = Layout::of(Family::V4).ethernet_type.to_be_bytes();
    let protocol = Rule::default().load(Field::Meta(MetaKey::EtherTypeProtocol));
    let packet = protocol.clone().is(&ipv4);
    let others = [
        protocol.compare(Operator::NotEqual, &ipv4).accept(),
        packet
            .clone()
            .load(ttl(Family::V4))
            .compare(Operator::GreaterThan, &[SEARCH_TTL])
            .accept(),
    ];
    let passed = ranges.iter().map(|range| {
        let to_pool = leased(
            within(packet.clone().load(destination(Family::V4)), range),
            MetaKey::Iif,
        );
        to_pool.protocol(Protocol::Udp.number()).allow_fragments()
    });
    Chain::of_device(
        link,
        DevHookNumber::Ingress,
        others.into_iter().chain(passed).collect(),
    )
}

fn direct(family: Family) -> &'static str {
    sets::DIRECT[usize::from(family == Family::V6)]
}

fn in_network(rule: Rule, network: IpNet) -> Rule {
    rule.masked_is(&octets(network.netmask()), &octets(network.network()))
}

/// A frame that we have sent to a VLAN meets the chain of the VLAN's parent again. It has a tag by then, so the
/// test of its Ethernet type lets it pass.
fn each_range(
    route: &GatewayRoute,
    address: fn(Family) -> Field,
    link: MetaKey,
) -> impl Iterator<Item = Rule> {
    let family = Family::of(route.gateway);
    route.ranges.iter().map(move |range| {
        let kind = Layout::of(family).ethernet_type.to_be_bytes();
        let frame = Rule::default().load(Field::EthernetType).is(&kind);
        // Without this test, `nft` prints the addresses as bytes.
        let frame = frame
            .load(Field::Meta(MetaKey::EtherTypeProtocol))
            .is(&kind);
        leased(within(frame.load(address(family)), range), link)
    })
}

/// No proxy has taken a packet that is routed back to the LAN with a pool's address, and the router would return
/// it. The drop also discards its conntrack entry, so a repeated SYN meets kube-proxy's rules again.
fn loops(family: Family, routed: &[RangeInclusive<IpAddr>]) -> Chain {
    let on_lan = leased(leased(Rule::default(), MetaKey::Iif), MetaKey::Oif);
    let ranges = routed.iter();
    let ranges = ranges.filter(|range| Family::of(*range.start()) == family);
    let drop = |range| within(on_lan.clone().load(destination(family)), range).discard();
    let hook = ("filter", InetHookNumber::Forward, BEFORE_FILTERS);
    Chain::base("unclaimed", hook, ranges.map(drop).collect())
}

/// Drops the packets of other clients on the LAN before any rule translates them or passes them on.
fn source_ranges(family: Family, rules: &PoolRules) -> Chain {
    let ports = rules.restricted.iter().flatten();
    let ports = ports.filter(|(port, _)| Family::of(port.address.ip()) == family);
    let rules = ports.flat_map(|(port, clients)| {
        let to_port = leased(Rule::default(), MetaKey::Iif)
            .load(destination(family))
            .is(&octets(port.address.ip()))
            .protocol(port.protocol.number())
            .load(DESTINATION_PORT)
            .is(&port.address.port().to_be_bytes());
        let admit = |range: &IpNet| to_port.clone().comes_from(*range).accept();
        let admitted = Vec::from_iter(clients.iter().map(admit));
        admitted.into_iter().chain([to_port.discard()])
    });
    let hook = ("filter", InetHookNumber::PreRouting, BEFORE_CONNTRACK);
    Chain::base("clients", hook, rules.collect())
}

fn leased(rule: Rule, link: MetaKey) -> Rule {
    rule.load(Field::Meta(link)).member_of(LEASE)
}

fn within(rule: Rule, range: &RangeInclusive<IpAddr>) -> Rule {
    rule.compare(Operator::GreatherThanEqual, &octets(*range.start()))
        .compare(Operator::LessThanEqual, &octets(*range.end()))
}
