//! Tests what a node reports of Services.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use super::{IpStatus, L2StatusChanges, Reported, label, name};
use crate::layer2::policy::Policy;
use crate::report::sharing::Owner;
use ferrolb_core::ineligible::Unannounced;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::mac::Mac;
use ferrolb_eligibility::{Endpoint, ServiceView, SliceView};

const MAC: Mac = Mac([2, 0, 0, 0, 0, 9]);

fn ip(last: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(192, 0, 2, last))
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("default", name)
}

/// `web` has .2 and .1, `dns` shares .2, `mail` has .3.
fn cluster() -> Policy {
    let mut cluster = Policy::default();
    for (name, ips) in [("web", &[2, 1][..]), ("dns", &[2]), ("mail", &[3])] {
        cluster.eligibility.apply_service(ServiceView {
            key: key(name),
            uid: String::new(),
            labels: BTreeMap::new(),
            ips: ips.iter().map(|last| ip(*last)).collect(),
            local: false,
            affinity: false,
            spread: false,
            follows_pods: None,
            shares_with_other_pods: false,
            transport: Default::default(),
        });
    }
    cluster
}

fn announced(epoch: u64) -> IpStatus {
    IpStatus {
        announces: Some(epoch),
        interfaces: ["eth2".to_owned()].into(),
        ..IpStatus::default()
    }
}

/// What node `a` reports after these IPs have changed, while this is the status of each.
fn changes(reported: &mut Reported, ips: &[u8], all: &[(u8, IpStatus)]) -> L2StatusChanges {
    let ips: Vec<IpAddr> = ips.iter().map(|last| ip(*last)).collect();
    let status = |of: IpAddr| {
        let found = all.iter().find(|(last, _)| ip(*last) == of);
        found.map(|(_, status)| status.clone())
    };
    let mut cluster = cluster();
    for service in ["web", "dns"].map(key) {
        let (key, serving) = (service.clone(), vec![Endpoint::new(None, false)]);
        cluster.eligibility.apply_slice(SliceView {
            service,
            key,
            ipv6: false,
            serving,
            pods: Default::default(),
        });
    }
    let owner = Owner {
        node: "a",
        eligibility: &cluster.eligibility,
        is_dead: &|_| false,
        passes: &|_, _| false,
    };
    reported.update(&owner, &ips, status)
}

#[test]
fn each_service_has_one_object_with_its_own_ips_in_order_and_each_interface_once() {
    let all = [(1, announced(7)), (2, announced(7))];
    let changes = changes(&mut Reported::default(), &[1, 2], &all);
    let web = changes.own[&name(&key("web"), "a")].as_ref().unwrap();
    assert_eq!(*web.announces, [(ip(1), 7), (ip(2), 7)]);
    assert_eq!(*web.interfaces, ["eth2"]);
    let dns = changes.own[&name(&key("dns"), "a")].as_ref().unwrap();
    assert_eq!(*dns.announces, [(ip(2), 7)]);
    assert_eq!(changes.own.len(), 2);
}

#[test]
fn a_change_of_one_ip_concerns_the_objects_of_its_services_alone() {
    let mut reported = Reported::default();
    let all = [(1, announced(7)), (2, announced(7)), (3, announced(7))];
    assert_eq!(changes(&mut reported, &[1, 2, 3], &all).own.len(), 3);
    let all = [(1, announced(8)), (2, announced(7)), (3, announced(7))];
    let one = changes(&mut reported, &[1], &all);
    let web = one.own[&name(&key("web"), "a")].as_ref().unwrap();
    assert_eq!(*web.announces, [(ip(1), 8), (ip(2), 7)]);
    assert_eq!(one.own.len(), 1);
}

#[test]
fn the_object_of_a_service_that_has_nothing_to_report_is_removed() {
    let mut reported = Reported::default();
    changes(&mut reported, &[3], &[(3, announced(7))]);
    let gone = changes(&mut reported, &[3], &[]);
    assert_eq!(gone.own, [(name(&key("mail"), "a"), None)].into());
    assert!(changes(&mut reported, &[3], &[]).is_empty());
}

#[test]
fn another_host_is_named_without_claiming_to_announce() {
    let status = IpStatus {
        conflict: Some(MAC.into()),
        ..IpStatus::default()
    };
    let changes = changes(&mut Reported::default(), &[3], &[(3, status)]);
    let mail = changes.own[&name(&key("mail"), "a")].as_ref().unwrap();
    assert_eq!(mail.conflicts, BTreeMap::from([(ip(3), MAC.into())]));
    assert!(mail.announces.is_empty() && mail.interfaces.is_empty());
}

#[test]
fn an_ip_without_an_eligible_node_is_reported_for_each_of_its_services() {
    let why = Unannounced::new(&BTreeMap::new());
    let status = IpStatus {
        unannounced: Some(why.clone()),
        ..IpStatus::default()
    };
    let changes = changes(&mut Reported::default(), &[2], &[(2, status)]);
    for service in ["web", "dns"] {
        let status = changes.own[&name(&key(service), "a")].as_ref().unwrap();
        assert_eq!(status.unannounced, BTreeMap::from([(ip(2), why.clone())]));
    }
}

#[test]
fn an_ip_without_a_service_is_not_reported() {
    let changes = changes(&mut Reported::default(), &[9], &[(9, announced(7))]);
    assert!(changes.is_empty());
}

#[test]
fn later_changes_replace_earlier_ones_about_the_same_object() {
    let all = [(1, announced(7)), (3, announced(7))];
    let mut reported = Reported::default();
    let mut pending = changes(&mut reported, &[1, 3], &all);
    pending.merge(changes(&mut reported, &[3], &all[..1]));
    assert_eq!(pending.own.len(), 2);
    assert_eq!(pending.own[&name(&key("mail"), "a")], None);
    pending.merge(L2StatusChanges {
        none_left: true,
        ..L2StatusChanges::default()
    });
    assert!(pending.own.is_empty() && !pending.is_empty());
}

#[test]
fn a_name_begins_with_the_label_of_its_node() {
    let long = "n".repeat(253);
    for node in ["a.example.com", &long] {
        let (name, label) = (name(&key("web"), node), label(node));
        let hash = name.strip_prefix(&format!("{label}-")).unwrap();
        assert!(label.len() <= 63 && hash.len() == 32, "{name}");
    }
    assert_eq!(label("a.example.com"), "a.example.com");
}
