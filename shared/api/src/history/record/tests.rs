//! Tests of merging, of the bounds and of the stored form.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Read;

use flate2::Compression;
use flate2::read::GzEncoder;

use super::{DAY, MAX_BYTES, Record};
use crate::history::{End, Fact, Lack, MAX_NAMED, MoveCause, Moved, Repeats, Sign, What};

const NOW: i64 = 1_800_000_000_000;

fn absent(began: i64, end: End, sign: Sign) -> Fact {
    Fact::new(
        began,
        end,
        What::Node {
            node: "node-2".to_owned(),
            signs: [sign].into(),
        },
    )
}

fn merged<'a>(reports: impl IntoIterator<Item = &'a Fact>) -> Vec<Fact> {
    let mut record = Record::default();
    reports
        .into_iter()
        .for_each(|report| record.merge(report, NOW));
    record.facts
}

fn gzip(json: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    GzEncoder::new(json.as_bytes(), Compression::fast())
        .read_to_end(&mut bytes)
        .unwrap();
    bytes
}

#[test]
fn several_witnesses_give_one_fact_in_any_order_and_however_often() {
    let reports = [
        absent(10_000, End::Open, Sign::KernelSilent),
        absent(10_000, End::At(18_000), Sign::KernelSilent),
        absent(10_400, End::At(18_300), Sign::Stalled),
        absent(10_050, End::Open, Sign::KernelSilent),
        absent(60_000, End::At(62_000), Sign::KernelSilent),
    ];
    let signs = [Sign::KernelSilent, Sign::Stalled].into();
    let first = Fact::new(
        10_000,
        End::At(18_300),
        What::Node {
            node: "node-2".to_owned(),
            signs,
        },
    );
    let expected = [first, reports[4].clone()];
    // A witness reports the end of an absence before the next one.
    for order in [
        [0, 1, 2, 3, 4],
        [3, 2, 4, 1, 0],
        [4, 3, 0, 2, 1],
        [1, 4, 0, 3, 2],
    ] {
        let twice = order.iter().chain(&order).map(|index| &reports[*index]);
        assert_eq!(merged(twice), expected, "{order:?}");
    }
}

#[test]
fn a_repeat_reopens_a_fact_and_a_witness_corrects_a_guessed_end() {
    let once = absent(10_000, End::At(12_000), Sign::KernelSilent);
    let again = |end, total| Fact {
        end,
        repeats: Some(Repeats { times: 2, total }),
        ..once.clone()
    };
    let (open, guessed, seen) = (
        again(End::Open, 2_000),
        again(End::By(90_000), 2_000),
        again(End::At(30_000), 5_000),
    );
    assert_eq!(merged([&once, &open, &once]), std::slice::from_ref(&open));
    assert_eq!(
        merged([&guessed, &open, &once]),
        std::slice::from_ref(&guessed)
    );
    assert_eq!(merged([&guessed, &seen])[0].lasted(), Some(5_000));
}

/// A name that compresses badly.
fn service(number: usize) -> String {
    let mut hasher = DefaultHasher::new();
    number.hash(&mut hasher);
    format!("team-{}/app-{:x}", number % 7, hasher.finish())
}

/// The failure of a node in a cluster with 10,000 Services, of which the same 500 come first.
fn large_incident(began: i64, number: usize) -> Vec<Fact> {
    let named = (0..MAX_NAMED).map(|index| (number * 37 + index * 11) % 500);
    let ip = |index: usize| std::net::Ipv4Addr::from_bits(0x0a00_0000 + index as u32).into();
    let moved = |index| Moved {
        ip: ip(index),
        service: service(index),
        to: "node-1".to_owned(),
    };
    let moves = What::Moves {
        from: Some("node-2".to_owned()),
        cause: MoveCause::Failover,
        to: [("node-1".to_owned(), 3_000)].into(),
        first: named.clone().map(moved).collect(),
    };
    let down = named.map(|index| {
        let what = What::Down {
            service: service(index + 500),
            ip: ip(index + 500),
            lack: Lack::Node("node-2".to_owned()),
        };
        Fact::new(
            began,
            End::At(began + 8_000 + (index * 97 + number) as i64),
            what,
        )
    });
    let rest = [
        absent(began, End::At(began + 8_000), Sign::KernelSilent),
        Fact::new(began, End::At(began + 140), moves),
        Fact::new(
            began,
            End::At(began + 60_000),
            What::MoreDown { count: 3_000 },
        ),
    ];
    down.chain(rest).collect()
}

#[test]
fn thirty_days_of_ten_large_incidents_fit_and_the_oldest_go_beyond_that() {
    for (incidents, is_whole) in [(300, true), (900, false)] {
        let all = (0..incidents).flat_map(|number| {
            large_incident(NOW - (incidents - number) as i64 * DAY / 10, number)
        });
        let mut record = Record {
            facts: all.collect(),
            ..Record::default()
        };
        let (count, last) = (record.facts.len(), record.facts.last().cloned());
        let bytes = record.encode(NOW).unwrap();
        let read = Record::decode(&bytes).unwrap();
        assert!(bytes.len() <= MAX_BYTES);
        assert_eq!(
            (read.facts.len() == count, read.facts.last()),
            (is_whole, last.as_ref())
        );
    }
}

#[test]
fn a_restless_node_displaces_nothing_and_only_what_has_ended_expires() {
    let boot = |age| {
        Fact::at(
            NOW - age * DAY,
            What::Boot {
                node: "node-1".to_owned(),
            },
        )
    };
    let open = absent(NOW - 200 * DAY, End::Open, Sign::Shutdown);
    let mut record = Record {
        facts: vec![open.clone(), boot(91), boot(89)],
        ..Record::default()
    };
    record.merge(&boot(-2), NOW);
    let restless = |number: i64| Fact::at(NOW - DAY + number * 5_000, What::MoreDown { count: 1 });
    record.facts.extend((0..5_000).map(restless));
    record.encode(NOW).unwrap();
    assert_eq!(record.facts[..3], [open, boot(89), restless(4_000)]);
}

#[test]
fn format_7_opens_whole_and_the_facts_of_a_later_version_survive() {
    let json = include_str!("format-7.json");
    let mut record = Record::decode(&gzip(json)).unwrap();
    assert_eq!((record.facts.len(), record.unknown.len()), (10, 0));
    let stored: serde_json::Value = serde_json::from_str(json).unwrap();
    assert_eq!(serde_json::json!(record.facts), stored["facts"]);
    record = Record::decode(&gzip(&json.replace(r#""boot":"#, r#""eclipse":"#))).unwrap();
    let again = Record::decode(&record.encode(NOW).unwrap()).unwrap();
    assert_eq!((again.facts.len(), again.unknown.len()), (9, 1));
}

#[test]
fn a_damaged_record_is_an_error() {
    let whole = gzip(include_str!("format-7.json"));
    for bytes in [
        &whole[..whole.len() / 2],
        b"",
        b"{}",
        &gzip("[1]"),
        &gzip(&" ".repeat(9 << 20)),
    ] {
        assert!(Record::decode(bytes).is_err());
    }
}

#[test]
fn a_speaker_reports_neither_free_text_nor_the_controllers_facts() {
    let down = |service: &str| {
        Fact::at(
            NOW,
            What::Down {
                service: service.to_owned(),
                ip: [192, 0, 2, 1].into(),
                lack: Lack::Pod,
            },
        )
    };
    let boot = Fact::at(
        NOW,
        What::Boot {
            node: "node-1".to_owned(),
        },
    );
    assert_eq!(
        [down("home/dns"), down("call 555-0100"), boot].map(|fact| fact.is_testimony()),
        [true, false, false]
    );
}
