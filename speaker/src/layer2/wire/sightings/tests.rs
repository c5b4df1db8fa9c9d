//! Tests what passes to the engine, in quiet times and in a flood. Pure.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use super::{CLAIMANTS, FrameKind, Mac, Observed, Sighting, Sightings, WINDOW, is_of_interest};

fn sighting(ip: u32, mac: u32, at: Instant) -> Sighting {
    let [a, b, c, d] = mac.to_be_bytes();
    Sighting {
        link: 1,
        ip: Ipv4Addr::from(ip).into(),
        mac: Mac([2, 0, a, b, c, d]),
        kind: FrameKind::Reply,
        at,
    }
}

#[test]
fn an_owner_that_answers_is_not_hidden_by_hosts_that_test_its_address() {
    let (mut sightings, now) = (Sightings::default(), Instant::now());
    for mac in 0..100 {
        let test = Sighting {
            kind: FrameKind::ArpProbe,
            ..sighting(1, mac, now)
        };
        sightings.observe(test, true);
    }
    let answer = sighting(1, 100, now);
    assert_eq!(sightings.observe(answer, true), Observed::Passes);
}

#[test]
fn a_test_of_an_address_matters_where_it_is_asked_for_too() {
    for (kind, is_owned, is_asked, matters) in [
        (FrameKind::ArpProbe, false, true, true),
        (FrameKind::ArpProbe, false, false, false),
        // Some hosts ask for any address like this.
        (FrameKind::ArpProbe, true, true, false),
        (FrameKind::DadProbe, false, true, true),
        (FrameKind::DadProbe, false, false, false),
        (FrameKind::DadProbe, true, false, true),
    ] {
        let reported = is_of_interest(kind, is_owned, true, is_asked);
        assert_eq!(reported, matters, "{kind:?}, {is_owned}, {is_asked}");
    }
}

#[test]
fn every_first_answer_to_a_question_passes_at_once() {
    let (mut sightings, now) = (Sightings::default(), Instant::now());
    for ip in 0..10_000 {
        for mac in [1, 2] {
            let observed = sightings.observe(sighting(ip, mac, now), true);
            assert_eq!(observed, Observed::Passes);
        }
    }
}

#[test]
fn a_repeated_sighting_passes_when_the_window_ends() {
    for asked in [false, true] {
        let (mut sightings, now) = (Sightings::default(), Instant::now());
        let last = sighting(7, 1, now + Duration::from_millis(2));
        sightings.observe(sighting(7, 1, now), asked);
        let second = sightings.observe(sighting(7, 1, now), asked);
        assert_eq!(second, Observed::Kept);
        assert_eq!(sightings.observe(last, asked), Observed::Kept);
        assert_eq!(sightings.flush(now + WINDOW / 2), []);
        assert_eq!(sightings.flush(now + WINDOW), [last]);
    }
}

/// The number that passes in one second of 50,000 claims a second, and the largest
/// number of entries kept meanwhile.
fn flood(claim: impl Fn(u32) -> (u32, u32)) -> (usize, usize) {
    let (mut sightings, start) = (Sightings::default(), Instant::now());
    let (mut passed, mut entries) = (0, 0);
    for number in 0..50_000 {
        let now = start + Duration::from_micros(20) * number;
        let (ip, mac) = claim(number);
        passed += sightings.flush(now).len();
        let observed = sightings.observe(sighting(ip, mac, now), false);
        passed += usize::from(observed == Observed::Passes);
        entries = entries.max(sightings.claimants.len() + sightings.sources.len());
    }
    for round in 1..1000 {
        sightings.flush(start + Duration::from_secs(1) + WINDOW * round);
    }
    assert!(sightings.claimants.is_empty() && sightings.ends().is_none());
    (passed, entries)
}

#[test]
fn a_flood_passes_at_a_fixed_rate_and_leaves_nothing_behind() {
    let one_claim = |_| (7, 1);
    let one_source = |number| (number % 1000, 1);
    let made_up_sources = |number: u32| (number % 1000, number);
    let few_sources_many_times = |number| (number % 100, number % 4);
    for (most, (passed, entries)) in [
        (264, flood(one_claim)),
        (264, flood(one_source)),
        (1256, flood(made_up_sources)),
        (1056, flood(few_sources_many_times)),
    ] {
        assert!((50..=most + 1).contains(&passed), "{passed} of {most}");
        assert!(entries < 2000, "{entries} entries");
    }
}

#[test]
fn a_flood_does_not_hide_the_answer_to_a_question() {
    let (mut sightings, now) = (Sightings::default(), Instant::now());
    for number in 0..50_000 {
        sightings.observe(sighting(number % 1000, number, now), false);
    }
    let answer = sightings.observe(sighting(5000, 1, now), true);
    assert_eq!(answer, Observed::Passes);
}

#[test]
fn forged_claimants_of_one_address_are_bounded() {
    let (mut sightings, now) = (Sightings::default(), Instant::now());
    let observed = (0..=255).map(|mac| sightings.observe(sighting(7, mac, now), true));
    let passed = observed
        .filter(|observed| *observed == Observed::Passes)
        .count();
    assert_eq!(passed, CLAIMANTS);
}
