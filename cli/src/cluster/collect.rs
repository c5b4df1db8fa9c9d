//! Reads the parts of a snapshot that a command needs, in parallel.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use ferrolb_api::views::SpeakerState;
use ferrolb_core::announcement::SERVICE_NAME_LABEL;
use ferrolb_core::config::{Config, Kind};
use ferrolb_core::names::{
    ACCEPTED_CONFIG_MAP, CONFIG_KEY, CONFIG_MAP, LEASE, MADE_FROM, METALLB_GROUP, NAMESPACE,
};
use futures::future::join_all;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::de::DeserializeOwned;

use super::pods;
use super::reader::{Query, Reader, cause, status_of};
use crate::model::install::{Component, Install, is_ready};
use crate::model::objects::{self, Node, NodeSettings};
use crate::model::sources::ConfigObjects;
use crate::model::workload::Workload;
use crate::model::{Accepted, Snapshot};
use crate::report::cell::names;

const OURS: &str = "app.kubernetes.io/name=ferrolb";

/// A part of a snapshot beyond the installation and the accepted configuration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Sources,
    /// With the speakers' settings.
    Nodes,
    Owners,
    Bgp,
    Speakers,
    /// Enough speakers to learn which Services are down, if the user may ask them.
    Witnesses,
    Controller,
}

/// What the checks of the installation need.
pub(crate) const HEALTH: [Part; 5] = [
    Part::Sources,
    Part::Nodes,
    Part::Bgp,
    Part::Speakers,
    Part::Controller,
];

/// Fails only if the API server cannot be used at all.
pub(crate) async fn snapshot(
    reader: &Reader<'_>,
    parts: &[Part],
    services: Option<Query<'_>>,
) -> Result<Snapshot> {
    let namespace = find_namespace(reader).await?;
    let (mut snapshot, services) =
        tokio::join!(Box::pin(installation(reader, &namespace, parts)), async {
            reader.list(services?).await
        });
    snapshot.services = services;
    Ok(snapshot)
}

pub(crate) async fn find_namespace(reader: &Reader<'_>) -> Result<String> {
    let deployments: Vec<Workload> = match reader
        .try_list(Query::new("apps/v1", "deployments").labels(OURS))
        .await
    {
        Ok(found) => found,
        Err(error) if status_of(&error) == Some(403) => Vec::new(),
        Err(error) => bail!(
            "cannot use the API server at {}: {}",
            reader.session.server,
            cause(&error)
        ),
    };
    let found: BTreeSet<_> = deployments.iter().map(Workload::namespace).collect();
    match &reader.session.ferrolb_namespace {
        Some(chosen) => Ok(chosen.clone()),
        None if found.len() > 1 => bail!(
            "FerroLB is installed in {}; choose with --ferrolb-namespace",
            names(found)
        ),
        None => Ok(found.first().copied().unwrap_or(NAMESPACE).to_owned()),
    }
}

async fn installation(reader: &Reader<'_>, namespace: &str, parts: &[Part]) -> Snapshot {
    let (mut install, accepted) =
        tokio::join!(install(reader, namespace), accepted(reader, namespace));
    let wants = |part| parts.contains(&part).then_some(reader);
    // A report counts only together with the state of its Node.
    let wants_nodes = [Part::Nodes, Part::Owners, Part::Bgp]
        .into_iter()
        .find_map(wants);
    // A controller without a configuration has no pools to show.
    let wants_controller =
        wants(Part::Controller).filter(|_| !matches!(accepted, Some(Accepted::Absent)));
    let about_nodes = format!("!{SERVICE_NAME_LABEL}");
    let reports = Query::new("ferrolb.io/v1", "speakerreports").within(namespace);
    let (sources, nodes, reports, statuses, bgp, speakers, controller) = tokio::join!(
        async { sources(wants(Part::Sources)?, &install, accepted.as_ref()).await },
        async { nodes(wants_nodes?).await },
        async { wants(Part::Nodes)?.list(reports.labels(&about_nodes)).await },
        async { wants(Part::Owners)?.list(l2_statuses(namespace)).await },
        async { wants(Part::Bgp)?.list(bgp_reports(namespace)).await },
        summaries(reader, &install, parts),
        async { pods::controller(wants_controller?, &install, None).await },
    );
    for (component, reports) in [(Component::Speaker, &reports), (Component::Bgp, &bgp)] {
        for report in reports.iter().flatten() {
            if let Some(NodeSettings { node, settings }) = NodeSettings::read(report)
                && objects::is_node_ready(nodes.as_deref(), &node)
            {
                install.reported.push((component, node, settings));
            }
        }
    }
    let owners = statuses.map(|all| objects::owners(&all, nodes.as_deref()));
    let bgp = bgp.map(|all| objects::bgp_states(&all, nodes.as_deref()));
    Snapshot {
        now: Timestamp::now(),
        install,
        accepted,
        sources,
        nodes,
        services: None,
        networks: reports.as_deref().map(objects::networks),
        owners,
        bgp,
        speakers,
        controller,
    }
}

async fn summaries(
    reader: &Reader<'_>,
    install: &Install,
    parts: &[Part],
) -> BTreeMap<String, SpeakerState> {
    let (all, path) = (install.pods(Component::Speaker), pods::excerpt([]));
    if parts.contains(&Part::Speakers) {
        return pods::speakers(reader, all.collect(), &path).await;
    }
    let some = all
        .filter(|pod| parts.contains(&Part::Witnesses) && is_ready(pod))
        .take(pods::WITNESSES);
    // The conditions say the same some seconds later, so a failure leaves no gap.
    pods::speakers(&Reader::new(reader.session), some.collect(), &path).await
}

async fn install(reader: &Reader<'_>, namespace: &str) -> Install {
    let (workloads, pods, lease, server_time) = tokio::join!(
        workloads(reader, namespace),
        own_pods(reader, namespace),
        lease(reader, namespace),
        reader.server_time()
    );
    Install {
        namespace: namespace.to_owned(),
        workloads,
        pods,
        lease,
        server_time: server_time.unwrap_or_else(Timestamp::now),
        reported: Vec::new(),
    }
}

/// FerroLB's Deployment and DaemonSets.
pub(crate) async fn workloads<T: DeserializeOwned>(
    reader: &Reader<'_>,
    namespace: &str,
) -> Option<Vec<T>> {
    let list =
        |plural| reader.list::<T>(Query::new("apps/v1", plural).within(namespace).labels(OURS));
    let (deployments, daemon_sets) = tokio::join!(list("deployments"), list("daemonsets"));
    Some(deployments?.into_iter().chain(daemon_sets?).collect())
}

pub(crate) async fn own_pods<T: DeserializeOwned>(
    reader: &Reader<'_>,
    namespace: &str,
) -> Option<Vec<T>> {
    let pods = Query::core("pods").within(namespace);
    reader.list(pods.labels(OURS)).await
}

pub(crate) async fn lease<T: DeserializeOwned>(
    reader: &Reader<'_>,
    namespace: &str,
) -> Option<Option<T>> {
    let leases = Query::new("coordination.k8s.io/v1", "leases");
    reader.get(leases.within(namespace), LEASE).await
}

async fn accepted(reader: &Reader<'_>, namespace: &str) -> Option<Accepted> {
    let map: ConfigMap = reader
        .get(
            Query::core("configmaps").within(namespace),
            ACCEPTED_CONFIG_MAP,
        )
        .await?
        .unwrap_or_default();
    let Some(text) = map.data.as_ref().and_then(|data| data.get(CONFIG_KEY)) else {
        return Some(Accepted::Absent);
    };
    let config = reader.or_gap(
        "read the configuration in force",
        Config::from_accepted(text).map_err(Into::into),
    )?;
    let made_from = map
        .annotations()
        .get(MADE_FROM)
        .cloned()
        .unwrap_or_default();
    Some(Accepted::InForce { config, made_from })
}

async fn sources(
    reader: &Reader<'_>,
    install: &Install,
    accepted: Option<&Accepted>,
) -> Option<ConfigObjects> {
    let maps = Query::core("configmaps");
    let lists = Kind::ALL.map(|kind| async move {
        let api = format!("{METALLB_GROUP}/{}", kind.version());
        reader.list(Query::new(&api, kind.plural())).await
    });
    let (map, lists) = tokio::join!(
        reader.get(maps.within(&install.namespace), CONFIG_MAP),
        join_all(lists)
    );
    let mut sources = ConfigObjects {
        map: map?.unwrap_or_default(),
        objects: Vec::new(),
    };
    for (kind, list) in Kind::ALL.into_iter().zip(lists) {
        sources
            .objects
            .extend(list?.into_iter().map(|object| (kind, object)));
    }
    // The controller reads MetalLB's old ConfigMap only if that is the first configuration.
    let legacy =
        install
            .controller_settings()
            .metallb_namespace
            .filter(|namespace| match accepted {
                Some(Accepted::InForce { made_from, .. }) => {
                    made_from.contains("ConfigMap/config@")
                }
                _ => !sources.has_pool_in(namespace),
            });
    if let Some(namespace) = &legacy
        && sources.map.is_null()
    {
        sources.map = reader
            .get(maps.within(namespace), "config")
            .await?
            .unwrap_or_default();
    }
    Some(sources)
}

pub(super) async fn nodes(reader: &Reader<'_>) -> Option<Vec<Node>> {
    let nodes = reader.list(Query::core("nodes")).await?;
    let nodes = Vec::from_iter(nodes.into_iter().map(Node::read));
    reader.note_failed(
        nodes
            .iter()
            .filter(|node| !node.ready)
            .map(|node| &node.view.name),
    );
    Some(nodes)
}

pub(super) fn l2_statuses(namespace: &str) -> Query<'_> {
    Query::new("metallb.io/v1beta1", "servicel2statuses").within(namespace)
}

pub(super) fn bgp_reports(namespace: &str) -> Query<'_> {
    Query::new("ferrolb.io/v1", "bgpreports").within(namespace)
}
