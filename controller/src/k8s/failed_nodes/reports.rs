//! Watches the status objects that speakers write about nodes. The many objects about Services are
//! not selected.

use ferrolb_api::report::{Report, ReportKind};
use ferrolb_core::announcement::{
    NODE_LABEL, SERVICE_NAME_LABEL, networks_name, silent_nodes_name,
};
use ferrolb_core::change::Change;
use ferrolb_runtime::kube::{self as runtime, Discovery, Selection};
use kube::core::DynamicObject;
use kube::{Api, ResourceExt};
use tokio::sync::mpsc;

use crate::failed_nodes::verdicts::NodeReport;
use crate::k8s::config_sources;
use crate::k8s::watches::Sources;

/// Watches until dropped, once the API server serves the kind.
pub(super) async fn watch(sources: &Sources, changes: mpsc::Sender<Change<NodeReport, String>>) {
    let client = sources.client.clone();
    let namespace = &sources.namespaces.own;
    let resource = ReportKind::Speaker.resource();
    let kinds = [((), resource.clone())];
    let mut discovery = Discovery::new(client.clone(), kinds, config_sources::DISCOVERY);
    while discovery.next().await.is_empty() {}
    let api: Api<DynamicObject> = Api::namespaced_with(client, namespace, &resource);
    let about_nodes = Selection::all().labels(&format!("!{SERVICE_NAME_LABEL}"));
    let send = |change: Change<NodeReport>| {
        let sent = changes.send(change.by_name());
        // The receiver outlives this watch.
        async { drop(sent.await) }
    };
    let answer = sources.answers.of("node reports");
    runtime::watch(api, about_nodes, answer, report, send).await;
}

/// The admission policy binds an object's name and `status.node` to the node that wrote the object.
fn report(object: DynamicObject) -> Option<NodeReport> {
    let name = object.name_any();
    let label = object.labels().get(NODE_LABEL)?;
    if name != networks_name(label) && name != silent_nodes_name(label) {
        return None;
    }
    let (content, node) = Report::read(&object);
    Some(NodeReport {
        name,
        silent: content.silent_nodes,
        grace_seconds: content.grace_seconds,
        pods_lack_detours: content.pods_lack_detours,
        by: node?,
    })
}
