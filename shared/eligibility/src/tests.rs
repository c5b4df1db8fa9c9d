//! Tests of the verdicts about single nodes.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ferrolb_core::ineligible::Ineligible;
use ferrolb_core::key::ObjectKey;

use super::{Eligibility, Endpoint, NodeFilter, NodeView, ServiceView, SliceView, Stale};

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// Node `ready` has a ready endpoint, `ending` a terminating one, `empty` and `off` have none, and
/// the network of `off` is unavailable.
fn cluster(local: bool) -> (Eligibility, ServiceView) {
    let mut eligibility = Eligibility::new(NodeFilter::default());
    for name in ["ready", "ending", "empty", "off"] {
        eligibility.apply_node(NodeView {
            name: name.to_owned(),
            labels: [].into(),
            taints: [].into(),
            trouble: (name == "off").then_some(super::Trouble::NetworkUnavailable),
            shutting_down: false,
            identity: 0,
            addresses: Vec::new(),
        });
    }
    let service = ServiceView {
        key: ObjectKey::new("shop", "web"),
        uid: String::new(),
        labels: [].into(),
        ips: vec![IP],
        local,
        affinity: false,
        spread: false,
        follows_pods: None,
        shares_with_other_pods: false,
        transport: Default::default(),
    };
    eligibility.apply_service(service.clone());
    eligibility.apply_slice(SliceView {
        service: service.key.clone(),
        key: ObjectKey::new("shop", "web-1"),
        ipv6: false,
        serving: vec![
            Endpoint::new(Some("ready"), false),
            Endpoint::new(Some("ready"), true),
            Endpoint::new(Some("ending"), true),
        ],
        pods: Default::default(),
    });
    (eligibility, service)
}

#[test]
fn each_node_gets_its_own_verdict() {
    let cases = [
        (false, "empty", None, false),
        (false, "ending", None, false),
        (false, "off", None, false),
        (false, "unknown", Some(Ineligible::NoNode), false),
        (true, "ready", None, false),
        (true, "ending", None, true),
        (true, "empty", Some(Ineligible::NoEndpoint), false),
    ];
    for (local, node, ineligible, is_terminating) in cases {
        let (eligibility, service) = cluster(local);
        let verdict = eligibility.verdicts(&service, IP).of(node);
        let found = (verdict.ineligible, verdict.is_terminating);
        assert_eq!(
            found,
            (ineligible, is_terminating),
            "{node}, local: {local}"
        );
    }
}

#[test]
fn endpoints_of_the_other_family_do_not_count() {
    let (eligibility, service) = cluster(false);
    let verdicts = eligibility.verdicts(&service, Ipv6Addr::LOCALHOST.into());
    assert_eq!(
        verdicts.of("ready").ineligible,
        Some(Ineligible::NoEndpoint)
    );
}

#[test]
fn changed_slice_makes_only_the_ips_of_its_service_stale() {
    let (mut eligibility, _) = cluster(false);
    assert!(eligibility.take_stale().everything);
    eligibility.delete_slice(&ObjectKey::new("shop", "web-1"));
    let expected = Stale {
        everything: false,
        ips: [IP].into(),
    };
    assert_eq!(eligibility.take_stale(), expected);
}

#[test]
fn only_the_api_servers_service_ignores_the_exclude_label() {
    let (mut eligibility, service) = cluster(true);
    let label = "node.kubernetes.io/exclude-from-external-load-balancers";
    let mut node = eligibility.nodes()["ready"].clone();
    node.labels.insert(label.to_owned(), String::new());
    eligibility.apply_node(node);
    for (api_service, ineligible) in [
        (service.key.clone(), None),
        (ObjectKey::new("other", "web"), Some(Ineligible::Excluded)),
    ] {
        eligibility.node_filter.api_service = Some(api_service);
        // Otherwise each restart of the speaker would move the address.
        assert_eq!(
            eligibility.why_node_goes("ready").is_some(),
            ineligible.is_some()
        );
        assert_eq!(
            eligibility.verdicts(&service, IP).of("ready").ineligible,
            ineligible
        );
    }
}
