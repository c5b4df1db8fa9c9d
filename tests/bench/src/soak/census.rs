//! Follows the pods and Services with watches, which also show the states that last only for a moment.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use anyhow::{Result, bail};
use clap::ValueEnum;
use ferrolb_lab::lab::Lab;
use futures::TryStreamExt;
use k8s_openapi::api::core::v1 as objects;
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{sleep, timeout};

use super::events::Workload;
use super::evidence::{Pod, PodState};
use super::scene::{NAMESPACE, SHARING_KEY};
use crate::client::client;
use crate::ingress::visitors::now;

/// The reason in a pod's condition `Ready` while FerroLB has marked the pod.
const MARK: &str = "FerroLBNodeSilent";
/// A watch on a server that has lost its power never ends by itself.
const ROUND: Duration = Duration::from_secs(5);

/// All objects of a kind, and when they were so.
type List<T> = (f64, Vec<T>);

/// A Service's sharing key or else its name, and its addresses.
type Holder = (String, Vec<String>);

/// Watches until it is dropped.
pub(super) struct Census {
    pub(super) pods: Receiver<List<Pod>>,
    holders: Receiver<List<Holder>>,
    _runtime: Runtime,
}

impl Census {
    pub(super) fn start(lab: &Lab) -> Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let client = runtime.block_on(client(&lab.dirs().file("admin.kubeconfig")))?;
        Ok(Self {
            pods: watch(&runtime, Api::namespaced(client.clone(), NAMESPACE), pod),
            holders: watch(&runtime, Api::namespaced(client, NAMESPACE), holder),
            _runtime: runtime,
        })
    }

    /// The addresses that Services have had together since the last call, although they do not share.
    pub(super) fn doubles(&self) -> Vec<String> {
        let mut doubles = Vec::new();
        for (_, holders) in self.holders.try_iter() {
            let mut keys = BTreeMap::new();
            for (key, ips) in &holders {
                for ip in ips {
                    let other = keys.insert(ip, key).filter(|other| *other != key);
                    doubles.extend(other.map(|other| format!("{key} and {other} have {ip}")));
                }
            }
        }
        doubles
    }
}

fn watch<K, T>(runtime: &Runtime, api: Api<K>, read: fn(&K) -> Option<T>) -> Receiver<List<T>>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    T: Clone + Send + 'static,
{
    let (sender, lists) = mpsc::channel();
    runtime.spawn(async move {
        loop {
            if timeout(ROUND, follow(&api, read, &sender)).await.is_ok() {
                sleep(ROUND / 10).await;
            }
        }
    });
    lists
}

async fn follow<K, T>(
    api: &Api<K>,
    read: fn(&K) -> Option<T>,
    lists: &Sender<List<T>>,
) -> Result<()>
where
    K: Resource + Clone + Debug + DeserializeOwned,
    T: Clone,
{
    let list = api.list(&ListParams::default()).await?;
    let version = list.metadata.resource_version.clone().unwrap_or_default();
    let mut all = BTreeMap::from_iter(list.iter().map(|object| (object.name_any(), read(object))));
    let mut events = std::pin::pin!(api.watch(&WatchParams::default(), &version).await?);
    while lists
        .send((now(), all.values().flatten().cloned().collect()))
        .is_ok()
    {
        match events.try_next().await? {
            Some(WatchEvent::Added(object) | WatchEvent::Modified(object)) => {
                drop(all.insert(object.name_any(), read(&object)))
            }
            Some(WatchEvent::Deleted(object)) => drop(all.remove(&object.name_any())),
            Some(WatchEvent::Bookmark(_)) => {}
            Some(WatchEvent::Error(_)) | None => bail!("the watch has ended"),
        }
    }
    Ok(())
}

fn holder(service: &objects::Service) -> Option<Holder> {
    let status = service.status.as_ref()?;
    let ingress = status.load_balancer.as_ref()?.ingress.as_ref()?;
    let key = service.annotations().get(SHARING_KEY).cloned();
    let ips = ingress.iter().filter_map(|point| point.ip.clone());
    Some((key.unwrap_or_else(|| service.name_any()), ips.collect()))
}

/// None for a pod without a running container.
fn pod(pod: &objects::Pod) -> Option<Pod> {
    let status = pod.status.as_ref()?;
    let container = status.container_statuses.as_ref()?.first()?;
    let running = container.state.as_ref()?.running.as_ref()?;
    let mut conditions = status.conditions.iter().flatten();
    let ready = conditions.find(|condition| condition.type_ == "Ready")?;
    Some(Pod {
        workload: Workload::from_str(&container.name, false).ok()?,
        name: pod.name_any(),
        address: status.pod_ip.as_ref()?.parse().ok()?,
        started: running.started_at.as_ref()?.0.as_second() as f64,
        state: match ready.reason.as_deref() {
            _ if pod.metadata.deletion_timestamp.is_some() => PodState::Terminating,
            reason if ready.status == "True" || reason == Some(MARK) => PodState::Ready,
            _ => PodState::Unready,
        },
    })
}
