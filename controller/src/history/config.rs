//! What has changed between two accepted configurations, and who changed it. Pure.

use std::collections::BTreeSet;

use ferrolb_api::history::{ConfigPart, MAX_NAMED, PoolChange, What};
use ferrolb_core::config::Config;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

/// The ranges that are kept of one pool.
const MAX_RANGES: usize = 8;

/// The latest write to a source of the configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Edit {
    /// The API server's time, in seconds.
    second: i64,
    manager: Option<String>,
}

impl Edit {
    /// Writes to the status do not count.
    #[must_use]
    pub fn of(object: &ObjectMeta) -> Self {
        let entries = object
            .managed_fields
            .iter()
            .flatten()
            .filter(|entry| entry.subresource.is_none());
        let edits = entries.filter_map(|entry| {
            Some(Self {
                second: entry.time.as_ref()?.0.as_second(),
                manager: entry.manager.clone(),
            })
        });
        edits.max_by_key(|edit| edit.second).unwrap_or_default()
    }
}

#[derive(Debug, Default)]
pub(super) struct Editions {
    /// None before the first list.
    stored: Option<Config>,
    latest: Edit,
    /// The latest edit was followed by a deletion.
    is_deletion: bool,
}

impl Editions {
    pub(super) fn edited(&mut self, edit: Option<Edit>) {
        match edit {
            None => self.is_deletion = true,
            // The same edit arrives again whenever the object's status changes.
            Some(edit) if edit.second >= self.latest.second && edit != self.latest => {
                (self.latest, self.is_deletion) = (edit, false);
            }
            Some(_) => {}
        }
    }

    pub(super) fn accepted(&mut self, text: Option<&str>) -> Option<What> {
        let Some(after) = text.and_then(|text| Config::from_accepted(text).ok()) else {
            self.stored.get_or_insert_default();
            return None;
        };
        let before = self
            .stored
            .replace(after.clone())
            .filter(|before| *before != after)?;
        let parts = [
            (ConfigPart::Pools, before.pools != after.pools),
            (
                ConfigPart::L2Advertisements,
                before.l2_advertisements != after.l2_advertisements,
            ),
            (ConfigPart::Bgp, before.bgp != after.bgp),
        ];
        Some(What::Config {
            manager: self.latest.manager.clone().filter(|_| !self.is_deletion),
            pools: pool_changes(&before, &after),
            parts: parts
                .into_iter()
                .filter_map(|(part, differs)| differs.then_some(part))
                .collect(),
        })
    }
}

fn pool_changes(before: &Config, after: &Config) -> Vec<PoolChange> {
    let names = BTreeSet::from_iter(
        before
            .pools
            .iter()
            .chain(&after.pools)
            .map(|pool| &pool.name),
    );
    let changes = names.into_iter().filter_map(|name| {
        let pools =
            [before, after].map(|config| config.pools.iter().find(|pool| pool.name == *name));
        let [from, to] = pools.map(|pool| {
            let ranges = pool.into_iter().flat_map(|pool| &pool.ranges);
            ranges.take(MAX_RANGES).map(ToString::to_string).collect()
        });
        (pools[0] != pools[1]).then(|| PoolChange {
            pool: name.clone(),
            from,
            to,
        })
    });
    changes.take(MAX_NAMED).collect()
}
