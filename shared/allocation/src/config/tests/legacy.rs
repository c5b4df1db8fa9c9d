//! When MetalLB's old ConfigMap counts.

use ferrolb_core::change::Change;

use super::{POOL, RETENTION_TIME, config_map, map, no_config_map, pool, pools, stored};
use crate::config::{AcceptedWrite, ConfigOutput, ConfigSources, Namespaces, SourceEvent};
use crate::reconcile::ConfigState;

const TEXT: &str = "address-pools: [{name: old, protocol: layer2, addresses: [10.0.0.0/24]}]";

fn legacy(text: &str) -> SourceEvent {
    SourceEvent::Legacy(Some(map("legacy", "4", &[("config", text)])))
}

fn objects(name: Option<&str>) -> SourceEvent {
    let pool = name.map(|name| pool("metallb-system", name, "10.1.0.0/24"));
    SourceEvent::Objects(POOL, Change::Reset(pool.into_iter().collect()))
}

/// A leader that has every list except MetalLB's ConfigMap.
fn waiting(accepted: Option<&AcceptedWrite>, pool: Option<&str>) -> ConfigSources {
    let metallb = Some("metallb-system".to_owned());
    let mut sources =
        ConfigSources::new(Namespaces::new("ferrolb-system".to_owned(), metallb), true);
    for event in [
        stored(accepted, "1"),
        no_config_map(),
        SourceEvent::Served(vec![POOL]),
        objects(pool),
    ] {
        assert!(sources.apply(event).is_empty());
    }
    sources
}

#[test]
fn the_old_config_map_counts_until_ours_replaces_it() {
    let mut sources = waiting(None, None);
    assert_eq!(pools(&sources.apply(legacy(TEXT))), ["old"]);
    assert_eq!(pools(&sources.apply(objects(Some("new")))), ["old", "new"]);
    assert_eq!(pools(&sources.apply(config_map("pools: []"))), ["new"]);
}

#[test]
fn an_old_config_map_beside_pools_never_takes_effect() {
    let mut sources = waiting(None, Some("new"));
    let outputs = sources.apply(legacy(TEXT));
    assert_eq!(pools(&outputs), ["new"]);
    assert!(matches!(&outputs[0], ConfigOutput::Notice(notice) if notice.uid == "legacy"));
    sources.apply(objects(None));
    assert_eq!(pools(&sources.tick(RETENTION_TIME)), [""; 0]);
}

#[test]
fn pools_are_read_without_the_right_to_the_old_config_map() {
    let outputs = waiting(None, Some("new")).apply(SourceEvent::LegacyForbidden);
    assert_eq!(pools(&outputs), ["new"]);
}

#[test]
fn a_lost_right_releases_nothing() {
    let mut before = waiting(None, None);
    before.apply(legacy(TEXT));
    let mut next = waiting(before.accepted_write().as_ref(), Some("new"));
    let outputs = next.apply(SourceEvent::LegacyForbidden);
    assert!(matches!(
        outputs[..],
        [ConfigOutput::State(ConfigState::Invalid(_))]
    ));
    assert_eq!(next.accepted_write(), None);
}
