//! Renders BIRD's whole configuration. Pure.
//!
//! Each peer has its own tables and static routes, so a change of routes never touches a session's
//! lines. There is no `kernel` protocol, so BIRD neither reads nor writes the node's routes.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ferrolb_core::config::{BfdProfile, BgpPeer, DynamicAsn, PeerAsn};
use ipnet::IpNet;

use crate::plan::{Cluster, Plan};
use crate::sessions::{Attributes, Distance, Session, Text, Transport, hash};

/// Without the limit, one dead peer would delay the exports after a restart by four minutes.
const HEAD: &str = "log stderr { info, remote, warning, error, auth, fatal, bug };
graceful restart wait 10;
";

/// How long a router keeps the routes in a graceful restart. That is enough to replace a pod, and
/// short because some routers take the death of a node for a restart.
pub(crate) const RESTART_SECONDS: u16 = 20;

/// How often a last resort repeats our AS number. The route then loses against a node in another
/// rack too, whose path has a leaf and a spine in it.
const PREPENDS: usize = 3;

/// An unnumbered router learns our address from these advertisements, which offer no route or prefix.
const ADVERTISE_ADDRESS: &str =
    "max ra interval 10; default lifetime 0; prefix ::/0 { skip yes; };";

/// The file for these sessions. BIRD listens on `port`.
pub(crate) fn file(plan: &Plan, sessions: &[Session<'_>], port: u16) -> String {
    let cluster = &plan.cluster;
    let id = cluster
        .address(false)
        .unwrap_or_else(|| Ipv4Addr::from(hash(&cluster.node).max(1)).into());
    // BIRD takes an interface for down until the next scan if the kernel lists it before its VRF.
    let has_vrf = sessions.iter().any(|session| session.peer.vrf.is_some());
    let scan = if has_vrf { "scan time 2; " } else { "" };
    let mut text = format!("router id {id};\n{HEAD}protocol device {{ {scan}}}\n");
    let usable = || {
        sessions
            .iter()
            .filter_map(|session| Some((session, session.transport.as_ref().ok()?)))
    };
    let with_bfd: BTreeSet<_> = usable()
        .filter(|(session, _)| session.bfd().is_some())
        .map(|(_, transport)| transport.vrf)
        .collect();
    text.extend(with_bfd.into_iter().map(bfd_protocol));
    for (session, transport) in usable() {
        text.push('\n');
        text += &static_protocols(plan, session);
        text += &bgp_protocol(cluster, session, transport, port);
        text.extend(
            transport
                .interface
                .map(|interface| radv_protocol(session, interface)),
        );
    }
    text
}

fn bfd_protocol(vrf: Option<Text<'_>>) -> String {
    let name = vrf.map_or("default".to_owned(), Text::quoted);
    format!("protocol bfd {} {{ vrf {name}; }}\n", bfd_symbol(vrf))
}

/// BIRD's name for each family that a peer carries, and whether that is IPv6.
fn families(peer: &BgpPeer) -> impl Iterator<Item = (&'static str, bool)> {
    [("ipv4", false), ("ipv6", true)]
        .into_iter()
        .filter(|(_, is_ipv6)| peer.carries(*is_ipv6))
}

/// A session's table and its routes, in each family.
fn static_protocols(plan: &Plan, session: &Session<'_>) -> String {
    let (symbol, routes) = (&session.symbol, session.routes(plan));
    let mut text = String::new();
    for (family, ipv6) in families(session.peer) {
        let table = format!("table {symbol}_{family};");
        text += &format!(
            "{family} {table}\nprotocol static {symbol}_{family}_routes {{\n  {family} {{ {table} }};\n"
        );
        text.extend(
            routes
                .iter()
                .filter(|(prefix, _)| prefix.addr().is_ipv6() == ipv6)
                .map(|(prefix, attributes)| route(*prefix, attributes, session.peer)),
        );
        text += "}\n";
    }
    text
}

fn bgp_protocol(
    cluster: &Cluster,
    session: &Session<'_>,
    transport: &Transport<'_>,
    port: u16,
) -> String {
    let symbol = &session.symbol;
    let mut lines = options(session, transport, port);
    let filters = "import none; export filter { bgp_origin = ORIGIN_IGP; accept; }";
    for (family, ipv6) in families(session.peer) {
        let next_hop = next_hop(cluster, session.peer, transport, ipv6);
        lines.push(format!(
            "{family} {{ table {symbol}_{family}; {filters}; {next_hop}; }}"
        ));
    }
    format!("protocol bgp {symbol} {{\n  {};\n}}\n", lines.join(";\n  "))
}

fn radv_protocol(session: &Session<'_>, interface: Text<'_>) -> String {
    let (symbol, name) = (&session.symbol, interface.quoted());
    format!("protocol radv {symbol}_ra {{ interface {name} {{ {ADVERTISE_ADDRESS} }}; }}\n")
}

/// The name of the BFD protocol of a VRF.
pub(crate) fn bfd_symbol(vrf: Option<Text<'_>>) -> String {
    vrf.map_or("bfd_default".to_owned(), |name| {
        format!("bfd_{:08x}", hash(&name.quoted()))
    })
}

fn options(session: &Session<'_>, transport: &Transport<'_>, port: u16) -> Vec<String> {
    let peer = session.peer;
    let path = transport.path;
    let asn = match peer.peer_asn {
        PeerAsn::Number(number) => format!("as {number}"),
        PeerAsn::Dynamic(DynamicAsn::Internal) => "internal".to_owned(),
        PeerAsn::Dynamic(DynamicAsn::External) => "external".to_owned(),
    };
    let is_direct = is_direct(peer, transport);
    // Multihop BFD needs a source address.
    let source = peer.source_address.or(path
        .source
        .filter(|_| !is_direct && session.bfd().is_some()));
    let mut lines = vec![
        format!("local port {port} as {}", peer.presented_asn()),
        format!("neighbor {} port {} {asn}", path.neighbour, peer.peer_port),
        (if is_direct { "direct" } else { "multihop 255" }).to_owned(),
        timers(peer),
        format!("graceful restart {}", switch(peer.enable_graceful_restart)),
        // NO_EXPORT and NO_ADVERTISE are meant for the router.
        "interpret communities off".to_owned(),
    ];
    if peer.enable_graceful_restart {
        lines.push(format!("graceful restart time {RESTART_SECONDS}"));
    }
    lines.extend(source.map(|ip| format!("source address {ip}")));
    lines.extend(peer.router_id.map(|id| format!("router id {id}")));
    for (option, text) in [
        ("interface", transport.interface),
        ("vrf", transport.vrf),
        ("password", transport.password),
    ] {
        lines.extend(text.map(|text| format!("{option} {}", text.quoted())));
    }
    lines.extend(session.bfd().map(bfd));
    lines
}

/// Routers run single-hop BFD with an iBGP neighbour on their link, so that session must be direct.
fn is_direct(peer: &BgpPeer, transport: &Transport<'_>) -> bool {
    transport.interface.is_some()
        || (transport.path.distance == Distance::OnLink && !peer.ebgp_multi_hop)
}

/// `0s` counts as unset, because MetalLB's conversion stores it for a peer without timers. BIRD's
/// default wait after an error would keep a returned node away for minutes.
fn timers(peer: &BgpPeer) -> String {
    let [hold, keepalive] = [peer.hold_time, peer.keepalive_time]
        .map(|time| time.map(|seconds| seconds.0).filter(|seconds| *seconds > 0));
    let hold = hold.unwrap_or(keepalive.unwrap_or(30).saturating_mul(3));
    let keepalive = keepalive.unwrap_or(hold / 3);
    let retry = peer.connect_time.map_or(5, |time| time.0);
    format!(
        "hold time {hold}; keepalive time {keepalive}; connect delay time 1; connect retry time {retry}; error wait time 1, 10"
    )
}

/// The number of lost BFD packets after which the router takes the node for dead.
pub(crate) fn multiplier(profile: &BfdProfile) -> u16 {
    profile.detect_multiplier.unwrap_or(3)
}

fn bfd(profile: &BfdProfile) -> String {
    let [receive, transmit] = [profile.receive_interval, profile.transmit_interval]
        .map(|interval| interval.unwrap_or(300));
    let multiplier = multiplier(profile);
    let passive = switch(profile.passive_mode);
    format!(
        "bfd {{ min rx interval {receive} ms; min tx interval {transmit} ms; multiplier {multiplier}; passive {passive}; }}"
    )
}

/// For the other IP family, BIRD finds a next hop by itself only on a direct session. Towards a daemon
/// on the node, BIRD would choose the neighbour's own address, and drop the route.
fn next_hop(cluster: &Cluster, peer: &BgpPeer, transport: &Transport<'_>, ipv6: bool) -> String {
    let is_other_family = transport.path.neighbour.is_ipv6() != ipv6;
    match cluster
        .address(ipv6)
        .filter(|_| transport.interface.is_none())
    {
        Some(ip)
            if (is_other_family && !is_direct(peer, transport))
                || transport.path.distance == Distance::SameHost =>
        {
            format!("next hop address {ip}")
        }
        None if is_other_family && !ipv6 => "next hop self; extended next hop on".to_owned(),
        _ => "next hop self".to_owned(),
    }
}

fn route(prefix: IpNet, attributes: &Attributes, peer: &BgpPeer) -> String {
    let mut commands = String::new();
    for community in &attributes.communities {
        match community[..] {
            [asn, value] => commands += &format!("bgp_community.add(({asn},{value})); "),
            [asn, first, second] => {
                commands += &format!("bgp_large_community.add(({asn},{first},{second})); ")
            }
            _ => {}
        }
    }
    let mut prepends = attributes.prepends.map_or(0, usize::from);
    let local_pref = if attributes.is_preferred {
        Some(attributes.local_pref).filter(|preference| *preference > 0)
    } else {
        commands += "bgp_community.add((65535,0)); ";
        prepends += PREPENDS;
        Some(0)
    };
    if !peer.is_internal() {
        commands += &format!("bgp_path.prepend({}); ", peer.presented_asn()).repeat(prepends);
    }
    commands.extend(
        local_pref
            .filter(|_| peer.is_internal())
            .map(|preference| format!("bgp_local_pref = {preference}; ")),
    );
    if commands.is_empty() {
        format!("  route {prefix} unreachable;\n")
    } else {
        format!("  route {prefix} unreachable {{ {commands}}};\n")
    }
}

fn switch(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}
