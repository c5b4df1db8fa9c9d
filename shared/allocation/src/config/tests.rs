//! What follows from what the sources report.

use std::collections::BTreeMap;

use ferrolb_core::change::Change;
use ferrolb_core::config::{Kind, Object};
use ferrolb_core::key::ObjectKey;
use serde_json::json;

use super::retained::RETENTION_TIME;
use super::{
    AcceptedWrite, ConfigMapView, ConfigObject, ConfigOutput, ConfigSources, Namespaces,
    SourceEvent, decode,
};
use crate::reconcile::ConfigState;

const POOL: Kind = Kind::IpAddressPool;

mod accepted;
mod bgp_crds;
mod implied;
mod legacy;
mod orphans;
mod retained;

/// The sources of a leader that has accepted nothing yet.
fn sources() -> ConfigSources {
    sources_after(None)
}

fn namespaces() -> Namespaces {
    Namespaces::new("ferrolb-system".to_owned(), None)
}

/// The sources of a leader whose predecessor has stored `accepted`.
fn sources_after(accepted: Option<&AcceptedWrite>) -> ConfigSources {
    let mut sources = ConfigSources::new(namespaces(), true);
    sources.apply(stored(accepted, "1"));
    sources
}

/// The ConfigMap as it is once this was written.
fn stored(write: Option<&AcceptedWrite>, version: &str) -> SourceEvent {
    SourceEvent::Accepted(write.map(|write| ConfigMapView {
        made_from: Some(write.made_from.clone()),
        ..map("accepted", version, &[("config.yaml", &write.text)])
    }))
}

fn map(uid: &str, version: &str, data: &[(&str, &str)]) -> ConfigMapView {
    let data = data.iter();
    ConfigMapView {
        uid: uid.to_owned(),
        version: Some(version.to_owned()),
        made_from: None,
        data: data
            .map(|(key, text)| ((*key).to_owned(), (*text).to_owned()))
            .collect(),
    }
}

fn config_map(text: &str) -> SourceEvent {
    SourceEvent::ConfigMap(Some(map("map", "7", &[("config.yaml", text)])))
}

fn no_config_map() -> SourceEvent {
    SourceEvent::ConfigMap(None)
}

fn pool(namespace: &str, name: &str, addresses: &str) -> ConfigObject {
    ConfigObject {
        namespace: namespace.to_owned(),
        uid: format!("{namespace}/{name}"),
        generation: 3,
        object: Object {
            kind: POOL,
            name: name.to_owned(),
            labels: BTreeMap::new(),
            gateways: serde_json::Value::Null,
            spec: json!({"addresses": [addresses]}),
        },
    }
}

fn ours(name: &str, addresses: &str) -> ConfigObject {
    pool("ferrolb-system", name, addresses)
}

fn pools(outputs: &[ConfigOutput]) -> Vec<String> {
    match outputs.last() {
        Some(ConfigOutput::State(ConfigState::Valid(config))) => {
            config.pools.iter().map(|pool| pool.name.clone()).collect()
        }
        other => panic!("no good configuration but {other:?}"),
    }
}

#[test]
fn waits_for_all_lists_before_it_reads() {
    let mut sources = sources();
    assert!(sources.apply(config_map("pools: []")).is_empty());
    assert!(sources.apply(SourceEvent::Served(vec![POOL])).is_empty());
    let listed = Change::Reset(vec![ours("b", "10.0.0.0/24")]);
    assert_eq!(
        pools(&sources.apply(SourceEvent::Objects(POOL, listed))),
        ["b"]
    );
}

#[test]
fn a_cluster_without_the_resources_reads_the_config_map_alone() {
    let mut sources = sources();
    sources.apply(config_map("pools: [{name: a, addresses: [10.0.0.0/24]}]"));
    assert_eq!(
        pools(&sources.apply(SourceEvent::Served(Vec::new()))),
        ["a"]
    );
}

#[test]
fn a_change_of_status_alone_is_none() {
    let mut sources = sources();
    sources.apply(no_config_map());
    sources.apply(SourceEvent::Served(vec![POOL]));
    let listed = || Change::Reset(vec![ours("b", "10.0.0.0/24")]);
    sources.apply(SourceEvent::Objects(POOL, listed()));
    let again = Change::Apply(ours("b", "10.0.0.0/24"));
    assert!(sources.apply(SourceEvent::Objects(POOL, again)).is_empty());
    assert!(
        sources
            .apply(SourceEvent::Objects(POOL, listed()))
            .is_empty()
    );
}

#[test]
fn the_last_object_deleted_means_no_pools_once_the_retention_time_is_over() {
    let mut sources = sources();
    sources.apply(no_config_map());
    sources.apply(SourceEvent::Served(vec![POOL]));
    let outputs = sources.apply(SourceEvent::Objects(POOL, Change::Reset(Vec::new())));
    assert!(matches!(
        outputs[..],
        [ConfigOutput::State(ConfigState::Absent(None))]
    ));
    let object = ours("b", "10.0.0.0/24");
    sources.apply(SourceEvent::Objects(POOL, Change::Apply(object)));
    let key = ObjectKey::new("ferrolb-system", "b");
    let gone = SourceEvent::Objects(POOL, Change::Delete(key));
    assert_eq!(pools(&sources.apply(gone)), ["b"]);
    assert_eq!(sources.next_timeout(), Some(RETENTION_TIME));
    assert!(sources.tick(RETENTION_TIME / 2).is_empty());
    assert_eq!(pools(&sources.tick(RETENTION_TIME)), [""; 0]);
    assert_eq!(sources.next_timeout(), None);
}

#[test]
fn overlap_between_the_sources_is_a_fault_reported_at_the_object() {
    let mut sources = sources();
    sources.apply(config_map("pools: [{name: a, addresses: [10.0.0.0/24]}]"));
    sources.apply(SourceEvent::Served(vec![POOL]));
    let listed = Change::Reset(vec![ours("b", "10.0.0.128/25"), ours("a", "10.1.0.0/24")]);
    let outputs = sources.apply(SourceEvent::Objects(POOL, listed));
    let Some(ConfigOutput::State(ConfigState::Invalid(faulty))) = outputs.last() else {
        panic!("{outputs:?}");
    };
    let faults: Vec<String> = faulty.faults.iter().map(ToString::to_string).collect();
    assert_eq!(
        faults,
        [
            "IPAddressPool/a: duplicate name \"a\", already used at pools[0].name",
            "IPAddressPool/b spec.addresses[0]: \"10.0.0.128/25\" overlaps pools[0].addresses[0] (\"10.0.0.0/24\")",
        ]
    );
    let notices = outputs
        .iter()
        .filter(|output| matches!(output, ConfigOutput::Notice(_)));
    assert_eq!(notices.count(), 2);
}

#[test]
fn an_object_in_another_namespace_is_ignored_and_reported_once() {
    let mut sources = sources();
    sources.apply(config_map("pools: []"));
    sources.apply(SourceEvent::Served(vec![POOL]));
    let stray = pool("default", "b", "10.0.0.0/24");
    let listed = Change::Reset(vec![stray.clone()]);
    let outputs = sources.apply(SourceEvent::Objects(POOL, listed));
    let ConfigOutput::Notice(notice) = &outputs[0] else {
        panic!("{outputs:?}");
    };
    assert_eq!(
        notice.note,
        "Ignored: only objects in namespace ferrolb-system are read; --metallb-namespace chooses another"
    );
    assert!(pools(&outputs).is_empty());
    assert!(
        sources
            .apply(SourceEvent::Objects(POOL, Change::Apply(stray)))
            .is_empty()
    );
}

#[test]
fn resources_are_read_and_reported_in_the_namespace_that_was_chosen() {
    let metallb = Some("metallb-system".to_owned());
    let namespaces = Namespaces::new("ferrolb-system".to_owned(), metallb);
    let mut sources = ConfigSources::new(namespaces, true);
    sources.apply(stored(None, "1"));
    sources.apply(SourceEvent::Legacy(None));
    sources.apply(config_map("pools: []"));
    sources.apply(SourceEvent::Served(vec![POOL]));
    let pool = |name, addresses| pool("metallb-system", name, addresses);
    let listed = Change::Reset(vec![pool("a", "10.0.0.0/24"), ours("b", "10.0.1.0/24")]);
    let outputs = sources.apply(SourceEvent::Objects(POOL, listed));
    assert_eq!(pools(&outputs), ["a"]);
    let invalid = Change::Apply(pool("c", "10.0.0.0/33"));
    let outputs = sources.apply(SourceEvent::Objects(POOL, invalid));
    let ConfigOutput::Notice(notice) = &outputs[0] else {
        panic!("{outputs:?}");
    };
    assert_eq!((&*notice.namespace, &*notice.name), ("metallb-system", "c"));
}

#[test]
fn a_prefix_with_host_bits_is_in_force_and_an_event_says_what_it_means() {
    let mut sources = sources();
    sources.apply(config_map(
        "pools: [{name: a, addresses: [10.77.0.245/28]}]",
    ));
    let outputs = sources.apply(SourceEvent::Served(Vec::new()));
    let ConfigOutput::Notice(notice) = &outputs[0] else {
        panic!("{outputs:?}");
    };
    assert_eq!((notice.kind, notice.reason), ("ConfigMap", "ConfigWarning"));
    assert!(notice.note.contains("means 10.77.0.240-10.77.0.255"));
    assert_eq!(pools(&outputs), ["a"]);
}

/// The faults of a ConfigMap with this data; none if it can be used.
fn faults_of(data: &[(&str, &str)]) -> String {
    let mut sources = sources();
    sources.apply(SourceEvent::ConfigMap(Some(map("map", "7", data))));
    match &sources.apply(SourceEvent::Served(Vec::new()))[..] {
        [ConfigOutput::State(ConfigState::Invalid(faulty))] => faulty.faults.to_string(),
        [ConfigOutput::State(ConfigState::Valid(_))] => String::new(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_config_map_has_its_text_under_our_key_or_under_the_legacy_one() {
    let (ours, legacy) = ("pools: []", "address-pools: []");
    assert_eq!(faults_of(&[("config.yaml", ours)]), "");
    assert_eq!(faults_of(&[("config", legacy)]), "");
    let none = "the ConfigMap has no key config.yaml";
    assert_eq!(faults_of(&[]), none);
    assert_eq!(faults_of(&[("config.yml", ours)]), "");
    assert_eq!(faults_of(&[("Pools.YAML", ours)]), "");
    assert!(faults_of(&[("config.yaml.bak", ours)]).contains("only config.yaml.bak;"));
    assert!(faults_of(&[("a.yaml", ours), ("b.yaml", ours)]).contains("only a.yaml, b.yaml;"));
    assert_eq!(
        faults_of(&[("config.yaml", ours), ("config", legacy)]),
        "the ConfigMap has both keys config.yaml and config; remove one of them"
    );
}

#[test]
fn the_encodings_of_windows_editors_are_decoded() {
    let text = "# Büro – LAN";
    let marked = format!("\u{feff}{text}");
    assert_eq!(decode(text.as_bytes()), text);
    assert_eq!(decode(marked.as_bytes()), text);
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = marked.encode_utf16().flat_map(order).collect();
        assert_eq!(decode(&bytes), text);
    }
}

#[test]
fn another_encoding_is_named_as_the_cause_unless_it_only_concerns_a_comment() {
    let faults = |bytes: &[u8]| faults_of(&[("config.yaml", &decode(bytes))]);
    assert_eq!(faults(b"# B\xfcro \x96 LAN\npools: [] # \xe4"), "");
    let dash = faults(b"pools:\n- {name: a, addresses: [10.0.0.1\x9610.0.0.9]}");
    assert!(dash.contains("line 2: a character is not UTF-8"), "{dash}");
    let unmarked = Vec::from_iter("pools: []".encode_utf16().flat_map(u16::to_le_bytes));
    assert!(faults(&unmarked).contains("save the file as plain text in UTF-8"));
}

#[test]
fn an_ignored_pool_is_named_while_it_exists() {
    let mut sources = sources();
    sources.apply(no_config_map());
    sources.apply(SourceEvent::Served(vec![POOL]));
    let mut list = |pools| {
        sources
            .apply(SourceEvent::Objects(POOL, Change::Reset(pools)))
            .pop()
    };
    list(Vec::new());
    let strays =
        ["default", "metallb-system"].map(|namespace| pool(namespace, "lan", "10.0.0.0/24"));
    let Some(ConfigOutput::State(ConfigState::Unread(why))) = list(strays.into()) else {
        panic!("no cause is named");
    };
    assert!(why.contains("metallb-system/lan is ignored"), "{why}");
    assert!(matches!(
        list(Vec::new()),
        Some(ConfigOutput::State(ConfigState::Absent(None)))
    ));
}
