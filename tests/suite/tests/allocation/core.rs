//! The backend without an API server: the pure core, with objects and writes kept
//! in memory.

use std::collections::BTreeMap;
use std::time::Duration;

use ferrolb_allocation::config::{
    AcceptedWrite, ConfigMapView, ConfigObject, ConfigOutput, ConfigSources,
    Namespaces as SourceNamespaces, SourceEvent,
};
use ferrolb_allocation::decide::Namespaces;
use ferrolb_allocation::reconcile::{
    Action, ClusterChange, EndpointsView, NodeView, Reconciler, StatusWrite, WriteOutcome,
};
use ferrolb_allocation::service::{ConditionStatus, ObservedCondition, ServiceView};
use ferrolb_allocation::view;
use ferrolb_api::objects::Service;
use ferrolb_api::reason::Reason;
use ferrolb_core::change::Change;
use ferrolb_core::config::{Kind, Object};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{CONFIG_KEY, NAMESPACE};
use serde_json::{Value, json};

use crate::status::{self, managed_by};
use crate::table::{Backend, Expected, Observed, merge};

type Place = (String, String);

const POOL: Kind = Kind::IpAddressPool;

/// The objects as an API server stores them, and the leader.
pub(crate) struct Core {
    clock: u64,
    now: Duration,
    services: BTreeMap<Place, Value>,
    namespaces: Namespaces,
    nodes: BTreeMap<String, NodeView>,
    slices: BTreeMap<Place, EndpointsView>,
    config_map: Option<ConfigMapView>,
    pools: BTreeMap<String, ConfigObject>,
    accepted: Option<AcceptedWrite>,
    sources: ConfigSources,
    reconciler: Reconciler,
}

impl Core {
    pub(crate) fn new() -> Self {
        Self {
            clock: 0,
            now: Duration::ZERO,
            services: BTreeMap::new(),
            namespaces: Namespaces::new(),
            nodes: BTreeMap::new(),
            slices: BTreeMap::new(),
            config_map: None,
            pools: BTreeMap::new(),
            accepted: None,
            sources: ConfigSources::new(SourceNamespaces::new(NAMESPACE.to_owned(), None), true),
            reconciler: Reconciler::default(),
        }
    }

    fn lead(&mut self) {
        self.reconciler = Reconciler::default();
        self.reconciler.tick(self.now);
        self.reconciler.set_leading(true);
        let namespaces = self.namespaces.clone().into_iter().collect();
        self.reconciler
            .namespaces_changed(Change::Reset(namespaces));
        let nodes = self.nodes.values().cloned().collect();
        let nodes = ClusterChange::Nodes(Change::Reset(nodes));
        self.reconciler.cluster_changed(nodes);
        let slices = self.slices.values().cloned().collect();
        let slices = ClusterChange::Endpoints(Change::Reset(slices));
        self.reconciler.cluster_changed(slices);
        self.sources = ConfigSources::new(SourceNamespaces::new(NAMESPACE.to_owned(), None), true);
        let accepted = self.accepted.as_ref().map(stored);
        let pools = self.pools.values().cloned().collect();
        for event in [
            SourceEvent::Accepted(accepted),
            SourceEvent::ConfigMap(self.config_map.clone()),
            SourceEvent::Served(vec![POOL]),
            SourceEvent::Objects(POOL, Change::Reset(pools)),
        ] {
            self.source(event);
        }
        let views = self.services.values().map(|object| self.view(object));
        let views = views.collect();
        self.reconciler.services_changed(Change::Reset(views));
        self.act();
    }

    /// Hands a change of a source to the leader.
    fn source(&mut self, event: SourceEvent) {
        for output in self.sources.apply(event) {
            if let ConfigOutput::State(state) = output {
                self.reconciler.config_changed(state);
            }
        }
        if let Some(write) = self.sources.accepted_write() {
            let accepted = SourceEvent::Accepted(Some(stored(&write)));
            self.accepted = Some(write);
            self.source(accepted);
        }
        self.act();
    }

    fn view(&self, object: &Value) -> ServiceView {
        // What is stored was parsed before.
        view::service(&parse(object).unwrap_or_default())
    }

    fn store(&mut self, place: Place, mut object: Value) {
        self.clock += 1;
        object["metadata"]["resourceVersion"] = json!(self.clock.to_string());
        self.services.insert(place, object);
    }

    fn show(&mut self, place: &Place) {
        let view = self.view(&self.services[place]);
        self.reconciler.services_changed(Change::Apply(view));
        self.act();
    }

    fn remove(&mut self, place: &Place) -> Result<(), String> {
        let object = self.services.remove(place);
        let object = object.ok_or("there is no such Service")?;
        let key = self.view(&object).key;
        self.reconciler.services_changed(Change::Delete(key));
        self.act();
        Ok(())
    }

    /// Until nothing is left to be done.
    fn act(&mut self) {
        loop {
            self.reconciler.settle();
            while self.reconciler.reconcile_deferred() {}
            let actions = self.reconciler.take_actions();
            if actions.is_empty() {
                return;
            }
            for action in actions {
                if let Action::Write(write) = action {
                    self.write(&write);
                }
            }
        }
    }

    fn write(&mut self, write: &StatusWrite) {
        let place = (write.key.namespace.to_string(), write.key.name.to_string());
        let mut object = self.services[&place].clone();
        status::apply(write, &mut object);
        self.store(place.clone(), object);
        let view = self.view(&self.services[&place]);
        self.reconciler
            .written(write, WriteOutcome::Done(Box::new(view)));
    }
}

/// The ConfigMap with the accepted configuration once it is written.
fn stored(write: &AcceptedWrite) -> ConfigMapView {
    ConfigMapView {
        uid: "accepted".to_owned(),
        version: Some("1".to_owned()),
        made_from: Some(write.made_from.clone()),
        data: [(CONFIG_KEY.to_owned(), write.text.clone())].into(),
    }
}

fn has_finalizers(object: &Value) -> bool {
    let finalizers = object["metadata"]["finalizers"].as_array();
    finalizers.is_some_and(|finalizers| !finalizers.is_empty())
}

fn parse(object: &Value) -> Result<Service, String> {
    serde_json::from_value(object.clone()).map_err(|error| error.to_string())
}

impl Backend for Core {
    type Error = String;

    async fn configure(&mut self, text: String) -> Result<(), String> {
        self.clock += 1;
        let map = ConfigMapView {
            uid: "map".to_owned(),
            version: Some(self.clock.to_string()),
            made_from: None,
            data: [(CONFIG_KEY.to_owned(), text)].into(),
        };
        self.config_map = Some(map.clone());
        self.source(SourceEvent::ConfigMap(Some(map)));
        Ok(())
    }

    async fn pool(&mut self, name: &str, spec: &Value) -> Result<(), String> {
        let change = if spec.is_null() {
            self.pools.remove(name);
            Change::Delete(ObjectKey::new(NAMESPACE, name))
        } else {
            self.clock += 1;
            let object = ConfigObject {
                namespace: NAMESPACE.to_owned(),
                uid: self.clock.to_string(),
                generation: 1,
                object: Object {
                    kind: POOL,
                    name: name.to_owned(),
                    labels: BTreeMap::new(),
                    gateways: serde_json::Value::Null,
                    spec: spec.clone(),
                },
            };
            self.pools.insert(name.to_owned(), object.clone());
            Change::Apply(object)
        };
        self.source(SourceEvent::Objects(POOL, change));
        Ok(())
    }

    async fn node(&mut self, name: &str, addresses: &[String]) -> Result<(), String> {
        let addresses = addresses.iter().map(|ip| ip.parse());
        let addresses = addresses.collect::<Result<_, std::net::AddrParseError>>();
        let node = NodeView {
            boot: String::new(),
            name: name.to_owned(),
            ready: true,
            addresses: addresses.map_err(|error| error.to_string())?,
            ..NodeView::default()
        };
        self.nodes.insert(name.to_owned(), node.clone());
        let change = ClusterChange::Nodes(Change::Apply(node));
        self.reconciler.cluster_changed(change);
        self.act();
        Ok(())
    }

    async fn endpoints(&mut self, place: (&str, &str), addresses: &[String]) -> Result<(), String> {
        let place = (place.0.to_owned(), place.1.to_owned());
        let addresses = addresses.iter().map(|ip| ip.parse());
        let addresses = addresses.collect::<Result<_, std::net::AddrParseError>>();
        let slice = EndpointsView {
            key: ObjectKey::new(place.0.as_str(), place.1.as_str()),
            addresses: addresses.map_err(|error| error.to_string())?,
        };
        self.slices.insert(place, slice.clone());
        let change = ClusterChange::Endpoints(Change::Apply(slice));
        self.reconciler.cluster_changed(change);
        self.act();
        Ok(())
    }

    async fn label(&mut self, namespace: &str, labels: &Value) -> Result<(), String> {
        let labels: BTreeMap<String, String> =
            serde_json::from_value(labels.clone()).map_err(|error| error.to_string())?;
        self.namespaces.insert(namespace.to_owned(), labels.clone());
        let change = Change::Apply((namespace.to_owned(), labels));
        self.reconciler.namespaces_changed(change);
        self.act();
        Ok(())
    }

    async fn create(&mut self, mut service: Value) -> Result<(), String> {
        let text = |field: &str| {
            service["metadata"][field]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        };
        let place = (text("namespace"), text("name"));
        self.clock += 1;
        service["metadata"]["uid"] = json!(self.clock.to_string());
        let created = format!(
            "2001-01-01T00:{:02}:{:02}Z",
            self.clock / 60,
            self.clock % 60
        );
        service["metadata"]["creationTimestamp"] = json!(created);
        if service["spec"]["ipFamilies"].is_null() {
            let dual = service["spec"]["ipFamilyPolicy"].as_str();
            let dual = dual.is_some_and(|policy| policy != "SingleStack");
            let families = if dual {
                vec!["IPv4", "IPv6"]
            } else {
                vec!["IPv4"]
            };
            service["spec"]["ipFamilies"] = json!(families);
        }
        parse(&service)?;
        self.store(place.clone(), service);
        self.show(&place);
        Ok(())
    }

    async fn change(&mut self, place: (&str, &str), patch: Value) -> Result<(), String> {
        let place = (place.0.to_owned(), place.1.to_owned());
        let mut object = self.services[&place].clone();
        merge(&mut object, patch);
        parse(&object)?;
        if !object["metadata"]["deletionTimestamp"].is_null() && !has_finalizers(&object) {
            return self.remove(&place);
        }
        self.store(place.clone(), object);
        self.show(&place);
        Ok(())
    }

    async fn delete(&mut self, place: (&str, &str)) -> Result<(), String> {
        let place = (place.0.to_owned(), place.1.to_owned());
        let mut object = self.services[&place].clone();
        if !has_finalizers(&object) {
            return self.remove(&place);
        }
        object["metadata"]["deletionTimestamp"] = json!("2002-01-01T00:00:00Z");
        self.store(place.clone(), object);
        self.show(&place);
        Ok(())
    }

    async fn overwrite(
        &mut self,
        place: (&str, &str),
        by: &str,
        ingress: Value,
    ) -> Result<(), String> {
        let place = (place.0.to_owned(), place.1.to_owned());
        let mut object = self.services[&place].clone();
        object["status"]["loadBalancer"] = json!({"ingress": ingress});
        object["metadata"]["managedFields"] = managed_by(by);
        self.store(place.clone(), object);
        self.show(&place);
        Ok(())
    }

    async fn stop(&mut self) -> Result<(), String> {
        self.reconciler.set_leading(false);
        Ok(())
    }

    async fn restart(&mut self) -> Result<(), String> {
        self.lead();
        Ok(())
    }

    async fn wait(&mut self, time: Duration) {
        self.now += time;
        self.reconciler.tick(self.now);
        self.act();
    }

    async fn expect(&mut self, place: (&str, &str), what: &Expected) -> Result<(), String> {
        let key = (place.0.to_owned(), place.1.to_owned());
        let object = &self.services[&key];
        let parts = |shown: ObservedCondition| {
            let reason = shown.reason.map_or("", Reason::as_str).to_owned();
            (shown.status == ConditionStatus::True, reason, shown.message)
        };
        let condition = self.view(object).allocated.map(parts);
        let ingress = object["status"]["loadBalancer"]["ingress"].as_array();
        let shown = |entry: &Value| {
            let text = entry["ip"].as_str().or(entry["hostname"].as_str());
            text.map(str::to_owned)
        };
        let observed = Observed {
            addresses: ingress.into_iter().flatten().filter_map(shown).collect(),
            condition,
        };
        what.check(&observed)
            .map_err(|problem| format!("{}: {problem}", place.1))
    }
}
