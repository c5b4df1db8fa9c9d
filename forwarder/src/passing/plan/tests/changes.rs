//! The changes that one node's plan gives to its kernel.

use super::*;

#[test]
fn a_peer_that_leaves_is_removed_from_addresses_that_the_update_does_not_name() {
    let mut plan = Plan::default();
    plan.apply(update(0, &[0, 1, 2], &keep(1)));
    let changes = plan.apply(Update {
        routes: [].into(),
        ..update(0, &[0, 2], &keep(1))
    });
    let is_hop_to_1 =
        |element: &Element| matches!(element, Element::NextHop(hop) if hop.via == ip(1));
    assert!(changes.removed.iter().any(is_hop_to_1));
    assert!(!plan.everything().added.iter().any(is_hop_to_1));
}

#[test]
fn empty_tables_get_the_peers_and_the_sources_of_ping() {
    let ping_sources = Some(PingSources::from([(ip(SERVICE), Default::default())]));
    let mut plan = Plan::default();
    plan.apply(Update {
        ping_sources: ping_sources.clone(),
        ..update(0, &[0, 1], &keep(1))
    });
    let everything = plan.everything();
    assert_eq!(everything.joined, [ip(1)].into());
    assert_eq!(everything.ping_sources, ping_sources);
}

#[test]
fn a_kernel_that_cannot_pass_packets_gets_only_the_addresses() {
    let mut changes = Plan::default().apply(update(0, &ALL, &spread(1, &ALL)));
    changes.keep_only_addresses();
    assert_eq!(
        changes,
        Changes {
            added: [Element::Address, Element::Announced]
                .map(|element| element(ip(SERVICE)))
                .into(),
            ..Changes::default()
        }
    );
}

#[test]
fn a_plan_has_spread_while_any_address_is_spread() {
    let mut plan = Plan::default();
    for (route, has_spread) in [(spread(0, &ALL), true), (keep(0), false)] {
        plan.apply(update(0, &ALL, &route));
        assert_eq!(plan.has_spread(), has_spread);
    }
}

#[test]
fn the_ring_of_a_link_uses_one_address_of_each_family_in_the_links_networks() {
    let mut lan = update(0, &[0, 1], &keep(0)).lan;
    lan.links = [(
        LINK,
        ["10.0.0.0/24", "fd00::/64"]
            .map(|net| net.parse().unwrap())
            .into(),
    )]
    .into();
    let addresses: [IpAddr; 3] =
        ["10.9.0.1", "10.0.0.1", "fd00::1"].map(|text| text.parse().unwrap());
    lan.peers = [(name(1), addresses.into())].into();
    let expected = [addresses[1], addresses[2]].map(|via| Element::Ring {
        link: LINK,
        ttl: RING_TTL,
        via,
    });
    assert_eq!(ring::elements(&lan), expected.into());
}

/// Joins a group whose only trail leads to this host.
fn join(groups: &mut Groups, host: usize, limit: usize) -> Option<Group> {
    let trail = Trail::of([Hop::Via(ip(host.try_into().unwrap()))].into_iter());
    groups.join(Family::V4, SpreadBy::Flow, vec![trail], limit)
}

#[test]
fn only_groups_with_an_address_count_against_the_limit() {
    let mut groups = Groups::default();
    let first = join(&mut groups, 1, 1).unwrap();
    assert_eq!(join(&mut groups, 2, 1), None);
    groups.leave(first);
    assert!(join(&mut groups, 2, 1).is_some());
}

/// Otherwise groups with a history could keep a new address from being spread.
#[test]
fn addresses_without_a_history_have_a_second_allowance_of_groups() {
    for (others, is_spread) in [(2 * MAX_NODE_SETS - 1, true), (2 * MAX_NODE_SETS, false)] {
        let mut groups = Groups::default();
        for host in 0..others {
            join(&mut groups, host, usize::MAX);
        }
        let step = Step {
            former: Trails::Owners(Trail::default()),
            family: Family::V4,
            by: SpreadBy::Flow,
            owner: Some(Hop::Here),
            serving: vec![(name(0), Hop::Here)],
        };
        assert_eq!(groups.advance(step, |_| true).is_some(), is_spread);
    }
}

#[test]
fn only_a_former_owner_counts_strays_and_only_a_node_without_a_pod_passes_them_on() {
    let mut plan = Plan::default();
    let mut sets = |route: Route, lacks_endpoint| {
        let route = Route {
            lacks_endpoint,
            ..route
        };
        plan.apply(update(0, &ALL, &route));
        let elements = plan.everything().added;
        [Element::Moved, Element::Unserved].map(|set| elements.contains(&set(ip(SERVICE))))
    };
    assert_eq!(sets(keep(1), false), [false, false]);
    assert_eq!(sets(keep(0), true), [false, false], "the owner keeps all");
    assert_eq!(sets(keep(1), false), [true, false]);
    assert_eq!(sets(keep(2), true), [true, true]);
    assert_eq!(sets(Route::default(), true), [false, false]);
    assert_eq!(sets(spread(1, &ALL), true), [false, false]);
}
