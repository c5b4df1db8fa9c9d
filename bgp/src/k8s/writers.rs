//! Writes the node's `BGPReport` and its `ServiceBGPStatus` objects. The pod owns both, so they go with
//! the pod. Only the latest state is written, and no route waits for a write.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use ferrolb_api::bgp_status::{self, BgpState, ReportBody, ReportStatus, ServiceBgpStatus};
use ferrolb_api::objects::Pod;
use ferrolb_core::announcement::{NODE_LABEL, SERVICE_NAME_LABEL, SERVICE_NAMESPACE_LABEL};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::BGP;
use ferrolb_runtime::kube::{Selection, list};
use ferrolb_runtime::outage::Outage;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, Client, ResourceExt};
use serde_json::{from_value, json};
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
pub(crate) struct ReportWriter {
    pub(crate) client: Client,
    pub(crate) args: Args,
}

impl ReportWriter {
    /// Whether the API server confirms that this pod is deleted, as in a rollout.
    pub(crate) async fn is_deleted(&self) -> bool {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), &self.args.common.namespace);
        let pod = timeout(POD_TIMEOUT, pods.get_opt(&self.args.pod_name)).await;
        matches!(pod, Ok(Ok(pod)) if pod.as_ref().is_none_or(|pod| pod.metadata.deletion_timestamp.is_some()))
    }

    /// Replaces the report by the handover, which belongs to the Node and so outlives this pod.
    pub(crate) async fn hand_over(&self, handover: &Handover) -> Result<()> {
        let node = &self.args.node_name;
        let owner = owner("Node", node, &handover.node_uid);
        let status = ReportStatus::Handover {
            node: node.clone(),
            awaited: handover.awaited.clone(),
        };
        Ok(timeout(POD_TIMEOUT, self.apply_report(owner, status)).await??)
    }

    async fn apply_report(&self, owner: OwnerReference, status: ReportStatus) -> kube::Result<()> {
        let body = ReportBody {
            spec: None,
            status: Some(status),
        };
        let report = object(&bgp_status::reports(), &self.args.node_name, owner).data(json!(body));
        let api = self.api(&bgp_status::reports());
        let params = PatchParams::apply(BGP).force();
        let applied = api
            .patch(&self.args.node_name, &params, &Patch::Apply(report))
            .await;
        applied.map(drop)
    }

    /// Writes the report after each change, until the engine ends.
    pub(crate) async fn keep_report(&self, mut states: watch::Receiver<Option<BgpState>>) {
        let mut outage = Outage::default();
        while states.changed().await.is_ok() {
            let Some(state) = states.borrow_and_update().clone() else {
                continue;
            };
            sleep(REPORT_DELAY).await;
            match self
                .apply_report(self.own_pod(), ReportStatus::Running(state))
                .await
            {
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
            if let Ok(Err(error)) = timeout(RESYNC, self.sync_statuses(&mut wanted)).await
                && outage.failed(error.to_string())
            {
                tracing::warn!("cannot write ServiceBGPStatus objects; retrying: {error:#}");
            }
            sleep(RETRY_PAUSE).await;
            wanted.mark_changed();
        }
    }

    async fn sync_statuses(&self, wanted: &mut watch::Receiver<ServicePeers>) -> Result<()> {
        let own = Selection::all().labels(&format!("{POD_LABEL}={}", self.args.pod_uid));
        let listed = list(self.api(&bgp_status::service_statuses()), own, |object| {
            self.read(&object)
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
                written.extend(content.map(|content| (uid, content)));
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
        let status: ServiceBgpStatus =
            from_value(object.data["status"].clone()).unwrap_or_default();
        Some((uid, (key, status.peers)))
    }

    async fn write(&self, uid: &str, content: Option<&(ObjectKey, Vec<String>)>) -> Result<()> {
        let kind = bgp_status::service_statuses();
        let node = &self.args.node_name;
        let api = self.api(&kind);
        let name = format!("{}-{uid}", self.args.pod_name);
        let Some((service, peers)) = content else {
            return match api.delete(&name, &DeleteParams::default()).await {
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
                deleted => Ok(deleted.map(drop)?),
            };
        };
        let mut object = object(&kind, &name, self.own_pod());
        let labels = [
            (POD_LABEL, &*self.args.pod_uid),
            (SERVICE_NAME_LABEL, &service.name),
            (SERVICE_NAMESPACE_LABEL, &service.namespace),
        ];
        let of_node = (node.len() <= LONGEST_LABEL).then_some((NODE_LABEL, node.as_str()));
        for (label, value) in labels.into_iter().chain(of_node) {
            object
                .labels_mut()
                .insert(label.to_owned(), value.to_owned());
        }
        api.patch(
            &name,
            &PatchParams::apply(BGP).force(),
            &Patch::Apply(object),
        )
        .await?;
        let status = ServiceBgpStatus {
            node: node.clone(),
            peers: peers.clone(),
            service_name: service.name.to_string(),
            service_namespace: service.namespace.to_string(),
        };
        let status = json!({"status": status});
        api.patch_status(&name, &PatchParams::default(), &Patch::Merge(status))
            .await?;
        Ok(())
    }

    fn api(&self, kind: &ApiResource) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), &self.args.common.namespace, kind)
    }

    fn own_pod(&self) -> OwnerReference {
        owner("Pod", &self.args.pod_name, &self.args.pod_uid)
    }
}

fn owner(kind: &str, name: &str, uid: &str) -> OwnerReference {
    OwnerReference {
        api_version: "v1".to_owned(),
        kind: kind.to_owned(),
        name: name.to_owned(),
        uid: uid.to_owned(),
        ..OwnerReference::default()
    }
}

fn object(kind: &ApiResource, name: &str, owner: OwnerReference) -> DynamicObject {
    let mut object = DynamicObject::new(name, kind).data(json!({}));
    object.owner_references_mut().push(owner);
    object
}
