//! Nodes that are cordoned, drained or unable to forward.

use ferrolb_core::bgp::{Export, Group, Obstacle, Outcome};
use ferrolb_core::change::Change::Reset;
use ferrolb_core::ineligible::Ineligible;
use ferrolb_eligibility::Trouble::NetworkUnavailable;

use super::{LAST_RESORT, NODE_IP, ROUTE, SMALLEST, World};
use crate::plan::{Exit, Update};

const CORDON: &str = "node.kubernetes.io/unschedulable";

fn serving(config: &str) -> World {
    let mut world = World::new(config, None);
    world.file();
    world
}

/// Node `b` reports that it exports the address to a peer.
fn export(world: &mut World, peer: &str, why: Option<Ineligible>) {
    let outcome = Outcome {
        exports: [Export {
            peer: peer.to_owned(),
            length: 32,
        }]
        .into(),
        obstacle: why.map(Obstacle::from),
    };
    let group = Group {
        outcome,
        addresses: [[10, 90, 0, 1].into()].into(),
    };
    world
        .plan
        .apply(Update::Exports(Reset(vec![("b".to_owned(), vec![group])])));
}

#[test]
fn a_cordon_makes_routes_a_last_resort_and_withdraws_none() {
    let mut world = serving(SMALLEST);
    export(&mut world, "router", None);
    world.node("a", CORDON);
    assert_eq!(
        [0, 600].map(|seconds| world.routes_after(seconds)),
        [LAST_RESORT; 2]
    );
    assert!(!world.plan.node_state.needs_successors());
    assert_eq!(world.plan.stop(true), Exit::Restart, "nor does a rollout");
    world.node("a", "");
    assert_eq!(world.routes_after(0), ROUTE);
}

#[test]
fn a_cordon_leaves_policy_local_to_the_endpoints() {
    let mut world = World::new(SMALLEST, Some(30_000));
    world.endpoint("a", false);
    world.node("a", CORDON);
    world.file();
    world.plan.passed(&[(NODE_IP, 30_000).into()].into());
    assert_eq!(world.routes_after(0), ROUTE);
}

#[test]
fn a_last_resort_on_ibgp_has_no_preference_and_no_longer_path() {
    let mut world = serving(&SMALLEST.replace("64513", "64512"));
    world.node("a", CORDON);
    let routes = world.routes_after(0);
    assert!(
        routes.contains("bgp_local_pref = 0") && !routes.contains("prepend"),
        "{routes}"
    );
}

#[test]
fn a_node_withdraws_only_while_another_node_exports() {
    let causes: [fn(&mut World, &str); 2] = [
        |world, node| world.node(node, "drain"),
        |world, node| world.trouble(node, Some(NetworkUnavailable)),
    ];
    for cause in causes {
        let mut world = serving(SMALLEST);
        export(&mut world, "router", None);
        cause(&mut world, "a");
        assert_eq!(
            [0, 4, 1].map(|seconds| world.routes_after(seconds)),
            [LAST_RESORT, LAST_RESORT, ""]
        );
        assert!(world.plan.node_state.needs_successors());
        world.plan.apply(Update::Exports(Reset(Vec::new())));
        assert_eq!(world.routes_after(0), LAST_RESORT, "b has no session");
        export(&mut world, "router", Some(Ineligible::ProxyUnhealthy));
        assert_eq!(world.routes_after(0), LAST_RESORT, "b may withdraw too");
        export(
            &mut world,
            "router",
            Some(Ineligible::Draining {
                taint: CORDON.to_owned(),
            }),
        );
        assert_eq!(world.routes_after(0), "", "a cordoned node stays");
        cause(&mut world, "b");
        assert_eq!(
            world.routes_after(0),
            LAST_RESORT,
            "the report of b is out of date"
        );
    }
}

#[test]
fn a_successor_must_serve_the_same_router() {
    for (address, expected) in [("10.77.0.1", ""), ("10.77.0.2", LAST_RESORT)] {
        let second = format!(
            "10.77.0.1}}, {{name: of-b, myASN: 1, peerASN: 2, peerAddress: {address}, nodeSelectors: [{{matchLabels: {{b: b}}}}]}}"
        );
        let mut world = serving(&SMALLEST.replace("10.77.0.1}", &second));
        export(&mut world, "of-b", None);
        world.node("a", "drain");
        world.file();
        assert_eq!(world.routes_after(5), expected);
    }
}

#[test]
fn the_exclude_label_needs_no_successor() {
    let mut world = serving(SMALLEST);
    world.node(
        "a",
        "node.kubernetes.io/exclude-from-external-load-balancers",
    );
    assert_eq!(
        [0, 5].map(|seconds| world.routes_after(seconds)),
        [LAST_RESORT, ""]
    );
    assert!(!world.plan.node_state.needs_successors());
}

#[test]
fn a_drain_adds_no_route() {
    let mut world = World::new(SMALLEST, Some(30_000));
    world.endpoint("a", false);
    assert_eq!(world.routes_after(0), "", "the health check is pending");
    world.node("a", "drain");
    assert_eq!(world.routes_after(0), "");
}

#[test]
fn a_node_without_kube_proxys_rules_withdraws_unless_all_nodes_have_lost_them() {
    let mut world = serving(SMALLEST);
    export(&mut world, "router", None);
    world.plan.apply(Update::RulesLost(true));
    assert_eq!(
        [0, 5].map(|seconds| world.routes_after(seconds)),
        [LAST_RESORT, ""]
    );
    export(&mut world, "router", Some(Ineligible::ProxyUnhealthy));
    assert_eq!(world.routes_after(0), LAST_RESORT);
    world.plan.apply(Update::RulesLost(false));
    assert_eq!(world.routes_after(0), ROUTE);
}
