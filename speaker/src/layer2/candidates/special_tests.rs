//! Tests of addresses that no host on a LAN can have.

use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::mac::Mac;

use super::{AnsweredOn, CandidateTable, LiveLan};
use crate::layer2::links::LanLink;
use crate::layer2::policy::{DesiredIp, NodeEligibility};

#[test]
fn an_address_that_the_standards_reserve_has_no_candidate_and_its_role_is_named() {
    let link = LanLink {
        index: 2,
        name: "eth0".to_owned(),
        mac: Mac([2, 0, 0, 0, 0, 1]),
        subnets: vec!["fd77::7709/120".parse().unwrap()],
    };
    let lan = LiveLan {
        links: [("a".to_owned(), vec![link])].into(),
        ..LiveLan::default()
    };
    let desired = Arc::new(DesiredIp {
        nodes: [("a".to_owned(), NodeEligibility::default())].into(),
        no_common_node: false,
        without_endpoint: [].into(),
        spread: None,
    });
    let mut table = CandidateTable::new("a".to_owned());
    table.set_lan(lan, &AnsweredOn::new());
    for (ip, role) in [
        ("224.0.0.9", Some("a multicast address")),
        ("127.0.0.9", Some("a loopback address")),
        ("0.0.0.0", Some("an unspecified address")),
        ("169.254.7.7", Some("a link-local address")),
        ("fd77::", Some("the subnet-router anycast address")),
        ("fd77::7700", Some("the subnet-router anycast address")),
        ("fd77::7701", None),
        ("192.0.2.1", None),
    ] {
        let address: IpAddr = ip.parse().unwrap();
        table.set(address, Some(Arc::clone(&desired)), &AnsweredOn::new());
        assert_eq!(
            table.without_candidate().contains(&address),
            role.is_some(),
            "{ip}"
        );
        assert_eq!(table.links().contains_key(&address), role.is_none(), "{ip}");
        let named = table.role(address).map(|role| role.to_string());
        let expected = role.map(|role| format!("{role}, refused by"));
        assert_eq!(named, expected, "{ip}");
    }
}
