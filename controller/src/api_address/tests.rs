//! Which servers get the traffic after which probes.

use super::*;

const NODES: [&str; 3] = ["a", "b", "c"];

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn all_ready() -> Endpoints {
    let endpoint = Endpoint {
        ip: ip("192.0.2.1"),
        is_ready: true,
    };
    NODES.map(|node| (node.to_owned(), endpoint)).into()
}

fn ready(endpoints: &Endpoints) -> String {
    let ready = endpoints.iter().filter(|(_, endpoint)| endpoint.is_ready);
    ready.map(|(node, _)| node.as_str()).collect()
}

/// Each word is a round, and each letter a server: ready, unready or down. Returns the ready nodes after
/// each round, in a cluster that has been healthy for long.
fn after(rounds: &str) -> Vec<String> {
    let (mut ranking, mut endpoints) = (Ranking::default(), all_ready());
    let rounds = ["rrr"; 20]
        .into_iter()
        .chain(rounds.split(' '))
        .map(|round| {
            let probed = NODES.iter().zip(round.chars()).map(|(node, letter)| {
                let server = Server {
                    node: (*node).to_owned(),
                    ip: ip("192.0.2.1"),
                    is_advertised: true,
                };
                match letter {
                    'r' => (server, Health::Ready),
                    'u' => (server, Health::Unready),
                    _ => (server, Health::Down),
                }
            });
            endpoints = ranking.round(&endpoints, &probed.collect::<Vec<_>>());
            ready(&endpoints)
        });
    rounds.skip(20).collect()
}

#[test]
fn a_dead_or_unready_server_leaves_and_returns_only_when_it_is_ready() {
    assert_eq!(after("drr drr urr rrr"), ["abc", "bc", "bc", "abc"]);
    assert_eq!(after("rur rur rur rrr"), ["abc", "abc", "ac", "abc"]);
    assert_eq!(after("drr rrr drr rrr urr urr rrr"), ["abc"; 7]);
}

#[test]
fn a_slow_etcd_changes_nothing_although_the_servers_notice_one_after_the_other() {
    assert_eq!(
        after("urr uur uuu uuu uru uru uru urr urr rrr"),
        ["abc"; 10]
    );
    assert_eq!(after("ddd ddd ddd"), ["abc"; 3]);
}

#[test]
fn a_server_that_does_not_recover_with_the_others_leaves() {
    assert_eq!(after("uuu drr drr").last().unwrap(), "bc");
    let rounds = format!("uuu{}", " urr".repeat(13));
    assert_eq!(after(&rounds)[12..], ["abc", "bc"]);
}

#[test]
fn failed_nodes_leave_unless_they_have_the_last_ready_endpoint() {
    let without = |failed: &str| {
        let failed = failed.chars().map(String::from).collect();
        ready(&without_failed(&all_ready(), &failed))
    };
    assert_eq!(
        [without("a"), without("x"), without("abc")],
        ["bc", "abc", "abc"]
    );
}

#[test]
fn servers_are_found_by_node_in_the_family_of_the_address() {
    let nodes = [
        ("a", vec![ip("192.0.2.1"), ip("fd00::1")]),
        ("b", vec![ip("192.0.2.2"), ip("198.51.100.2")]),
        ("worker", vec![ip("192.0.2.4")]),
    ];
    let view = |addresses| NodeView {
        boot: String::new(),
        addresses,
        ..NodeView::default()
    };
    let nodes = nodes.map(|(node, ips)| (node.to_owned(), view(ips))).into();
    let found = |address, advertised: &[IpAddr], present: &Endpoints| {
        let servers = servers(ip(address), advertised, &nodes, present).into_iter();
        let servers =
            servers.map(|server| format!("{} {} {}", server.node, server.ip, server.is_advertised));
        servers.collect::<Vec<_>>()
    };
    let (none, outside) = (Endpoints::new(), ip("203.0.113.9"));
    assert_eq!(
        found("192.0.2.99", &[ip("198.51.100.2"), outside], &none),
        ["b 198.51.100.2 true"]
    );
    assert_eq!(
        found("fd00::99", &[ip("192.0.2.1")], &none),
        ["a fd00::1 true"]
    );
    assert_eq!(
        found("192.0.2.99", &[], &all_ready()),
        ["a 192.0.2.1 false", "b 192.0.2.1 false"]
    );
}

#[test]
fn a_closed_extra_port_counts_only_if_a_ready_server_has_it_open() {
    use Health::{Down, Ready, Unready};
    let judged = |servers: [(Health, &[u16]); 2]| {
        let probed = servers.map(|(health, ports)| Probed {
            server: Server {
                node: "a".to_owned(),
                ip: ip("192.0.2.1"),
                is_advertised: true,
            },
            health,
            open_ports: ports.iter().copied().collect(),
        });
        Vec::from_iter(by_open_ports(&probed).into_iter().map(|(_, health)| health))
    };
    assert_eq!(judged([(Ready, &[]), (Ready, &[9345])]), [Down, Ready]);
    assert_eq!(judged([(Ready, &[]), (Ready, &[])]), [Ready, Ready]);
    assert_eq!(judged([(Ready, &[]), (Unready, &[9345])]), [Ready, Unready]);
    assert_eq!(judged([(Ready, &[80]), (Ready, &[9345])]), [Ready, Ready]);
}
