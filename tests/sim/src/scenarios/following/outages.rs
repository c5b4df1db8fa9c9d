//! Tests of an address whose only pod, or that pod's node, is away.

use ferrolb_eligibility::Transport;
use ferrolb_speaker::layer2::election::Cause;

use super::app::{App, MOMENT, SECOND, size};
use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::size::{Mode, Size};

#[test]
fn no_node_takes_an_address_while_the_node_of_its_only_pod_pauses() {
    for time in [MOMENT, MOMENT * 3, SECOND, SECOND * 12] {
        for kind in 0..3 {
            on_seeds(3, |seed| {
                let mut app = App::new(Size::of(3, 1), seed);
                let node = app.nodes[0];
                for (is_away, freeze, time) in [
                    (true, Freeze::Machine, time),
                    (false, Freeze::No, SECOND * 6),
                ] {
                    let side = usize::from(is_away);
                    let faults = [
                        Fault::Freeze(node, freeze),
                        Fault::Lan(node, side),
                        Fault::Carrier(node, !is_away),
                    ];
                    app.world.apply(Fault::Gossip(node, side));
                    app.fault(faults[kind], time);
                }
                let moves = app.take_moves();
                let has_stayed =
                    moves.iter().all(|to| *to == 0) && app.world.owners(app.ip) == [node];
                ensure(
                    &app.world,
                    has_stayed,
                    &format!("{time:?}, kind {kind}: moves to {moves:?}"),
                )
            });
        }
    }
}

#[test]
fn with_forwarding_an_address_leaves_its_only_pod_as_fast_as_ever_if_the_node_runs() {
    let faults: [fn(usize) -> Fault; 4] = [
        |node| Fault::Freeze(node, Freeze::Process),
        |node| Fault::Tx(node, false),
        |node| Fault::Rx(node, false),
        |node| Fault::Carrier(node, false),
    ];
    for fault in faults {
        on_seeds(6, |seed| {
            let [following, control] = [0, 3].map(|ignoring_pods| {
                let mut app = App::new(
                    Size {
                        ignoring_pods,
                        ..size(Mode::Forwarding)
                    },
                    seed,
                );
                let from = app.world.now;
                app.fault(fault(app.nodes[0]), SECOND * 6);
                app.world.taken_since(from).next().expect("a takeover").at - from
            });
            assert!(
                following <= control + SECOND / 20,
                "{:?}: {following:?}, {control:?}",
                fault(0)
            );
            Ok(())
        });
    }
}

/// A move would give the sessions another source address.
#[test]
fn a_udp_address_stays_with_its_only_pod_unless_the_speaker_stalls_for_five_seconds() {
    for (stall, moves) in [(MOMENT * 2, 0), (SECOND * 4, 0), (SECOND * 6, 1)] {
        on_seeds(3, |seed| {
            let mut app = App::new(Size::of(3, 1), seed);
            app.edit("web", |service| service.transport = Transport::Udp);
            app.pods("a0", SECOND);
            app.fault(Fault::Freeze(app.nodes[0], Freeze::Process), stall);
            let during = app.take_moves();
            ensure(
                &app.world,
                during.len() == moves,
                &format!("{stall:?}: moves to {during:?}"),
            )?;
            app.fault(Fault::Freeze(app.nodes[0], Freeze::No), SECOND * 3);
            if moves == 0 {
                app.expect_moves(&[])?;
            }
            let owners = app.world.owners(app.ip);
            ensure(&app.world, owners.len() == 1, &format!("owners {owners:?}"))
        });
    }
}

#[test]
fn an_address_stops_waiting_for_a_pod_elsewhere_or_a_kernel_without_a_speaker() {
    for boots in [false, true] {
        on_seeds(3, |seed| {
            let mut app = App::new(Size::of(3, 1), seed);
            app.fault(Fault::Off(app.nodes[0]), SECOND * 6);
            app.expect_moves(&[])?;
            if boots {
                app.fault(Fault::Boot(app.nodes[0]), SECOND * 7);
                let moves = app.take_moves();
                ensure(&app.world, moves.len() == 1, "no node has taken over")
            } else {
                app.pods("a0 b2", MOMENT);
                app.expect_moves(&[2])
            }
        });
    }
}

/// An alert counts the failovers.
#[test]
fn a_pod_that_starts_slowly_gets_its_address_at_once_and_causes_no_failover() {
    on_seeds(2, |seed| {
        let mut app = App::new(Size::of(3, 1), seed);
        for node in [0, 1, 2] {
            app.pods("", SECOND * 16);
            app.pods(&format!("b{node}"), MOMENT);
            app.expect_moves(&[node])?;
        }
        let are_fresh = app
            .world
            .taken
            .iter()
            .all(|taken| taken.cause == Cause::Fresh);
        ensure(&app.world, are_fresh, "a takeover counts as a failover")
    });
}
