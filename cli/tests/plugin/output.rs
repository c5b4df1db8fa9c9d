//! Formats, exit codes, watching and waiting, completion, and the bundle.

use std::io::Read;

use serde_json::{Value, json};

use crate::mock::{Mock, component};

const FORMATS: [&str; 4] = ["table", "wide", "json", "yaml"];

#[test]
fn exit_code_does_not_depend_on_the_format() {
    let mock = Mock::start();
    for (status, lenient, strict) in [("True", 0, 0), ("Unknown", 0, 3), ("False", 4, 4)] {
        mock.announce(status, "");
        for format in FORMATS {
            for command in ["status", "services", "explain web"] {
                mock.expect(&format!("{command} -o {format}"), lenient, &[]);
            }
            mock.expect(&format!("services --strict -o {format}"), strict, &[]);
        }
    }
}

#[test]
fn control_characters_never_reach_the_terminal() {
    let (mock, message) = (Mock::start(), "a\x1b]0;title\x07\r\u{9b}2J\u{202e}z");
    mock.announce("False", message);
    for format in FORMATS {
        for command in ["status", "services", "explain web"] {
            let text = mock.expect(&format!("{command} --color=always -o {format}"), 4, &[]);
            assert!(
                !text.contains(['\x07', '\r', '\u{9b}', '\u{202e}']) && !text.contains("\x1b]"),
                "{text:?}"
            );
        }
    }
    let json: Value = serde_json::from_str(&mock.expect("status -ojson", 4, &[])).unwrap();
    let yaml: Value = serde_saphyr::from_str(&mock.expect("status -oyaml", 4, &[])).unwrap();
    assert_eq!(json["findings"][0]["message"], message);
    assert_eq!(json, yaml);
}

#[test]
fn pipe_gets_colour_only_on_request() {
    let mock = Mock::start();
    assert!(!mock.expect("status", 0, &[]).contains('\x1b'));
    mock.expect("status --color always", 0, &["\x1b[32mok"]);
}

#[test]
fn services_can_be_filtered() {
    let mock = Mock::start();
    mock.expect("services --pool lan", 0, &["192.0.2.1"]);
    mock.expect(
        "services -A --pool typo",
        1,
        &["no pool typo; the pools are lan"],
    );
    mock.expect("services --node b", 1, &["no node b; the nodes are a"]);
    mock.list("nodes", &["a", "b"].map(component));
    let pools = "pools: [{name: other, addresses: [192.0.2.16/28]}]";
    mock.object(
        "lb/configmaps/ferrolb-accepted",
        json!({"data": {"config.yaml": pools}}),
    );
    for filter in ["--pool other", "--node b", "--problems"] {
        mock.expect(&format!("services {filter}"), 0, &["No Services found"]);
    }
}

#[test]
fn watch_prints_a_change() {
    let mock = Mock::start();
    let mut watch = mock.spawn("services --watch --no-headers");
    assert!(watch.line().contains("Announced"));
    mock.announce("False", "");
    assert!(watch.line().contains("NoEndpoint"));
}

#[test]
fn wait_ends_with_health_or_timeout() {
    let mock = Mock::start();
    mock.expect("status --wait", 0, &["1 announced"]);
    mock.announce("False", "");
    mock.expect("status --wait --timeout 1s", 124, &["not healthy after 1s"]);
}

#[test]
fn usage_errors_send_no_request() {
    let mock = Mock::start();
    for (words, part) in [
        ("drill web", "--yes"),
        ("drain a", "--dry-run"),
        ("drill web --yes -w", "--watch"),
        ("explain ../secrets", "lower-case"),
        ("explain 192.0.2.1:80", "without a port"),
        ("status --wait --timeout soon", "such as 30s"),
    ] {
        mock.expect(words, 2, &[part]);
    }
    assert_eq!(mock.take_requests(), [""; 0]);
}

#[test]
fn completion_offers_commands_flags_and_values() {
    let mock = Mock::start();
    for (words, expected) in [
        ("dr", "drain\ndrill\n:4\n"),
        ("check --p", "--pre\n:4\n"),
        ("status -o j", "json\n:4\n"),
        ("check -f ", ":0\n"),
    ] {
        assert_eq!(
            mock.expect(&format!("__complete {words}"), 0, &[]),
            expected
        );
    }
    mock.expect("completion kubectl", 0, &["kubectl-ferrolb __complete"]);
    for shell in ["bash", "zsh", "fish", "powershell"] {
        mock.expect(&format!("completion {shell}"), 0, &["dry-run"]);
    }
}

#[test]
fn bundle_has_no_secrets_and_overwrites_nothing() {
    let mock = Mock::start();
    let spec = json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.99", "password": "hunter2", "pasword": "hunter2", "password:hunter2": 1});
    let applied = json!({"kubectl.kubernetes.io/last-applied-configuration": spec.to_string()});
    mock.list("bgppeers", &[json!({"metadata": {"name": "r", "namespace": "lb", "annotations": applied}, "spec": spec})]);
    let text = "pools: []\nbgpPeers: [{name: x, password: hunter2}, {name: y, pasword: hunter2}, {password: a,hunter2}]";
    mock.object(
        "lb/configmaps/ferrolb",
        json!({"data": {"config.yaml": text}}),
    );
    let mut pod = component("speaker");
    let containers = pod["spec"]["containers"].as_array_mut().unwrap();
    containers[0]["env"] = json!([{"name": "HTTPS_PROXY", "value": "hunter2"}]);
    containers.push(json!({"name": "sidecar", "args": ["hunter2"]}));
    mock.list("lb/pods", &[pod]);
    mock.expect("bundle b.tgz", 0, &["pods/portforward"]);
    mock.expect("bundle b.tgz", 1, &["cannot create b.tgz"]);
    let (file, mut all) = (
        std::fs::File::open(mock.folder.path().join("b.tgz")).unwrap(),
        String::new(),
    );
    flate2::read::GzDecoder::new(file)
        .read_to_string(&mut all)
        .unwrap();
    assert!(
        all.contains("192.0.2.99") && all.contains("HTTPS_PROXY") && all.contains("ConfigInvalid")
    );
    assert!(!all.contains("hunter2"));
}
