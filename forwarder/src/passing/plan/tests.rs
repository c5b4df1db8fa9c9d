//! Packets that walk through the plans of six nodes.

use std::time::Duration;

use ferrolb_core::forwarding::{MAX_NODE_SETS, Spread};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

mod absence;
mod changes;

const ALL: [u8; 6] = [0, 1, 2, 3, 4, 5];
const SERVICE: u8 = 240;
const LINK: u32 = 2;

fn ip(host: u8) -> IpAddr {
    [10, 0, 0, host].into()
}

fn name(node: u8) -> String {
    format!("node-{node}")
}

fn keep(owner: u8) -> Route {
    Route {
        owner: Some(name(owner)),
        ..Route::default()
    }
}

fn spread(owner: u8, nodes: &[u8]) -> Route {
    let nodes = nodes.iter().copied().map(name).collect();
    Route {
        spread: Some(Spread {
            by: SpreadBy::Flow,
            nodes,
        }),
        ..keep(owner)
    }
}

fn update(me: u8, live: &[u8], route: &Route) -> Update {
    let peers = live.iter().filter(|node| **node != me);
    Update {
        scope: Scope::Changes,
        lease: Duration::ZERO,
        hold: Duration::ZERO,
        lan: Lan {
            me: name(me),
            links: [(LINK, vec!["10.0.0.0/24".parse().unwrap()])].into(),
            addresses: Vec::new(),
            absent: BTreeSet::new(),
            peers: peers.map(|node| (name(*node), vec![ip(*node)])).collect(),
        },
        routes: [(ip(SERVICE), Some(route.clone()))].into(),
        probes: ferrolb_core::forwarding::Probes::default(),
        is_uninstalled: false,
        detours: None,
        pod_detours: None,
        resets: None,
        ping_sources: None,
        pools: None,
    }
}

/// What the changes of a plan add up to.
#[derive(Default)]
struct Kernel {
    groups: BTreeSet<u32>,
    elements: BTreeSet<Element>,
}

impl Kernel {
    /// Panics where the real kernel would refuse the transaction.
    fn commit(&mut self, changes: &Changes) {
        let created = changes.created.iter();
        created.for_each(|group| assert!(self.groups.insert(group.number)));
        let (removed, added) = (changes.removed.iter(), changes.added.iter());
        removed.for_each(|element| assert!(self.elements.remove(element)));
        added.for_each(|element| assert!(self.elements.insert(*element)));
        let deleted = changes.deleted.iter();
        deleted.for_each(|group| assert!(self.groups.remove(&group.number)));
        self.elements.retain(|element| match element {
            Element::Spread(_, group) => {
                assert!(self.groups.contains(group));
                true
            }
            Element::NextHop(NextHop {
                owner: TrailOwner::Group(group),
                ..
            }) => self.groups.contains(group),
            _ => true,
        });
    }

    /// The elements as a release with buckets for each address would have them.
    fn unshared(&self) -> Vec<Element> {
        let owner = TrailOwner::Address(ip(SERVICE));
        let unshare = |element: &Element| match *element {
            Element::NextHop(hop) if hop.ttl != LAST_TTL => {
                Some(Element::NextHop(NextHop { owner, ..hop }))
            }
            _ => None,
        };
        self.elements.iter().filter_map(unshare).collect()
    }
}

/// Each node's plan and kernel.
#[derive(Default)]
struct Cluster([(Plan, Kernel); 6]);

impl Cluster {
    fn tell(&mut self, node: u8, live: &[u8], route: &Route) {
        let (plan, kernel) = &mut self.0[usize::from(node)];
        kernel.commit(&plan.apply(update(node, live, route)));
    }

    fn tell_all(&mut self, live: &[u8], route: &Route) {
        live.iter().for_each(|node| self.tell(*node, live, route));
    }

    fn next(&self, node: u8, bucket: u8, ttl: u8) -> Option<u8> {
        let kernel = &self.0[usize::from(node)].1;
        let (owner, bucket) = match kernel.groups.first() {
            Some(group) => (TrailOwner::Group(*group), Some(bucket)),
            None => (TrailOwner::Address(ip(SERVICE)), None),
        };
        ALL.into_iter().find(|to| {
            kernel.elements.contains(&Element::NextHop(NextHop {
                owner,
                bucket,
                ttl,
                via: ip(*to),
            }))
        })
    }

    /// The node that gets a new connection of each bucket.
    fn connect(&self, owner: u8) -> Vec<u8> {
        (0..=255)
            .map(|bucket| self.next(owner, bucket, SPREAD_TTL).unwrap_or(owner))
            .collect()
    }

    /// The nodes on the trail that a packet of an unknown connection visits.
    fn path(&self, owner: u8, bucket: u8) -> Vec<u8> {
        let mut path = vec![owner];
        path.extend(self.next(owner, bucket, SPREAD_TTL));
        for ttl in (RING_TTL + 1..=SEARCH_TTL).rev() {
            let Some(next) = self.next(*path.last().unwrap(), bucket, ttl) else {
                break;
            };
            path.push(next);
        }
        path
    }

    fn broken(&self, owner: u8, connections: &[u8]) -> usize {
        (0..=255)
            .zip(connections)
            .filter(|(bucket, node)| !self.path(owner, *bucket).contains(node))
            .count()
    }
}

#[test]
fn connections_survive_three_moves_before_and_after_the_tables_change() {
    let mut cluster = Cluster::default();
    cluster.tell_all(&ALL, &keep(0));
    for owner in 1..=3 {
        let path: Vec<u8> = (0..=owner).rev().collect();
        assert!(cluster.path(owner, 0).starts_with(&path));
        cluster.tell_all(&ALL, &keep(owner));
        assert_eq!(cluster.path(owner, 0), [path, vec![owner]].concat());
    }
}

#[test]
fn a_rebooted_former_owner_does_not_cut_the_trail() {
    let mut cluster = Cluster::default();
    (0..3).for_each(|owner| cluster.tell_all(&ALL, &keep(owner)));
    cluster.tell_all(&[0, 2], &keep(2));
    cluster.0[1] = Default::default();
    cluster.tell_all(&ALL, &keep(2));
    assert_eq!(cluster.path(2, 0), [2, 0, 2]);
}

#[test]
fn a_failed_node_breaks_only_its_own_share_and_returns_harmlessly() {
    let mut cluster = Cluster::default();
    cluster.tell_all(&ALL, &spread(0, &ALL));
    let before = cluster.connect(0);
    let share = |node| before.iter().filter(|owner| **owner == node).count();
    assert!(
        ALL.iter().all(|node| (28..=58).contains(&share(*node))),
        "{:?}",
        ALL.map(share)
    );
    cluster.tell_all(&ALL[1..], &spread(1, &ALL));
    assert_eq!(cluster.broken(1, &before), share(0));
    let meanwhile = cluster.connect(1);
    cluster.0[0] = Default::default();
    cluster.tell(0, &ALL, &spread(1, &[0]));
    cluster.tell_all(&ALL, &spread(1, &ALL));
    assert_eq!(cluster.broken(1, &meanwhile), 0);
}

#[test]
fn a_packet_of_a_lost_connection_ends_on_a_node_with_a_pod() {
    let mut cluster = Cluster::default();
    for nodes in [[0, 1], [1, 2], [2, 3], [3, 4]] {
        cluster.tell_all(&ALL, &spread(nodes[1], &nodes));
    }
    cluster.tell_all(&ALL[..4], &spread(3, &[3]));
    assert!((0..=255).all(|bucket| cluster.path(3, bucket).last() == Some(&3)));
}

#[test]
fn turning_spread_on_and_off_breaks_nothing_on_four_nodes() {
    let mut cluster = Cluster::default();
    cluster.tell_all(&ALL, &keep(3));
    cluster.tell_all(&ALL, &spread(0, &ALL[..4]));
    assert_eq!(cluster.broken(0, &[3; 256]), 0);
    let connections = cluster.connect(0);
    cluster.tell_all(&ALL, &keep(0));
    assert_eq!(cluster.broken(0, &connections), 0);
}

/// Gives these addresses routes, and returns the changes.
fn route_all(plan: &mut Plan, routes: impl Iterator<Item = (u8, Route)>) -> Changes {
    plan.apply(Update {
        routes: routes
            .map(|(host, route)| (ip(host), Some(route)))
            .collect(),
        ..update(0, &ALL, &keep(0))
    })
}

#[test]
fn addresses_on_the_same_nodes_share_their_buckets_whichever_node_owns_them() {
    let mut plan = Plan::default();
    route_all(&mut plan, (100..200).map(|host| (host, keep(host % 6))));
    let routes = (100..200).map(|host| (host, spread(host % 6, &ALL)));
    assert_eq!(route_all(&mut plan, routes).created.len(), 1);
    let moved = route_all(&mut plan, [(100, spread(1, &ALL))].into_iter());
    assert_eq!((moved.created.len(), moved.added.len()), (0, 1));
}

#[test]
fn addresses_on_three_nodes_share_their_buckets_whatever_their_history() {
    let mut plan = Plan::default();
    for (host, first) in [(100, &[0][..]), (101, &[1, 2]), (102, &[2, 0])] {
        for nodes in [first, &ALL[..3]] {
            route_all(&mut plan, [(host, spread(nodes[0], nodes))].into_iter());
        }
    }
    assert_eq!(plan.everything().created.len(), 1);
}

#[test]
fn addresses_give_up_their_history_when_there_are_too_many_groups() {
    let mut plan = Plan::default();
    let subset = |bits: u8| Vec::from_iter(ALL.into_iter().filter(|node| bits >> node & 1 == 1));
    for step in [|host| host % 64, |host| host / 4, |_| 0b1111] as [fn(u8) -> u8; 3] {
        let routes = (0..=255).map(|host| (host, spread(0, &subset(step(host)))));
        route_all(&mut plan, routes);
        let everything = plan.everything();
        let is_spread = |element: &&Element| matches!(element, Element::Spread(..));
        assert_eq!(everything.added.iter().filter(is_spread).count(), 256);
        assert!(everything.created.len() <= 2 * MAX_NODE_SETS);
    }
    assert!(plan.everything().created.len() <= MAX_NODE_SETS + 1);
}

#[test]
fn a_change_touches_one_address() {
    let mut plan = Plan::default();
    route_all(&mut plan, (100..=SERVICE).map(|host| (host, keep(0))));
    let moved = plan.apply(update(0, &ALL, &keep(1)));
    assert_eq!((moved.removed.len(), moved.added.len()), (0, 4));
    plan.apply(Update {
        scope: Scope::All,
        ..update(0, &ALL, &keep(1))
    });
    assert_eq!(plan.first_and_last().collect::<Vec<_>>(), [ip(SERVICE)]);
}

fn nodes() -> impl Strategy<Value = Vec<u8>> {
    proptest::sample::subsequence(ALL.to_vec(), 1..=6)
}

fn route() -> impl Strategy<Value = Route> {
    prop_oneof![
        (0..6_u8).prop_map(keep),
        (0..6_u8, nodes()).prop_map(|(owner, nodes)| spread(owner, &nodes))
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn joins_and_drains_break_nothing_while_tables_differ(
        sets in proptest::collection::vec(nodes(), 2..5),
        order in Just(ALL).prop_shuffle(),
    ) {
        let mut cluster = Cluster::default();
        cluster.tell_all(&ALL, &keep(0));
        for nodes in sets {
            let connections = cluster.connect(0);
            for node in order {
                cluster.tell(node, &ALL, &spread(0, &nodes));
                prop_assert_eq!(cluster.broken(0, &connections), 0);
            }
        }
    }

    #[test]
    fn no_trails_pass_a_packet_more_than_five_times(
        updates in proptest::collection::vec((0..6_u8, nodes(), route()), 24),
    ) {
        let mut cluster = Cluster::default();
        for (node, live, route) in updates {
            cluster.tell(node, &live, &route);
        }
        prop_assert!((0..=255).all(|bucket| cluster.path(bucket % 6, bucket).len() <= 6));
    }

    #[test]
    fn a_restarted_or_upgraded_forwarder_keeps_every_next_hop(
        routes in proptest::collection::vec(route(), 1..6),
    ) {
        let mut cluster = Cluster::default();
        for route in routes {
            cluster.tell(0, &ALL, &route);
            let before = &cluster.0[0].1;
            for found in [Vec::from_iter(before.elements.clone()), before.unshared()] {
                let (mut restarted, mut after) = (Plan::recover(&found), Kernel::default());
                restarted.apply(update(0, &ALL, &route));
                after.commit(&restarted.everything());
                prop_assert_eq!(after.unshared(), before.unshared());
            }
        }
    }
}
