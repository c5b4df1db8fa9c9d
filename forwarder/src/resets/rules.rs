//! The table `ferrolb-reset`, which answers the segments of some connections with a TCP reset. Their conntrack
//! entries stay, so an idle connection survives if its pod returns. Pure.

use std::net::IpAddr;

use ferrolb_core::forwarding::{Action, Protocol, ServicePort};
use ferrolb_core::range::Family;
use netlink_packet_netfilter::nftables::InetHookNumber::PreRouting;

use crate::nft::batch::Batch;
use crate::nft::chain::Chain;
use crate::nft::conntrack::Flow;
use crate::nft::elements::{Entry, key, port_of_key};
use crate::nft::expressions::{Conntrack, Rule};
use crate::nft::family::{from_octets, octets};
use crate::nft::field::{End, Field, PROTOCOL};
use crate::nft::lease::leased;
use crate::nft::sets;

/// On a bridge, the kernel sends a reset straight to the port, and would not translate its addresses back.
const BEFORE_NAT: i32 = -110;

/// How this node ends a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ending {
    Reject,
    /// The kernel cannot reject. So we delete a proxy's conntrack entry, and the pod that gets the next
    /// segment resets the connection.
    Forget,
}

/// What the port and the address of a [`Selector`] mean. Each kind has a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// A Service's port, and a dead endpoint.
    Service,
    /// A dead endpoint's port, and a proxy.
    Proxy,
    /// A lost endpoint's port, and a proxy that got substitutes for it. These connections end with the lease, because
    /// nobody would notice any more that the address is in use again.
    Substituted,
    /// The same, once the lost address is in use again.
    Ended,
}

/// Selects connections; an element of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Selector {
    pub(crate) kind: Kind,
    pub(crate) port: ServicePort,
    pub(crate) ip: IpAddr,
}

impl Kind {
    pub(crate) const ALL: [Self; 4] = [Self::Service, Self::Proxy, Self::Substituted, Self::Ended];

    pub(crate) const fn with(self, (port, ip): (ServicePort, IpAddr)) -> Selector {
        Selector {
            kind: self,
            port,
            ip,
        }
    }

    /// The selector of this kind that would match a flow.
    pub(crate) fn of_flow(self, flow: Flow) -> Option<Selector> {
        let endpoint = ServicePort {
            address: flow.endpoint,
            ..flow.port
        };
        match self {
            Self::Service => Some(self.with((flow.port, flow.endpoint.ip()))),
            Self::Proxy => Some(self.with((endpoint, flow.client))),
            Self::Substituted | Self::Ended => {
                (endpoint != flow.port).then_some(self.with((flow.port, flow.client)))
            }
        }
    }

    pub(crate) const fn set(self) -> &'static str {
        match self {
            Self::Service => "of_services",
            Self::Proxy => "of_proxies",
            Self::Substituted => "substituted",
            Self::Ended => "ended",
        }
    }

    /// Begins a rule that loads what [`of_flow`](Self::of_flow) returns.
    fn load(self, family: Family) -> Rule {
        let tcp = Rule::default().protocol(Protocol::Tcp.number());
        let (rule, port, ip) = match self {
            Self::Service => (tcp, End::Called, End::Endpoint),
            Self::Proxy => (tcp, End::Endpoint, End::Client),
            Self::Substituted | Self::Ended => (
                tcp.conntrack(Conntrack::Translated),
                End::Called,
                End::Client,
            ),
        };
        rule.load_all(&[
            Field::TrackedAddress(port, family),
            PROTOCOL,
            Field::TrackedPort(port),
            Field::TrackedAddress(ip, family),
        ])
    }
}

impl Batch {
    /// Creates the tables with empty sets.
    pub(crate) fn create_resets(&mut self, ending: Ending) {
        for family in self.families() {
            let sets = sets::of_resets(family, Kind::ALL.map(Kind::set));
            self.create_table(family, sets, chains(family, ending));
        }
    }

    /// A rule may have deleted a `removed` element already, so the transaction first adds that element too.
    pub(crate) fn change_resets(&mut self, added: &[Selector], removed: &[Selector]) {
        for family in self.families() {
            for kind in Kind::ALL {
                let [added, removed] = [added, removed].map(|all| entries(all, kind, family));
                self.add_entries(family, kind.set(), &added);
                self.add_entries(family, kind.set(), &removed);
                self.remove_entries(family, kind.set(), &removed);
            }
        }
    }
}

fn entries(selectors: &[Selector], kind: Kind, family: Family) -> Vec<Entry> {
    selectors
        .iter()
        .filter(|selector| selector.kind == kind && Family::of(selector.ip) == family)
        .map(|selector| Entry::key([key(selector.port), octets(selector.ip)].concat()))
        .collect()
}

/// Reads a selector's key: two addresses, with eight bytes for protocol and port between them.
pub(crate) fn selector_of_key(key: &[u8]) -> Option<(ServicePort, IpAddr)> {
    let (port, ip) = key.split_at_checked(key.len() / 2 + 4)?;
    Some((port_of_key(port)?, from_octets(ip)?))
}

/// Any segment from an endpoint proves that it lives, and deletes its element. Each new connection begins with
/// such a segment, so a pod that inherits a dead pod's address is safe, however late the speaker learns of it.
fn chains(family: Family, ending: Ending) -> Vec<Chain> {
    let tcp = Rule::default().protocol(Protocol::Tcp.number());
    let (dead, end): (&[Kind], Rule) = match ending {
        Ending::Reject => (
            &[Kind::Service, Kind::Proxy],
            tcp.count(Action::Reset).reset(),
        ),
        // The proxy must not reach a former substitute while the search for its entry runs.
        Ending::Forget => (&[], tcp.discard()),
    };
    let finish = |kind: &Kind| kind.load(family).member_of(kind.set()).goto("finish");
    let from_client = dead.iter().chain(&[Kind::Ended]).map(finish);
    let abandoned = [Kind::Substituted, Kind::Ended].iter().map(finish);
    let from_endpoint = dead
        .iter()
        .map(|kind| kind.load(family).delete_from(kind.set()));
    let entry = vec![
        Rule::default().in_reply().goto("from_endpoint"),
        leased()
            .conntrack(Conntrack::Established)
            .goto("from_client"),
        Rule::default()
            .conntrack(Conntrack::Established)
            .goto("abandoned"),
    ];
    vec![
        // `nft` cannot read its own listing of a rule with both a tracked port and a reject.
        Chain::regular("finish".to_owned(), vec![end]),
        Chain::regular("from_client".to_owned(), from_client.collect()),
        Chain::regular("abandoned".to_owned(), abandoned.collect()),
        Chain::regular("from_endpoint".to_owned(), from_endpoint.collect()),
        Chain::base("entry", ("filter", PreRouting, BEFORE_NAT), entry),
    ]
}
