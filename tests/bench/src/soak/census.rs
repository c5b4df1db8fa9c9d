//! Follows all pods with a watch, which also shows the states that last only for a moment.

use std::collections::BTreeMap;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use anyhow::{Result, bail};
use clap::ValueEnum;
use ferrolb_lab::lab::Lab;
use futures::TryStreamExt;
use k8s_openapi::api::core::v1 as objects;
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::{Api, ResourceExt};
use tokio::runtime::{Builder, Runtime};

use super::events::Workload;
use super::evidence::{Pod, PodState};
use crate::client::client;
use crate::ingress::visitors::now;

/// The reason in a pod's condition `Ready` while FerroLB has marked the pod.
const MARK: &str = "FerroLBNodeSilent";
/// A watch on a server that has lost its power never ends by itself.
const ROUND: Duration = Duration::from_secs(5);

type List = (f64, Vec<Pod>);

/// Watches until it is dropped.
pub(super) struct Census {
    pub(super) lists: Receiver<List>,
    _runtime: Runtime,
}

impl Census {
    pub(super) fn start(lab: &Lab) -> Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let client = runtime.block_on(client(&lab.dirs().file("admin.kubeconfig")))?;
        let api = Api::all(client);
        let (sender, lists) = mpsc::channel();
        runtime.spawn(async move {
            loop {
                if tokio::time::timeout(ROUND, follow(&api, &sender))
                    .await
                    .is_ok()
                {
                    tokio::time::sleep(ROUND / 10).await;
                }
            }
        });
        Ok(Self {
            lists,
            _runtime: runtime,
        })
    }
}

async fn follow(api: &Api<objects::Pod>, lists: &Sender<List>) -> Result<()> {
    let list = api.list(&ListParams::default()).await?;
    let version = list.metadata.resource_version.clone().unwrap_or_default();
    let mut pods = BTreeMap::from_iter(list.iter().map(|pod| (pod.name_any(), read(pod))));
    let mut events = std::pin::pin!(api.watch(&WatchParams::default(), &version).await?);
    loop {
        lists.send((now(), pods.values().flatten().cloned().collect()))?;
        match events.try_next().await? {
            Some(WatchEvent::Added(pod) | WatchEvent::Modified(pod)) => {
                drop(pods.insert(pod.name_any(), read(&pod)))
            }
            Some(WatchEvent::Deleted(pod)) => drop(pods.remove(&pod.name_any())),
            Some(WatchEvent::Bookmark(_)) => {}
            Some(WatchEvent::Error(_)) | None => bail!("the watch has ended"),
        }
    }
}

/// None for a pod without a running container.
fn read(pod: &objects::Pod) -> Option<Pod> {
    let status = pod.status.as_ref()?;
    let container = status.container_statuses.as_ref()?.first()?;
    let started = container
        .state
        .as_ref()?
        .running
        .as_ref()?
        .started_at
        .as_ref()?;
    let ready = status
        .conditions
        .iter()
        .flatten()
        .find(|condition| condition.type_ == "Ready")?;
    Some(Pod {
        workload: Workload::from_str(&container.name, false).ok(),
        name: pod.name_any(),
        address: status.pod_ip.as_ref()?.parse().ok()?,
        started: started.0.as_second() as f64,
        state: match ready.reason.as_deref() {
            _ if pod.metadata.deletion_timestamp.is_some() => PodState::Terminating,
            _ if ready.status == "True" => PodState::Ready,
            Some(MARK) => PodState::Marked,
            _ => PodState::Unready,
        },
    })
}
