//! A mistyped password appears in no fault, no warning and no accepted configuration.

use crate::config::{Config, Kind, Object, REDACTED, Sources, load, write};

const MISTAKES: [&str; 20] = [
    "password:hunter2",
    "password=hunter2",
    "password hunter2",
    "Password: hunter2",
    "pasword: hunter2",
    "password: ab,hunter2",
    "password: ab,hunter2: c",
    "password: a,hunter2,hunter2",
    "password: ab: hunter2",
    "password: !hunter2",
    "password: !!hunter2 x",
    "password: *hunter2",
    "password: {hunter2}",
    "password: [hunter2]",
    "password: \"hunter2",
    "password: hunter2\"",
    "passwordSecret: hunter2",
    "passwordSecret: {password:hunter2}",
    "nodeSelectors: [{matchLabels: {password: hunter2}}]",
    "md5: hunter2",
];

/// Everything that the controller would log or store.
fn published(text: Option<String>, objects: Vec<Object>) -> String {
    match load(&Sources { text, objects }) {
        Ok(loaded) => format!("{:?} {}", loaded.warnings, write(&loaded.config).unwrap()),
        Err(faults) => faults.to_string(),
    }
}

#[test]
fn the_config_map_leaks_no_password() {
    let block =
        "pools: []\nbgpPeers:\n- name: r\n  myASN: 1\n  peerASN: 2\n  peerAddress: 10.0.0.1\n";
    let flow = "pools: []\nbgpPeers: [{name: r, myASN: 1, peerASN: 2, peerAddress: 10.0.0.1";
    for mistake in MISTAKES {
        for text in [
            format!("{block}  {mistake}"),
            format!("{block}    {mistake}"),
            format!("{block}- {mistake}"),
            format!("{block}{mistake}"),
            format!("{flow}, {mistake}}}]"),
            format!("{flow}, vrf: red {mistake}}}]"),
            format!("peers: [{{my-asn: 1, peer-asn: 2, peer-address: 10.0.0.1, {mistake}}}]"),
        ] {
            let output = published(Some(text.clone()), Vec::new());
            assert!(!output.contains("hunter2"), "{text}\n{output}");
        }
    }
}

#[test]
fn a_resource_leaks_no_password() {
    let specs = MISTAKES.iter().filter_map(|mistake| {
        serde_saphyr::from_str(&format!(
            "{{myASN: 1, peerASN: 2, peerAddress: 10.0.0.1, {mistake}}}"
        ))
        .ok()
    });
    let peers = specs.map(|spec| Object {
        kind: Kind::BgpPeer,
        name: "r".to_owned(),
        labels: [].into(),
        gateways: serde_json::Value::Null,
        spec,
    });
    let output: String = peers.map(|peer| published(None, vec![peer])).collect();
    assert!(!output.contains("hunter2"), "{output}");
    assert!(
        output.contains("spec.pasword") && output.contains("spec.<redacted>"),
        "{output}"
    );
}

#[test]
fn a_label_that_resembles_the_word_password_stays_as_it_is() {
    for label in ["passport: a", "password-rotation: weekly", "a: password"] {
        let peer = "name: r, myASN: 1, peerASN: 2, peerAddress: 10.0.0.1";
        let selectors = format!("nodeSelectors: [{{matchLabels: {{{label}}}}}]");
        let text = format!("pools: []\nbgpPeers: [{{{peer}, {selectors}}}]");
        let config = Config::from_yaml(&text).unwrap();
        assert!(!write(&config).unwrap().contains(REDACTED), "{label}");
    }
}
