//! Packets of unknown connections while nodes are absent, and after their return.

use super::*;

impl Cluster {
    fn tell_absent(&mut self, node: u8, absent: &[u8], route: &Route) {
        let live = Vec::from_iter(ALL.into_iter().filter(|node| !absent.contains(node)));
        let mut update = update(node, &live, route);
        update.lan.absent = absent.iter().copied().map(ip).collect();
        let (plan, kernel) = &mut self.0[usize::from(node)];
        kernel.commit(&plan.apply(update));
    }

    /// The absent node takes all other nodes for absent, and itself for the owner.
    fn pause(&mut self, paused: u8, route: impl Fn(u8) -> Route, successor: u8) {
        let others = Vec::from_iter(ALL.into_iter().filter(|node| *node != paused));
        self.tell_absent(paused, &others, &route(paused));
        for node in others {
            self.tell_absent(node, &[paused], &route(successor));
        }
    }

    /// Continues [`Self::path`] as the chain `ring` does, after the grace time.
    fn search(&self, owner: u8, bucket: u8) -> Vec<u8> {
        let mut path = self.path(owner, bucket);
        let pass = |path: &mut Vec<u8>, element: &dyn Fn(IpAddr) -> Element| {
            let kernel = &self.0[usize::from(*path.last().unwrap())].1;
            let next = ALL
                .into_iter()
                .find(|to| kernel.elements.contains(&element(ip(*to))));
            path.extend(next);
            next.is_some()
        };
        for ttl in (LAST_TTL..=RING_TTL).rev() {
            if !pass(&mut path, &|via| Element::Ring {
                link: LINK,
                ttl,
                via,
            }) {
                break;
            }
        }
        let (owner, bucket, ttl) = (TrailOwner::Address(ip(SERVICE)), None, LAST_TTL);
        pass(&mut path, &|via| {
            Element::NextHop(NextHop {
                owner,
                bucket,
                ttl,
                via,
            })
        });
        path
    }
}

#[test]
fn an_absent_owner_is_skipped_and_gets_its_place_back() {
    let mut cluster = Cluster::default();
    (0..2).for_each(|owner| cluster.tell_all(&ALL, &keep(owner)));
    cluster.pause(1, keep, 2);
    assert_eq!(cluster.path(2, 0), [2, 0, 2]);
    assert!(!cluster.search(2, 0).contains(&1));
    cluster.tell_all(&ALL, &keep(2));
    assert_eq!(cluster.path(2, 0), [2, 1, 0, 2]);
}

#[test]
fn a_ring_has_at_most_eight_nodes() {
    for (nodes, hops) in [(1, 0), (2, 1), (8, 7), (9, 0)] {
        let lan = update(0, &Vec::from_iter(0..nodes), &keep(0)).lan;
        assert_eq!(ring::elements(&lan).len(), hops, "{nodes} nodes");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn after_any_pauses_a_search_visits_every_node_and_ends_on_the_owner(
        pauses in proptest::collection::vec((0..6_u8, 1..6_u8), 10),
        is_spread: bool,
    ) {
        let route = |owner| if is_spread { spread(owner, &ALL) } else { keep(owner) };
        let (mut cluster, mut owner) = (Cluster::default(), 0);
        cluster.tell_all(&ALL, &route(owner));
        for (paused, offset) in pauses {
            if paused == owner {
                owner = (owner + offset) % 6;
            }
            cluster.pause(paused, route, owner);
            cluster.tell_all(&ALL, &route(owner));
            let path = cluster.search(owner, paused * offset);
            prop_assert!(ALL.iter().all(|node| path.contains(node)), "{path:?}");
            prop_assert_eq!(path.last(), Some(&owner));
        }
    }
}

#[test]
fn only_a_lost_node_of_the_trail_makes_orphans_and_the_owner_keeps_its_closed_entries() {
    let shared = |owner, nodes| Route {
        port_nodes: Some(nodes),
        ..keep(owner)
    };
    let mut plan = Plan::default();
    for (live, route, rerouted, orphaned) in [
        (&ALL[..], keep(0), 0, 0),
        (&ALL[..5], keep(0), 0, 0),
        (&ALL[..5], keep(3), 0, 0),
        (&ALL[..5], keep(3), 0, 0),
        (&ALL[..4], keep(3), 1, 0),
        (&ALL[..3], keep(0), 1, 1),
        (&ALL[..3], spread(0, &[0, 1, 2]), 0, 0),
        (&ALL[..3], spread(0, &[0, 1]), 1, 0),
        (&ALL[..2], spread(0, &[0, 1]), 1, 1),
        (&ALL[..2], keep(0), 1, 0),
        (&ALL[..1], keep(0), 0, 1),
        (&ALL[..3], keep(0), 1, 0),
        (&ALL[..3], shared(0, 1), 0, 0),
        (&ALL[..3], shared(1, 1), 1, 0),
        (&ALL[..3], shared(1, 1), 0, 0),
        (&ALL[..3], shared(1, 2), 1, 0),
    ] {
        let changes = plan.apply(update(0, live, &route));
        assert_eq!(
            [changes.rerouted.len(), changes.orphaned.len()],
            [rerouted, orphaned],
            "{live:?} {route:?}"
        );
    }
}
