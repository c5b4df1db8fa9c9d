//! Objects that an API server accepts, but that the plugin's types cannot hold completely.

use serde_json::json;

use crate::mock::{Mock, component};

#[test]
fn a_time_out_of_range_hides_no_event() {
    let mock = Mock::start();
    let events = [
        ("Usual", "2001-01-01T00:00:00Z"),
        ("Late", "9999-12-31T23:59:59Z"),
        ("Early", "-0001-12-31T23:00:00Z"),
    ];
    mock.list(
        "events",
        &events.map(|(reason, time)| json!({"reason": reason, "lastTimestamp": time})),
    );
    mock.expect("explain web --events", 0, &["Usual", "Late", "Early"]);
}

#[test]
fn the_bundle_keeps_the_fields_of_a_newer_kubernetes() {
    let mock = Mock::start();
    let mut speaker = component("speaker");
    speaker["spec"]["futureField"] = json!(true);
    mock.list("lb/pods", &[speaker.clone()]);
    mock.list("lb/daemonsets", &[speaker]);
    mock.expect("bundle b.tgz", 0, &[]);
    let file = std::fs::File::open(mock.folder.path().join("b.tgz")).unwrap();
    let archive = std::io::read_to_string(flate2::read::GzDecoder::new(file)).unwrap();
    assert_eq!(archive.matches("futureField").count(), 2);
}
