//! Tests of connections that any host can refuse in the name of a node.

use super::*;

#[test]
fn unconfirmed_refusals_count_for_seconds_only() {
    for confirmed in [false, true] {
        let mut watcher = Watcher::new();
        watcher.answer(PortState::Closed);
        watcher.pass(
            UNCONFIRMED_RESTART - RETRY_INTERVAL,
            Some(PortState::Closed),
        );
        assert!(watcher.is_restarting());
        if confirmed {
            watcher.watch().confirm();
        }
        watcher.pass(RETRY_INTERVAL * 2, Some(PortState::Closed));
        assert_eq!(watcher.is_restarting(), confirmed);
        // The kubelets of other nodes may have told others.
        assert!(!watcher.table.has_restart_failed("b"));
    }
}

#[test]
fn forged_refusals_are_dismissed_while_speaker_replies() {
    for (alive, answers) in [(true, true), (true, false), (false, true)] {
        let mut watcher = Watcher::new();
        let mut shown = view(1, Vec::new());
        Arc::make_mut(shown.members.get_mut("b").unwrap()).alive = alive;
        watcher.table.view_changed(&shown);
        watcher.answer(PortState::Closed);
        watcher.pass(LIMIT + RETRY_INTERVAL * 2, Some(PortState::Closed));
        let last_answer = answers.then_some(watcher.now);
        watcher.dismiss_if_forged(last_answer);
        let goes_on = alive && answers;
        assert_eq!(watcher.table.has_restart_failed("b"), !goes_on);
        let ending = view(1, vec![gossip_keys::restarting(true)]);
        watcher.table.view_changed(&ending);
        assert_eq!(watcher.is_restarting(), goes_on, "now it ends");
    }
}

/// Gossip takes another network, and some host has taken the node's address.
#[test]
fn forged_refusals_delay_failover_only_once() {
    let mut watcher = Watcher::new();
    let (last_answer, mut delay) = (Some(watcher.now), Duration::ZERO);
    watcher.answer(PortState::Closed);
    for _ in 0..UNCONFIRMED_RESTART.as_millis() * 4 / RETRY_INTERVAL.as_millis() {
        watcher.now += RETRY_INTERVAL;
        watcher.dismiss_if_forged(last_answer);
        if watcher.checks(true) > 0 {
            watcher.answer(PortState::Closed);
        }
        delay += RETRY_INTERVAL * u32::from(watcher.is_restarting());
    }
    assert_eq!(delay, UNCONFIRMED_RESTART);
}

#[test]
fn refusal_at_another_address_of_the_node_is_no_restart() {
    let mut watcher = Watcher::new();
    watcher.address.set_ip([192, 0, 2, 2].into());
    watcher.answer(PortState::Closed);
    assert!(!watcher.is_restarting());
}
