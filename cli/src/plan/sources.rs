//! The controller's reader of the configuration, fed with the cluster's objects and then with the edits. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_allocation::config::{
    ConfigLog, ConfigMapView, ConfigOutput, ConfigSources, LEGACY_CONFIG_MAP, Namespaces,
    ROUTING_KINDS, SourceEvent,
};
use ferrolb_allocation::reconcile::ConfigState;
use ferrolb_allocation::view::sources::{map, object};
use ferrolb_core::change::Change;
use ferrolb_core::config::{self, Kind, Warning};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::CONFIG_KEY;
use serde::Deserialize;
use serde_json::{Value, json};

use super::Verb;
use super::merge::applied;
use crate::model::manifest::{name, namespace};
use crate::model::{Accepted, Snapshot};

/// Longer than a deleted object stays in force.
const LATER: Duration = Duration::from_secs(3600);

pub(super) struct Sources {
    reader: ConfigSources,
    namespace: String,
    /// The live objects; the kind of a ConfigMap is `None`.
    live: BTreeMap<(Option<Kind>, String), Value>,
    /// The warnings about the latest state.
    pub(super) warnings: Vec<Warning>,
}

impl Sources {
    /// Also returns the present state.
    pub(super) fn new(
        snapshot: &Snapshot,
        namespaces: Namespaces,
    ) -> anyhow::Result<(Self, ConfigState)> {
        let mut sources = Self {
            namespace: namespaces.metallb.clone(),
            reader: ConfigSources::new(namespaces, false),
            live: BTreeMap::new(),
            warnings: Vec::new(),
        };
        let mut events = vec![SourceEvent::ConfigMap(None), SourceEvent::Legacy(None)];
        // A plan deletes objects, and never their CRDs.
        events.extend(ROUTING_KINDS.map(|kind| SourceEvent::BgpCrd(kind, None)));
        if let Some(Accepted::InForce { config, made_from }) = &snapshot.accepted {
            events.push(SourceEvent::Accepted(Some(ConfigMapView {
                uid: String::new(),
                version: None,
                made_from: Some(made_from.clone()),
                data: [(CONFIG_KEY.to_owned(), config::write(config)?)].into(),
            })));
        }
        let maps = snapshot
            .sources
            .iter()
            .filter(|all| !all.map.is_null())
            .map(|all| (None, &all.map));
        let objects = snapshot.sources.iter().flat_map(|all| &all.objects);
        let objects = objects.filter(|(_, object)| namespace(object) == sources.namespace);
        for (kind, live) in maps.chain(objects.map(|(kind, object)| (Some(*kind), object))) {
            events.push(sources.event(kind, name(live), live)?);
            sources
                .live
                .insert((kind, name(live).to_owned()), live.clone());
        }
        // The reader starts when it knows the kinds, and has each list.
        let lists = Kind::ALL.map(|kind| {
            let of_kind = events.extract_if(
                ..,
                |event| matches!(event, SourceEvent::Objects(other, _) if *other == kind),
            );
            let objects = of_kind.filter_map(|event| match event {
                SourceEvent::Objects(_, Change::Apply(object)) => Some(object),
                _ => None,
            });
            SourceEvent::Objects(kind, Change::Reset(objects.collect()))
        });
        events.push(SourceEvent::Served(Kind::ALL.into()));
        let outputs = Vec::from_iter(
            events
                .into_iter()
                .chain(lists)
                .flat_map(|event| sources.reader.apply(event)),
        );
        let state = sources.state(outputs).unwrap_or(ConfigState::Absent(None));
        Ok((sources, state))
    }

    /// Returns the new state, if the edit changes anything.
    pub(super) fn edit(
        &mut self,
        kind: Option<Kind>,
        manifest: &Value,
        verb: Verb,
    ) -> serde_json::Result<Option<ConfigState>> {
        let live = self
            .live
            .entry((kind, name(manifest).to_owned()))
            .or_default();
        *live = match verb {
            Verb::Apply => applied(live.take(), manifest),
            Verb::Delete => Value::Null,
        };
        let live = live.clone();
        let event = self.event(kind, name(manifest), &live)?;
        let outputs = self.reader.apply(event);
        Ok(self.state(outputs))
    }

    /// The state once the deleted objects are no longer in force.
    pub(super) fn finish(&mut self) -> Option<ConfigState> {
        let outputs = self.reader.tick(LATER);
        self.state(outputs)
    }

    /// What the controller's watch would report. A null object was deleted.
    fn event(
        &self,
        kind: Option<Kind>,
        name: &str,
        live: &Value,
    ) -> serde_json::Result<SourceEvent> {
        let Some(kind) = kind else {
            let view = Option::deserialize(live)?.as_ref().map(map);
            return Ok(if name == LEGACY_CONFIG_MAP {
                SourceEvent::Legacy(view)
            } else {
                SourceEvent::ConfigMap(view)
            });
        };
        let mut live = live.clone();
        let change = if live.is_null() {
            Change::Delete(ObjectKey::new(&*self.namespace, name))
        } else {
            live["metadata"]["namespace"] = json!(self.namespace);
            Change::Apply(object(kind, Deserialize::deserialize(live)?))
        };
        Ok(SourceEvent::Objects(kind, change))
    }

    fn state(&mut self, outputs: Vec<ConfigOutput>) -> Option<ConfigState> {
        let (mut state, mut warnings) = (None, Vec::new());
        for output in outputs {
            match output {
                ConfigOutput::Log(ConfigLog::Warning(warning)) => warnings.push(warning),
                ConfigOutput::State(new) => {
                    (state, self.warnings) = (Some(new), std::mem::take(&mut warnings))
                }
                ConfigOutput::Log(_) | ConfigOutput::Notice(_) => {}
            }
        }
        state
    }
}
