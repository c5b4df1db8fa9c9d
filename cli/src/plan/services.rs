//! The cluster's Services, and how a manifest would change one. Pure.

use std::collections::BTreeMap;

use ferrolb_allocation::service::{FamilyPolicy, ServiceView};
use ferrolb_allocation::view;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family;
use k8s_openapi::jiff::Timestamp;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::merge::applied;

pub(super) struct Services {
    /// Only an edited Service is parsed as a whole.
    live: BTreeMap<ObjectKey, Box<RawValue>>,
    /// The cluster's families, the primary one first.
    families: Vec<Family>,
    now: Timestamp,
}

impl Services {
    /// `pod_families` are those of the nodes' pod ranges.
    pub(super) fn new(
        objects: Vec<Box<RawValue>>,
        pod_families: Vec<Family>,
        now: Timestamp,
    ) -> serde_json::Result<(Self, Vec<ServiceView>)> {
        let views = objects
            .iter()
            .map(|object| read(object.get()))
            .collect::<Result<Vec<_>, _>>()?;
        let api_server = views
            .iter()
            .filter(|view| view.key == ObjectKey::new("default", "kubernetes"));
        let used = api_server
            .chain(&views)
            .flat_map(|view| view.families.iter().copied());
        let mut families = Vec::new();
        for family in used.chain(pod_families) {
            if !families.contains(&family) {
                families.push(family);
            }
        }
        let live = views
            .iter()
            .map(|view| view.key.clone())
            .zip(objects)
            .collect();
        Ok((
            Self {
                live,
                families,
                now,
            },
            views,
        ))
    }

    /// The Service after the manifest is applied, with the defaults of the API server.
    pub(super) fn edit(
        &self,
        key: &ObjectKey,
        manifest: &Value,
    ) -> serde_json::Result<ServiceView> {
        let live = match self.live.get(key) {
            Some(live) => serde_json::from_str(live.get())?,
            None => {
                json!({"metadata": {"namespace": *key.namespace, "uid": key.to_string(), "creationTimestamp": self.now}})
            }
        };
        let mut view = read(&applied(live, manifest).to_string())?;
        let missing = self
            .families
            .iter()
            .filter(|family| !view.families.contains(family));
        view.families.extend(Vec::from_iter(missing));
        if view.policy == FamilyPolicy::Single {
            view.families.truncate(1);
        }
        Ok(view)
    }
}

fn read(text: &str) -> serde_json::Result<ServiceView> {
    Ok(view::service(&serde_json::from_str(text)?).without_unused_texts())
}
