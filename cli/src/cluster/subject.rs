//! Reads one Service and its related objects, without listing the other Services.

use std::net::IpAddr;

use anyhow::{Context, Result, anyhow};
use ferrolb_core::announcement::{SERVICE_NAME_LABEL, SERVICE_NAMESPACE_LABEL};
use ferrolb_core::config::Protocols;
use k8s_openapi::api::core::v1::{Event, Pod};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::ResourceExt;
use serde::de::IgnoredAny;

use super::reader::{Query, Reader, cause};
use super::{collect, pods};
use crate::args::Target;
use crate::history::Scope;
use crate::model::install::{Component, is_ready, node_of};
use crate::model::objects::{self, L2Status, Owners};
use crate::model::service::Service;
use crate::model::{Policies, Snapshot};

pub(crate) enum Subject {
    Service(Box<Service>),
    Unassigned(IpAddr),
}

pub(crate) async fn read(reader: &Reader<'_>, target: &Target) -> Result<(Snapshot, Subject)> {
    let mut snapshot = collect::snapshot(reader, &[], None).await?;
    let service = match target {
        Target::Service { namespace, name } => {
            named(
                reader,
                namespace
                    .as_deref()
                    .unwrap_or(reader.session.client.default_namespace()),
                name,
            )
            .await?
        }
        Target::Ip(ip) => match service_with_ip(reader, &mut snapshot, *ip).await? {
            Some(service) => service,
            None => return Ok((snapshot, Subject::Unassigned(*ip))),
        },
    };
    if service.ips().next().is_some() {
        add_announcers(reader, &mut snapshot, &service).await;
    }
    Ok((snapshot, Subject::Service(Box::new(service))))
}

async fn named(reader: &Reader<'_>, namespace: &str, name: &str) -> Result<Service> {
    let object = reader
        .json(&format!(
            "{}/{name}",
            Query::core("services").within(namespace).path()
        ))
        .await;
    let object = object.map_err(|error| {
        anyhow!(
            "cannot get services/{name} in namespace {namespace}: {}",
            cause(&error)
        )
    })?;
    object.with_context(|| {
        format!(
            "namespace {namespace} has no Service {name}; `kubectl ferrolb services -A` lists all"
        )
    })
}

/// A mistyped name must not give an empty history.
pub(crate) async fn require(reader: &Reader<'_>, scope: &Scope) -> Result<()> {
    match scope {
        Scope::Service(key) => {
            let (namespace, name) = key.split_once('/').unwrap_or_default();
            named(reader, namespace, name).await.map(drop)
        }
        Scope::Node(name) => {
            let node = reader
                .json::<IgnoredAny>(&format!("{}/{name}", Query::core("nodes").path()))
                .await?;
            node.map(drop).with_context(|| {
                format!("there is no node {name}; `kubectl ferrolb nodes` lists all")
            })
        }
        Scope::All | Scope::Namespace(_) | Scope::Address(_) => Ok(()),
    }
}

/// Asks the controller. The list of all Services is the fallback, because the API server cannot
/// select Services by address.
async fn service_with_ip(
    reader: &Reader<'_>,
    snapshot: &mut Snapshot,
    ip: IpAddr,
) -> Result<Option<Service>> {
    snapshot.controller = pods::controller(reader, &snapshot.install, Some(ip)).await;
    let address = snapshot
        .controller
        .iter()
        .flat_map(|controller| &controller.addresses)
        .find(|address| address.ip == ip);
    if let Some((namespace, name)) =
        address.and_then(|address| address.services.first()?.split_once('/'))
    {
        return named(reader, namespace, name).await.map(Some);
    }
    let all = reader.list::<Service>(Query::load_balancers()).await;
    let all = all
        .with_context(|| format!("cannot list services to find {ip}; name the Service instead"))?;
    Ok(all
        .into_iter()
        .find(|service| service.ips().any(|own| own == ip)))
}

async fn add_announcers(reader: &Reader<'_>, snapshot: &mut Snapshot, service: &Service) {
    let namespace = &snapshot.install.namespace;
    let is_routed = snapshot.config().is_some_and(|config| {
        service
            .ips()
            .any(|ip| config.protocols(ip, &service.metadata.labels) != Protocols::Layer2)
    });
    let (nodes, statuses) =
        tokio::join!(collect::nodes(reader), statuses(reader, namespace, service));
    if is_routed {
        let reports = reader.list(collect::bgp_reports(namespace)).await;
        snapshot.bgp = reports.map(|all| objects::bgp_states(&all, nodes.as_deref()));
    }
    snapshot.owners = statuses.map(|all| objects::owners(&all, nodes.as_deref()));
    snapshot.nodes = nodes;
    let owners: Vec<_> = service
        .ips()
        .filter_map(|ip| snapshot.owner_of(ip))
        .collect();
    let mut asked: Vec<_> = snapshot
        .install
        .pods(Component::Speaker)
        .filter(|pod| is_ready(pod) || owners.contains(&node_of(pod)))
        .collect();
    asked.sort_by_key(|pod| !owners.contains(&node_of(pod)));
    asked.truncate(pods::WITNESSES);
    if asked.is_empty() && snapshot.install.pods.is_some() && !is_routed {
        reader.gap("cannot ask a speaker: no speaker is ready".to_owned());
    }
    snapshot.speakers = pods::speakers(reader, asked, &pods::excerpt(service.ips())).await;
}

/// The latest claims, whether or not their Nodes are Ready.
pub(crate) async fn owners(
    reader: &Reader<'_>,
    namespace: &str,
    service: &Service,
) -> Option<Owners> {
    let statuses = statuses(reader, namespace, service).await?;
    Some(objects::owners(&statuses, None))
}

async fn statuses(
    reader: &Reader<'_>,
    namespace: &str,
    service: &Service,
) -> Option<Vec<L2Status>> {
    let labels = format!(
        "{SERVICE_NAMESPACE_LABEL}={},{SERVICE_NAME_LABEL}={}",
        service.metadata.namespace, service.metadata.name
    );
    let query = collect::l2_statuses(namespace).labels(&labels);
    reader.list(query).await
}

pub(crate) async fn slices(reader: &Reader<'_>, service: &Service) -> Option<Vec<EndpointSlice>> {
    let action = format!(
        "list endpointslices in namespace {}",
        service.metadata.namespace
    );
    reader.or_gap(&action, try_slices(reader, service).await)
}

pub(super) async fn try_slices(
    reader: &Reader<'_>,
    service: &Service,
) -> Result<Vec<EndpointSlice>> {
    let label = format!("kubernetes.io/service-name={}", service.metadata.name);
    let query = Query::new("discovery.k8s.io/v1", "endpointslices");
    reader
        .try_list(query.within(&service.metadata.namespace).labels(&label))
        .await
}

/// The policies only add hints, so a missing right leaves no gap. Without the right to list pods, the
/// Service's selector stands for the pods' labels.
pub(crate) async fn policies(reader: &Reader<'_>, service: &Service) -> Policies {
    let namespace = &service.metadata.namespace;
    let selector = &service.spec.selector;
    if selector.is_empty() {
        return Policies::default();
    }
    let query = Query::new("networking.k8s.io/v1", "networkpolicies").within(namespace);
    let all: Vec<NetworkPolicy> = reader.try_list(query).await.unwrap_or_default();
    if all.is_empty() {
        return Policies::default();
    }
    let labels =
        Vec::from_iter(selector.iter().map(|(key, value)| format!("{key}={value}"))).join(",");
    let pods = reader
        .try_list::<Pod>(Query::core("pods").within(namespace).labels(&labels))
        .await;
    let pods = pods.map_or_else(
        |_| vec![selector.clone()],
        |pods| pods.iter().map(|pod| pod.labels().clone()).collect(),
    );
    Policies { all, pods }
}

/// The API server scans all Events of the namespace for this, so `explain` asks only on request.
pub(crate) async fn events(reader: &Reader<'_>, service: &Service) -> Option<Vec<Event>> {
    let field = format!("involvedObject.uid={}", service.metadata.uid);
    reader
        .list(
            Query::core("events")
                .within(&service.metadata.namespace)
                .fields(&field),
        )
        .await
}
