//! `check -f` passes a file exactly if the API server accepts the file, and the controller's reader
//! accepts the objects that the API server would store.

use ferrolb_core::config::{self, Kind, Object, Sources};
use serde_json::{Value, from_value};

use crate::site::Site;

const POOL: &str = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\nspec:\n  addresses: [10.0.0.0/28]\n  autoAssign: true";
const PEER: &str = "apiVersion: metallb.io/v1beta2\nkind: BGPPeer\nmetadata: {name: lan}\nspec: {myASN: 1, peerASN: 2, peerAddress: 10.0.0.1}";
const L2: &str =
    "apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: lan}\nspec: {}";
const MAP: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ferrolb}\ndata: {config.yaml: 'pools: []'}";

/// A manifest, a part of the manifest, and replacements for that part.
const EDITS: &[(&str, &str, &[&str])] = &[
    (
        POOL,
        "true",
        &[
            "no",
            "Off",
            "y",
            "'true'",
            "1",
            "null",
            "true\n  autoAssign: false",
        ],
    ),
    (
        POOL,
        "autoAssign: true",
        &[
            "autoassign: true",
            "typo:",
            "serviceAllocation: {priority: '1'}",
            "serviceAllocation: {priority: 1.0}",
        ],
    ),
    (
        POOL,
        "[10.0.0.0/28]",
        &["10.0.0.0/28", "[]", "[null]", "[10.0.0.9-10.0.0.1]"],
    ),
    (
        POOL,
        "lan",
        &[
            "LAN",
            "my_pool",
            "10",
            "no",
            "a.b",
            "a, label: {a: b}",
            "a, labels: {a: 1}",
            "a, labels: {a: b c}",
            "a, annotations: {a: true}",
            "a, creationTimestamp: null",
        ],
    ),
    (
        POOL,
        "metallb.io/v1beta1",
        &["metallb.io/v1", "v1", "metalb.io/v1beta1"],
    ),
    (
        POOL,
        "spec:",
        &["status: {}\nspec:", "Spec:", "extra: 1\nspec:"],
    ),
    (PEER, "v1beta2", &["v1beta1", "v1beta3"]),
    (
        PEER,
        "myASN: 1",
        &[
            "myASN: '1'",
            "myASN: 4294967296",
            "myASN: 1, future: 1",
            "myASN: 1, holdTime: 1s",
        ],
    ),
    (
        L2,
        "spec: {}",
        &[
            "",
            "spec:",
            "spec: {interfaces: eth0}",
            "spec: {nodeSelector: []}",
            "spec: {nodeSelectors: [{matchLabels: {a: null}}]}",
            "---\n- 1",
        ],
    ),
    (MAP, "v1", &["v1", "v2"]),
    (
        MAP,
        "\ndata",
        &["\nspec: {a: 1}\ndata", "\nimmutable: yes\ndata"],
    ),
    (
        MAP,
        "'pools: []'",
        &[
            "{pools: []}",
            "'pools: 1'",
            "'pools: []', a b: c",
            "'pools: []', a: null",
        ],
    ),
];

fn reader_accepts(stored: &Value) -> bool {
    let kind = Kind::ALL
        .into_iter()
        .find(|kind| stored["kind"] == kind.name());
    let object = kind.map(|kind| Object {
        kind,
        name: "lan".to_owned(),
        labels: [].into(),
        gateways: serde_json::Value::Null,
        spec: stored["spec"].clone(),
    });
    let text = from_value(stored["data"].clone())
        .ok()
        .map(config::map::text)
        .transpose();
    text.is_ok_and(|text| {
        config::load(&Sources {
            text,
            objects: Vec::from_iter(object),
        })
        .is_ok()
    })
}

pub(crate) fn check_agrees_with_the_api_server_and_the_reader(site: &Site) {
    let (mut differences, mut accepted) = (String::new(), 0);
    for (manifest, part, replacements) in EDITS {
        for replacement in *replacements {
            site.write("file.yaml", &manifest.replacen(part, replacement, 1));
            let (code, refusal) = site.outcome("kubectl --kubeconfig kubeconfig apply --dry-run=server -o json -f file.yaml >stored");
            let is_valid = code == 0
                && reader_accepts(&serde_json::from_str(&site.run("cat stored")).unwrap());
            accepted += usize::from(is_valid);
            let (code, report) = site.outcome("kubectl-ferrolb check -f file.yaml");
            if code != if is_valid { 0 } else { 4 } {
                differences += &format!("{replacement:?} for {part:?}: {refusal}\n{report}\n");
            }
        }
    }
    assert!(differences.is_empty(), "{differences}");
    assert!(
        accepted >= 10,
        "the API server has accepted only {accepted} files"
    );
}
