//! Reads the Service of the API server's address, and finds what needs that address to start.

use std::net::IpAddr;

use ferrolb_core::names::API_SERVICE;
use futures::future::join_all;
use serde_json::Value;

use super::reader::{Query, Reader};
use super::subject;
use crate::model::install::Component;
use crate::model::objects::{items, name, namespace, text};
use crate::model::service::Service;
use crate::model::{ApiAddress, Snapshot, Surroundings};

pub(crate) async fn read(
    reader: &Reader<'_>,
    snapshot: &Snapshot,
    around: &Surroundings,
) -> Option<ApiAddress> {
    let services = Query::core("services").within(&snapshot.install.namespace);
    let service: Service = serde_json::from_value(reader.get(services, API_SERVICE).await?).ok()?;
    let (slices, dependents) = tokio::join!(
        subject::slices(reader, &service),
        dependents(reader, snapshot, around, &service)
    );
    Some(ApiAddress {
        service,
        slices,
        dependents,
    })
}

async fn dependents(
    reader: &Reader<'_>,
    snapshot: &Snapshot,
    around: &Surroundings,
    service: &Service,
) -> Option<Vec<String>> {
    let address: IpAddr = service.requested_ips()?.parse().ok()?;
    let (info, sets) = tokio::join!(
        reader.get(
            Query::core("configmaps").within("kube-public"),
            "cluster-info"
        ),
        reader.list(Query::new("apps/v1", "daemonsets")),
    );
    let info = info?;
    let sets = sets?;
    let maps = [&info, around.proxy.as_ref()?].into_iter();
    let maps = maps.flat_map(|map| kubeconfig_hosts(map).map(move |host| ("ConfigMap", map, host)));
    let controller = snapshot.install.workload(Component::Controller);
    let workloads = sets
        .iter()
        .map(|set| ("DaemonSet", set))
        .chain(controller.map(|workload| ("Deployment", workload)));
    let workloads =
        workloads.filter_map(|(kind, workload)| Some((kind, workload, variable_host(workload)?)));
    let found = maps
        .chain(workloads)
        .map(|(kind, object, host)| async move {
            let is_dependent = leads_to(reader, &host, address).await;
            is_dependent.then(|| format!("{kind} {}/{}", namespace(object), name(object)))
        });
    Some(join_all(found).await.into_iter().flatten().collect())
}

/// The hosts of the servers in the kubeconfigs of a ConfigMap.
fn kubeconfig_hosts(map: &Value) -> impl Iterator<Item = String> {
    let files = map["data"]
        .as_object()
        .into_iter()
        .flat_map(|data| data.values());
    files.filter_map(|file| {
        let config: Value = serde_saphyr::from_str(file.as_str()?).ok()?;
        let url: hyper::Uri = text(&config, "/clusters/0/cluster/server").parse().ok()?;
        Some(url.host()?.trim_matches(['[', ']']).to_owned())
    })
}

/// Network plugins and other pods that cannot use the Service `kubernetes` set this variable.
fn variable_host(workload: &Value) -> Option<String> {
    let containers = items(workload, "/spec/template/spec/containers").iter();
    let mut variables = containers.flat_map(|container| items(container, "/env"));
    let variable = variables.find(|variable| variable["name"] == "KUBERNETES_SERVICE_HOST")?;
    variable["value"].as_str().map(str::to_owned)
}

/// Resolves a name on this machine; the nodes' resolver may know more.
async fn leads_to(reader: &Reader<'_>, host: &str, address: IpAddr) -> bool {
    let lookup = tokio::time::timeout(
        reader.session.pod_timeout,
        tokio::net::lookup_host((host, 0)),
    );
    let mut found = lookup.await.into_iter().flatten().flatten();
    found.any(|socket| socket.ip() == address)
}
