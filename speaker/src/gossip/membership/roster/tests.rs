//! Tests of the roster: who is shown, who is alive, who is contacted.

mod keys;
mod rest;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::record::KEYS_TIMEOUT;
use super::{Incarnation, Observation, Roster};
use crate::gossip::membership::interval::Interval;
use crate::gossip::membership::view::View;

const QUIET: Duration = Duration::from_millis(150);

fn incarnation(node: &str, generation: u64) -> Incarnation {
    let host = node.bytes().last().unwrap_or_default();
    Incarnation {
        node: node.to_owned(),
        generation,
        addr: SocketAddr::from(([10, 0, 0, host], 9618)),
    }
}

fn observation(node: &str, generation: u64, heartbeat: u64, alive: bool) -> Observation {
    let value = format!("{node}/{generation}");
    Observation {
        id: incarnation(node, generation),
        heartbeat,
        version: (0, 1),
        is_regular: alive,
        scheduled_for_deletion: false,
        behind: false,
        complete: true,
        state: Some(BTreeMap::from([("key".to_owned(), value)])),
    }
}

fn roster() -> Roster {
    Roster::new(incarnation("a", 5), Interval::Fixed(QUIET / 3))
}

/// Lets time pass in which chitchat shows this of `b`, from `from` on; returns the last new view.
fn rest(roster: &mut Roster, shown: &Observation, from: Instant, time: Duration) -> Option<View> {
    let steps = (1..).map(|step| QUIET / 6 * step);
    let steps = steps.take_while(|at| *at < time).chain([time]);
    let views = steps.filter_map(|at| roster.update(vec![shown.clone()], from + at));
    views.last()
}

fn shown(view: &View, node: &str) -> (u64, bool) {
    let member = &view.members[node];
    (member.generation, member.alive)
}

#[test]
fn no_change_makes_no_new_view() {
    let (mut roster, now) = (roster(), Instant::now());
    assert!(
        roster
            .update(vec![observation("b", 1, 1, true)], now)
            .is_some()
    );
    assert!(
        roster
            .update(vec![observation("b", 1, 2, true)], now)
            .is_none()
    );
}

/// Otherwise its IPs could be taken while it stalls and still answers.
#[test]
fn a_very_short_interval_lets_no_member_die_sooner() {
    let interval = Interval::Fixed(Duration::from_millis(10));
    let (mut roster, start) = (Roster::new(incarnation("a", 5), interval), Instant::now());
    roster.update(vec![observation("b", 1, 1, true)], start);
    let (dead, step) = (observation("b", 1, 1, false), QUIET / 6);
    assert!(rest(&mut roster, &dead, start, QUIET - step).is_none());
    let view = roster.update(vec![dead], start + QUIET).unwrap();
    assert_eq!(shown(&view, "b"), (1, false));
}

#[test]
fn a_deleted_key_makes_a_new_view() {
    let (mut roster, now) = (roster(), Instant::now());
    roster.update(vec![observation("b", 1, 1, true)], now);
    let mut bare = observation("b", 1, 2, true);
    (bare.version, bare.state) = ((0, 2), Some(BTreeMap::new()));
    let view = roster.update(vec![bare], now).unwrap();
    assert!(view.members["b"].state.is_empty());
    assert_eq!(roster.version(&incarnation("b", 1)), Some((0, 2)));
}

#[test]
fn an_unchanged_member_is_the_same_value_in_the_next_view() {
    let (mut roster, now) = (roster(), Instant::now());
    let observed = ["b", "c"].map(|node| observation(node, 1, 1, true));
    let first = roster.update(observed.to_vec(), now).unwrap();
    let mut changed = observation("c", 1, 2, true);
    (changed.version, changed.state) = ((0, 2), Some(BTreeMap::new()));
    let second = roster.update(vec![observation("b", 1, 2, true), changed], now);
    let second = second.unwrap();
    let same = |node: &str| Arc::ptr_eq(&first.members[node], &second.members[node]);
    assert!(same("b") && !same("c"));
}

#[test]
fn a_member_is_not_there_before_its_keys_are() {
    let (mut roster, now) = (roster(), Instant::now());
    let mut partly = observation("b", 1, 1, true);
    partly.complete = false;
    assert!(roster.update(vec![partly.clone()], now).is_none());
    (partly.complete, partly.behind) = (true, true);
    assert!(roster.update(vec![partly], now).is_none());
    let whole = observation("b", 1, 2, true);
    let view = roster.update(vec![whole], now).unwrap();
    assert_eq!(shown(&view, "b"), (1, true));
}

#[test]
fn a_member_that_was_cut_off_lives_again_once_its_new_keys_are_here() {
    let (mut roster, start) = (roster(), Instant::now());
    roster.update(vec![observation("b", 1, 1, true)], start);
    let dead = observation("b", 1, 1, false);
    let view = rest(&mut roster, &dead, start, QUIET * 2).unwrap();
    assert_eq!(shown(&view, "b"), (1, false));
    let mut back = observation("b", 1, 2, true);
    back.behind = true;
    let now = start + QUIET * 2;
    assert!(roster.update(vec![back.clone()], now).is_none());
    (back.behind, back.version) = (false, (0, 2));
    let view = roster.update(vec![back.clone()], now).unwrap();
    assert_eq!(shown(&view, "b"), (1, true));
    // A live member publishes all the time.
    back.behind = true;
    assert!(roster.update(vec![back], now).is_none());
}

#[test]
fn a_member_whose_new_keys_never_arrive_lives_again_after_a_while() {
    let (mut roster, start) = (roster(), Instant::now());
    let mut back = observation("b", 1, 1, true);
    roster.update(vec![back.clone()], start);
    let returned = start + QUIET * 2;
    let view = rest(
        &mut roster,
        &observation("b", 1, 1, false),
        start,
        QUIET * 2,
    );
    assert_eq!(shown(&view.unwrap(), "b"), (1, false));
    let mut newcomer = observation("c", 1, 1, true);
    (back.behind, newcomer.behind) = (true, true);
    let mut update = |at| {
        (back.heartbeat, newcomer.heartbeat) = (back.heartbeat + 1, newcomer.heartbeat + 1);
        roster.update(vec![back.clone(), newcomer.clone()], returned + at)
    };
    let mut at = Duration::ZERO;
    while at < KEYS_TIMEOUT {
        assert!(update(at).is_none(), "{at:?}");
        at += QUIET / 6;
    }
    let view = update(at).unwrap();
    assert_eq!([shown(&view, "b"), shown(&view, "c")], [(1, true); 2]);
    assert!(update(at + QUIET / 6).is_none());
}

#[test]
fn a_restarted_speaker_replaces_its_former_self_when_its_keys_are_here() {
    let (mut roster, now) = (roster(), Instant::now());
    let former = observation("b", 1, 1, false);
    let mut restarted = observation("b", 2, 1, true);
    restarted.complete = false;
    let first = roster.update(vec![former.clone(), restarted.clone()], now);
    assert_eq!(shown(&first.unwrap(), "b"), (1, false));
    restarted.complete = true;
    let second = roster.update(vec![former, restarted], now);
    assert_eq!(shown(&second.unwrap(), "b"), (2, true));
}

#[test]
fn a_verdict_waits_until_the_silence_is_long() {
    let (mut roster, start) = (roster(), Instant::now());
    roster.update(vec![observation("b", 1, 1, true)], start);
    let (dead, moment) = (observation("b", 1, 1, false), Duration::from_millis(1));
    assert!(rest(&mut roster, &dead, start, QUIET - moment).is_none());
    let view = roster.update(vec![dead], start + QUIET);
    assert_eq!(shown(&view.unwrap(), "b"), (1, false));
}

/// When `b` is shown as dead in a cluster of so many, after regular heartbeats; this node
/// stalls for the time `stall`.
fn death(members: usize, stall: Duration) -> Option<Duration> {
    let (mut roster, start) = (roster(), Instant::now());
    let others = ["c", "d", "e", "f", "g"].into_iter().take(members - 2);
    let nodes: Vec<&str> = ["a", "b"].into_iter().chain(others).collect();
    let moments = (0..40).map(|moment| stall + QUIET / 3 * moment / 2);
    let mut moments = [Duration::ZERO].into_iter().chain(moments);
    moments.find(|time| {
        let heartbeat = |node| {
            if node == "b" {
                1
            } else {
                1 + time.as_micros() as u64
            }
        };
        let all = nodes
            .iter()
            .map(|node| observation(node, 1, heartbeat(*node), true));
        let view = roster.update(all.collect(), start + *time);
        view.is_some_and(|view| !shown(&view, "b").1)
    })
}

#[test]
fn in_a_small_cluster_four_silent_rounds_are_a_death() {
    let round = QUIET / 3;
    assert_eq!(death(2, Duration::ZERO), Some(round * 9 / 2));
    assert_eq!(death(5, Duration::ZERO), Some(round * 9 / 2));
    assert_eq!(death(6, Duration::ZERO), Some(round * 9 / 2));
}

#[test]
fn a_heartbeat_that_waits_while_this_node_stalls_is_no_silence() {
    let round = QUIET / 3;
    assert_eq!(death(3, round * 9), Some(round * (9 + 3) + round / 2));
}

#[test]
fn who_died_in_a_small_cluster_returns_with_a_heartbeat_only() {
    let (round, start) = (QUIET / 3, Instant::now());
    let of_b = |heartbeat| observation("b", 1, heartbeat, true);
    let mut roster = roster();
    let mut shows_b = |all: Vec<Observation>, rounds| {
        let view = roster.update(all, start + round * rounds);
        view.map(|view| shown(&view, "b").1)
    };
    assert_eq!(shows_b(vec![of_b(1)], 0), Some(true));
    let died = (1..=5).find_map(|rounds| shows_b(vec![of_b(1)], rounds));
    assert_eq!(died, Some(false));
    // This node stalled.
    assert_eq!(shows_b(vec![of_b(1)], 9), None);
    let others = ["c", "d", "e", "f", "g"].map(|node| observation(node, 1, 1, true));
    let all = [vec![of_b(1)], others.to_vec()].concat();
    assert_eq!(shows_b(all, 10), Some(false), "a larger cluster");
    assert_eq!(shows_b(vec![of_b(2)], 11), Some(true));
}

#[test]
fn relayed_heartbeats_of_a_dead_member_do_not_revive_it() {
    let (mut roster, now) = (roster(), Instant::now());
    let first = roster.update(vec![observation("b", 1, 1, false)], now);
    assert_eq!(shown(&first.unwrap(), "b"), (1, false));
    assert!(
        roster
            .update(vec![observation("b", 1, 9, false)], now)
            .is_none()
    );
}

#[test]
fn a_dead_member_keeps_its_last_state() {
    let (mut roster, start) = (roster(), Instant::now());
    roster.update(vec![observation("b", 1, 1, true)], start);
    let mut dead = observation("b", 1, 1, false);
    dead.state = None;
    let view = rest(&mut roster, &dead, start, QUIET).unwrap();
    assert_eq!(view.members["b"].state["key"], "b/1");
}

#[test]
fn a_forgotten_member_leaves_the_view() {
    let (mut roster, now) = (roster(), Instant::now());
    roster.update(vec![observation("b", 1, 1, false)], now);
    assert!(roster.update(vec![], now).unwrap().members.is_empty());
}

#[test]
fn the_latest_living_start_of_a_node_counts() {
    let now = Instant::now();
    let cases = [
        ((1, true), (2, true), (2, true)),
        ((1, true), (2, false), (1, true)),
        ((1, false), (2, true), (2, true)),
        ((1, false), (2, false), (2, false)),
    ];
    for (older, newer, expected) in cases {
        let observed =
            [older, newer].map(|(generation, alive)| observation("b", generation, 1, alive));
        let view = roster().update(observed.to_vec(), now).unwrap();
        assert_eq!(shown(&view, "b"), expected, "{older:?} {newer:?}");
    }
}

#[test]
fn the_speaker_itself_is_alive_and_its_own_start_counts() {
    let observed = vec![observation("a", 5, 1, false), observation("a", 6, 1, true)];
    let view = roster().update(observed, Instant::now()).unwrap();
    assert_eq!(shown(&view, "a"), (5, true));
}

#[test]
fn contacts_peers_and_dead_members_but_no_live_ones() {
    let mut roster = roster();
    let observed = vec![
        observation("a", 5, 1, true),
        observation("b", 1, 1, false),
        observation("c", 1, 1, false),
        observation("c", 2, 1, true),
    ];
    roster.update(observed, Instant::now());
    let peers = ["a", "c", "d"].map(|node| incarnation(node, 0).addr);
    let contacted = roster.silent_peers(&BTreeSet::from(peers), 0);
    assert_eq!(contacted, ["b", "d"].map(|node| incarnation(node, 0).addr));
}

#[test]
fn contacts_all_in_turn_when_there_are_many() {
    let peers: BTreeSet<SocketAddr> = (1..=9_u8)
        .map(|host| SocketAddr::from(([10, 0, 1, host], 9618)))
        .collect();
    let mut contacted = BTreeSet::new();
    for round in 0..3 {
        let turn = roster().silent_peers(&peers, round);
        assert_eq!(turn.len(), 4);
        contacted.extend(turn);
    }
    assert_eq!(contacted, peers);
    assert_eq!(roster().silent_peers(&BTreeSet::new(), 3), []);
}

/// The rounds in which `b` dies or returns. `named` tells what the digests of `b` and `c` name in each
/// round, if they arrive.
fn changes(named: impl Fn(u64) -> [Option<Option<u64>>; 2]) -> Vec<u64> {
    let (mut roster, mut now) = (roster(), Instant::now());
    let rounds = (0..100).filter(|round| {
        for (node, digest) in ["b", "c"].into_iter().zip(named(*round)) {
            if let Some(heartbeat) = digest {
                roster.record_echo(incarnation(node, 1).addr, heartbeat);
            }
        }
        now += QUIET / 3;
        let both = [("a", 5), ("b", 1)].map(|(name, start)| observation(name, start, *round, true));
        roster.update(both.into(), now).is_some()
    });
    rounds.skip(1).collect()
}

#[test]
fn a_member_is_dead_while_its_digests_show_that_it_does_not_hear_this_speaker() {
    // An old heartbeat, none, or no digest at all.
    let dead = &[49, 60][..];
    for (meanwhile, expected) in [(Some(Some(9)), dead), (Some(None), dead), (None, &[])] {
        let changes = changes(|round| match round {
            30..60 => [meanwhile, Some(Some(round))],
            _ => [Some(Some(round)); 2],
        });
        assert_eq!(changes, expected, "{meanwhile:?}");
    }
}

#[test]
fn such_a_member_returns_without_a_digest_of_its_own_and_at_once_if_nobody_heard_this_speaker() {
    for (others_hear, expected) in [(true, 78), (false, 60)] {
        let changes = changes(|round| match round {
            ..30 => [Some(Some(round)); 2],
            30..60 => [
                Some(Some(9)),
                Some(Some(if others_hear { round } else { 9 })),
            ],
            _ => [None, Some(Some(round))],
        });
        assert_eq!(changes[1..], [expected], "{others_hear}");
    }
}
