//! Watches the sources of the configuration: the ConfigMaps, and MetalLB's
//! resources where their CRDs are installed, now or later. What follows from a
//! change is decided in `config`; here it is sent on, logged and written.

use std::time::Duration;

use ferrolb_allocation::view::sources::{map, object};
use ferrolb_core::change::Change;
use ferrolb_core::config::Kind;
use ferrolb_core::names::{ACCEPTED_CONFIG_MAP, CONFIG_KEY, CONFIG_MAP, METALLB_GROUP};
use ferrolb_core::selector::Labels;
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{Discovery, Selection, list, watch};
use ferrolb_runtime::retry::Backoff;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use tokio::sync::{mpsc, watch as latest};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::cluster::service_cidrs;
use super::input::{Input, Sinks};
use super::leadership::Leadership;
use super::status_objects;
use super::writers::accepted_config;
use super::writers::history::time;
use crate::history::Edit;
use ferrolb_allocation::config::{
    ConfigLog, ConfigMapView, ConfigObject, ConfigOutput, ConfigSources, Crd, LEGACY_CONFIG_MAP,
    Namespaces, Peers, ROUTING_KINDS, SourceEvent,
};
use ferrolb_allocation::reconcile::PoolObject;

/// Interval between requests which CRDs are installed, while some are missing.
pub(super) const DISCOVERY: Duration = Duration::from_secs(5);

/// The first pause between attempts to read MetalLB's ConfigMap.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// The pause doubles up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

const CRD_RETRY: Duration = Duration::from_secs(1);

/// On whose behalf the sources are watched.
pub(super) struct Role {
    pub(super) namespaces: Namespaces,
    /// Only a leader stores what is accepted, and reports on objects; `None`
    /// while following.
    pub(super) leadership: Option<latest::Receiver<Leadership>>,
    /// Receives the BGP peers of each configuration.
    pub(super) peers: latest::Sender<Peers>,
}

/// Watches all sources until aborted. `events` receives what `sinks` sends.
pub(super) async fn run(
    client: Client,
    role: Role,
    sinks: Sinks,
    mut events: mpsc::Receiver<SourceEvent>,
) {
    let mut set = JoinSet::new();
    let leading = role.leadership.is_some();
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), &role.namespaces.own);
    let about = SourceEvent::ConfigMap;
    set.spawn(config_map(maps.clone(), CONFIG_MAP, about, sinks.clone()));
    let (write, writes) = latest::channel(None);
    if let Some(leadership) = role.leadership {
        let about = SourceEvent::Accepted;
        let map = config_map(maps.clone(), ACCEPTED_CONFIG_MAP, about, sinks.clone());
        set.spawn(map);
        set.spawn(accepted_config::run(maps, leadership, writes));
        set.spawn(service_cidrs::service_cidrs(client.clone(), sinks.clone()));
        set.spawn(pool_crd(client.clone(), sinks.clone()));
    }
    if let Some(namespace) = &role.namespaces.legacy {
        let maps = Api::namespaced(client.clone(), namespace);
        set.spawn(legacy_config_map(maps, sinks.clone()));
    }
    set.spawn(discover(client.clone(), sinks.clone()));
    let mut sources = ConfigSources::new(role.namespaces.clone(), leading);
    let mut first = true;
    let start = Instant::now();
    loop {
        let timeout = sources.next_timeout().map(|timeout| start + timeout);
        let event = tokio::select! {
            event = events.recv() => match event {
                Some(event) => Some(event),
                None => return,
            },
            () = sleep_until(timeout) => None,
        };
        if let Some(SourceEvent::Served(kinds)) = &event {
            let pools = kinds.contains(&Kind::IpAddressPool);
            if std::mem::take(&mut first) && leading && !pools {
                sinks.input(Input::Pools(Change::Reset(Vec::new()))).await;
            }
            for &kind in kinds {
                let client = client.clone();
                let metallb = role.namespaces.metallb.clone();
                set.spawn(objects(client, kind, metallb, leading, sinks.clone()));
            }
        }
        let mut outputs = sources.tick(start.elapsed());
        outputs.extend(event.into_iter().flat_map(|event| sources.apply(event)));
        for output in outputs {
            if let ConfigOutput::State(state) = &output {
                role.peers.send_replace(Peers::of(state));
            }
            carry_out(output, &sources, &sinks).await;
        }
        let wanted = sources.accepted_write();
        write.send_if_modified(|write| std::mem::replace(write, wanted.clone()) != wanted);
    }
}

async fn carry_out(output: ConfigOutput, sources: &ConfigSources, sinks: &Sinks) {
    match output {
        ConfigOutput::State(state) => {
            let input = Input::Config(state, sources.config_map_uid());
            sinks.input(input).await;
        }
        ConfigOutput::Notice(notice) => sinks.input(Input::ConfigNotice(notice)).await,
        ConfigOutput::Log(entry) => log(&entry),
    }
}

/// Never ends without a time.
async fn sleep_until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}

fn log(entry: &ConfigLog) {
    let configmap = ACCEPTED_CONFIG_MAP;
    match entry {
        ConfigLog::Warning(warning) => tracing::warn!(%warning, "configuration warning"),
        ConfigLog::Unreadable(faults) => {
            tracing::error!(configmap, %faults, "cannot read the accepted configuration");
        }
        ConfigLog::Unwritable(error) => {
            tracing::error!(configmap, error, "cannot store the accepted configuration");
        }
    }
}

async fn config_map(
    maps: Api<ConfigMap>,
    name: &'static str,
    about: fn(Option<ConfigMapView>) -> SourceEvent,
    sinks: Sinks,
) {
    let view = |object: ConfigMap| Some((map(&object), Edit::of(&object.metadata)));
    watch(maps, named(name), sinks.answers.of(name), view, |change| {
        let (map, edit) = change.single().unzip();
        if name == ACCEPTED_CONFIG_MAP {
            let text = map.as_ref().and_then(|map| map.data.get(CONFIG_KEY));
            sinks
                .history
                .send_if_modified(|inbox| inbox.accepted(text.map(String::as_str), time()));
        } else if edit.is_some() {
            edited(&sinks, edit);
        }
        sinks.event(about(map))
    })
    .await;
}

/// Tells the history who has edited a source; none stands for a deletion.
fn edited(sinks: &Sinks, edit: Option<Edit>) {
    sinks.history.send_if_modified(|inbox| {
        inbox.edited(edit);
        false
    });
}

fn named(name: &str) -> Selection {
    Selection::all().fields(&format!("metadata.name={name}"))
}

/// Watches MetalLB's ConfigMap once the controller has the right, which is optional.
async fn legacy_config_map(maps: Api<ConfigMap>, sinks: Sinks) {
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
    while let Err(error) = list(maps.clone(), named(LEGACY_CONFIG_MAP), |_| Some(())).await {
        tracing::debug!(error = %Chain(&error), "cannot read MetalLB's old ConfigMap");
        match error.code() {
            Some(403) => sinks.event(SourceEvent::LegacyForbidden).await,
            // The first configuration waits for an answer.
            _ => backoff.reset(),
        }
        tokio::time::sleep(backoff.next_pause()).await;
    }
    config_map(maps, LEGACY_CONFIG_MAP, SourceEvent::Legacy, sinks).await;
}

/// Watches the CRD of pools, to tell its deletion from the deletion of a pool.
async fn pool_crd(client: Client, sinks: Sinks) {
    let (api, only) = crd_of(client, Kind::IpAddressPool);
    watch(
        api,
        only,
        sinks.answers.of("pool CRD"),
        live_uid,
        |change| {
            let crd = change.single().map_or(Crd::Gone, Crd::Installed);
            sinks.event(SourceEvent::PoolCrd(crd))
        },
    )
    .await;
}

/// The API server marks a CRD before it deletes the objects, so a read after their deletion shows the
/// cause. A watch could report the two in any order. `None` without the right.
async fn read_crd(client: &Client, kind: Kind) -> Option<Crd> {
    loop {
        let (api, only) = crd_of(client.clone(), kind);
        match list(api, only, live_uid).await {
            Ok(mut uids) => return Some(uids.pop().map_or(Crd::Gone, Crd::Installed)),
            Err(error) if error.code() == Some(403) => return None,
            Err(error) => tracing::debug!(%kind, error = %Chain(&error), "cannot read a CRD"),
        }
        tokio::time::sleep(CRD_RETRY).await;
    }
}

fn crd_of(client: Client, kind: Kind) -> (Api<DynamicObject>, Selection) {
    let crds = ApiResource::erase::<CustomResourceDefinition>(&());
    (
        Api::all_with(client, &crds),
        named(&format!("{}.{METALLB_GROUP}", kind.plural())),
    )
}

fn live_uid(crd: DynamicObject) -> Option<String> {
    crd.uid()
        .filter(|_| crd.metadata.deletion_timestamp.is_none())
}

/// Only objects in `namespace` count. While `leading`, the engine also gets the pools.
async fn objects(client: Client, kind: Kind, namespace: String, leading: bool, sinks: Sinks) {
    let api: Api<DynamicObject> = Api::all_with(client.clone(), &resource(kind));
    let view = |one: DynamicObject| {
        let pool = status_objects::pool(&one);
        if one.metadata.namespace.as_ref() == Some(&namespace) {
            edited(&sinks, Some(Edit::of(&one.metadata)));
        }
        let mut read = object(kind, one);
        if read.namespace != namespace {
            // Tenants decide the size of these fields, and we do not read them.
            read.object.labels = Labels::new();
            read.object.gateways = Value::Null;
            read.object.spec = Value::Null;
        }
        Some((read, pool))
    };
    watch(
        api,
        Selection::all(),
        sinks.answers.of(kind.name()),
        view,
        async |change| {
            if matches!(&change, Change::Delete(key) if *key.namespace == namespace) {
                edited(&sinks, None);
            }
            if leading && kind == Kind::IpAddressPool {
                let pools = pools(change.clone(), &namespace);
                if let Some(pools) = pools {
                    sinks.input(Input::Pools(pools)).await;
                }
            }
            if ROUTING_KINDS.contains(&kind) {
                let crd = read_crd(&client, kind).await;
                sinks.event(SourceEvent::BgpCrd(kind, crd)).await;
            }
            let objects = change.map(|(object, _)| object);
            sinks.event(SourceEvent::Objects(kind, objects)).await;
        },
    )
    .await;
}

fn resource(kind: Kind) -> ApiResource {
    let gvk = GroupVersionKind::gvk(METALLB_GROUP, kind.version(), kind.name());
    ApiResource::from_gvk_with_plural(&gvk, kind.plural())
}

/// A change of the pools in a namespace; none if it is about others.
fn pools(
    change: Change<(ConfigObject, PoolObject)>,
    namespace: &str,
) -> Option<Change<PoolObject, String>> {
    let ours = |one: &(ConfigObject, PoolObject)| one.0.namespace == namespace;
    match change {
        Change::Apply(one) => ours(&one).then_some(Change::Apply(one.1)),
        Change::Delete(key) => {
            let is_ours = &*key.namespace == namespace;
            is_ours.then(|| Change::Delete(key.name.to_string()))
        }
        Change::Reset(all) => {
            let all = all.into_iter().filter(ours).map(|(_, pool)| pool);
            Some(Change::Reset(all.collect()))
        }
    }
}

/// Reports each kind once it is served.
async fn discover(client: Client, sinks: Sinks) {
    let kinds = Kind::ALL.map(|kind| (kind, resource(kind)));
    let mut discovery = Discovery::new(client, kinds, DISCOVERY);
    loop {
        let found = discovery.next().await;
        sinks.event(SourceEvent::Served(found)).await;
    }
}
