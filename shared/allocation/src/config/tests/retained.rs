//! Objects that are deleted and created again.

use ferrolb_core::change::Change;
use ferrolb_core::config::{Config, Kind};
use ferrolb_core::key::ObjectKey;
use serde_json::json;

use super::{POOL, config_map, no_config_map, ours, sources, sources_after};
use crate::config::retained::RETENTION_TIME;
use crate::config::{ConfigObject, ConfigOutput, ConfigSources, SourceEvent};
use crate::reconcile::ConfigState;

fn delete(name: &str) -> SourceEvent {
    let key = ObjectKey::new("ferrolb-system", name);
    SourceEvent::Objects(POOL, Change::Delete(key))
}

/// With these pools as objects.
pub(super) fn with(pools: &[(&str, &str)]) -> ConfigSources {
    let mut sources = sources();
    sources.apply(no_config_map());
    sources.apply(SourceEvent::Served(vec![POOL]));
    let pools = pools.iter().map(|(name, range)| ours(name, range));
    sources.apply(SourceEvent::Objects(POOL, Change::Reset(pools.collect())));
    sources
}

pub(super) fn advertisement(name: &str, pools: &[&str]) -> ConfigObject {
    let mut object = ours(name, "");
    object.object.kind = Kind::L2Advertisement;
    object.object.spec = json!({"ipAddressPools": pools});
    object
}

fn config(outputs: &[ConfigOutput]) -> &Config {
    match outputs.last() {
        Some(ConfigOutput::State(ConfigState::Valid(config))) => config,
        other => panic!("{other:?}"),
    }
}

/// Each pool with its ranges; in brackets where only its assignees use it.
fn pools(outputs: &[ConfigOutput]) -> Vec<String> {
    let pools = config(outputs).pools.iter().map(|pool| {
        let ranges: Vec<_> = pool.ranges.iter().map(ToString::to_string).collect();
        let text = format!("{} {}", pool.name, ranges.join(" "));
        if pool.auto_assign {
            text
        } else {
            format!("({text})")
        }
    });
    pools.collect()
}

#[test]
fn a_deleted_pool_serves_its_assignees_until_it_is_back_or_the_retention_time_is_over() {
    let mut sources = with(&[("a", "10.0.0.0/24"), ("b", "10.1.0.0/24")]);
    let gone = pools(&sources.apply(delete("a")));
    assert_eq!(gone, ["b 10.1.0.0/24", "(a 10.0.0.0/24)"]);
    sources.tick(RETENTION_TIME / 2);
    let back = SourceEvent::Objects(POOL, Change::Apply(ours("a", "10.0.0.0/24")));
    assert_eq!(
        pools(&sources.apply(back)),
        ["a 10.0.0.0/24", "b 10.1.0.0/24"]
    );
    assert!(sources.tick(RETENTION_TIME * 2).is_empty());
    sources.apply(delete("a"));
    assert_eq!(pools(&sources.tick(RETENTION_TIME * 3)), ["b 10.1.0.0/24"]);
}

#[test]
fn a_new_pool_takes_over_what_it_shares_with_a_deleted_one() {
    let mut sources = with(&[("a", "10.0.0.0/24")]);
    sources.apply(delete("a"));
    let half = SourceEvent::Objects(POOL, Change::Apply(ours("b", "10.0.0.128/25")));
    assert_eq!(
        pools(&sources.apply(half)),
        ["b 10.0.0.128/25", "(a 10.0.0.0/25)"]
    );
    let rest = SourceEvent::Objects(POOL, Change::Apply(ours("c", "10.0.0.0/25")));
    assert_eq!(
        pools(&sources.apply(rest)),
        ["b 10.0.0.128/25", "c 10.0.0.0/25"]
    );
}

#[test]
fn a_pool_that_leaves_the_text_has_no_retention_time() {
    let mut sources = sources();
    sources.apply(config_map("pools: [{name: a, addresses: [10.0.0.0/24]}]"));
    sources.apply(SourceEvent::Served(Vec::new()));
    assert_eq!(pools(&sources.apply(config_map("pools: []"))), [""; 0]);
}

#[test]
fn the_retention_time_goes_on_under_the_next_leader() {
    let mut before = with(&[("a", "10.0.0.0/24"), ("b", "10.1.0.0/24")]);
    before.apply(delete("a"));
    let mut next = sources_after(before.accepted_write().as_ref());
    next.apply(no_config_map());
    next.apply(SourceEvent::Served(vec![POOL]));
    let listed = Change::Reset(vec![ours("b", "10.1.0.0/24")]);
    let outputs = next.apply(SourceEvent::Objects(POOL, listed));
    assert_eq!(pools(&outputs), ["b 10.1.0.0/24", "(a 10.0.0.0/24)"]);
    assert_eq!(pools(&next.tick(RETENTION_TIME)), ["b 10.1.0.0/24"]);
}

#[test]
fn a_new_advertisement_replaces_a_deleted_one_for_its_pools() {
    let kind = Kind::L2Advertisement;
    let mut sources = with(&[("a", "10.0.0.0/24"), ("b", "10.1.0.0/24")]);
    sources.apply(SourceEvent::Served(vec![kind]));
    let both = vec![advertisement("old", &[]), advertisement("sibling", &[])];
    sources.apply(SourceEvent::Objects(kind, Change::Reset(both)));
    let key = ObjectKey::new("ferrolb-system", "old");
    sources.apply(SourceEvent::Objects(kind, Change::Delete(key)));
    for (name, pool, left) in [("first", "a", json!(["b"])), ("second", "b", json!(null))] {
        let added = Change::Apply(advertisement(name, &[pool]));
        let outputs = sources.apply(SourceEvent::Objects(kind, added));
        let mut all = config(&outputs).l2_advertisements.iter();
        let old = all.find(|ad| ad.name == "old");
        assert_eq!(json!(old.map(|ad| &ad.pools.names)), left);
    }
}

#[test]
fn a_deleted_advertisement_keeps_its_pools_and_selects_no_new_pool() {
    let kind = Kind::L2Advertisement;
    let mut sources = with(&[("old", "10.0.0.0/24")]);
    sources.apply(SourceEvent::Served(vec![kind]));
    let all = vec![advertisement("all", &[])];
    sources.apply(SourceEvent::Objects(kind, Change::Reset(all)));
    let add = |kind, object| SourceEvent::Objects(kind, Change::Apply(object));
    let key = ObjectKey::new("ferrolb-system", "all");
    sources.apply(SourceEvent::Objects(kind, Change::Delete(key)));
    sources.apply(add(POOL, ours("public", "10.1.0.0/24")));
    sources.apply(add(POOL, ours("private", "10.2.0.0/24")));
    let outputs = sources.apply(add(kind, advertisement("public", &["public"])));
    let config = config(&outputs);
    let announced = config.pools.iter().filter(|pool| {
        let mut advertisements = config.l2_advertisements.iter();
        advertisements.any(|ad| ad.pools.selects(pool))
    });
    let names = Vec::from_iter(announced.map(|pool| &pool.name));
    assert_eq!(names, ["old", "public"]);
}
