//! Drops watch events that change nothing for the engine. Pure.
//!
//! A kubelet updates its Node every few minutes, most EndpointSlices belong to Services that are not ours, and after
//! an outage the watches list all objects again, although few are new.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;

use super::other_slices::OtherSlices;
use super::update::Update;
use ferrolb_eligibility::{NodeView, ServiceView, SliceView};

#[derive(Debug, Default)]
pub(super) struct Relay {
    services: Known,
    slices: Known,
    nodes: Known,
    other_slices: OtherSlices,
    /// The slices were listed before the Services; the engine has none yet.
    slices_wait: bool,
}

impl Relay {
    /// What the engine gets of an update, in this order. A Service comes after
    /// its slices, so that it never seems to have no endpoints.
    pub(super) fn pass(&mut self, update: Update) -> Vec<Update> {
        match update {
            Update::Service(change) => self.service(change),
            Update::Slice(change) => {
                let changes = self.slice(change).into_iter();
                changes.map(Update::Slice).collect()
            }
            Update::Node(change) => {
                let changes = self.nodes.differences(change, node_key).into_iter();
                changes.map(Update::Node).collect()
            }
            Update::Frontend(_)
            | Update::Backends(_)
            | Update::Route(..)
            | Update::Ignoring(_)
            | Update::Uninstalled(_)
            | Update::Pod(_)
            | Update::Config(_)
            | Update::Access(_)
            | Update::Failing(_)
            | Update::Resumed(_)
            | Update::Listed(_) => {
                vec![update]
            }
        }
    }

    fn service(&mut self, change: Change<ServiceView>) -> Vec<Update> {
        let services = match &change {
            Change::Apply(service) => std::slice::from_ref(service),
            Change::Reset(all) => all,
            Change::Delete(_) => &[],
        };
        let new = services
            .iter()
            .filter(|service| !self.services.contains(&service.key));
        let slices: Vec<SliceView> = new
            .flat_map(|service| self.other_slices.take(&service.key))
            .collect();
        let services = self.services.differences(change, |view| view.key.clone());
        let slices = if std::mem::take(&mut self.slices_wait) {
            self.slices.differences(Change::Reset(slices), slice_key)
        } else {
            let changes = slices.into_iter().map(Change::Apply);
            changes
                .flat_map(|change| self.slices.differences(change, slice_key))
                .collect()
        };
        let slices = slices.into_iter().map(Update::Slice);
        slices
            .chain(services.into_iter().map(Update::Service))
            .collect()
    }

    fn slice(&mut self, change: Change<SliceView>) -> Vec<Change<SliceView>> {
        let change = match change {
            Change::Apply(slice) => {
                if self.services.contains(&slice.service) {
                    self.other_slices.remove(&slice.key);
                    Change::Apply(slice)
                } else {
                    self.other_slices.insert(&slice);
                    Change::Delete(slice.key)
                }
            }
            Change::Delete(key) => {
                self.other_slices.remove(&key);
                Change::Delete(key)
            }
            Change::Reset(all) => {
                self.other_slices.clear();
                let (ours, others): (Vec<_>, Vec<_>) = all
                    .into_iter()
                    .partition(|slice| self.services.contains(&slice.service));
                others
                    .iter()
                    .for_each(|slice| self.other_slices.insert(slice));
                if !self.services.listed {
                    self.slices_wait = true;
                    return Vec::new();
                }
                Change::Reset(ours)
            }
        };
        self.slices.differences(change, slice_key)
    }
}

fn slice_key(slice: &SliceView) -> ObjectKey {
    slice.key.clone()
}

fn node_key(node: &NodeView) -> ObjectKey {
    ObjectKey::new("", node.name.as_str())
}

/// The objects of one kind that the engine knows, each with a hash of its view.
#[derive(Debug, Default)]
struct Known {
    hashes: BTreeMap<ObjectKey, u64>,
    listed: bool,
}

impl Known {
    fn contains(&self, key: &ObjectKey) -> bool {
        self.hashes.contains_key(key)
    }

    /// The first list as it is; of each later one only the difference.
    fn differences<V: Hash>(
        &mut self,
        change: Change<V>,
        key: fn(&V) -> ObjectKey,
    ) -> Vec<Change<V>> {
        match change {
            Change::Apply(view) => {
                let key = key(&view);
                let hash = hash(&view);
                if self.hashes.get(&key) == Some(&hash) {
                    return Vec::new();
                }
                // Replaces the key too, to free the strings of the old key.
                self.hashes.remove(&key);
                self.hashes.insert(key, hash);
                vec![Change::Apply(view)]
            }
            Change::Delete(key) => {
                let known = self.hashes.remove(&key);
                known.map(|_| Change::Delete(key)).into_iter().collect()
            }
            Change::Reset(all) => {
                if !std::mem::replace(&mut self.listed, true) {
                    let now = all.iter().map(|view| (key(view), hash(view)));
                    self.hashes = now.collect();
                    return vec![Change::Reset(all)];
                }
                let listed: BTreeSet<ObjectKey> = all.iter().map(key).collect();
                let gone = self.hashes.keys().filter(|known| !listed.contains(*known));
                let gone: Vec<ObjectKey> = gone.cloned().collect();
                let changes = gone.into_iter().map(Change::Delete);
                let changes = changes.chain(all.into_iter().map(Change::Apply));
                changes
                    .flat_map(|change| self.differences(change, key))
                    .collect()
            }
        }
    }
}

fn hash(view: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    view.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
pub(super) mod tests;
