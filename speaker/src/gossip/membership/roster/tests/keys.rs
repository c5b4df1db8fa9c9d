//! Tests of a member that does not hear this speaker, and the gossip keys that both have.

use super::*;
use crate::gossip::datagram::seal::Key;
use crate::gossip::membership::key_store::SEALING_KEYS;

/// Whether a member is alive, and whether it is deaf.
type State = (bool, bool);
const ALIVE: State = (true, false);
const DEAF: State = (false, true);
const SILENT: State = (false, false);

/// What differs from round to round.
struct Round {
    /// The key with which `a` seals.
    key: u8,
    /// The heartbeat of `b`, and whether it has published something that is not here.
    heartbeat: u64,
    behind: bool,
}

const fn usual(heartbeat: u64) -> Round {
    let (key, behind) = (2, false);
    Round {
        key,
        heartbeat,
        behind,
    }
}

fn key(number: u8) -> Key {
    Key::new([number; 32])
}

fn with_keys(keys: &[u8], member: Observation) -> Observation {
    let ids: Vec<String> = keys.iter().map(|number| key(*number).id()).collect();
    let ids = (!keys.is_empty()).then(|| (SEALING_KEYS.to_owned(), ids.join(",")));
    let state = Some(ids.into_iter().collect());
    Observation { state, ..member }
}

/// Checks the states of `b` one after the other, with and without a third member that hears `a`.
/// `a` has the keys 2 and 1. `b` has `keys`, and hears nothing from round 30 to 90.
fn check(keys: &[u8], round: impl Fn(u64) -> Round, expected: &[State]) {
    for has_third in [false, true] {
        let (mut roster, mut now) = (roster(), Instant::now());
        let views = (0..120).filter_map(|number| {
            let round = round(number);
            roster.seals_with = Some(key(round.key));
            let named = Some(number).filter(|number| !(30..90).contains(number));
            roster.record_echo(incarnation("b", 1).addr, named.or(Some(9)));
            roster.record_echo(incarnation("c", 1).addr, has_third.then_some(number));
            let a = with_keys(&[2, 1], observation("a", 5, number, true));
            let mut b = with_keys(keys, observation("b", 1, round.heartbeat, true));
            b.behind = round.behind;
            now += QUIET / 3;
            roster.update(vec![a, b], now)
        });
        let states = views.map(|view| (view.members["b"].alive, view.members["b"].deaf));
        let states: Vec<State> = states.collect();
        assert_eq!(states, expected, "{keys:?}, third member: {has_third}");
    }
}

/// A speaker that was started after a change of keys has fewer than the others, for minutes.
#[test]
fn it_is_dead_if_it_has_the_key_in_use_whatever_others_it_has_or_if_it_names_none() {
    for keys in [&[2, 1][..], &[2], &[3, 2], &[]] {
        check(keys, usual, &[ALIVE, DEAF, ALIVE]);
    }
}

#[test]
fn it_stays_alive_if_it_lacks_the_key_in_use() {
    check(&[1], usual, &[ALIVE]);
}

#[test]
fn a_change_of_keys_does_not_revive_it() {
    let round = |number| Round {
        key: if number < 70 { 1 } else { 2 },
        ..usual(number)
    };
    check(&[1], round, &[ALIVE, DEAF, ALIVE]);
}

#[test]
fn it_is_deaf_only_while_its_heartbeats_arrive() {
    check(&[2], |number| usual(number.min(60)), &[ALIVE, DEAF, SILENT]);
}

/// Otherwise this speaker would leave the key by which it hears again.
#[test]
fn it_stays_deaf_until_what_it_has_published_meanwhile_is_here() {
    let round = |number| Round {
        behind: (60..100).contains(&number),
        ..usual(number)
    };
    check(&[2], round, &[ALIVE, DEAF, ALIVE]);
}

/// The member has missed a change of keys, and has taken IPs. These IPs have two owners until the member
/// hears its peers.
#[test]
fn after_a_silence_it_is_deaf_at_once_also_if_it_has_published_something() {
    let round = |number: u64| Round {
        behind: (60..100).contains(&number),
        ..usual(if number < 60 { number.min(29) } else { number })
    };
    check(&[1], round, &[ALIVE, SILENT, DEAF, ALIVE]);
}
