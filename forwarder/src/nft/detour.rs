//! The chains of the table `ferrolb-detour`. These chains run before kube-proxy's, and leave to
//! kube-proxy every packet that they do not send to a live endpoint. Pure.

use std::net::SocketAddr;

use ferrolb_core::forwarding::{Detour, SpreadBy};
use ferrolb_core::range::Family;
use ipnet::IpNet;
use netlink_packet_netfilter::nftables::InetHookNumber::PreRouting;

use super::expressions::{Conntrack, Rule, concatenation};
use super::family::octets;
use super::field::{DESTINATION_PORT, Field, PROTOCOL, SOURCE_PORT, destination, source};
use super::rules::Chain;
use super::sets::{LEASE, PORTS, STRANDED};

const BEFORE_KUBE_PROXY: i32 = -105;
const AFTER_KUBE_PROXY: i32 = -90;
/// kube-proxy masquerades the packets with this mark, and its forward chain accepts them.
const MASQUERADE: u32 = 0x4000;

/// The name of the first chain of a detour.
pub(super) fn chain_of(number: usize) -> String {
    format!("port_{number}")
}

/// The key of a detour in the map `ports`.
pub(super) fn key(detour: &Detour) -> Vec<u8> {
    let (address, protocol) = (detour.port.address, detour.port.protocol.number());
    let port = address.port().to_be_bytes();
    concatenation(&[&octets(address.ip()), &[protocol], &port])
}

/// All chains; each comes before the chains that refer to it.
pub(super) fn chains(family: Family, detours: &[&Detour]) -> Vec<Chain> {
    let mut chains = Vec::new();
    let mut strand = vec![Rule::default().conntrack(Conntrack::Confirmed).accept()];
    for (number, detour) in detours.iter().enumerate() {
        let endpoints = format!("endpoints_{number}");
        let admission = admission(family, detour, &endpoints);
        chains.push(Chain::regular(endpoints, choice(family, detour)));
        chains.push(Chain::regular(chain_of(number), admission));
        if detour.by == SpreadBy::Client {
            let lost = detour.lost.iter();
            strand.extend(lost.map(|endpoint| record_client(family, detour, *endpoint)));
        }
    }
    let port = [destination(family), PROTOCOL, DESTINATION_PORT];
    let entry = vec![leased().load_all(&port).verdict_from(PORTS)];
    chains.extend([
        Chain::base("entry", ("nat", PreRouting, BEFORE_KUBE_PROXY), entry),
        Chain::base("strand", ("filter", PreRouting, AFTER_KUBE_PROXY), strand),
    ]);
    chains
}

fn leased() -> Rule {
    Rule::default().load(PROTOCOL).member_of(LEASE)
}

/// Selects the clients that take the detour. kube-proxy refuses those outside the source ranges, and
/// keeps a client with session affinity on its live endpoint.
fn admission(family: Family, detour: &Detour, endpoints: &str) -> Vec<Rule> {
    let clients = match detour.by {
        SpreadBy::Flow => Rule::default(),
        SpreadBy::Client => Rule::default()
            .load_all(&[source(family), destination(family)])
            .member_of(STRANDED),
    };
    let Some(ranges) = &detour.source_ranges else {
        return vec![clients.goto(endpoints)];
    };
    let rule = |range: &IpNet| clients.clone().comes_from(*range).goto(endpoints);
    ranges.iter().map(rule).collect()
}

fn choice(family: Family, detour: &Detour) -> Vec<Rule> {
    let hashed = match detour.by {
        SpreadBy::Flow => &[source(family), SOURCE_PORT][..],
        SpreadBy::Client => &[source(family)],
    };
    let count = u32::try_from(detour.live.len()).unwrap_or(u32::MAX);
    let rules = (0..).zip(&detour.live).map(|(index, endpoint)| {
        let rule = Rule::default().protocol(detour.port.protocol.number());
        let rule = rule.hashes_to(hashed, index, count);
        rule.add_mark(MASQUERADE).dnat(*endpoint)
    });
    rules.collect()
}

/// kube-proxy has chosen a lost endpoint for a client with session affinity. Dropping the packet drops its
/// conntrack entry too, so the client's next attempt takes the detour.
fn record_client(family: Family, detour: &Detour, lost: SocketAddr) -> Rule {
    let service = Field::OriginalDestination(family);
    leased()
        .load(destination(family))
        .is(&octets(lost.ip()))
        .protocol(detour.port.protocol.number())
        .load(DESTINATION_PORT)
        .is(&lost.port().to_be_bytes())
        .load(service)
        .is(&octets(detour.port.address.ip()))
        .load_all(&[source(family), service])
        .record_in(STRANDED)
        .discard()
}
