//! Deletes a standby replica that shares the active controller's node, so that the scheduler places
//! its successor elsewhere. It lists the replicas only after a change of the nodes or of the leader.

use std::time::Duration;

use ferrolb_api::objects::Pod;
use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::{ReadError, Selection, list};
use ferrolb_runtime::outage::Outage;
use kube::api::DeleteParams;
use kube::{Api, ResourceExt};
use tokio::sync::watch;

use crate::failed_nodes::anti_affinity::{ReadyNodes, Replica, StandbyMover};
use crate::k8s::cluster::nodes::Nodes;
use crate::k8s::leadership::Leadership;
use crate::k8s::watches::Sources;

const REPLICAS: &str = "app.kubernetes.io/name=ferrolb,app.kubernetes.io/component=controller";
/// The time for the scheduler to see a change of the nodes, or to place a new pod.
const SETTLE: Duration = Duration::from_secs(5);

/// Runs until dropped. `me` is the name of this replica's pod.
pub(super) async fn run(sources: &Sources, me: &str, mut leadership: watch::Receiver<Leadership>) {
    let pods = Api::namespaced(sources.client.clone(), &sources.namespaces.own);
    let mut all_nodes = sources.nodes.subscribe();
    let mut mover = StandbyMover::default();
    let mut outage = Outage::default();
    while leadership
        .wait_for(|lease| lease.until.is_some())
        .await
        .is_ok()
    {
        let nodes = ready_nodes(&all_nodes.borrow_and_update());
        tokio::time::sleep(SETTLE).await;
        let Leadership { term, until, .. } = *leadership.borrow();
        if until.is_none() || nodes != ready_nodes(&all_nodes.borrow()) {
            continue;
        }
        match delete_standby(&pods, me, &nodes, &mut mover).await {
            Ok(None) => outage = Outage::default(),
            Ok(Some(pod)) => {
                tracing::info!(
                    pod,
                    "deleted a standby controller, because all replicas ran on one node"
                );
                continue;
            }
            Err(error) => {
                if outage.failed(()) {
                    tracing::warn!(
                        error = %Chain(&error),
                        "cannot keep the controllers on different nodes; config/rbac/failed-nodes.yaml has the rights"
                    );
                }
                if error.code() != Some(403) {
                    continue;
                }
            }
        }
        tokio::select! {
            _ = all_nodes.changed() => {}
            _ = leadership.wait_for(|lease| lease.term != term) => {}
        }
    }
}

/// Returns the name of the deleted pod. A deletion that fails leaves `spread` unchanged.
async fn delete_standby(
    pods: &Api<Pod>,
    me: &str,
    nodes: &ReadyNodes,
    mover: &mut StandbyMover,
) -> Result<Option<String>, ReadError> {
    let running = Selection::all()
        .labels(REPLICAS)
        .fields("status.phase!=Failed,status.phase!=Succeeded");
    let replicas = list(pods.clone(), running, replica).await?;
    let mut next = mover.clone();
    let standby = next.standby_to_delete(me, &replicas, nodes);
    if let Some(pod) = standby {
        pods.delete(pod, &DeleteParams::default()).await?;
    }
    *mover = next;
    Ok(standby.map(str::to_owned))
}

fn ready_nodes(nodes: &Nodes) -> ReadyNodes {
    let ready = nodes.iter().filter(|(_, node)| node.ready);
    ready
        .map(|(name, node)| (name.clone(), node.taints.clone()))
        .collect()
}

fn replica(pod: Pod) -> Option<Replica> {
    pod.metadata.deletion_timestamp.is_none().then(|| Replica {
        name: pod.name_any(),
        template: pod.labels().get("pod-template-hash").cloned(),
        node: pod.spec.node_name,
    })
}
