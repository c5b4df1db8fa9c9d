//! Pools that are deleted together with their CRD.

use ferrolb_core::change::Change;
use ferrolb_core::config::{Config, Kind};
use serde_json::json;

use super::{POOL, RETENTION_TIME, config_map, no_config_map, ours, sources_after, stored};
use crate::config::{ConfigSources, Crd, SourceEvent};

const ADVERTISEMENT: Kind = Kind::L2Advertisement;

fn crd(uid: Option<&str>) -> SourceEvent {
    SourceEvent::PoolCrd(uid.map_or(Crd::Gone, |uid| Crd::Installed(uid.to_owned())))
}

fn none(kind: Kind) -> SourceEvent {
    SourceEvent::Objects(kind, Change::Reset(Vec::new()))
}

fn lan() -> SourceEvent {
    SourceEvent::Objects(POOL, Change::Apply(ours("lan", "10.0.0.0/24")))
}

/// A leader that finds no object.
fn leader(previous: Option<&ConfigSources>) -> ConfigSources {
    let mut sources = sources_after(previous.and_then(ConfigSources::accepted_write).as_ref());
    // Once the stored ConfigMap is gone, `accepted_write` always shows what is in force.
    for event in [
        no_config_map(),
        SourceEvent::Served(vec![POOL]),
        none(POOL),
        stored(None, "2"),
    ] {
        sources.apply(event);
    }
    sources
}

/// A leader with the pool `lan` and an advertisement for that pool, after these events.
fn after(events: impl IntoIterator<Item = SourceEvent>) -> ConfigSources {
    let mut edge = ours("edge", "");
    edge.object.kind = ADVERTISEMENT;
    edge.object.spec = json!({"ipAddressPools": ["lan"], "interfaces": ["eth1"]});
    let edge = SourceEvent::Objects(ADVERTISEMENT, Change::Apply(edge));
    let mut sources = leader(None);
    for event in [crd(Some("first")), lan(), edge].into_iter().chain(events) {
        sources.apply(event);
    }
    sources
}

fn in_force(sources: &ConfigSources) -> Config {
    Config::from_accepted(&sources.accepted_write().unwrap().text).unwrap()
}

/// What is in force after all retention times.
fn at_last(sources: &mut ConfigSources) -> Config {
    while let Some(timeout) = sources.next_timeout() {
        sources.tick(timeout);
    }
    in_force(sources)
}

#[test]
fn a_deleted_crd_changes_nothing_in_any_order_of_events() {
    for uid in [None, Some("second")] {
        for [first, second] in [[POOL, ADVERTISEMENT], [ADVERTISEMENT, POOL]] {
            for place in 0..=2 {
                let mut events = vec![none(first), none(second)];
                events.insert(place, crd(uid));
                let mut sources = after(events);
                assert_eq!(at_last(&mut sources), in_force(&after([])));
                sources.apply(crd(Some("second")));
                let mut next = leader(Some(&sources));
                next.apply(crd(Some("second")));
                assert_eq!(at_last(&mut next), in_force(&after([])));
            }
        }
    }
}

#[test]
fn a_new_leader_tells_a_replaced_crd_from_a_deleted_pool() {
    for (uid, pools) in [(Some("first"), 0), (Some("second"), 1), (None, 1)] {
        let mut next = leader(Some(&after([])));
        next.apply(crd(uid));
        assert_eq!(at_last(&mut next).pools.len(), pools, "{uid:?}");
    }
}

fn orphaned() -> ConfigSources {
    after([
        none(POOL),
        none(ADVERTISEMENT),
        crd(None),
        crd(Some("second")),
    ])
}

#[test]
fn an_orphan_that_is_created_and_deleted_is_released() {
    let mut sources = orphaned();
    sources.apply(lan());
    sources.apply(none(POOL));
    sources.tick(RETENTION_TIME);
    assert_eq!(in_force(&sources).pools, []);
}

#[test]
fn a_pool_with_the_addresses_of_an_orphan_replaces_the_orphan() {
    let text = "pools: [{name: moved, addresses: [10.0.0.0/24]}]";
    let mut sources = orphaned();
    sources.apply(config_map(text));
    assert_eq!(at_last(&mut sources), Config::from_yaml(text).unwrap());
}

#[test]
fn a_new_pool_beside_an_orphan_is_announced() {
    let mut sources = orphaned();
    sources.apply(config_map("pools: [{name: new, addresses: [10.1.0.0/24]}]"));
    let ads = at_last(&mut sources).l2_advertisements;
    let ads = ads
        .iter()
        .map(|ad| format!("{} {:?}", ad.name, ad.pools.names));
    assert_eq!(
        ads.collect::<Vec<_>>(),
        [r#"implied {"new"}"#, r#"edge {"lan"}"#]
    );
}
