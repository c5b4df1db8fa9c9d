//! Addresses in the node's own subnet.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use ferrolb_core::bgp::Obstacle;
use ferrolb_core::mac::Mac;

use super::{SMALLEST, World};
use crate::plan::{Resolution, ServiceDetails};

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 77, 0, 200));
const ROUTE: &str = "route 10.77.0.200/32 unreachable;";
const MAC: Mac = Mac([2, 0, 0, 0, 0, 9]);

/// A world whose pool overlaps the subnet, and whose Service has these unproven addresses.
fn world(more: &str, ips: &[&str]) -> World {
    let config = SMALLEST.replace("10.90.0.0/24", "10.77.0.0/23") + more;
    let mut world = World::new(&config, None);
    world
        .plan
        .set_subnets(["10.77.0.0/24".parse().unwrap()].into());
    let unproven = ips.iter().map(|ip| ip.parse().unwrap()).collect();
    world.service(
        ips,
        ServiceDetails {
            unproven,
            health_port: None,
        },
    );
    world.file();
    world
}

fn cache(resolution: Resolution) -> BTreeMap<IpAddr, Resolution> {
    [(IP, resolution)].into()
}

#[test]
fn a_new_address_gets_a_route_only_when_no_host_answers() {
    let mut world = world("", &["10.77.0.200"]);
    for (cache, obstacle) in [
        (BTreeMap::new(), Obstacle::Probing),
        (cache(Resolution::Pending), Obstacle::Probing),
        (
            cache(Resolution::Reachable(MAC)),
            Obstacle::Conflict { mac: MAC },
        ),
        (cache(Resolution::Pending), Obstacle::Conflict { mac: MAC }),
    ] {
        assert_eq!(world.plan.probed(&cache), [IP]);
        assert!(world.plan.lan.is_probing());
        assert_eq!(world.routes_after(1), "");
        assert_eq!(world.obstacles(&[]), [Some(obstacle)]);
    }
    assert!(world.plan.probed(&BTreeMap::new()).is_empty());
    assert_eq!(world.routes_after(1), ROUTE);
    assert!(!world.plan.lan.is_probing());
}

#[test]
fn an_address_that_a_speaker_has_established_needs_no_probe() {
    let mut world = world("", &["10.77.0.200"]);
    world.service(&["10.77.0.200"], ServiceDetails::default());
    assert_eq!(world.routes_after(0), ROUTE);
    assert!(!world.plan.lan.is_probing());
}

#[test]
fn an_ignored_host_is_no_conflict() {
    let mut world = world("", &["10.77.0.200"]);
    world.plan.lan.ignored_macs.insert(MAC);
    world.plan.probed(&BTreeMap::new());
    world.plan.probed(&cache(Resolution::Reachable(MAC)));
    assert_eq!(world.routes_after(0), ROUTE);
}

#[test]
fn few_probes_run_at_a_time() {
    let ips: Vec<_> = (100..200).map(|host| format!("10.77.0.{host}")).collect();
    let mut world = world("", &Vec::from_iter(ips.iter().map(String::as_str)));
    let first = world.plan.probed(&BTreeMap::new());
    let pending = first.iter().map(|ip| (*ip, Resolution::Pending)).collect();
    assert_eq!((first.len(), world.plan.probed(&pending)), (32, first));
}

#[test]
fn broadcasts_and_other_nodes_get_no_route() {
    for (ip, has_route) in [
        ("10.77.0.255", false),
        ("10.77.1.255", true),
        ("10.77.0.12", false),
        ("10.77.0.11", true),
    ] {
        let mut world = world("", &[]);
        world.service(&[ip], ServiceDetails::default());
        assert_eq!(world.routes_after(0).contains(ip), has_route, "{ip}");
    }
}

#[test]
fn only_a_pool_in_the_subnet_without_layer_2_gets_a_warning() {
    let warnings = |world: World| {
        let config = world.plan.cluster.config.as_ref().unwrap();
        world.plan.lan.warnings(config).count()
    };
    assert_eq!(warnings(world("", &[])), 1);
    assert_eq!(warnings(world("l2Advertisements: [{name: l}]", &[])), 0);
    let mut routed = World::new(SMALLEST, None);
    routed.plan.set_subnets(
        ["10.77.0.0/24", "fd77::/64"]
            .map(|net| net.parse().unwrap())
            .into(),
    );
    assert_eq!(warnings(routed), 0);
}
