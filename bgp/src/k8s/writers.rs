//! Writes the node's `BGPReport` and its `ServiceBGPStatus` objects. The pod owns both, so they go with
//! the pod. Only the latest state is written, and no route waits for a write.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use ferrolb_api::bgp_status::{self, BgpState};
use ferrolb_core::announcement::{NODE_LABEL, SERVICE_NAME_LABEL, SERVICE_NAMESPACE_LABEL};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::BGP;
use ferrolb_runtime::kube::objects::Pod;
use ferrolb_runtime::kube::{Selection, list};
use ferrolb_runtime::outage::Outage;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, from_value, json};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::args::Args;
use crate::report::ServicePeers;

/// A report waits this long, so that kube-proxy has its rules when a Service counts as announced.
const REPORT_DELAY: Duration = Duration::from_secs(2);
/// The pause between writes about Services. Every node writes about every Service.
const WRITE_PAUSE: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How often the objects about Services are listed, in case a user has changed them.
const RESYNC: Duration = Duration::from_secs(600);
const POD_TIMEOUT: Duration = Duration::from_secs(3);
const POD_LABEL: &str = "ferrolb.io/pod-uid";
const LONGEST_LABEL: usize = 63;

/// What a deleted pod leaves in the report for the next pod.
pub(crate) struct Handover {
    pub(crate) node_uid: String,
    /// The peers whose sessions must come back.
    pub(crate) awaited: BTreeSet<String>,
}

/// This pod, as a client of the API server.
#[derive(Clone)]
pub(crate) struct Author {
    pub(crate) client: Client,
    pub(crate) args: Args,
}

impl Author {
    /// Whether the API server confirms that this pod is deleted, as in a rollout.
    pub(crate) async fn is_deleted(&self) -> bool {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.args.common.namespace);
        let pod = timeout(POD_TIMEOUT, pods.get_opt(&self.args.pod_name)).await;
        matches!(pod, Ok(Ok(pod)) if pod.as_ref().is_none_or(|it| it.metadata.deletion_timestamp.is_some()))
    }

    /// Replaces the report by the handover, which belongs to the Node and so outlives this pod. Readers
    /// take a report without `groups` for a deleted report.
    pub(crate) async fn hand_over(&self, handover: &Handover) -> Result<()> {
        let node = &self.args.node_name;
        let mut report = self.object(&bgp_status::reports(), node);
        report["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "v1", "kind": "Node", "name": node, "uid": handover.node_uid}]);
        report["status"] = json!({"node": node, "awaited": handover.awaited});
        Ok(timeout(POD_TIMEOUT, self.apply_report(report)).await??)
    }

    async fn apply_report(&self, report: Value) -> kube::Result<()> {
        let (api, params) = (
            self.api(&bgp_status::reports()),
            PatchParams::apply(BGP).force(),
        );
        let applied = api
            .patch(&self.args.node_name, &params, &Patch::Apply(report))
            .await;
        applied.map(drop)
    }

    /// Writes the report after each change, until the engine ends.
    pub(crate) async fn keep_report(&self, mut states: watch::Receiver<Option<BgpState>>) {
        let (kind, mut outage) = (bgp_status::reports(), Outage::default());
        while states.changed().await.is_ok() {
            let Some(state) = states.borrow_and_update().clone() else {
                continue;
            };
            sleep(REPORT_DELAY).await;
            let mut object = self.object(&kind, &state.node);
            object["status"] = json!(state);
            match self.apply_report(object).await {
                Ok(()) => outage = Outage::default(),
                Err(error) => {
                    if outage.failed(()) {
                        tracing::warn!(%error, "cannot write the BGPReport; retrying");
                    }
                    states.mark_changed();
                }
            }
        }
    }

    /// Keeps one object for each exported Service, until the engine ends.
    pub(crate) async fn keep_statuses(&self, mut wanted: watch::Receiver<ServicePeers>) {
        let mut outage = Outage::default();
        while wanted.changed().await.is_ok() {
            if let Ok(Err(error)) = timeout(RESYNC, self.follow(&mut wanted)).await
                && outage.failed(error.to_string())
            {
                tracing::warn!("cannot write ServiceBGPStatus objects; retrying: {error:#}");
            }
            sleep(RETRY_PAUSE).await;
            wanted.mark_changed();
        }
    }

    async fn follow(&self, wanted: &mut watch::Receiver<ServicePeers>) -> Result<()> {
        let own = Selection::all().labels(&format!("{POD_LABEL}={}", self.args.pod_uid));
        let listed = list(self.api(&bgp_status::service_statuses()), own, |it| {
            self.read(&it)
        })
        .await?;
        let mut written: ServicePeers = listed.into_iter().collect();
        loop {
            let differing: Vec<String> = {
                let wanted = wanted.borrow_and_update();
                wanted
                    .keys()
                    .chain(written.keys())
                    .filter(|uid| wanted.get(*uid) != written.get(*uid))
                    .cloned()
                    .collect()
            };
            for uid in differing {
                let content = wanted.borrow().get(&uid).cloned();
                if written.remove(&uid) != content {
                    self.write(&uid, content.as_ref()).await?;
                    sleep(WRITE_PAUSE).await;
                }
                written.extend(content.map(|it| (uid, it)));
            }
            if wanted.changed().await.is_err() {
                return Ok(());
            }
        }
    }

    fn read(&self, object: &DynamicObject) -> Option<(String, (ObjectKey, Vec<String>))> {
        let uid = object
            .name_any()
            .strip_prefix(&self.args.pod_name)?
            .strip_prefix('-')?
            .to_owned();
        let label = |name| object.labels().get(name).map(String::as_str);
        let key = ObjectKey::new(label(SERVICE_NAMESPACE_LABEL)?, label(SERVICE_NAME_LABEL)?);
        Some((
            uid,
            (
                key,
                from_value(object.data["status"]["peers"].clone()).unwrap_or_default(),
            ),
        ))
    }

    async fn write(&self, uid: &str, content: Option<&(ObjectKey, Vec<String>)>) -> Result<()> {
        let (kind, node) = (bgp_status::service_statuses(), &self.args.node_name);
        let (api, name) = (self.api(&kind), format!("{}-{uid}", self.args.pod_name));
        let Some((service, peers)) = content else {
            return match api.delete(&name, &DeleteParams::default()).await {
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
                deleted => Ok(deleted.map(drop)?),
            };
        };
        let mut object = self.object(&kind, &name);
        let labels = &mut object["metadata"]["labels"];
        labels[POD_LABEL] = json!(self.args.pod_uid);
        labels[SERVICE_NAME_LABEL] = json!(*service.name);
        labels[SERVICE_NAMESPACE_LABEL] = json!(*service.namespace);
        if node.len() <= LONGEST_LABEL {
            labels[NODE_LABEL] = json!(node);
        }
        api.patch(
            &name,
            &PatchParams::apply(BGP).force(),
            &Patch::Apply(object),
        )
        .await?;
        let status = json!({"status": {
            "node": node, "peers": peers,
            "serviceName": *service.name, "serviceNamespace": *service.namespace,
        }});
        api.patch_status(&name, &PatchParams::default(), &Patch::Merge(status))
            .await?;
        Ok(())
    }

    fn api(&self, kind: &ApiResource) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), &self.args.common.namespace, kind)
    }

    fn object(&self, kind: &ApiResource, name: &str) -> Value {
        let (pod, uid) = (&self.args.pod_name, &self.args.pod_uid);
        let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": pod, "uid": uid});
        let metadata = json!({"name": name, "ownerReferences": [owner]});
        json!({"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata})
    }
}
