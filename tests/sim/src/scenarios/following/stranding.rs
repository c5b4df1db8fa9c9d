//! Tests that no history leaves an address away from its pod, and that no move for a pod's sake harms a client.

use ferrolb_core::stay::Stay;
use ferrolb_eligibility::Transport;
use rand::{RngExt, SeedableRng};
use rand_xorshift::XorShiftRng;

use super::app::{App, MOMENT, SECOND, size};
use crate::harness::fault::Fault;
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::size::Mode;

/// One event of a history. `pod` has the name and the node of the only pod.
fn happen(app: &mut App, pod: &mut (u8, usize), [kind, node, time]: [usize; 3]) {
    let (station, time) = (app.nodes[node], [MOMENT, SECOND * 2, SECOND * 15][time]);
    let old = format!("{}{}", char::from(pod.0), pod.1);
    let new = format!("{}{node}", char::from(pod.0 + 1));
    let roll = |app: &mut App| app.pods(&format!("{old} {new},{old}- {new},{new}"), time);
    match kind {
        0 => app.pods(&format!("{old}-,,{new}?,{new}"), time),
        1 => roll(app),
        2 => {
            app.fault(Fault::Stop(station), MOMENT);
            roll(app);
            app.fault(Fault::Start(station), SECOND);
        }
        3 => {
            app.fault(Fault::Freeze(station, Freeze::Process), time);
            app.fault(Fault::Freeze(station, Freeze::No), SECOND * 2);
        }
        4 => {
            app.fault(Fault::Ineligible(station, 0, true), time);
            app.fault(Fault::Ineligible(station, 0, false), MOMENT);
        }
        // The default rollout replaces two of three speakers at once.
        _ => {
            for batch in [&[station, (station + 1) % 3][..], &[(station + 2) % 3]] {
                batch
                    .iter()
                    .for_each(|one| app.world.apply(Fault::Stop(*one)));
                app.world.run(SECOND);
                batch
                    .iter()
                    .for_each(|one| app.world.apply(Fault::Start(*one)));
                app.world.run(SECOND * 3);
            }
        }
    }
    if kind <= 2 {
        *pod = (pod.0 + 1, node);
    }
}

#[test]
fn after_any_history_an_address_ends_on_the_node_of_its_only_pod() {
    on_seeds(12, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        let transport = [Transport::Tcp, Transport::Mixed][seed as usize % 2];
        app.edit("web", |service| service.transport = transport);
        let mut random = XorShiftRng::seed_from_u64(seed);
        let history = [(); 6].map(|()| [6, 3, 3].map(|choices| random.random_range(0..choices)));
        let mut pod = (b'a', 0);
        for event in history {
            happen(&mut app, &mut pod, event);
        }
        app.world.run(SECOND * 35);
        let is_with_pod = app.world.owners(app.ip) == [app.nodes[pod.1]];
        ensure(
            &app.world,
            is_with_pod,
            &format!("{transport:?}, {history:?}"),
        )
    });
}

#[test]
fn a_udp_address_returns_after_a_repeated_failover() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        app.edit("web", |service| service.transport = Transport::Udp);
        app.pods("a0", SECOND);
        for _ in 0..2 {
            happen(&mut app, &mut (b'a', 0), [3, 0, 2]);
        }
        assert_eq!(app.stay(), Some(Stay::RepeatedFailover));
        app.take_moves();
        app.world.run(SECOND * 30);
        app.expect_moves(&[0])
    });
}

#[test]
fn a_shared_address_returns_to_the_node_with_the_most_services() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        for (name, pods) in [("twin", "a0"), ("other", "x1")] {
            app.edit(name, |_| {});
            app.list(name, pods);
        }
        for pods in ["a0", "a0-", "", "b0?", "b0"] {
            app.list("twin", pods);
            app.pods(pods, SECOND);
        }
        app.expect_moves(&[1, 0])
    });
}

#[test]
fn a_neighbours_rollout_moves_no_address_with_udp_sessions() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        app.edit("game", |service| service.transport = Transport::Udp);
        app.list("game", "x1");
        app.world.run(SECOND);
        app.pods("a0-,,b0?,b0,b0-,", SECOND);
        app.world.run(SECOND * 40);
        app.expect_moves(&[])
    });
}

/// The blue pod goes on running, and has connections through the owner.
#[test]
fn without_forwarding_a_change_of_the_selector_moves_no_address() {
    for steps in ["b1", ",b1", "b1?,b1", "a0 b1,b1"] {
        on_seeds(2, |seed| {
            let mut app = App::new(size(Mode::Plain), seed);
            app.pods(steps, MOMENT);
            assert_eq!(app.stay(), Some(Stay::Connections), "{steps}");
            app.expect_moves(&[])
        });
    }
}

#[test]
fn without_forwarding_a_brief_stall_moves_no_address() {
    on_seeds(4, |seed| {
        let mut app = App::new(size(Mode::Plain), seed);
        app.fault(Fault::Freeze(app.nodes[0], Freeze::Process), MOMENT * 6);
        app.fault(Fault::Freeze(app.nodes[0], Freeze::No), SECOND * 3);
        app.expect_moves(&[])
    });
}

#[test]
fn a_udp_address_waits_for_a_lost_replica() {
    on_seeds(2, |seed| {
        let mut app = App::new(size(Mode::Forwarding), seed);
        app.edit("web", |service| service.transport = Transport::Udp);
        app.pods("a0 b1", SECOND * 61);
        app.pods("b1", SECOND * 20);
        assert_eq!(app.stay(), Some(Stay::LostReplica));
        app.pods("b1 c2", SECOND * 61);
        assert_eq!(app.stay(), Some(Stay::Sessions));
        app.expect_moves(&[])?;
        app.pods("b1", SECOND * 31);
        app.expect_moves(&[1])
    });
}

#[test]
fn the_annotation_decides_and_without_it_a_pod_on_the_host_network_attracts_no_address() {
    for (follows_pods, pod, stay) in [
        (None, "b1", Stay::WithPods),
        (None, "b1@", Stay::HostNetwork),
        (Some(true), "b1@", Stay::WithPods),
        (Some(false), "b1", Stay::OptedOut),
    ] {
        on_seeds(1, |seed| {
            let mut app = App::new(size(Mode::Forwarding), seed);
            app.edit("web", |service| service.follows_pods = follows_pods);
            app.pods(pod, SECOND);
            assert_eq!(app.stay(), Some(stay));
            app.expect_moves(if stay == Stay::WithPods { &[1] } else { &[] })
        });
    }
}
