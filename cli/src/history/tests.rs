//! The history of the stored sample, for each scope.

use ferrolb_api::history::Record;
use jiff::tz::{TimeZone, offset};
use serde_json::{Value, json};

use super::{Clock, Scope, select, table};

fn record() -> Record {
    let stored: Value = serde_json::from_str(include_str!(
        "../../../shared/api/src/history/record/format-7.json"
    ))
    .unwrap();
    let mut record = Record::default();
    record.facts = serde_json::from_value(stored["facts"].clone()).unwrap();
    record
}

fn lines(record: &Record, scope: &Scope, since: Option<i64>) -> Vec<String> {
    let clock = Clock {
        now: 1_800_000_000_000,
        zone: TimeZone::fixed(offset(1)),
    };
    let rows = table("entries", &select(record, scope, since), &clock).rows;
    rows.iter()
        .map(|row| Vec::from_iter(row[..4].iter().map(|cell| &*cell.text)).join("|"))
        .collect()
}

#[test]
fn each_effect_stands_with_its_cause() {
    assert_eq!(
        lines(&record(), &Scope::All, None),
        [
            "Jan 15 07:20:00|6m0s|no controller was active; entries may be missing|node-1 has booted",
            "Jan 15 07:03:20||pool lan changed (by flux)|web/shop: 192.168.1.240 -> 192.168.5.240",
            "Jan 15 06:46:40|ongoing|home/git had no ready pod, 7 times|home/git is down",
            "Jan 15 06:30:00|8.3s|node-2 paused|3 addresses moved to node-1 in 0.14s; 40 unnamed addresses were down; home/dns was down for 8.3s",
            "Jan 15 06:13:20||the history begins|",
        ]
    );
}

#[test]
fn a_scope_has_its_own_incidents_and_the_gaps() {
    let mut record = record();
    record
        .facts
        .retain(|fact| json!(fact.what).get("moreDown").is_none());
    let ip = |text: &str| Scope::Address(text.parse().unwrap());
    for (scope, since, expected) in [
        (
            Scope::Namespace("home".to_owned()),
            None,
            "07:20 06:46 06:30 06:13",
        ),
        (Scope::Namespace("hom".to_owned()), None, "07:20 06:13"),
        (
            Scope::Service("web/shop".to_owned()),
            None,
            "07:20 07:03 06:30 06:13",
        ),
        (ip("192.168.5.240"), None, "07:20 07:03 06:13"),
        (Scope::Node("node-1".to_owned()), None, "07:20 06:30 06:13"),
        // An outage that goes on is always recent.
        (Scope::All, Some(1_799_994_100_000), "07:20 06:46"),
    ] {
        let lines = lines(&record, &scope, since);
        assert_eq!(
            Vec::from_iter(lines.iter().map(|line| &line[7..12])).join(" "),
            expected
        );
    }
}
