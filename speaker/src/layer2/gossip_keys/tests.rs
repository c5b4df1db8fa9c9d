//! Tests what is read from the keys of others.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{
    about, claim_keys, claims_of, draining, failed, isolated, links, mute_after, read, read_claims,
    revision, starting,
};
use crate::gossip::Member;
use crate::layer2::election::{
    Candidates, Election, ElectionInput, LanState, MemberState, Members, Preference, Reachability,
    Timing, Touched,
};
use crate::layer2::links::LanLink;
use ferrolb_core::mac::Mac;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

fn link() -> LanLink {
    LanLink {
        index: 2,
        name: "eth0".to_owned(),
        mac: Mac([2, 0, 0, 0, 0, 1]),
        subnets: vec!["192.0.2.9/24".parse().unwrap()],
    }
}

fn member(state: BTreeMap<String, String>) -> Member {
    Member {
        node: "b".to_owned(),
        generation: 7,
        addr: (Ipv4Addr::LOCALHOST, 9618).into(),
        alive: true,
        deaf: false,
        silent_since: None,
        state,
    }
}

#[test]
fn keys_about_the_node_are_read_back() {
    let keys = [
        draining(true),
        isolated(true),
        starting(true),
        failed("c", true),
        revision(9),
        mute_after(Duration::from_millis(40)),
        links(std::slice::from_ref(&link())),
    ];
    let keys = keys.into_iter();
    let state = keys.filter_map(|(key, value)| Some((key, value?)));
    let (state, peer) = read(&member(state.collect()));
    assert!(state.alive && state.draining && state.isolated && state.starting);
    assert!(state.macs.contains(&link().mac) && state.generation == 7);
    assert_eq!((peer.links, peer.revision), (vec![link()], 9));
    assert_eq!(peer.mute_after, Duration::from_millis(40));
    assert_eq!(peer.failed.into_iter().collect::<Vec<_>>(), ["c"]);
}

#[test]
fn claims_are_read_back() {
    let claims = BTreeMap::from([(IP, 1), ("2001:db8::1".parse().unwrap(), 3)]);
    let state = claims_of(claims.clone());
    assert_eq!(state.len(), 2);
    let read = claim_keys(&state).flat_map(|(key, value)| read_claims(key, value));
    assert_eq!(read.collect::<BTreeMap<_, _>>(), claims);
}

#[test]
fn a_forced_takeover_and_a_conflict_are_read_back() {
    let state = BTreeMap::from([
        ("forced/192.0.2.0".to_owned(), "2=2".to_owned()),
        (format!("conflict/{IP}"), "02:00:00:00:00:09".to_owned()),
    ]);
    let (state, _) = read(&member(state));
    assert_eq!(state.forced_takeovers, BTreeMap::from([(IP, 2)]));
    assert!(state.conflicts.contains(&IP));
}

/// The IPs that node `a` has taken from node `b`, which is alive and does not answer.
fn taken_by_force(ips: u32) -> (Election, BTreeSet<IpAddr>) {
    let (now, b) = (Instant::now(), "b".to_owned());
    let ips = (0..ips).map(|number| Ipv4Addr::from_bits(0x0a00_0000 + number).into());
    let ips: BTreeSet<IpAddr> = ips.collect();
    let nodes = Arc::new(Candidates::from(
        ["a".to_owned(), b.clone()].map(|node| (node, Preference::NEUTRAL)),
    ));
    let mut members = Members::default();
    let alive = MemberState {
        alive: true,
        ..MemberState::default()
    };
    members.set(&b, alive);
    ips.iter().for_each(|ip| members.claim(*ip, &b, Some(1)));
    let mut election = Election::new("a".to_owned(), Timing::default());
    for reachability in [Reachability::Reachable, Reachability::Failed] {
        let lan = LanState {
            reachability: [(b.clone(), reachability)].into(),
            ..LanState::default()
        };
        let input = ElectionInput {
            members: &members,
            candidates: &ips.iter().map(|ip| (*ip, Arc::clone(&nodes))).collect(),
            links: &ips.iter().map(|ip| (*ip, [2].into())).collect(),
            preferring: &BTreeSet::new(),
            unserved: &BTreeSet::new(),
            informed_since: now,
            listed_at: None,
            lan: &lan,
            draining: false,
            outdated: false,
        };
        let touched = Touched {
            nodes: true,
            ..Touched::default()
        };
        election.step(&input, touched, now);
    }
    (election, ips)
}

#[test]
fn what_is_published_of_a_takeover_by_force_is_two_keys_for_64_ips() {
    let (election, ips) = taken_by_force(6_400);
    let keys = about(&ips, &election).into_iter();
    let state: BTreeMap<_, _> = keys
        .filter_map(|(key, value)| Some((key, value?)))
        .collect();
    assert_eq!(state.len(), 2 * 100);
    let (state, _) = read(&member(state));
    let expected = ips.into_iter().map(|ip| (ip, 1));
    assert!(state.forced_takeovers.into_iter().eq(expected));
}

#[test]
fn a_value_that_cannot_be_read_counts_as_absent() {
    let state = BTreeMap::from([
        ("forced/nowhere".to_owned(), "1=1".to_owned()),
        ("forced/192.0.2.0".to_owned(), "often".to_owned()),
        ("links".to_owned(), "{}".to_owned()),
        ("colour".to_owned(), "blue".to_owned()),
    ]);
    let (state, peer) = read(&member(state));
    assert!(state.forced_takeovers.is_empty() && peer.links.is_empty());
    assert_eq!(peer.mute_after, super::reading::USUAL_MUTE_AFTER);
    assert!(read_claims("claims/nowhere", "1=1").is_empty());
}

#[test]
fn a_member_is_also_known_by_the_ports_of_its_bond() {
    let ports = BTreeSet::from([Mac([2, 0, 0, 0, 0, 8]), Mac([2, 0, 0, 0, 0, 9])]);
    let (key, value) = super::bond_macs(&ports);
    let (state, _) = read(&member([(key, value.unwrap())].into()));
    assert_eq!(state.macs, ports);
}
