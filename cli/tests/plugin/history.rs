//! `history`, and the history in other commands.

use ferrolb_api::history::{End, Fact, Lack, Record, Sign, What};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

use crate::mock::{Mock, Reply, component};

const MAP: &str = "lb/configmaps/ferrolb-history";

/// Node `a` paused for eight seconds, two days ago.
fn with_a_pause() -> Mock {
    let (mock, now) = (Mock::start(), jiff::Timestamp::now().as_millisecond());
    let (mut record, began) = (Record::default(), now - 2 * 86_400_000);
    for what in [
        What::Node {
            node: "a".to_owned(),
            signs: [Sign::KernelSilent, Sign::Stalled].into(),
        },
        What::Down {
            service: "default/web".to_owned(),
            ip: [192, 0, 2, 1].into(),
            lack: Lack::Node("a".to_owned()),
        },
    ] {
        record.merge(&Fact::new(began, End::At(began + 8_000), what), now);
    }
    let bytes = ByteString(record.encode(now).unwrap());
    mock.object(MAP, json!({"binaryData": {"history.json.gz": bytes}}));
    mock
}

#[test]
fn the_history_is_selected_by_namespace_service_address_node_and_time() {
    let mock = with_a_pause();
    for command in [
        "history",
        "history -A --since 3d",
        "history web",
        "history 192.0.2.1",
        "history --node a",
        "explain web",
    ] {
        mock.expect(command, 0, &["a paused", "default/web was down for 8.0s"]);
    }
    mock.object("nodes/b", component("b"));
    for command in [
        "history -n shop",
        "history --since 12h",
        "history 192.0.2.2",
        "history --node b",
    ] {
        assert!(!mock.expect(command, 0, &["NoIncident"]).contains("paused"));
    }
    let all: Value = serde_json::from_str(&mock.expect("history -o json", 0, &[])).unwrap();
    let entry = &all["entries"][0];
    let fields = json!([
        entry["type"],
        entry["node"],
        entry["lasted"],
        entry["details"][0]["cause"]
    ]);
    assert_eq!(fields, json!(["NodePaused", "a", 8.0, "node_unreachable"]));
}

#[test]
fn a_mistyped_name_and_a_missing_record_give_no_empty_history() {
    let mock = with_a_pause();
    mock.expect("history wbe", 1, &["has no Service wbe"]);
    mock.expect("history --node c", 1, &["there is no node c"]);
    mock.expect("history --since yesterday", 2, &["--since", "such as"]);
    for (reply, cause) in [
        (Reply::Json(Value::Null), "the active controller creates it"),
        (
            Reply::Json(json!({"data": {"history.json.gz": "text"}})),
            "is damaged",
        ),
        (
            Reply::Forbidden,
            "cannot get configmaps/ferrolb-history in namespace lb: forbidden",
        ),
    ] {
        mock.set(MAP, reply);
        mock.expect("history", 1, &[cause]);
        assert!(!mock.expect("explain web", 0, &[]).contains("history"));
    }
}
