//! The tables `ferrolb-detour` and `ferrolb-detour-pods`. Their chains run before kube-proxy's, and leave to
//! kube-proxy every packet that they do not send to a live endpoint. Pure.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ferrolb_core::forwarding::{Action, Detour, DetourRules, SpreadBy};
use ferrolb_core::range::Family;
use ipnet::IpNet;
use netlink_packet_netfilter::nftables::InetHookNumber::{PostRouting, PreRouting};
use netlink_packet_netfilter::nftables::MetaKey;

use crate::nft::attributes::goto;
use crate::nft::batch::Batch;
use crate::nft::chain::Chain;
use crate::nft::elements::{Entry, key};
use crate::nft::expressions::{Conntrack, Rule};
use crate::nft::family::octets;
use crate::nft::field::{DESTINATION_PORT, End, Field, PROTOCOL, SOURCE_PORT, destination, source};
use crate::nft::lease::leased;
use crate::nft::sets::{self, HAIRPINS, PORTS, PROXIES, STRANDED, SUBSTITUTES, UPLINKS};
use crate::nft::table::Table;

const BEFORE_KUBE_PROXY: i32 = -105;
const AFTER_KUBE_PROXY: i32 = -90;
const AFTER_KUBE_PROXYS_MASQUERADE: i32 = 105;
/// With its default `masqueradeBit`, kube-proxy masquerades the packets with this mark, and its forward chain accepts them.
const MASQUERADE: u32 = 0x4000;
/// `ARPHRD_ETHER`. A VPN's interface has another type.
const ETHERNET: u16 = 1;

/// Who takes the detours of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Clients {
    /// Any client of an external address. Unless the detour is local, its connection is masqueraded, so that the
    /// replies return here.
    External,
    /// This node's pods. They keep their address, which applications and NetworkPolicies need.
    Pods { uplinks: BTreeSet<u32> },
}

impl Clients {
    pub(crate) const fn table(&self) -> Table {
        match self {
            Self::External => Table::Detour,
            Self::Pods { .. } => Table::PodDetour,
        }
    }
}

impl Batch {
    pub(crate) fn create_detours(&mut self, rules: &DetourRules, clients: &Clients) {
        for family in self.families() {
            NewTable {
                batch: self,
                family,
                clients,
            }
            .create(rules);
        }
    }

    /// Carries the `stranded` clients of a former table over, if their Service still has a detour.
    pub(crate) fn keep_stranded(&mut self, stranded: &BTreeSet<[IpAddr; 2]>, rules: &DetourRules) {
        let services = rules.services.iter().map(|detour| detour.port.address.ip());
        let services = BTreeSet::from_iter(services);
        for family in self.families() {
            let entries = stranded
                .iter()
                .filter(|[_, service]| Family::of(*service) == family && services.contains(service))
                .map(|pair| Entry::key(pair.map(octets).concat()));
            self.add_entries(family, STRANDED, &Vec::from_iter(entries));
        }
    }

    pub(crate) fn end_substitutes(&mut self) {
        for family in self.families() {
            self.replace_entries(family, SUBSTITUTES, std::iter::empty());
        }
    }
}

/// One family's table of detours, while a transaction creates it.
struct NewTable<'a> {
    batch: &'a mut Batch,
    family: Family,
    clients: &'a Clients,
}

impl NewTable<'_> {
    fn create(&mut self, rules: &DetourRules) {
        let Self {
            family, clients, ..
        } = *self;
        let in_family = |ip: &IpAddr| Family::of(*ip) == family;
        let sets = sets::of_detours(family, *clients != Clients::External);
        self.batch.create_table(family, sets, Vec::new());
        let mut numbers = 0..;
        for (map, detours) in [(PORTS, &rules.services), (SUBSTITUTES, &rules.substitutes)] {
            let detours = detours
                .iter()
                .filter(|detour| in_family(&detour.port.address.ip()));
            let mut entries = Vec::new();
            for (detour, number) in detours.zip(&mut numbers) {
                let chain = self.create_chains(detour, number);
                entries.push(Entry::mapping(key(detour.port), goto(&chain)));
            }
            self.batch.add_entries(family, map, &entries);
        }
        self.batch.create_chain(family, entry(family, clients));
        self.batch
            .create_chain(family, strand(family, rules, clients));
        self.batch.create_chain(family, source_nat());
        if let Clients::Pods { uplinks } = clients {
            let live = rules
                .all()
                .flat_map(|detour| &detour.live)
                .map(SocketAddr::ip);
            let proxies = rules.proxies.iter().copied();
            self.add_keys(
                HAIRPINS,
                live.filter(in_family).map(|ip| octets(ip).repeat(2)),
            );
            self.add_keys(PROXIES, proxies.filter(in_family).map(octets));
            self.add_keys(
                UPLINKS,
                uplinks.iter().map(|link| link.to_ne_bytes().into()),
            );
        }
    }

    /// Returns the name of the detour's first chain.
    fn create_chains(&mut self, detour: &Detour, number: usize) -> String {
        let family = self.family;
        let endpoints = format!("endpoints_{number}");
        let rules = choice(family, detour, self.clients);
        self.batch
            .create_chain(family, Chain::regular(endpoints.clone(), rules));
        if detour.by == SpreadBy::Flow && detour.source_ranges.is_none() {
            return endpoints;
        }
        let first = format!("port_{number}");
        let rules = admission(family, detour, &endpoints);
        self.batch
            .create_chain(family, Chain::regular(first.clone(), rules));
        first
    }

    fn add_keys(&mut self, set: &str, keys: impl Iterator<Item = Vec<u8>>) {
        let entries = BTreeSet::from_iter(keys).into_iter().map(Entry::key);
        self.batch
            .add_entries(self.family, set, &Vec::from_iter(entries));
    }
}

/// A client outside the node that has a route to the ClusterIPs stays with kube-proxy, which masquerades it.
fn entry(family: Family, clients: &Clients) -> Chain {
    let port = [destination(family), PROTOCOL, DESTINATION_PORT];
    let look_up = |rule: Rule, map| rule.load_all(&port).verdict_from(map);
    let rules = match clients {
        Clients::External => vec![look_up(leased(), PORTS)],
        Clients::Pods { .. } => vec![
            Rule::default()
                .load(Field::Meta(MetaKey::Iif))
                .member_of(UPLINKS)
                .accept(),
            look_up(
                leased().load(source(family)).member_of(PROXIES),
                SUBSTITUTES,
            ),
            look_up(
                leased()
                    .load(Field::Meta(MetaKey::Iftype))
                    .is(&ETHERNET.to_ne_bytes()),
                PORTS,
            ),
        ],
    };
    Chain::base("entry", ("nat", PreRouting, BEFORE_KUBE_PROXY), rules)
}

/// The rules for the first packet of a connection, after NAT has chosen its endpoint.
fn strand(family: Family, detours: &DetourRules, clients: &Clients) -> Chain {
    let mut rules = vec![Rule::default().conntrack(Conntrack::Confirmed).accept()];
    if *clients != Clients::External {
        let addresses = leased().load_all(&[source(family), destination(family)]);
        rules.push(addresses.member_of(HAIRPINS).add_mark(MASQUERADE));
    }
    for detour in &detours.services {
        if detour.by == SpreadBy::Client && Family::of(detour.port.address.ip()) == family {
            let lost = detour.lost.iter();
            rules.extend(lost.map(|endpoint| record_client(family, detour, *endpoint)));
        }
    }
    Chain::base("strand", ("filter", PreRouting, AFTER_KUBE_PROXY), rules)
}

/// Masquerades the marked connections that kube-proxy has not, because it uses another bit.
fn source_nat() -> Chain {
    let marked = leased()
        .load(Field::Meta(MetaKey::Mark))
        .has_any(MASQUERADE.to_ne_bytes());
    let rule = marked.conntrack(Conntrack::Translated).other("masq", []);
    Chain::base(
        "source_nat",
        ("nat", PostRouting, AFTER_KUBE_PROXYS_MASQUERADE),
        vec![rule],
    )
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

fn choice(family: Family, detour: &Detour, clients: &Clients) -> Vec<Rule> {
    let hashed = match detour.by {
        SpreadBy::Flow => &[source(family), SOURCE_PORT][..],
        SpreadBy::Client => &[source(family)],
    };
    let count = u32::try_from(detour.live.len()).unwrap_or(u32::MAX);
    let rules = (0..).zip(&detour.live).map(|(index, endpoint)| {
        let rule = Rule::default().protocol(detour.port.protocol.number());
        let rule = rule.hashes_to(hashed, index, count).count(Action::Detoured);
        match clients {
            Clients::External if !detour.is_local => rule.add_mark(MASQUERADE).dnat(*endpoint),
            _ => rule.dnat(*endpoint),
        }
    });
    // An endpoint that connects to itself needs kube-proxy's masquerade.
    let hairpins = detour.live.iter().filter(|_| detour.is_local);
    hairpins
        .map(|endpoint| {
            Rule::default()
                .load(source(family))
                .is(&octets(endpoint.ip()))
                .accept()
        })
        .chain(rules)
        .collect()
}

/// kube-proxy has chosen a lost endpoint for a client with session affinity. Dropping the packet drops its
/// conntrack entry too, so the client's next attempt takes the detour.
fn record_client(family: Family, detour: &Detour, lost: SocketAddr) -> Rule {
    let service = Field::TrackedAddress(End::Called, family);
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
