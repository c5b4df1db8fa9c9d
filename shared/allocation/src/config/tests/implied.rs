//! What is announced once no advertisement is left.

use ferrolb_core::change::Change;
use ferrolb_core::config::{Config, Kind};
use ferrolb_core::key::ObjectKey;

use super::retained::{advertisement, with};
use super::{POOL, config_map, no_config_map, ours, sources, sources_after};
use crate::config::retained::RETENTION_TIME;
use crate::config::{ConfigOutput, ConfigSources, SourceEvent};

const POOLS: [(&str, &str); 2] = [("private", "10.0.0.0/24"), ("public", "10.1.0.0/24")];
const TEXT: &str = "pools: [{name: private, addresses: [10.0.0.0/24]}, {name: public, addresses: [10.1.0.0/24]}]\n";

/// The pools that the speakers would announce on layer 2.
fn announced(sources: &ConfigSources) -> Vec<String> {
    let config = Config::from_accepted(&sources.accepted_write().unwrap().text).unwrap();
    let is_selected = |pool: &&_| {
        config
            .l2_advertisements
            .iter()
            .any(|ad| ad.pools.selects(pool))
    };
    let pools = config.pools.iter().filter(is_selected);
    pools.map(|pool| pool.name.clone()).collect()
}

fn next_leader(before: &ConfigSources) -> ConfigSources {
    let mut next = sources_after(before.accepted_write().as_ref());
    next.apply(no_config_map());
    next.apply(SourceEvent::Served(vec![POOL]));
    let mut pools = POOLS.map(|(name, range)| ours(name, range)).to_vec();
    pools.push(ours("later", "10.2.0.0/24"));
    next.apply(SourceEvent::Objects(POOL, Change::Reset(pools)));
    next
}

#[test]
fn deleting_the_last_advertisement_silences_its_pool_and_announces_no_other() {
    let kind = Kind::L2Advertisement;
    let mut sources = with(&POOLS);
    sources.apply(SourceEvent::Served(vec![kind]));
    let only = vec![advertisement("edge", &["public"])];
    sources.apply(SourceEvent::Objects(kind, Change::Reset(only)));
    let key = ObjectKey::new("ferrolb-system", "edge");
    sources.apply(SourceEvent::Objects(kind, Change::Delete(key)));
    assert_eq!(announced(&sources), ["public"]);

    let outputs = sources.tick(RETENTION_TIME);
    assert_eq!(announced(&sources), [""; 0]);
    let warned = outputs.iter().filter_map(|output| match output {
        ConfigOutput::Notice(notice) => Some(&notice.name),
        _ => None,
    });
    assert_eq!(Vec::from_iter(warned), ["private", "public"]);
    assert_eq!(announced(&next_leader(&sources)), [""; 0]);
}

#[test]
fn a_cluster_that_never_had_an_advertisement_announces_old_and_new_pools() {
    let next = next_leader(&with(&POOLS));
    assert_eq!(announced(&next), ["later", "private", "public"]);
}

#[test]
fn a_text_without_advertisements_announces_the_pools_that_were_not_closed() {
    let public = "{name: edge, ipAddressPools: [public]}";
    for (sections, expected) in [
        (
            "l2Advertisements: [{name: all}]".to_owned(),
            &["private", "public"][..],
        ),
        ("l2Advertisements: []".to_owned(), &[]),
        (format!("l2Advertisements: [{public}]"), &["public"]),
        (
            format!(
                "l2Advertisements: [{public}, {{name: some, serviceSelectors: [{{matchLabels: {{a: b}}}}]}}]"
            ),
            &["public"],
        ),
        (
            format!("l2Advertisements: [{public}]\nbgpAdvertisements: [{{name: routed}}]"),
            &["public"],
        ),
    ] {
        let mut sources = sources();
        sources.apply(SourceEvent::Served(Vec::new()));
        sources.apply(config_map(&format!("{TEXT}{sections}")));
        for text in [TEXT, &TEXT.replace("private", "renamed")] {
            sources.apply(config_map(text));
            let names = announced(&sources).into_iter();
            let names = names.map(|name| name.replace("renamed", "private"));
            assert_eq!(Vec::from_iter(names), expected, "{sections}");
        }
    }
}
