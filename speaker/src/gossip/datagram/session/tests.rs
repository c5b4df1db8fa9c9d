//! Tests of replays: a copy has no effect, and neither has what was made for a former
//! start.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::{
    GREETINGS_MAX, ReplayCheck, SESSIONS_MAX, Sessions, Stamp, read_header, read_refusal,
    write_header,
};

fn at(host: u8) -> SocketAddr {
    ([10, 0, 0, host], 9618).into()
}

fn start(number: u8) -> Sessions {
    Sessions::new([number; 16])
}

/// `a` learns the start of `b`, which runs at `at(2)`.
fn acquainted() -> (Sessions, Sessions, Instant) {
    let (mut a, mut b, now) = (start(1), start(2), Instant::now());
    let first = a.stamp(at(2), None);
    assert_eq!(b.receive(&first, at(1), now), ReplayCheck::Greet);
    let greeting = b.stamp(at(1), Some(first.by));
    assert_eq!(a.receive(&greeting, at(2), now), ReplayCheck::Accept);
    (a, b, now)
}

#[test]
fn a_datagram_is_accepted_once() {
    let (mut a, mut b, now) = acquainted();
    let stamp = a.stamp(at(2), None);
    assert_eq!(b.receive(&stamp, at(1), now), ReplayCheck::Accept);
    assert_eq!(b.receive(&stamp, at(1), now), ReplayCheck::Refuse);
    assert_eq!(b.receive(&stamp, at(9), now), ReplayCheck::Refuse);
}

#[test]
fn the_refusal_of_a_copy_does_not_look_like_a_revert_and_gets_no_refusal() {
    let (mut a, mut b, now) = acquainted();
    let stamp = a.stamp(at(2), None);
    b.receive(&stamp, at(1), now);
    let refusal = b.refusal(&stamp, b"fragment", now).unwrap();
    let seen = read_refusal(&refusal).unwrap();
    assert!(!a.is_behind(seen));
    assert_eq!(b.refusal(&stamp, &refusal, now), None);
    a.revert();
    assert!(a.is_behind(seen));
}

#[test]
fn an_answer_is_accepted_without_a_greeting() {
    let (mut a, mut b, now) = acquainted();
    let stamp = a.stamp(at(2), None);
    assert_eq!(b.receive(&stamp, at(1), now), ReplayCheck::Accept);
    let answer = b.stamp(at(1), None);
    assert_eq!(a.receive(&answer, at(2), now), ReplayCheck::Accept);
}

#[test]
fn datagrams_may_overtake_each_other() {
    let (mut a, mut b, now) = acquainted();
    let mut stamps: Vec<Stamp> = (0..64).map(|_| a.stamp(at(2), None)).collect();
    stamps.reverse();
    for stamp in &stamps {
        assert_eq!(b.receive(stamp, at(1), now), ReplayCheck::Accept);
    }
}

#[test]
fn a_copy_is_refused_however_old_it_is() {
    let (mut a, mut b, now) = acquainted();
    let stamps: Vec<Stamp> = (0..1_000).map(|_| a.stamp(at(2), None)).collect();
    for stamp in &stamps {
        assert_eq!(b.receive(stamp, at(1), now), ReplayCheck::Accept);
    }
    for stamp in &stamps {
        assert_eq!(b.receive(stamp, at(1), now), ReplayCheck::Refuse);
    }
}

#[test]
fn what_was_made_for_a_former_start_is_not_accepted() {
    let (mut a, _, now) = acquainted();
    let recorded = a.stamp(at(2), None);
    let mut restarted = start(3);
    assert_eq!(restarted.receive(&recorded, at(1), now), ReplayCheck::Greet);
    let greeting = restarted.stamp(at(1), Some(recorded.by));
    assert_eq!(a.receive(&greeting, at(2), now), ReplayCheck::Accept);
    let again = a.stamp(at(2), None);
    assert_eq!(restarted.receive(&again, at(1), now), ReplayCheck::Accept);
    assert_eq!(
        restarted.receive(&recorded, at(1), now),
        ReplayCheck::Refuse
    );
}

#[test]
fn a_speakers_own_datagrams_are_refused() {
    let (mut a, now) = (start(1), Instant::now());
    let own = a.stamp(at(2), None);
    assert_eq!(a.receive(&own, at(9), now), ReplayCheck::Refuse);
}

#[test]
fn greetings_are_limited() {
    let (mut b, now) = (start(2), Instant::now());
    let replayed = start(1).stamp(at(2), None);
    let mut greeted = |now| {
        let verdicts = (0..GREETINGS_MAX * 2).map(|_| b.receive(&replayed, at(1), now));
        verdicts
            .filter(|verdict| *verdict == ReplayCheck::Greet)
            .count()
    };
    let most = usize::try_from(GREETINGS_MAX).unwrap();
    assert_eq!(greeted(now), most);
    assert_eq!(greeted(now + Duration::from_millis(999)), 0);
    assert_eq!(greeted(now + Duration::from_secs(1)), most);
}

#[test]
fn no_more_than_a_bounded_number_of_starts_is_remembered() {
    let (mut b, now) = (start(2), Instant::now());
    let to = b.stamp(at(1), None).by;
    let mut by = 1_000;
    while !b.are_full() {
        by += 1;
        let stamp = Stamp { by, number: 1, to };
        assert_eq!(b.receive(&stamp, at(1), now), ReplayCheck::Accept);
    }
    assert_eq!(b.windows.len(), SESSIONS_MAX + 1);
}

#[test]
fn no_two_datagrams_have_the_same_nonce() {
    let mut a = start(1);
    let [first, second] = [(); 2].map(|()| a.stamp(at(2), None));
    assert_ne!(a.nonce(&first), a.nonce(&second));
    assert_ne!(a.nonce(&first), start(2).nonce(&first));
}

#[test]
fn a_header_is_read_back_with_what_follows() {
    for address in ["10.0.0.1:9618", "[fd00::1]:9618"] {
        let address = address.parse().unwrap();
        let datagram = [&write_header(7, address)[..], b"part"].concat();
        assert_eq!(read_header(&datagram), Some((7, address, &b"part"[..])));
        assert_eq!(read_header(&datagram[..25]), None);
    }
}
