//! Tests of what counts as a reboot.

use crate::harness::fault::Fault::{Boot, Gossip, Kill, Kubelet, Lan, Off, Start};
use crate::harness::replay::{ensure, on_seeds, picked};
use crate::harness::silence::Verdict::{Detour, Substitute};
use crate::harness::size::Mode;
use crate::scenarios::detours::{at_rest, ms};
use crate::scenarios::outages::{ALL, BOOTED, ensure_held, list};

#[test]
fn a_speaker_that_restarts_during_an_absence_proves_no_reboot() {
    for absence in [2_000, 10_000] {
        on_seeds(3, |seed| {
            let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
            let node = picked(&world, seed);
            world.play(&[
                (ms(0), Kill(node)),
                (ms(0), Lan(node, 1)),
                (ms(0), Gossip(node, 1)),
                (ms(1_000), Start(node)),
                (ms(absence), Lan(node, 0)),
                (ms(absence), Gossip(node, 0)),
            ]);
            world.run(ms(2_000));
            ensure_held(&world, node, &[], "after the return")
        });
    }
}

#[test]
fn a_node_that_boots_within_the_grace_time_is_avoided_until_its_pods_are_back() {
    for (names_its_boot, with_speaker) in [(true, &BOOTED[..]), (false, &[Detour])] {
        on_seeds(3, |seed| {
            let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
            let node = picked(&world, seed);
            world.hosts[node].boot.take_if(|_| !names_its_boot);
            world.play(&[(ms(0), Off(node)), (ms(2_000), Boot(node))]);
            world.run(ms(12_000));
            ensure_held(&world, node, &[Detour, Substitute], "with a kernel")?;
            world.apply(Start(node));
            world.run(ms(3_000));
            ensure_held(&world, node, with_speaker, "with a speaker")?;
            list(&mut world, node, 1, false);
            list(&mut world, node, 1, true);
            ensure_held(&world, node, &[], "with pods")
        });
    }
}

#[test]
fn a_kubelet_ends_the_substitutes_although_its_speaker_never_starts() {
    for (absence, with_kernel, with_kubelet) in [
        (2_000, &[Detour, Substitute][..], &[Detour][..]),
        (10_000, &ALL, &BOOTED),
    ] {
        on_seeds(3, |seed| {
            let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
            let node = picked(&world, seed);
            world.play(&[(ms(0), Off(node)), (ms(absence), Boot(node))]);
            world.run(ms(12_000));
            ensure_held(&world, node, with_kernel, "with a kernel")?;
            world.apply(Kubelet(node, true));
            world.run(ms(1_200));
            ensure_held(&world, node, with_kubelet, "with a kubelet")
        });
    }
}

#[test]
fn a_node_that_boots_while_most_nodes_are_silent_is_avoided() {
    on_seeds(3, |seed| {
        let mut world = at_rest(3, Mode::Forwarding, 0.0, seed);
        let [server, agent, last] = [0, 1, 2].map(|offset| picked(&world, seed + offset));
        world.play(&[
            (ms(0), Off(server)),
            (ms(8_000), Off(agent)),
            (ms(20_000), Boot(agent)),
        ]);
        [1_500, 90_000].into_iter().try_for_each(|time| {
            world.run(ms(time));
            let is_avoided = world
                .verdicts
                .of(Detour)
                .any(|span| (span.by, span.about, span.end) == (last, agent, None));
            ensure(&world, is_avoided, &format!("no detour after {time} ms"))
        })
    });
}
