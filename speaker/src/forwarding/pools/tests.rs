//! Which link leads to a gateway, and which ranges are routed.

use ferrolb_core::config::Config;
use ferrolb_core::mac::Mac;

use super::PoolPlan;
use crate::host::interfaces::{Link, LinkKind};
use crate::layer2::links::{Lan, LanLink};

fn plan(pool: &str, advertisement: &str) -> PoolPlan {
    let links = [
        ("eth0", &["10.0.0.11/24", "fd00::11/64", "fe80::11/64"][..]),
        ("eth0.20", &["10.0.20.11/24", "fd20::11/64", "fe80::11/64"]),
        ("eth0.30", &["fe80::11/64"]),
        ("eth0.31", &[]),
    ];
    let links = (1..).zip(links).map(|(index, (name, addresses))| Link {
        index,
        name: name.to_owned(),
        mac: Mac([2, 0, 0, 0, 0, 1]),
        up: true,
        carrier: true,
        carrier_changes: 1,
        kind: LinkKind::Plain,
        mtu: 1500,
        default_routes: crate::host::interfaces::DefaultRoutes::default(),
        reverse_path: crate::host::interfaces::Filtering::Harmless,
        master: None,
        addresses: addresses.iter().map(|net| net.parse().unwrap()).collect(),
    });
    let text =
        format!("pools: [{{name: p, {pool}}}]\nl2Advertisements: [{{name: a, {advertisement}}}]");
    let config = Config::from_yaml(&text).unwrap();
    PoolPlan::new(&config, &[].into(), &Vec::from_iter(links), &[])
}

#[test]
fn a_gateway_is_found_by_its_network_or_by_the_advertisement() {
    for (range, gateway, interfaces, link) in [
        ("10.0.20.240/28", "10.0.20.1", "", Some("eth0.20")),
        ("192.0.2.0/24", "10.0.20.1", "", Some("eth0.20")),
        ("fd20::f0/124", "fe80::1", "", Some("eth0.20")),
        ("10.0.30.240/28", "10.0.30.1", "eth0.30", Some("eth0.30")),
        ("fd30::f0/124", "fe80::1", "eth0.30", Some("eth0.30")),
        ("10.0.30.240/28", "10.0.30.1", "", None),
        ("10.0.30.240/28", "10.0.30.1", "eth0.3*", None),
        ("10.0.20.240/28", "10.0.2.1", "eth0.20", None),
    ] {
        let pool = format!("addresses: ['{range}'], gateways: ['{gateway}']");
        let plan = plan(&pool, &format!("interfaces: [{interfaces}]"));
        let route = plan.rules.gateways.first();
        assert_eq!(route.map(|route| &*route.link.name), link, "{pool}");
        let (_, view) = plan.gateways(None, &Lan::new()).next().unwrap();
        assert_eq!(view.problem.is_none(), link.is_some(), "{pool}");
    }
}

#[test]
fn only_a_node_that_may_announce_the_pool_reports_its_gateway() {
    let pool = "addresses: [10.0.30.240/28], gateways: [10.0.30.1]";
    let elsewhere = "nodeSelectors: [{matchLabels: {vlan: thirty}}]";
    let subnets = vec!["10.0.30.12/24".parse().unwrap()];
    let link = LanLink {
        index: 3,
        name: "eth1".to_owned(),
        mac: Mac::ZERO,
        subnets,
    };
    let (alone, with_a_node_inside) = (Lan::new(), Lan::from([("b".to_owned(), vec![link])]));
    for (advertisement, lan, count) in [
        (elsewhere, &alone, 0),
        ("interfaces: [eth7]", &alone, 0),
        ("", &with_a_node_inside, 0),
        ("", &alone, 1),
    ] {
        assert_eq!(
            plan(pool, advertisement).gateways(None, lan).count(),
            count,
            "{advertisement}"
        );
    }
}

#[test]
fn only_a_routed_pool_needs_a_rule_against_loops() {
    let ordinary = plan("addresses: [10.0.0.240/28]", "").rules;
    assert_eq!(
        (
            ordinary.routed.len(),
            ordinary.gateways.len(),
            ordinary.ipv4.len()
        ),
        (0, 0, 1)
    );
    let routed = plan("addresses: [10.0.0.240/28, 192.0.2.0/24]", "")
        .rules
        .routed;
    assert_eq!(routed, [[192, 0, 2, 0].into()..=[192, 0, 2, 255].into()]);
}
