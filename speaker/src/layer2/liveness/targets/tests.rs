//! Tests of the choice of targets, roles and adjacencies.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use super::{Role, Targets, WATCHERS, choose_targets};
use crate::gossip::{Member, View};
use crate::layer2::gossip_keys;
use crate::layer2::links::{Lan, LanLink};
use crate::layer2::peers::Peers;
use ferrolb_core::mac::Mac;

fn link(index: u32, mac: u8, subnets: &[&str]) -> LanLink {
    LanLink {
        index,
        name: format!("eth{index}"),
        mac: Mac([2, 0, 0, 0, 0, mac]),
        subnets: subnets.iter().map(|net| net.parse().unwrap()).collect(),
    }
}

/// A member with these links that owns IPs, or none, and reports `failed`.
fn member(node: &str, links: &[LanLink], owns: bool, failed: &[&str]) -> Member {
    let number = node.len() as u8;
    let ip = IpAddr::from(Ipv4Addr::new(10, 7, 1, number));
    let mut state = gossip_keys::claims_of(owns.then_some((ip, 1)));
    let failed = failed.iter().map(|node| gossip_keys::failed(node, true));
    let keys = failed.chain([gossip_keys::links(links)]);
    state.extend(keys.filter_map(|(key, value)| Some((key, value?))));
    Member {
        node: node.to_owned(),
        generation: 1,
        addr: (Ipv4Addr::LOCALHOST, 9618).into(),
        alive: true,
        deaf: false,
        silent_since: None,
        state,
    }
}

/// The targets of node `me`, given its links and the peers.
fn targets(me: &str, own: &[LanLink], members: &[Member]) -> Targets {
    targets_during(&BTreeSet::new(), me, own, members)
}

/// The targets of node `me` while the speakers of `restarting` restart.
fn targets_during(
    restarting: &BTreeSet<String>,
    me: &str,
    own: &[LanLink],
    members: &[Member],
) -> Targets {
    let mut peers = Peers::new(me.to_owned());
    let all = members.iter();
    let members = all.map(|member| (member.node.clone(), Arc::new(member.clone())));
    peers.update(Arc::new(View {
        members: members.collect(),
        ..View::default()
    }));
    peers.set_restarting(restarting.clone());
    let links = peers
        .iter()
        .map(|(node, peer)| (node.clone(), peer.links.clone()));
    let lan: Lan = links.chain([(me.to_owned(), own.to_vec())]).collect();
    choose_targets(&me.to_owned(), &peers, own, &lan)
}

#[test]
fn peer_is_probed_on_shared_networks() {
    let own = [
        link(2, 1, &["10.7.0.1/24", "fe80::1/64"]),
        link(3, 11, &["10.9.0.1/24"]),
    ];
    let b = [
        link(5, 2, &["10.9.0.2/24"]),
        link(6, 22, &["fe80::2/64", "10.7.0.2/24"]),
    ];
    let far = [link(2, 3, &["fe80::3/64", "10.8.0.3/24"])];
    let members = [member("b", &b, true, &[]), member("far", &far, true, &[])];
    let targets = targets("a", &own, &members);
    let adjacencies = targets["b"].adjacencies.iter();
    let adjacencies: Vec<(u32, u8)> = adjacencies
        .map(|adjacency| (adjacency.link, adjacency.mac.0[5]))
        .collect();
    assert_eq!(adjacencies, [(2, 22), (3, 2)]);
    assert!(!targets.contains_key("far"));
}

#[test]
fn links_without_any_address_may_share_a_network() {
    let own = [link(2, 1, &["fe80::1/64"])];
    let b = [link(2, 2, &["fe80::2/64"]), link(3, 3, &["10.7.0.2/24"])];
    let targets = targets("a", &own, &[member("b", &b, true, &[])]);
    let macs = targets["b"]
        .adjacencies
        .iter()
        .map(|adjacency| adjacency.mac.0[5]);
    assert_eq!(macs.collect::<Vec<_>>(), [2]);
}

#[test]
fn only_watchers_probe_owner_until_failure_report() {
    let links = |number: u8| [link(2, number, &[&format!("10.7.0.{number}/24")])];
    let names: Vec<String> = (1..=9).map(|number| "n".repeat(number)).collect();
    let watching = |failed: &[&str]| {
        let mut roles = BTreeMap::<Role, usize>::new();
        for me in &names[1..] {
            let others = names.iter().filter(|name| *name != me);
            let others: Vec<Member> = others
                .map(|name| member(name, &links(name.len() as u8), name == "n", failed))
                .collect();
            let role = targets(me, &links(me.len() as u8), &others)["n"].role;
            *roles.entry(role).or_default() += 1;
        }
        roles
    };
    let rest = names.len() - 1 - WATCHERS;
    let quiet = BTreeMap::from([(Role::Watched, WATCHERS), (Role::Witness, rest)]);
    assert_eq!(watching(&[]), quiet);
    let alarm = BTreeMap::from([(Role::Watched, WATCHERS), (Role::Reported, rest)]);
    assert_eq!(watching(&["n"]), alarm);
}

#[test]
fn watchers_whose_speakers_are_being_restarted_are_replaced_by_others() {
    let links = |number: u8| [link(2, number, &[&format!("10.7.0.{number}/24")])];
    let names: Vec<String> = (1..=9).map(|number| "n".repeat(number)).collect();
    let watchers = |restarting: &BTreeSet<String>| -> BTreeSet<String> {
        let watches = |me: &&String| {
            let others = names.iter().filter(|name| name != me);
            let others: Vec<Member> = others
                .map(|name| member(name, &links(name.len() as u8), name == "n", &[]))
                .collect();
            let own = links(me.len() as u8);
            targets_during(restarting, me, &own, &others)["n"].role == Role::Watched
        };
        let able = names[1..].iter().filter(|name| !restarting.contains(*name));
        able.filter(watches).cloned().collect()
    };
    let first = watchers(&BTreeSet::new());
    assert_eq!(first.len(), WATCHERS);
    assert_eq!(watchers(&first).len(), WATCHERS);
}

#[test]
fn detect_time_exceeds_peers_mute_time() {
    let links = |number: u8| [link(2, number, &[&format!("10.7.0.{number}/24")])];
    let promising = |node: &str, milliseconds: u64| {
        let mut owner = member(node, &links(node.len() as u8), true, &[]);
        let (key, value) = gossip_keys::mute_after(Duration::from_millis(milliseconds));
        owner.state.extend(value.map(|value| (key, value)));
        owner
    };
    let owners = [promising("bb", 40), promising("ccc", 400)];
    let targets = targets("a", &links(1), &owners);
    let detect_times = ["bb", "ccc"].map(|node| targets[node].detect_time.as_millis());
    assert_eq!(detect_times, [50, 500]);
}

#[test]
fn peers_without_ips_are_witnesses() {
    let links = |number: u8| [link(2, number, &[&format!("10.7.0.{number}/24")])];
    let idle = member("b", &links(2), false, &[]);
    assert_eq!(targets("a", &links(1), &[idle])["b"].role, Role::Witness);
}
