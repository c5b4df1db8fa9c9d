//! Tests what is read from views.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use super::{PeerChanges, Peers};
use crate::gossip::{Member, View};
use crate::layer2::gossip_keys;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// `b` claims the first `ips` addresses of a network, each as its first owner.
fn claiming(ips: u8) -> Member {
    let claims = (1..=ips).map(|last| (Ipv4Addr::new(192, 0, 2, last).into(), 1));
    Member {
        node: "b".to_owned(),
        generation: 1,
        addr: (Ipv4Addr::LOCALHOST, 9618).into(),
        alive: true,
        deaf: false,
        silent_since: None,
        state: gossip_keys::claims_of(claims),
    }
}

fn view(member: &Arc<Member>) -> Arc<View> {
    Arc::new(View {
        members: BTreeMap::from([("b".to_owned(), Arc::clone(member))]),
        ..View::default()
    })
}

#[test]
fn only_the_difference_between_two_views_is_reported() {
    let mut peers = Peers::new("a".to_owned());
    let first = Arc::new(claiming(2));
    let changes = peers.update(view(&first));
    assert!(changes.nodes && changes.links && changes.owners);
    assert_eq!(changes.ips.len(), 2);
    assert_eq!(peers.update(view(&first)), PeerChanges::default());
    let changes = peers.update(view(&Arc::new(claiming(3))));
    let third = BTreeSet::from([Ipv4Addr::new(192, 0, 2, 3).into()]);
    let expected = PeerChanges {
        ips: third,
        ..PeerChanges::default()
    };
    assert_eq!(changes, expected);
    assert_eq!(peers.members().owned("b"), 3);
    assert_eq!(peers.claimed_by("b").count(), 3);
}

#[test]
fn a_member_that_gossip_has_forgotten_leaves_nothing_behind() {
    let mut peers = Peers::new("a".to_owned());
    peers.update(view(&Arc::new(claiming(2))));
    let changes = peers.update(Arc::default());
    assert!(changes.nodes && changes.links && changes.ips.len() == 2);
    assert_eq!(peers.members().owned("b"), 0);
    assert!(peers.members().claims_on(IP).dead.is_none());
    assert!(peers.get("b").is_none() && peers.members().iter().next().is_none());
}

#[test]
fn a_members_death_changes_who_can_take_ips_but_none_of_its_claims() {
    let mut peers = Peers::new("a".to_owned());
    peers.update(view(&Arc::new(claiming(2))));
    let dead = Member {
        alive: false,
        ..claiming(2)
    };
    let changes = peers.update(view(&Arc::new(dead)));
    assert!(changes.nodes && changes.links && changes.ips.is_empty());
    assert!(peers.members().claims_on(IP).dead.is_some());
}

#[test]
fn a_node_has_its_addresses_while_its_speaker_is_being_restarted() {
    let address = "192.0.2.9/24".parse().unwrap();
    let (key, value) = gossip_keys::addresses(&BTreeSet::from([address]));
    let mut former = claiming(0);
    former.state.extend(value.map(|value| (key, value)));
    let (key, value) = gossip_keys::starting(true);
    let next = Member {
        generation: 2,
        state: value.map(|value| (key, value)).into_iter().collect(),
        ..claiming(0)
    };
    let mut peers = Peers::new("a".to_owned());
    peers.set_restarting(["b".to_owned()].into());
    peers.update(Arc::new(View {
        members: [("b".to_owned(), Arc::new(next))].into(),
        former: vec![Arc::new(former)],
    }));
    assert!(peers.addresses().map(|(_, address)| address).eq([address]));
}

#[test]
fn a_report_of_a_failure_concerns_all_ips_only_while_a_speaker_is_being_restarted() {
    let mut peers = Peers::new("a".to_owned());
    let (quiet, mut reporting) = (Arc::new(claiming(2)), claiming(2));
    let (key, value) = gossip_keys::failed("c", true);
    reporting.state.extend(value.map(|value| (key, value)));
    let reporting = Arc::new(reporting);
    peers.update(view(&quiet));
    let changes = peers.update(view(&reporting));
    assert!(changes.owners && !changes.nodes);
    assert!(peers.reported_failures().eq(["c"]));
    peers.set_restarting(["d".to_owned()].into());
    let changes = peers.update(view(&quiet));
    assert!(changes.owners && changes.nodes);
    assert_eq!(peers.reported_failures().count(), 0);
}
