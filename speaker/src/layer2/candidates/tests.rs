//! Tests who is a candidate for an IP, and on which links.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

use super::{AnsweredOn, CandidateTable, LiveLan, candidates};
use crate::host::interfaces::Patterns;
use crate::layer2::election::Preference::{Reserve, Score};
use crate::layer2::election::Touched;
use crate::layer2::links::LanLink;
use crate::layer2::policy::{
    DesiredIp, EligibilityByNode, Ineligible, Interfaces, NodeEligibility,
};
use ferrolb_core::mac::Mac;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 100));

fn link(index: u32) -> LanLink {
    LanLink {
        index,
        name: format!("eth{index}"),
        mac: Mac([2, 0, 0, 0, 0, 1]),
        subnets: vec!["192.0.2.9/24".parse().unwrap()],
    }
}

fn lan(links: &[LanLink], delayed: &[u32]) -> LiveLan {
    LiveLan {
        links: BTreeMap::from([("a".to_owned(), links.to_vec())]),
        delayed: delayed.iter().copied().collect(),
        reserved: BTreeMap::new(),
    }
}

/// That this IP alone is concerned.
fn only(ip: IpAddr) -> Touched {
    Touched {
        ips: [ip].into(),
        nodes: false,
    }
}

fn desired(nodes: EligibilityByNode) -> DesiredIp {
    DesiredIp {
        nodes,
        no_common_node: false,
        without_endpoint: [].into(),
        spread: None,
    }
}

/// Node `a` alone, with these links, after it answered for the IP on eth2.
fn after_answering(node: Option<NodeEligibility>, links: &[LanLink]) -> CandidateTable {
    let answering = AnsweredOn::from([(IP, [2].into())]);
    let nodes = node
        .map(|node| ("a".to_owned(), node))
        .into_iter()
        .collect();
    let mut table = CandidateTable::new("a".to_owned());
    table.set_lan(lan(links, &[]), &answering);
    table.set(IP, Some(desired(nodes).into()), &answering);
    table
}

fn on(interface: &str) -> NodeEligibility {
    NodeEligibility {
        interfaces: Interfaces::named(Patterns::new([interface.to_owned()])),
        score: 5,
        ..NodeEligibility::default()
    }
}

#[test]
fn a_candidate_is_eligible_and_has_a_link() {
    let table = after_answering(Some(on("eth2")), &[link(2), link(3)]);
    let preferred = BTreeMap::from([("a".to_owned(), Score(5))]);
    assert_eq!(*table.candidates()[&IP], preferred);
    assert_eq!(*table.links()[&IP], [2]);
    assert!(table.preferring().contains(&IP) && table.without_candidate().is_empty());
    let elsewhere = after_answering(Some(on("wan0")), &[link(2), link(3)]);
    assert!(elsewhere.candidates()[&IP].is_empty() && elsewhere.without_candidate().contains(&IP));
}

#[test]
fn ips_on_other_subnets_have_other_candidates_though_the_same_nodes_are_eligible() {
    let far: IpAddr = "198.51.100.7".parse().unwrap();
    let elsewhere = LanLink {
        subnets: vec!["198.51.100.9/24".parse().unwrap()],
        ..link(3)
    };
    let any = desired([("a".to_owned(), NodeEligibility::default())].into());
    let mut table = CandidateTable::new("a".to_owned());
    for ip in [IP, far] {
        table.set(ip, Some(any.clone().into()), &AnsweredOn::new());
    }
    table.set_lan(lan(&[link(2), elsewhere], &[]), &AnsweredOn::new());
    assert_eq!(*table.links()[&IP], [2]);
    assert_eq!(*table.links()[&far], [3]);
}

#[test]
fn an_owner_that_is_no_longer_eligible_answers_until_its_successor_does() {
    let excluded = NodeEligibility {
        ineligible: Some(Ineligible::Excluded),
        ..on("eth2")
    };
    for node in [None, Some(excluded), Some(on("wan0"))] {
        let table = after_answering(node, &[link(2), link(3)]);
        assert!(table.candidates()[&IP].is_empty());
        assert_eq!(*table.links()[&IP], [2]);
    }
}

#[test]
fn a_link_that_is_delayed_is_part_of_the_lan_but_not_used() {
    let mut table = after_answering(Some(on("eth*")), &[link(2)]);
    let elsewhere = LanLink {
        subnets: vec!["198.51.100.9/24".parse().unwrap()],
        ..link(3)
    };
    table.set_lan(lan(&[link(2), elsewhere], &[2]), &AnsweredOn::new());
    assert!(table.links().is_empty(), "not even on the other link");
}

#[test]
fn a_node_that_is_about_to_go_and_one_whose_endpoints_end_are_in_reserve() {
    let going = |reason| NodeEligibility {
        ineligible: Some(reason),
        ..on("eth2")
    };
    let taint = "going".to_owned();
    let draining = going(Ineligible::Draining { taint });
    let shutting_down = going(Ineligible::ShuttingDown);
    let ending = NodeEligibility {
        reserve: true,
        ..on("eth2")
    };
    let nodes = [
        ("a", draining),
        ("b", ending),
        ("c", on("eth2")),
        ("d", shutting_down),
    ];
    let nodes = nodes.map(|(name, node)| (name.to_owned(), node));
    let expected = [
        ("a", Reserve),
        ("b", Reserve),
        ("c", Score(5)),
        ("d", Reserve),
    ];
    let expected = expected.map(|(name, preference)| (name.to_owned(), preference));
    let found = candidates(&desired(nodes.into()), |_| true);
    assert_eq!(found, BTreeMap::from(expected));
}

#[test]
fn a_node_does_not_answer_on_a_lost_link_even_if_it_has_another() {
    let table = after_answering(Some(on("eth2")), &[link(3)]);
    assert!(table.links().is_empty());
}

#[test]
fn an_address_with_another_role_has_no_candidate_and_is_not_answered_for_any_longer() {
    let mut table = after_answering(Some(on("eth2")), &[link(2)]);
    let answering = AnsweredOn::from([(IP, [2].into())]);
    let role = Ineligible::NodeAddress { of: "b".to_owned() };
    let reserved = [(IP, role)].into();
    let taken = LiveLan {
        reserved,
        ..lan(&[link(2)], &[])
    };
    assert_eq!(table.set_lan(taken, &answering), only(IP));
    assert!(table.candidates()[&IP].is_empty() && table.links().is_empty());
    assert!(table.without_candidate().contains(&IP) && table.preferring().is_empty());
    // Nor does a helper while the speaker there is being restarted.
    assert!(table.links_of("a", IP).is_empty());
    table.set_lan(lan(&[link(2)], &[]), &answering);
    assert_eq!(*table.links()[&IP], [2]);
    assert_eq!(*table.links_of("a", IP), [2]);
}

#[test]
fn a_node_that_gets_another_address_on_the_same_network_concerns_no_ip() {
    let mut table = after_answering(Some(on("eth2")), &[link(2)]);
    let at = |subnets: &[&str]| LanLink {
        subnets: subnets
            .iter()
            .map(|subnet| subnet.parse().unwrap())
            .collect(),
        ..link(2)
    };
    for (subnets, nodes) in [
        (&["192.0.2.10/24"][..], false),
        (&["192.0.2.10/24", "192.0.2.11/24"][..], false),
        (&["192.0.2.10/25"][..], true),
    ] {
        let touched = table.set_lan(lan(&[at(subnets)], &[]), &AnsweredOn::new());
        let ips = BTreeSet::new();
        assert_eq!(touched, Touched { ips, nodes }, "{subnets:?}");
        assert_eq!(table.lan().links["a"], [at(subnets)]);
    }
}

#[test]
fn an_ip_that_is_no_longer_desired_leaves_nothing_behind() {
    let mut table = after_answering(Some(on("eth2")), &[link(2)]);
    table.set(IP, None, &AnsweredOn::new());
    assert!(table.desired().is_empty() && table.candidates().is_empty());
    assert!(table.links().is_empty() && table.preferring().is_empty());
    let idle = NodeEligibility {
        ineligible: Some(Ineligible::NoEndpoint),
        ..on("eth2")
    };
    let mut table = after_answering(Some(idle), &[link(2)]);
    assert!(table.without_candidate().contains(&IP) && table.unserved().contains(&IP));
    table.set(IP, None, &AnsweredOn::new());
    assert!(table.without_candidate().is_empty() && table.unserved().is_empty());
}

#[test]
fn an_ip_is_unserved_if_endpoints_are_all_that_it_lacks() {
    let (idle, excluded) = (Some(Ineligible::NoEndpoint), Some(Ineligible::Excluded));
    let serving = None;
    for (own, interface, other, expected) in [
        (&idle, "eth2", &idle, true),
        (&idle, "eth2", &excluded, true),
        (&idle, "eth2", &serving, false),
        (&idle, "wan0", &idle, false),
        (&excluded, "eth2", &idle, false),
    ] {
        let node = |reason: &Option<Ineligible>, interface| NodeEligibility {
            ineligible: reason.clone(),
            ..on(interface)
        };
        let nodes = [("a", node(own, interface)), ("b", node(other, "eth2"))];
        let nodes = nodes.map(|(name, node)| (name.to_owned(), node));
        let mut table = after_answering(None, &[link(2)]);
        table.set(IP, Some(desired(nodes.into()).into()), &AnsweredOn::new());
        let case = format!("{own:?} on {interface}, {other:?}");
        assert_eq!(table.unserved().contains(&IP), expected, "{case}");
    }
}

/// The preferences of the nodes a, b and c; node c has no link.
fn preferences(nodes: [NodeEligibility; 3]) -> Vec<i64> {
    let nodes = ["a", "b", "c"].map(String::from).into_iter().zip(nodes);
    let found = super::candidates(&desired(nodes.collect()), |node| node != "c");
    found
        .values()
        .map(|preference| preference.number())
        .collect()
}

#[test]
fn a_node_that_serves_fewer_services_ranks_below_even_a_draining_node() {
    let serving = |services| NodeEligibility {
        services,
        ..NodeEligibility::default()
    };
    let draining = NodeEligibility {
        ineligible: Some(Ineligible::ShuttingDown),
        ..serving(2)
    };
    assert_eq!(preferences([serving(1), draining, serving(1)]), [-3, -2]);
    assert_eq!(preferences([serving(1), serving(1), serving(2)]), [0, 0]);
}

#[test]
fn a_node_without_the_gateway_is_in_reserve_unless_no_candidate_has_it() {
    let node = |lacks_gateway| NodeEligibility {
        lacks_gateway,
        ..NodeEligibility::default()
    };
    assert_eq!(preferences([true, false, false].map(node)), [-2, 0]);
    assert_eq!(preferences([true, true, false].map(node)), [0, 0]);
}
