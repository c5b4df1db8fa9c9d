//! Which links are suitable, and which addresses a node reports.

use ferrolb_core::announcement::{read_networks, write_networks};

use super::{
    Link, LinkKind, Links, MAX_NETWORKS, Mac, Patterns, Unsuitable, flapped, own_networks, suitable,
};

fn lan_nic() -> Link {
    Link {
        index: 2,
        name: "eth0".to_owned(),
        mac: Mac([2, 0, 0, 0, 0, 1]),
        up: true,
        carrier: true,
        carrier_changes: 1,
        kind: LinkKind::Plain,
        mtu: 1500,
        default_routes: crate::host::interfaces::DefaultRoutes::default(),
        reverse_path: crate::host::interfaces::Filtering::Harmless,
        master: None,
        addresses: Vec::new(),
    }
}

#[test]
fn a_nic_with_carrier_is_suitable_even_without_an_address() {
    assert_eq!(suitable(&lan_nic(), &Patterns::default()), Ok(()));
}

#[test]
fn an_unseen_loss_of_carrier_shows_in_the_count() {
    let changed = |changes| Link {
        carrier_changes: changes,
        ..lan_nic()
    };
    assert!(flapped(&[changed(1)], &[changed(3)]));
    assert!(!flapped(&[changed(1)], &[changed(1)]));
    assert!(!flapped(&[], &[changed(3)]));
    let down = Link {
        carrier: false,
        ..changed(2)
    };
    let [up, again] = [1, 3].map(changed).map(|link| [link]);
    assert!(!flapped(std::slice::from_ref(&down), &again));
    assert!(!flapped(&up, &[down]));
}

#[test]
fn a_node_has_the_addresses_of_all_interfaces_but_not_those_of_services() {
    let link = |name: &str, up, addresses: &[&str]| Link {
        name: name.to_owned(),
        up,
        addresses: addresses.iter().map(|net| net.parse().unwrap()).collect(),
        ..lan_nic()
    };
    let links = [
        link("lo", true, &["127.0.0.1/8", "::1/128", "192.0.2.99/32"]),
        link(
            "eth0",
            true,
            &["192.0.2.7/24", "fe80::7/64", "2001:db8::7/64"],
        ),
        link("eth1", false, &["198.51.100.7/25"]),
        link("docker0", true, &["172.17.0.1/16"]),
        link("kube-ipvs0", false, &["192.0.2.240/32"]),
    ];
    let links: Links = (1..).zip(links).collect();
    let (networks, over_limit) = own_networks(&links);
    let networks: Vec<String> = networks.iter().map(ToString::to_string).collect();
    let expected = [
        "172.17.0.1/16",
        "192.0.2.7/24",
        "192.0.2.99/32",
        "198.51.100.7/25",
        "2001:db8::7/64",
    ];
    assert_eq!(networks, expected);
    assert_eq!(over_limit, 0);
}

#[test]
fn of_many_addresses_a_node_reports_as_many_as_are_read_back() {
    let many = (0..100).map(|last| format!("192.0.2.{last}/32").parse().unwrap());
    let link = Link {
        addresses: many.collect(),
        ..lan_nic()
    };
    let (networks, over_limit) = own_networks(&[(1, link.clone()), (2, link)].into());
    assert_eq!(networks.len(), MAX_NETWORKS);
    assert_eq!(over_limit, 100 - MAX_NETWORKS);
    let read = read_networks(&write_networks(&networks));
    assert_eq!(read, Vec::from_iter(networks));
}

#[test]
fn each_defect_has_its_reason() {
    type Spoil = fn(&mut Link);
    let defects: [(Spoil, Unsuitable); 6] = [
        (|l| l.kind = LinkKind::Loopback, Unsuitable::Loopback),
        (|l| l.kind = LinkKind::NoArp, Unsuitable::NoArp),
        (|l| l.mac = Mac::ZERO, Unsuitable::NotEthernet),
        (|l| l.master = Some(9), Unsuitable::Port(9)),
        (|l| l.up = false, Unsuitable::Down),
        (|l| l.carrier = false, Unsuitable::NoCarrier),
    ];
    for (spoil, reason) in defects {
        let mut link = lan_nic();
        spoil(&mut link);
        assert_eq!(suitable(&link, &Patterns::default()), Err(reason));
    }
}

#[test]
fn excludes_devices_of_network_plugins() {
    let names = [
        "cali12345",
        "cni0",
        "docker0",
        "flannel.1",
        "kube-ipvs0",
        "lxc1a2b",
        "nodelocaldns",
        "tunl0",
        "veth9f8e",
        "virbr0",
        "vxlan.calico",
        "cilium_host",
        "ovn-k8s-mp0",
        "ovs-system",
        "ovs-netdev",
        "br-int",
        "bpfin.cali",
        "kube-bridge",
        "kube-dummy-if",
        "weave",
        "dummy0",
        "cbr0",
        "lxcbr0",
    ];
    for name in names {
        let link = Link {
            name: name.to_owned(),
            ..lan_nic()
        };
        let result = suitable(&link, &Patterns::default());
        assert!(
            matches!(result, Err(Unsuitable::Excluded(_))),
            "{name}: {result:?}"
        );
    }
}

#[test]
fn accepts_common_names_of_nics_and_bridges() {
    for name in [
        "eno1", "enp3s0f1", "bond0", "br0", "br-ex", "eth0.5", "vlan10", "local0",
    ] {
        let link = Link {
            name: name.to_owned(),
            ..lan_nic()
        };
        assert_eq!(suitable(&link, &Patterns::default()), Ok(()), "{name}");
    }
}

#[test]
fn a_pattern_without_star_matches_exactly() {
    let patterns = Patterns::new(["eth1".to_owned(), "wan*".to_owned()]);
    assert_eq!(patterns.matching("eth1"), Some("eth1"));
    assert_eq!(patterns.matching("eth10"), None);
    assert_eq!(patterns.matching("wan0"), Some("wan*"));
}
