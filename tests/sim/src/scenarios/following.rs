//! Tests of addresses with policy `Cluster`, which follow their pods.

mod app;
mod outages;
mod stranding;

use std::time::Duration;

use ferrolb_core::config::Config;
use ferrolb_eligibility::Transport;

use self::app::{App, MOMENT, SECOND, size};
use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds, within};
use crate::harness::scene;
use crate::harness::size::{Mode, Size};
use crate::scenarios::endpoints::show_to;
use crate::scenarios::one_owner::GOSSIP;

/// Each step of the pods lasts a second. The digits say whether the address moves to node 1: with forwarding, with
/// forwarding and a UDP port, with forwarding and session affinity, and without forwarding.
const CHANGES: [(&str, &str, [usize; 4]); 10] = [
    ("Recreate", "a0-,,b1?,b1", [1, 1, 1, 1]),
    (
        "rolling update",
        "a0 b1?,a0 b1,a0- b1,a0-? b1,b1",
        [1, 1, 1, 0],
    ),
    ("the former pod drains", "a0 b1,a0- b1", [1, 0, 0, 0]),
    ("an unready pod drains", "a0-?,a0-? b1,b1", [1, 1, 1, 0]),
    ("replicas remain", "a0 b1 c1,b1 c1", [1, 0, 0, 0]),
    ("a replica is added", "a0 b1?,a0 b1", [0; 4]),
    ("a crash loop", "a0?,a0,a0?,a0", [0; 4]),
    (
        "replicas crash in turn",
        "a0? b1,a0 b1?,a0? b1?,a0? b1",
        [0; 4],
    ),
    ("an autoscaler", "a0 b1,b1,b1 c2,b1,b1 d0,b1", [1, 1, 1, 0]),
    ("the same node", "a0 b0,a0- b0,b0", [0; 4]),
];

#[test]
fn an_address_follows_its_pods_unless_the_move_would_harm_a_client() {
    let kinds = [
        (Mode::Forwarding, Transport::Tcp, false),
        (Mode::Forwarding, Transport::Mixed, false),
        (Mode::Forwarding, Transport::Tcp, true),
        (Mode::Plain, Transport::Tcp, false),
    ];
    on_seeds(1, |seed| {
        for (name, steps, expected) in CHANGES {
            for (kind @ (mode, transport, affinity), moves) in kinds.into_iter().zip(expected) {
                let mut app = App::new(size(mode), seed);
                app.edit("web", |service| {
                    (service.transport, service.affinity) = (transport, affinity)
                });
                app.pods(steps, SECOND);
                app.expect_moves(&vec![1; moves])
                    .map_err(|error| format!("{name}, {kind:?}: {error}"))?;
                within(&app.world, GOSSIP, Duration::ZERO)?;
            }
        }
        Ok(())
    });
}

#[test]
fn an_address_stays_while_its_pod_may_have_older_sessions_or_connections() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        app.edit("web", |service| service.transport = Transport::Udp);
        app.pods("a0- b1", SECOND * 16);
        app.expect_moves(&[])?;
        app.pods("b1", MOMENT);
        app.expect_moves(&[1])?;

        let mut app = App::new(size(Mode::Plain), seed);
        app.pods("a0 b1,b1,b1?,b1", SECOND);
        app.expect_moves(&[])?;
        app.pods("b1-,,c1", MOMENT);
        app.expect_moves(&[1])
    });
}

#[test]
fn a_shared_address_moves_only_if_none_of_its_services_minds() {
    for (transport, other, moves) in [
        (Transport::Tcp, "x0", &[][..]),
        (Transport::Tcp, "x1 y2", &[1]),
        (Transport::Udp, "x1", &[]),
        (Transport::Udp, "b1", &[1]),
    ] {
        on_seeds(1, |seed| {
            let mut app = App::new(size(Mode::Forwarding), seed);
            app.edit("other", |service| service.transport = transport);
            app.list("other", other);
            app.pods("b1", SECOND);
            app.expect_moves(moves)
        });
    }
}

#[test]
fn a_failover_chooses_a_node_with_a_pod() {
    for next in [1, 2] {
        on_seeds(3, |seed| {
            let mut app = App::new(Size::of(3, 1), seed);
            app.pods(&format!("a0 b{next}"), MOMENT);
            app.fault(Fault::Off(app.nodes[0]), MOMENT * 2);
            app.expect_moves(&[next])
        });
    }
}

#[test]
fn the_users_choice_of_nodes_comes_before_the_pods() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        app.fault(Fault::Prefer(app.nodes[1], 0, 10), SECOND * 35);
        app.expect_moves(&[1])?;
        app.fault(Fault::Ineligible(app.nodes[0], 0, true), MOMENT);
        app.fault(Fault::Prefer(app.nodes[1], 0, 0), SECOND);
        app.expect_moves(&[])?;
        app.fault(Fault::Ineligible(app.nodes[0], 0, false), MOMENT);
        app.expect_moves(&[0])
    });
}

#[test]
fn an_address_returns_after_a_reboot_that_kubernetes_has_missed() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        app.fault(Fault::Drain(app.nodes[0]), SECOND);
        app.fault(Fault::Off(app.nodes[0]), SECOND * 10);
        assert_eq!(app.take_moves().len(), 1);
        app.fault(Fault::Start(app.nodes[0]), SECOND);
        app.expect_moves(&[0])
    });
}

#[test]
fn a_speaker_that_hangs_again_and_again_gets_its_address_back_only_once() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        for _ in 0..4 {
            app.fault(Fault::Freeze(app.nodes[0], Freeze::Process), SECOND * 6);
            app.fault(Fault::Freeze(app.nodes[0], Freeze::No), SECOND * 2);
        }
        let moves = app.take_moves();
        ensure(
            &app.world,
            matches!(moves[..], [_, 0, _]),
            &format!("{moves:?}"),
        )?;
        app.world.run(SECOND * 20);
        app.expect_moves(&[0])
    });
}

#[test]
fn an_address_follows_its_pod_only_while_all_speakers_do() {
    let replace = |app: &mut App, station, ignoring_pods| {
        app.world.size.ignoring_pods = ignoring_pods;
        app.fault(Fault::Stop(station), SECOND);
        app.fault(Fault::Start(station), SECOND * 3);
    };
    on_seeds(3, |seed| {
        let mut app = App::new(
            Size {
                ignoring_pods: 3,
                ..size(Mode::Forwarding)
            },
            seed,
        );
        app.pods("b1", SECOND);
        (0..2).for_each(|station| replace(&mut app, station, 0));
        app.expect_moves(&[])?;
        replace(&mut app, 2, 0);
        app.expect_moves(&[1])?;
        for station in app.nodes {
            replace(&mut app, station, 3);
            app.pods("d0,e2", SECOND);
        }
        app.expect_moves(&[])?;
        within(&app.world, GOSSIP, GOSSIP)
    });
}

/// Otherwise the owner's kube-proxy may get the first clients, whose connections would then depend on two nodes.
#[test]
fn the_node_of_a_replacement_takes_the_address_before_the_owner_knows_of_that_pod() {
    for (steps, moves) in [
        ("a0-,", &[1][..]),
        ("a0-,,b1?", &[1]),
        ("a0?", &[]),
        ("a0 c0,", &[]),
    ] {
        on_seeds(2, |seed| {
            let mut app = App::new(size(Mode::Forwarding), seed);
            app.pods(steps, SECOND);
            app.list("web", "b1");
            show_to(&mut app.world, &mut app.policy, [app.nodes[1]]);
            app.world.run(Duration::from_millis(1));
            app.expect_moves(moves)
        });
    }
}

#[test]
fn a_stale_view_delays_a_move_but_never_repeats_it() {
    for stale in 0..3 {
        on_seeds(2, |seed| {
            let mut app = App::new(size(Mode::Forwarding), seed);
            let late = app.nodes[stale];
            app.world.hosts[late].api_hangs = true;
            app.list("web", "b1");
            show_to(
                &mut app.world,
                &mut app.policy,
                (0..3).filter(|station| *station != late),
            );
            app.world.run(SECOND * 5);
            app.pods("b1", MOMENT);
            app.expect_moves(&[1])?;
            within(&app.world, GOSSIP, Duration::ZERO)
        });
    }
}

#[test]
fn rebalancing_leaves_addresses_with_their_pods() {
    on_seeds(1, |seed| {
        let mut app = App::new(
            Size {
                rebalance: true,
                ..Size::of(3, 1)
            },
            seed,
        );
        let pool = Config::from_yaml("pools: [{name: lan, addresses: [10.0.100.0/24]}]");
        app.policy.configure(pool.expect("a valid configuration"));
        app.world.ips = scene::ips(7);
        app.edit("web", |service| service.ips = scene::ips(7));
        app.pods("a0", SECOND * 35);
        app.expect_moves(&[0; 3])
    });
}
