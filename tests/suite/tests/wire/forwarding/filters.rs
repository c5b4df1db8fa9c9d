//! The probes for a filter between two nodes.

use super::checks::{Node, output_rule};
use super::*;

/// Two nodes that probe each other.
fn pair(lan: &Lan) -> [Node; 2] {
    let addresses =
        |host| [format!("192.0.2.{host}"), format!("2001:db8::{host}")].map(|text| ip(&text));
    [(lan.speaker(), 10, 20), (lan.peer(), 20, 10)].map(|(namespace, host, peer)| {
        let mut node = Node::new(namespace);
        node.update.lan.addresses = addresses(host).into();
        let peer = addresses(peer).map(|ip| SocketAddr::new(ip, 9618));
        node.update.probes.peers = [("peer".to_owned(), peer.into())].into();
        node
    })
}

/// Why the nodes stop passing behind a firewall with this rule. It sees the frames through `br_netfilter`, as on Proxmox.
fn causes_behind(rule: &str, sample: ServicePort, spreads: bool) -> String {
    let lan = Lan::new();
    let mut nodes = pair(&lan);
    for node in &mut nodes {
        node.update.probes.samples = vec![sample];
        for route in node.update.routes.values_mut().flatten() {
            route.spread.take_if(|_| !spreads);
        }
        let pod = if sample.address.is_ipv4() {
            "192.0.2.99"
        } else {
            "2001:db8::99"
        };
        let kube_proxy = output_rule(sample, "nat", -100, &format!("dnat to {pod}"));
        run::with_input(
            &mut netns::exec(&node.namespace, ["nft", "-f-"]),
            &kube_proxy,
        )
        .unwrap();
    }
    until("IPv6 to work", || {
        run::output(&mut netns::exec(
            &lan.speaker(),
            ["ping", "-c1", "-W1", "2001:db8::20"],
        ))
        .ok()
    });
    let firewall = format!(
        "echo 1 | tee /proc/sys/net/bridge/bridge-nf-call-ip*tables
        nft 'table inet guard {{ chain across {{ type filter hook forward priority 0; {rule}; }}; }}'"
    );
    run::output(&mut netns::exec(&lan.bridge(), ["sh", "-ec", &firewall])).unwrap();
    let round = |_| {
        nodes
            .iter_mut()
            .flat_map(|node| missing(node.round()).into_values())
            .collect()
    };
    let causes: String = Vec::from_iter((0..20).map(round)).pop().unwrap();
    causes + &run::output(&mut netns::exec(&lan.bridge(), ["nft", "list", "ruleset"])).unwrap()
}

pub(crate) fn a_firewall_between_nodes_is_found_if_it_would_drop_passed_segments() {
    const STATEFUL: &str = "ct state invalid drop";
    for (address, rule, spreads, is_found) in [
        (KEPT, "tcp dport 80 ip saddr 192.0.0.8 drop", false, true),
        (KEPT, "tcp dport 81 ip saddr 192.0.0.8 drop", false, false),
        (KEPT, "tcp dport 80 drop", false, false),
        (KEPT, STATEFUL, true, true),
        (KEPT, STATEFUL, false, false),
        (KEPT, "counter", true, false),
        (
            SPREAD[1],
            "tcp dport 80 ip6 saddr 100::1 counter drop",
            false,
            true,
        ),
    ] {
        let causes = causes_behind(rule, port(address, Protocol::Tcp), spreads);
        assert_eq!(
            causes.contains("to the ports of Services"),
            is_found,
            "{spreads}: {causes}"
        );
    }
}

pub(crate) fn a_source_filter_stops_only_the_node_behind_it() {
    for (family, own, advice) in [
        ("ip", "192.0.2.10", "UDP from 192.0.0.8"),
        ("ip6", "{ 2001:db8::10, fe80::/10, :: }", "UDP from 100::1"),
    ] {
        let lan = Lan::new();
        let mut nodes = pair(&lan);
        let mut expect = |commands: &str, stopped: [bool; 2]| {
            run::output(&mut netns::exec(&lan.bridge(), ["nft", commands])).unwrap();
            until("the verdicts", || {
                let causes = nodes
                    .each_mut()
                    .map(|node| missing(node.round()).into_values().collect::<String>());
                (causes.map(|cause| cause.contains(advice)) == stopped).then_some(())
            });
        };
        let hook = "type filter hook prerouting priority 0";
        let rule = format!("iifname s0 {family} saddr != {own} drop");
        expect(
            &format!("table bridge guard {{ chain from {{ {hook}; {rule}; }}; }}"),
            [true, false],
        );
        let lease = nft(&lan, "list set ip ferrolb lease\n");
        assert!(!lease.contains("eth0"), "{lease}");
        expect("delete table bridge guard", [false; 2]);
    }
}
