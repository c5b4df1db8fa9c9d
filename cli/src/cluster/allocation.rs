//! Reads all that the controller's choice of addresses depends on, with the rights of a viewer.

use anyhow::{Context, Result};
use ferrolb_allocation::reconcile::ClusterChange;
use ferrolb_allocation::view::api_server::{CLUSTER_INFO, of_cluster_info};
use ferrolb_allocation::view::endpoints::{NOT_FROM_PODS, external_addresses};
use ferrolb_allocation::view::nodes::node;
use ferrolb_core::change::Change;

use super::collect::{Part, snapshot};
use super::reader::{Query, Reader};
use crate::model::Snapshot;
use crate::plan::Inputs;

/// Fails if a part is missing, because a plan without it could be wrong.
pub(crate) async fn read(reader: &Reader<'_>) -> Result<(Snapshot, Inputs)> {
    let slices = Query::new("discovery.k8s.io/v1", "endpointslices").labels(NOT_FROM_PODS);
    let (public, name) = CLUSTER_INFO;
    let (snapshot, services, namespaces, nodes, slices, cluster_info) = tokio::join!(
        Box::pin(snapshot(reader, &[Part::Sources, Part::Nodes], None)),
        reader.list(Query::core("services")),
        reader.list(Query::core("namespaces")),
        reader.list(Query::core("nodes")),
        reader.list(slices),
        reader.get(Query::core("configmaps").within(public), name),
    );
    let snapshot = snapshot?;
    let inputs = || {
        snapshot.accepted.as_ref().and(snapshot.sources.as_ref())?;
        let networks = snapshot.networks.clone()?.into_iter().collect();
        let reservations = vec![
            ClusterChange::Networks(networks),
            ClusterChange::ApiServer(name, cluster_info?.as_ref().map_or_default(of_cluster_info)),
            ClusterChange::Nodes(Change::Reset(nodes?.into_iter().map(node).collect())),
            ClusterChange::Endpoints(Change::Reset(
                slices?.into_iter().filter_map(external_addresses).collect(),
            )),
        ];
        Some(Inputs {
            installation: snapshot.install.served()?,
            services: services?,
            namespaces: namespaces?,
            reservations,
            default_namespace: reader.session.client.default_namespace().to_owned(),
        })
    };
    let inputs = inputs().with_context(|| match &reader.gaps()[..] {
        [] => {
            "FerroLB's controller is not installed; check the files with `kubectl ferrolb check -f`"
                .to_owned()
        }
        gaps => gaps.join("; "),
    })?;
    Ok((snapshot, inputs))
}
