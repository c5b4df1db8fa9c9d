//! How many exchanges the rounds cause, and how fast these spread a heartbeat.

use std::net::Ipv4Addr;

use super::*;

fn address(member: usize) -> SocketAddr {
    (Ipv4Addr::from(u32::try_from(member).unwrap()), 9618).into()
}

fn number(address: SocketAddr) -> usize {
    let SocketAddr::V4(address) = address else {
        panic!("{address}")
    };
    usize::try_from(address.ip().to_bits()).unwrap()
}

fn partners(interval: Interval, own: usize, members: usize) -> Partners {
    let live = (0..members)
        .filter(|other| *other != own)
        .map(address)
        .collect();
    Partners {
        interval,
        members,
        nodes: members,
        live,
    }
}

/// The most and the fewest exchanges between the first two members in three seconds, whatever the phases
/// of their rounds. Those between the pair `cut` get no answer.
fn exchanges(interval: Interval, are_at_rest: &[bool], cut: Option<[usize; 2]>) -> (usize, usize) {
    let counts = [0, 1, 12, 13, 24, 25, 26, 37, 38, 49].map(|delay| {
        let (start, members, mut count) = (Instant::now(), are_at_rest.len(), 0);
        let all = Vec::from_iter((0..members).map(|own| partners(interval, own, members)));
        let mut rounds = Vec::from_iter((0..members).map(|own| Rounds {
            is_at_rest: are_at_rest[own],
            ..Rounds::new(address(own))
        }));
        for (at, one) in (0..4_000).flat_map(|at| (0..members).map(move |one| (at, one))) {
            let now = start + Duration::from_millis(at as u64);
            if at < one * delay % 50 || now < rounds[one].next(&all[one], now) {
                continue;
            }
            for other in rounds[one].begin(&all[one], now).into_iter().map(number) {
                if cut != Some([one.min(other), one.max(other)]) {
                    rounds[other].reply_sent(address(one), now);
                    rounds[one].reply_received(address(other), now);
                }
                count += usize::from(one + other == 1 && at >= 1_000);
            }
        }
        count
    });
    (*counts.iter().max().unwrap(), *counts.iter().min().unwrap())
}

#[test]
fn every_two_members_of_a_full_mesh_exchange_once_in_each_round() {
    assert_eq!(exchanges(Interval::BySize, &[false; 2], None), (60, 60));
    assert_eq!(exchanges(Interval::BySize, &[false; 5], None), (60, 60));
    assert_eq!(exchanges(Interval::BySize, &[false; 10], None), (30, 30));
}

#[test]
fn at_rest_they_exchange_twice_a_second() {
    assert_eq!(exchanges(Interval::BySize, &[true; 3], None), (6, 6));
    assert_eq!(exchanges(Interval::BySize, &[true; 10], None), (6, 6));
}

#[test]
fn no_round_is_left_out_if_one_of_them_is_not_at_rest_or_gets_no_answer_from_somebody() {
    assert_eq!(
        exchanges(Interval::BySize, &[true, false, true], None),
        (60, 60)
    );
    assert_eq!(
        exchanges(Interval::BySize, &[true; 3], Some([0, 1])),
        (120, 120)
    );
    assert_eq!(
        exchanges(Interval::BySize, &[true; 3], Some([0, 2])),
        (60, 60)
    );
}

#[test]
fn a_speaker_sleeps_through_its_rest_and_has_a_round_due_when_the_rest_ends() {
    let (partners, now) = (partners(Interval::BySize, 0, 3), Instant::now());
    let mut rounds = Rounds {
        is_at_rest: true,
        ..Rounds::new(address(0))
    };
    for peer in rounds.begin(&partners, now) {
        rounds.reply_received(peer, now);
    }
    assert_eq!(rounds.next(&partners, now), now + AT_REST);
    rounds.is_at_rest = false;
    assert_eq!(rounds.next(&partners, now), now + Interval::BySize.of(3));
}

/// Each exchange gives both sides the newer heartbeat of every member, as chitchat's digests do.
#[test]
fn up_to_the_limit_of_speakers_no_live_member_is_silent_for_long_enough_to_die() {
    for members in [11, 50, 200, 800] {
        let all = Vec::from_iter((0..members).map(|own| partners(Interval::BySize, own, members)));
        let mut rounds = Vec::from_iter((0..members).map(|own| Rounds::new(address(own))));
        // For each observer and member: the heartbeat, and the turn in which it last advanced.
        let mut known = vec![vec![(0, 0); members]; members];
        let (now, mut longest) = (Instant::now(), 0);
        for turn in 1..=members * 12 {
            let one = turn % members;
            for other in rounds[one].begin(&all[one], now).into_iter().map(number) {
                (known[one][one].0, known[other][other].0) = (turn, turn);
                let [ours, theirs] = known.get_disjoint_mut([one, other]).unwrap();
                for (first, second) in ours
                    .iter_mut()
                    .zip(theirs)
                    .filter(|(first, second)| first.0 != second.0)
                {
                    let (newer, older) = if first.0 > second.0 {
                        (first.0, second)
                    } else {
                        (second.0, first)
                    };
                    longest = longest.max(turn - older.1);
                    *older = (newer, turn);
                }
            }
        }
        let silence = Interval::BySize
            .of(members)
            .mul_f64(longest as f64 / members as f64);
        assert!(
            silence < Interval::BySize.longest_silence(members),
            "{members}: {silence:?}"
        );
    }
}
