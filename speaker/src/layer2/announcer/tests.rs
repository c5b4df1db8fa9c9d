//! Tests when which IP is announced.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::{Duration, Instant};

use super::{AnnounceOptions, Announcer, UnicastArp};
use crate::layer2::arp_budget::Urgency;
use crate::layer2::wire::frame::Form;

const MINUTE: Duration = Duration::from_secs(60);

fn ip(number: u32) -> IpAddr {
    IpAddr::V4(Ipv4Addr::from_bits(0xC000_0200 + number))
}

fn announcer(refresh: u64, rate: u32) -> Announcer {
    Announcer::new(AnnounceOptions {
        arp_limit: None,
        unicast_arp: UnicastArp::Capped,
        refresh: (refresh > 0).then(|| Duration::from_secs(refresh)),
        rate,
    })
}

/// The frames until `end`: milliseconds after the start, the IP, and the form.
fn sent(announcer: &mut Announcer, start: Instant, end: Duration) -> Vec<(u128, (IpAddr, Form))> {
    let mut sent = Vec::new();
    while let Some(at) = announcer.next_timeout().filter(|at| *at <= start + end) {
        let due = announcer.due(usize::MAX, at).into_iter();
        sent.extend(due.map(|frame| ((at - start).as_millis(), frame)));
    }
    sent
}

#[test]
fn announces_at_once_then_with_gaps_over_a_second_then_slowly() {
    for ip in [ip(0), Ipv6Addr::LOCALHOST.into()] {
        let (mut announcer, start) = (announcer(60, 2_000), Instant::now());
        announcer.start(ip, start, start);
        let sent = sent(&mut announcer, start, Duration::from_secs(125));
        for form in Form::of(ip) {
            let times = sent.iter().filter(|(_, frame)| *frame == (ip, *form));
            let times: Vec<u128> = times.map(|(at, _)| *at).collect();
            assert_eq!(times, [0, 1100, 2200, 4400, 8800, 60_000, 120_000]);
        }
        assert_eq!(sent.len(), 7 * Form::of(ip).len());
    }
}

#[test]
fn a_new_ip_waits_for_room_and_then_goes_before_the_repeats() {
    let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
    announcer.start(ip(0), start, start);
    announcer.start(ip(1), start, start);
    announcer.defer(ip(1), Urgency::Repeat);
    assert_eq!(announcer.due(0, start), [(ip(0), Form::Request)]);
    assert_eq!(announcer.due(4, start), [(ip(1), Form::Request)]);
}

#[test]
fn a_planned_move_waits_for_room_and_no_unicast_frame_takes_that_room() {
    let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
    announcer.start(ip(0), start, start);
    announcer.defer(ip(0), Urgency::Reminder);
    assert_eq!(announcer.due(0, start), []);
    assert!(!announcer.spare(start));
    assert_eq!(announcer.due(1, start), [(ip(0), Form::Request)]);
    assert!(announcer.spare(start));
}

#[test]
fn a_reminder_waits_for_room_but_needs_less_than_a_repeat() {
    let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
    announcer.start(ip(0), start, start);
    assert_eq!(announcer.due(0, start).len(), 1);
    announcer.start_again(ip(0), start);
    assert_eq!(announcer.due(0, start), []);
    assert_eq!(announcer.due(3, start), [(ip(0), Form::Request)]);
}

#[test]
fn without_room_only_first_frames_and_ipv6_are_sent_at_once_and_one_repeat_a_second() {
    let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
    let ipv6 = Ipv6Addr::LOCALHOST.into();
    for ip in [ip(0), ip(1), ipv6] {
        announcer.start(ip, start, start);
    }
    let first = [
        (ip(0), Form::Request),
        (ip(1), Form::Request),
        (ipv6, Form::of(ipv6)[0]),
    ];
    assert_eq!(announcer.due(0, start)[..3], first);
    assert!(
        announcer.spare(start),
        "a phone need not wait for the repeats"
    );
    announcer.stop(ipv6);
    let mut times = Vec::new();
    while let Some(at) = announcer.next_timeout() {
        times.extend(announcer.due(0, at).iter().map(|_| at - start));
    }
    assert_eq!(times.len(), 2 * 9);
    assert!(
        times.is_sorted_by(|a, b| *a + Duration::from_secs(1) <= *b),
        "{times:?}"
    );
}

#[test]
fn the_repeats_of_many_ips_wait_for_no_room() {
    let (mut announcer, now) = (announcer(0, 2_000), Instant::now());
    (0..40).for_each(|number| announcer.start(ip(number), now, now));
    assert_eq!(announcer.due(0, now).len(), 80);
}

#[test]
fn stops_after_the_repeats_without_a_refresh() {
    let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
    announcer.start(ip(0), start, start);
    let sent = sent(&mut announcer, start, Duration::from_secs(999));
    assert_eq!(sent.len(), 5 * 2);
}

#[test]
fn a_withdrawn_ip_is_not_announced_again() {
    let (mut announcer, now) = (announcer(60, 2_000), Instant::now());
    announcer.start(ip(0), now, now);
    announcer.stop(ip(0));
    assert!(announcer.due(usize::MAX, now).is_empty());
    assert_eq!(announcer.next_timeout(), None);
}

/// The second announcement is for equipment that ignores two changes within a second.
#[test]
fn an_ip_that_is_defended_for_its_owner_is_announced_twice_and_never_refreshed() {
    for ip in [ip(0), Ipv6Addr::LOCALHOST.into()] {
        let (mut announcer, start) = (announcer(60, 2_000), Instant::now());
        announcer.defend(ip, start);
        let sent = sent(&mut announcer, start, MINUTE * 3);
        let both = [0_u128, 1100].into_iter();
        let both = both.flat_map(|at| Form::of(ip).iter().map(move |form| (at, (ip, *form))));
        assert_eq!(sent, both.collect::<Vec<_>>());
        assert_eq!(announcer.next_timeout(), None);
    }
}

#[test]
fn an_ip_that_is_claimed_all_the_time_is_defended_at_most_once_a_second() {
    for ip in [ip(0), Ipv6Addr::LOCALHOST.into()] {
        let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
        let mut times = Vec::new();
        for millisecond in 0..5_000 {
            let now = start + Duration::from_millis(millisecond);
            announcer.defend(ip, now);
            times.extend(announcer.due(usize::MAX, now).iter().map(|_| millisecond));
        }
        assert_eq!(times.len(), 5 * Form::of(ip).len());
        times.dedup();
        assert_eq!(times, [0, 1100, 2200, 3300, 4400]);
    }
}

#[test]
fn many_ips_that_are_defended_keep_to_the_rate_and_none_that_is_taken_over_waits_for_them() {
    let (mut announcer, start) = (announcer(0, 200), Instant::now());
    (1..=1_000).for_each(|number| announcer.defend(ip(number), start));
    announcer.start(ip(0), start, start);
    let sent = sent(&mut announcer, start, MINUTE);
    assert_eq!(sent[0].1, (ip(0), Form::Request));
    assert_eq!(sent.len(), 1_000 * 2 * 2 + 5 * 2);
    let mut seconds = sent.windows(211);
    assert!(seconds.all(|sent| sent[210].0 - sent[0].0 >= 1_000));
}

#[test]
fn the_ip_without_an_answer_for_longest_is_announced_first() {
    let (mut announcer, now) = (announcer(0, 2_000), Instant::now());
    announcer.start(ip(1), now, now);
    announcer.start(ip(2), now - Duration::from_millis(100), now);
    announcer.start(ip(3), now - Duration::from_millis(50), now);
    let order: Vec<IpAddr> = announcer
        .due(usize::MAX, now)
        .into_iter()
        .map(|(ip, _)| ip)
        .collect();
    assert_eq!(order[..3], [ip(2), ip(3), ip(1)]);
}

#[test]
fn the_ip_that_was_asked_for_last_is_announced_first_but_not_more_often() {
    let (mut announcer, now) = (announcer(0, 10), Instant::now());
    (0..5).for_each(|number| announcer.start(ip(number), now, now));
    assert_eq!(announcer.due(usize::MAX, now), [(ip(0), Form::Request)]);
    for (number, seconds) in [(0, 1), (3, 60), (4, 2), (9, 1)] {
        announcer.requested(ip(number), now - Duration::from_secs(seconds));
    }
    let sent = sent(&mut announcer, now, MINUTE);
    let order: Vec<IpAddr> = sent.iter().map(|(_, (ip, _))| *ip).collect();
    assert_eq!(order[..4], [4, 3, 1, 2].map(ip));
    assert_eq!(1 + order.len(), 5 * 5 * 2);
}

#[test]
fn a_takeover_of_many_ips_keeps_to_the_rate_and_announces_each_once_before_any_again() {
    for (rate, last) in [(200, 4_900..=5_000), (2_000, 440..=500)] {
        let (mut announcer, start) = (announcer(0, rate), Instant::now());
        (0..1_000).for_each(|number| announcer.start(ip(number), start, start));
        let sent = sent(&mut announcer, start, MINUTE);
        assert_eq!(sent.len(), 1_000 * 5 * 2);
        let first: BTreeSet<IpAddr> = sent[..1_000].iter().map(|(_, (ip, _))| *ip).collect();
        assert_eq!(first.len(), 1_000);
        assert!(last.contains(&sent[999].0), "{rate}: {} ms", sent[999].0);
        let most = usize::try_from(rate + rate / 20).unwrap();
        let mut seconds = sent.windows(most + 1);
        assert!(seconds.all(|sent| sent[most].0 - sent[0].0 >= 1_000));
    }
}

#[test]
fn an_ip_that_is_taken_over_later_goes_before_the_repetitions_of_others() {
    let (mut announcer, start) = (announcer(0, 200), Instant::now());
    (0..1_000).for_each(|number| announcer.start(ip(number), start, start));
    let later = Duration::from_secs(7);
    sent(&mut announcer, start, later);
    announcer.start(ip(1_000), start + later, start + later);
    let next = sent(&mut announcer, start + later, Duration::from_millis(10));
    assert_eq!(next[0].1, (ip(1_000), Form::Request));
}

#[test]
fn an_ip_that_is_taken_over_goes_before_those_that_are_announced_as_if_new() {
    let (mut announcer, now) = (announcer(0, 2_000), Instant::now());
    (0..1_000).for_each(|number| announcer.start_again(ip(number), now));
    announcer.start(ip(1_000), now, now);
    assert_eq!(announcer.due(usize::MAX, now)[0].0, ip(1_000));
}

#[test]
fn ips_that_are_announced_again_keep_none_waiting_that_was_taken_over() {
    let (mut announcer, start) = (announcer(0, 2_000), Instant::now());
    (0..1_000).for_each(|number| announcer.start(ip(number), start, start));
    let later = Duration::from_millis(200);
    let mut first = sent(&mut announcer, start, later);
    (0..1_000).for_each(|number| announcer.start_again(ip(number), start + later));
    while announcer.waiting_since() == Some(start) {
        let at = announcer.next_timeout().unwrap();
        first.extend(sent(&mut announcer, at, Duration::ZERO));
    }
    assert_eq!(announcer.waiting_since(), None);
    let ips: BTreeSet<IpAddr> = first.iter().map(|(_, (ip, _))| *ip).collect();
    assert!(
        ips.len() == 1_000 && first.len() <= 1_010,
        "{}",
        first.len()
    );
}

#[test]
fn a_node_at_rest_refreshes_at_most_one_ip_a_second_and_each_in_its_turn() {
    for ips in [5, 1_000, 5_000] {
        let (mut announcer, start) = (announcer(60, 2_000), Instant::now());
        (0..ips).for_each(|number| announcer.start(ip(number), start, start));
        sent(&mut announcer, start, MINUTE);
        let sent = sent(&mut announcer, start + MINUTE, MINUTE);
        assert!(sent.len() <= 60 * 2, "{ips} IPs: {} a minute", sent.len());
        let refreshed: BTreeSet<IpAddr> = sent.iter().map(|(_, (ip, _))| *ip).collect();
        assert_eq!(refreshed.len() * 2, sent.len());
    }
}
