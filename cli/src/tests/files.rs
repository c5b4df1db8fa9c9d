//! The positions that `check -f` reports.

use crate::files::check::check;
use crate::files::documents::File;
use crate::files::select::Namespaces;

const MAP: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ferrolb}\ndata:\n  config.yaml: ";
const POOL: &str =
    "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: p}\nspec:\n";

/// The place of each finding; the files have the names 0, 1 and so on.
fn places(texts: &[&str]) -> Vec<String> {
    let files = texts.iter().enumerate().map(|(name, text)| File {
        name: name.to_string(),
        text: (*text).to_owned(),
    });
    let report = check(
        &files.collect::<Vec<_>>(),
        Namespaces {
            ferrolb: "ferrolb-system",
            metallb: None,
        },
    );
    report
        .findings
        .into_iter()
        .map(|finding| finding.subject)
        .collect()
}

#[test]
fn fault_has_line_and_column() {
    let item = "{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: p}, spec: {addresses: [\n   x]}}";
    for (text, place) in [
        (
            "pools:\n- name: a\n  addresses: [10.0.0.1/32, x]".to_owned(),
            "0:3:28",
        ),
        ("pools:\n- name: a".to_owned(), "0:2:3"),
        ("pools: []\npools: []".to_owned(), "0:2:1"),
        (
            format!("{MAP}|\n\n    # lan\n    pools:\n    - {{name: a, addresses: [x]}}"),
            "0:9:29",
        ),
        (format!("{MAP}\"pools: 7\""), "0:5:3"),
        (format!("{MAP}{{pools: []}}"), "0:4:1"),
        (
            format!("---\n# empty\n---\nkind: Service\n---\n{POOL}  addresses:\n  - x"),
            "0:11:5",
        ),
        (
            format!("{POOL}  addresses: [10.0.0.1/32]\n  autoAsign: false"),
            "0:6:3",
        ),
        (format!("{POOL}  a: b: c"), "0:5:7"),
        (POOL.replace("IPAddress", "Address"), "0:2:1"),
        (format!("kind: List\nitems:\n- {item}"), "0:4:4"),
        (
            "bgp: {enabled: true}\nconfig:\n  pools:\n  - {name: a, addresses: [x]}".to_owned(),
            "0:4:27",
        ),
        ("config: {pools: []}\nspeakers: {}".to_owned(), "0:2:1"),
        ("config:\n  address-pools: []".to_owned(), "0:2:3"),
        ("kind: Service".to_owned(), "0"),
    ] {
        assert_eq!(places(&[&text]), [place], "{text}");
        assert_eq!(places(&[&text.replace('\n', "\r\n")]), [place], "{text}");
    }
}

#[test]
fn files_form_one_configuration() {
    let (text, pool) = (
        "pools: [{name: a, addresses: [10.0.0.0/24]}]",
        format!("{POOL}  addresses: [10.0.0.8/30]"),
    );
    assert_eq!(places(&[text, &pool]), ["1:5:15"]);
    assert_eq!(places(&[text, text]), ["1:1:1"]);
}

#[test]
fn empty_file_is_skipped() {
    for empty in ["", "---\n", "# apiVersion: metallb.io/v1beta2\n"] {
        assert_eq!(places(&[empty, "pools: []", empty]), [""; 0], "{empty}");
        assert_eq!(places(&[empty]), ["0"], "{empty}");
    }
}

#[test]
fn samples_are_valid() {
    for sample in [
        include_str!("../../../config/samples/pool.yaml"),
        include_str!("../../../config/samples/bgp.yaml"),
        include_str!("../../../config/samples/metallb-legacy-configmap.yaml"),
        include_str!("../../../config/samples/tenants-objects.yaml"),
    ] {
        assert_eq!(places(&[sample]), [""; 0], "{sample}");
    }
}

#[test]
fn ignored_config_map_is_named() {
    let pool = format!("{POOL}  addresses: [10.0.0.0/24]");
    let map = format!("{MAP}'pools: [{{name: a, addresses: [10.0.0.0/24]}}]'");
    let foreign = format!("{MAP}'pools: [{{size: 5}}]'").replace("ferrolb", "database");
    assert_eq!(places(&[&pool, &foreign]), [""; 0]);
    for (metadata, expected) in [
        ("ferolb", &["1:3:12"][..]),
        ("ferrolb-config", &["1:3:12"]),
        ("ferrolb, namespace: default", &["1:3:27"]),
        ("ferrolb-accepted", &[]),
        ("lan", &["1:3:12"]),
    ] {
        assert_eq!(
            places(&[&pool, &map.replace("ferrolb", metadata)]),
            expected,
            "{metadata}"
        );
    }
}

#[test]
fn old_config_map_needs_the_metallb_namespace() {
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: config, namespace: old}\ndata: {config: 'address-pools: []'}";
    let values = "controller: {flags: {metallb-namespace: old}}";
    assert_eq!(places(&[map]), ["0:3:12"]);
    assert_eq!(places(&[map, values]), [""; 0]);
    assert_eq!(places(&[map, values, "pools: []"]), ["0:3:12"]);
}
