//! Both sources of the configuration, as an API server has them.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_core::change::Change;
use ferrolb_core::config::{Kind, Object};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{CONFIG_KEY, NAMESPACE};
use serde_json::json;

use crate::config::{
    ConfigMapView, ConfigObject, ConfigOutput, ConfigSources, Namespaces, SourceEvent,
};
use crate::reconcile::ConfigState;

const POOL: Kind = Kind::IpAddressPool;

/// The ConfigMaps and the pools as objects, and the leader's view of them.
pub(super) struct Sources {
    text: String,
    objects: BTreeMap<String, ConfigObject>,
    accepted: Option<ConfigMapView>,
    view: ConfigSources,
}

fn map(text: &str, made_from: Option<String>) -> ConfigMapView {
    ConfigMapView {
        uid: "map".to_owned(),
        version: Some("1".to_owned()),
        made_from,
        data: [(CONFIG_KEY.to_owned(), text.to_owned())].into(),
    }
}

impl Sources {
    /// A ConfigMap with these pools, and no objects.
    pub(super) fn new(pools: &str) -> Self {
        Self {
            text: format!("pools: {pools}"),
            objects: BTreeMap::new(),
            accepted: None,
            view: ConfigSources::new(Namespaces::new(NAMESPACE.to_owned(), None), true),
        }
    }

    /// A new leader lists everything.
    pub(super) fn list(&mut self, now: Duration) -> Vec<ConfigState> {
        self.view = ConfigSources::new(Namespaces::new(NAMESPACE.to_owned(), None), true);
        self.view.tick(now);
        let objects = self.objects.values().cloned().collect();
        let events = [
            SourceEvent::Accepted(self.accepted.clone()),
            SourceEvent::ConfigMap(Some(map(&self.text, None))),
            SourceEvent::Served(vec![POOL]),
            SourceEvent::Objects(POOL, Change::Reset(objects)),
        ];
        events
            .into_iter()
            .flat_map(|event| self.apply(event))
            .collect()
    }

    pub(super) fn set_text(&mut self, pools: &str) -> Vec<ConfigState> {
        self.text = format!("pools: {pools}");
        self.apply(SourceEvent::ConfigMap(Some(map(&self.text, None))))
    }

    /// There is a pool as an object with these addresses, or none.
    pub(super) fn set_object(&mut self, name: &str, addresses: Option<&str>) -> Vec<ConfigState> {
        let change = match addresses {
            None => {
                self.objects.remove(name);
                Change::Delete(ObjectKey::new(NAMESPACE, name))
            }
            Some(addresses) => {
                let object = ConfigObject {
                    namespace: NAMESPACE.to_owned(),
                    uid: name.to_owned(),
                    generation: 1,
                    object: Object {
                        kind: POOL,
                        name: name.to_owned(),
                        labels: BTreeMap::new(),
                        gateways: serde_json::Value::Null,
                        spec: json!({"addresses": [addresses]}),
                    },
                };
                self.objects.insert(name.to_owned(), object.clone());
                Change::Apply(object)
            }
        };
        self.apply(SourceEvent::Objects(POOL, change))
    }

    pub(super) fn tick(&mut self, now: Duration) -> Vec<ConfigState> {
        let outputs = self.view.tick(now);
        self.states(outputs)
    }

    fn apply(&mut self, event: SourceEvent) -> Vec<ConfigState> {
        let outputs = self.view.apply(event);
        self.states(outputs)
    }

    /// The states among these, after the accepted configuration was written.
    fn states(&mut self, outputs: Vec<ConfigOutput>) -> Vec<ConfigState> {
        if let Some(write) = self.view.accepted_write() {
            let stored = map(&write.text, Some(write.made_from));
            self.accepted = Some(stored.clone());
            self.view.apply(SourceEvent::Accepted(Some(stored)));
        }
        let states = outputs.into_iter().filter_map(|output| match output {
            ConfigOutput::State(state) => Some(state),
            _ => None,
        });
        states.collect()
    }
}
