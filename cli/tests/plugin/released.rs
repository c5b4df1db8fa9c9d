//! The plugin still prints every JSON field that `released.txt` lists.

use serde_json::{Value, json};

use crate::drill;
use crate::mock::{Mock, component};

const CONFIG: &str = "
pools: [{name: lan, addresses: [192.0.2.0/28]}]
bgpPeers: [{name: router, myASN: 1, peerASN: 2, peerAddress: 192.0.2.99}]
bgpAdvertisements: [{name: all}]";

/// A cluster that gives every list at least one row.
fn cluster() -> Mock {
    let mock = Mock::start();
    mock.object(
        "lb/configmaps/ferrolb-accepted",
        json!({"data": {"config.yaml": CONFIG}}),
    );
    let status = json!({
        "node": "a",
        "sessions": [{"peer": "router", "state": "Established"}],
        "groups": [{"addresses": ["192.0.2.1"], "outcome": {"exports": [{"peer": "router", "length": 32}]}}],
    });
    mock.list(
        "bgpreports",
        &[json!({"metadata": {"name": "a"}, "status": status})],
    );
    mock.list("lb/pods", &["controller", "speaker", "bgp"].map(component));
    mock.list("events", &[json!({"reason": "Announced"})]);
    mock
}

#[test]
fn released_json_fields_are_printed() {
    let (mock, mut reports) = (cluster(), vec![drill::forced()]);
    for words in [
        "status",
        "check",
        "services",
        "pools",
        "nodes",
        "peers",
        "explain web --events",
        "drain a --dry-run",
        "bundle",
    ] {
        let output = mock.command(&format!("{words} -o json")).output().unwrap();
        reports.push(serde_json::from_slice::<Value>(&output.stdout).expect(words));
    }
    let lines = include_str!("../../../tests/suite/tests/config/released.txt").lines();
    for (place, fields) in lines.filter_map(|line| line.strip_prefix("json ")?.split_once(' ')) {
        let mut path = place.split('.');
        let kind = path.next().unwrap();
        let report = reports
            .iter()
            .find(|report| report["kind"] == kind)
            .expect(kind);
        assert_eq!(report["apiVersion"], "cli.ferrolb.io/v1");
        let object = path.next().map_or(report, |list| &report[list][0]);
        for field in fields.split(' ') {
            assert!(
                object.get(field).is_some(),
                "{place} lacks {field}: {report:#}"
            );
        }
    }
}
