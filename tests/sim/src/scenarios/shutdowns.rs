//! Tests of nodes that shut down, and of the events that only look like a shutdown.

use std::time::Duration;

use crate::harness::fault::Fault::{self, Boot, Kill, Kubelet, Notice, Off, Signal, Start, Stop};
use crate::harness::host::Freeze;
use crate::harness::replay::{ensure, on_seeds};
use crate::harness::silence::Verdict::{Detour, Mark, Reset, Substitute};
use crate::harness::size::{Mode, Size};
use crate::harness::world::World;
use crate::scenarios::detours::{at_rest, ensure_none, ms};
use crate::scenarios::outages::{ALL, BOOTED, ensure_held, list};

type Script = fn(usize) -> [(Duration, Fault); 2];

const REBOOT: Script = |node| [(ms(0), Kubelet(node, false)), (ms(0), Signal(node))];
const LATE_KUBELET: Script = |node| [(ms(0), Signal(node)), (ms(700), Kubelet(node, false))];
const KILL_ALL: Script = |node| [(ms(0), Kubelet(node, false)), (ms(0), Kill(node))];
/// A speaker's rollout, and then a restart of its kubelet.
const BOTH_RESTART: Script = |node| [(ms(0), Stop(node)), (ms(2_000), Kubelet(node, false))];

fn owner(world: &World) -> usize {
    world.owners(world.ips[0])[0]
}

fn ensure_moved(world: &World, from: usize) -> Result<(), String> {
    let owners = world.owners(world.ips[0]);
    ensure(
        world,
        owners.len() == 1 && owners != [from],
        &format!("the owners are {owners:?}"),
    )
}

fn shuts_down(world: &World) -> bool {
    let mut running = world.hosts.iter().filter_map(|host| host.awake_ref());
    running.any(|process| {
        process
            .speaker
            .agent
            .state()
            .shutdowns
            .all()
            .next()
            .is_some()
    })
}

#[test]
fn a_node_that_shuts_down_is_left_at_once_and_its_connections_end_with_its_kernel() {
    for script in [REBOOT, LATE_KUBELET, KILL_ALL, BOTH_RESTART] {
        for (stations, after_owner) in [(2, 0), (3, 0), (3, 1), (7, 0)] {
            on_seeds(2, |seed| {
                let mut world = at_rest(stations, Mode::Forwarding, 0.0, seed);
                let node = (owner(&world) + after_owner) % stations;
                world.play(&script(node));
                world.run(ms(350));
                ensure_moved(&world, node)?;
                ensure_held(&world, node, &[Detour, Substitute], "at once")?;
                world.run(ms(if stations == 2 { 60_000 } else { 7_000 }));
                ensure_held(
                    &world,
                    node,
                    &[Detour, Substitute],
                    "while the kernel stays",
                )?;
                for (fault, held) in [
                    (Off(node), &ALL[..]),
                    (Boot(node), &ALL),
                    (Start(node), &BOOTED),
                ] {
                    world.apply(fault);
                    world.run(ms(1_500));
                    ensure_held(&world, node, held, &format!("{fault:?}"))?;
                }
                list(&mut world, node, 1, false);
                list(&mut world, node, 1, true);
                ensure_moved(&world, node)?;
                ensure_held(&world, node, &[], "with new pods")
            });
        }
    }
}

/// The control is a pulled plug, which could be a pause.
#[test]
fn the_marks_after_a_shutdown_do_not_wait_for_the_grace_time() {
    for is_announced in [true, false] {
        on_seeds(2, |seed| {
            let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
            let node = owner(&world);
            if is_announced {
                world.play(&REBOOT(node));
                world.run(ms(3_000));
            }
            ensure_none(&world, Mark, "while the kernel stays")?;
            world.apply(Off(node));
            world.run(ms(2_000));
            let is_marked = world.verdicts.of(Mark).next().is_some();
            let case = format!("announced: {is_announced}, marked: {is_marked}");
            ensure(&world, is_marked == is_announced, &case)
        });
    }
}

#[test]
fn a_speaker_reports_the_shutdown_itself_where_a_firewall_hides_its_kubelet() {
    for script in [REBOOT, LATE_KUBELET] {
        on_seeds(3, |seed| {
            let mut world = behind_firewalls(seed);
            let node = owner(&world);
            world.play(&script(node));
            world.run(ms(100));
            ensure_moved(&world, node)
        });
    }
}

#[test]
fn a_kubelet_that_was_never_reachable_proves_no_shutdown() {
    on_seeds(3, |seed| {
        let mut world = behind_firewalls(seed);
        world.apply(Kill(owner(&world)));
        world.run(ms(2_000));
        ensure(&world, !shuts_down(&world), "a shutdown")
    });
}

fn behind_firewalls(seed: u64) -> World {
    let size = Size {
        hides_kubelets: true,
        ..Size::of(3, 1)
    };
    World::settled_as(size, seed)
}

#[test]
fn a_restart_of_only_the_speaker_or_only_the_kubelet_changes_nothing() {
    let scripts: [Script; 4] = [
        |node| [(ms(0), Stop(node)), (ms(3_000), Start(node))],
        |node| [(ms(0), Signal(node)), (ms(3_000), Start(node))],
        |node| [(ms(0), Kill(node)), (ms(3_000), Start(node))],
        |node| {
            [
                (ms(0), Kubelet(node, false)),
                (ms(30_000), Kubelet(node, true)),
            ]
        },
    ];
    for script in scripts {
        on_seeds(3, |seed| {
            let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
            let node = owner(&world);
            world.play(&script(node));
            world.run(ms(2_000));
            let case = format!("{:?}", script(node));
            ensure(&world, owner(&world) == node, &case)?;
            ensure_none(&world, Detour, &case)
        });
    }
}

#[test]
fn a_restart_of_both_at_once_costs_one_move_and_resets_nothing() {
    on_seeds(3, |seed| {
        let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
        let (node, from) = (owner(&world), world.now);
        world.play(&BOTH_RESTART(node));
        world.play(&[(ms(30_000), Start(node))]);
        world.run(ms(5_000));
        ensure_held(&world, node, &[Detour], "the pods may have been killed")?;
        world.run(ms(57_000));
        ensure_held(&world, node, &[], "a minute later")?;
        ensure(&world, world.taken_since(from).count() == 1, "one move")?;
        ensure_none(&world, Reset(1), "both restart")?;
        ensure_none(&world, Mark, "both restart")
    });
}

#[test]
fn a_kubelet_that_returns_without_a_speaker_ends_the_shutdown() {
    for script in [REBOOT, KILL_ALL, BOTH_RESTART] {
        for (time, verdicts) in [(3_000, &[Detour][..]), (63_000, &[])] {
            on_seeds(2, |seed| {
                let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
                let node = owner(&world);
                world.play(&script(node));
                world.play(&[(ms(10_000), Kubelet(node, true))]);
                world.run(ms(time));
                ensure(&world, !shuts_down(&world), "still a shutdown")?;
                ensure_held(&world, node, verdicts, "after the kubelet's return")?;
                world.apply(Off(node));
                world.run(ms(4_000));
                ensure_none(&world, Reset(1), "within the grace time")?;
                world.run(ms(3_000));
                let peers = [1, 2].map(|step| (node + step) % 3);
                let reset = world.verdicts.reached(Reset(1), node, &peers);
                ensure(&world, reset.is_some(), "no reset after the grace time")
            });
        }
    }
}

#[test]
fn all_nodes_avoid_the_pods_of_a_reported_shutdown_until_it_is_cancelled() {
    on_seeds(3, |seed| {
        let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
        world.apply(Notice(1, true));
        for (verdict, stations) in [(Detour, &[0, 1, 2][..]), (Substitute, &[0, 2])] {
            let reached = world.verdicts.reached(verdict, 1, stations);
            ensure(&world, reached.is_some(), &format!("no {verdict:?}"))?;
        }
        world.play(&[(ms(20_000), Notice(1, false))]);
        ensure_held(&world, 1, &[], "cancelled")?;
        ensure_none(&world, Reset(1), "cancelled")
    });
}

#[test]
fn neither_a_boot_nor_a_stall_without_a_kubelet_is_a_shutdown() {
    let scripts: [Script; 2] = [
        |node| [(ms(0), Off(node)), (ms(8_000), Boot(node))],
        |node| {
            [
                (ms(0), Kubelet(node, false)),
                (ms(0), Fault::Freeze(node, Freeze::Process)),
            ]
        },
    ];
    for script in scripts {
        on_seeds(3, |seed| {
            let mut world = World::settled(3, 1, seed);
            world.play(&script(owner(&world)));
            world.run(ms(4_000));
            ensure(&world, !shuts_down(&world), &format!("{:?}", script(0)))
        });
    }
}
