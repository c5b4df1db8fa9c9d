//! Reads the Service of the API server's address, and finds what needs that address to start.

use std::net::IpAddr;

use ferrolb_core::names::API_SERVICE;
use futures::future::join_all;
use k8s_openapi::api::core::v1::ConfigMap;

use super::reader::{Query, Reader};
use super::subject;
use crate::model::install::Component;
use crate::model::objects::{name, namespace, yaml_files};
use crate::model::service::Service;
use crate::model::workload::Workload;
use crate::model::{ApiAddress, Snapshot, Surroundings};

/// Network plugins and other pods that cannot use the Service `kubernetes` set this variable.
const HOST_VARIABLE: &str = "KUBERNETES_SERVICE_HOST";

pub(crate) async fn read(
    reader: &Reader<'_>,
    snapshot: &Snapshot,
    around: &Surroundings,
) -> Option<ApiAddress> {
    let services = Query::core("services").within(&snapshot.install.namespace);
    let service: Service = reader.get(services, API_SERVICE).await??;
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
        reader.get::<ConfigMap>(
            Query::core("configmaps").within("kube-public"),
            "cluster-info"
        ),
        reader.list::<Workload>(Query::new("apps/v1", "daemonsets")),
    );
    let info = info?;
    let sets = sets?;

    // Collect the hosts at which kubeconfigs and workloads reach the API server.
    let mut hosts = Vec::new();
    for map in info.iter().chain(around.proxy.as_ref()?) {
        let object = format!("ConfigMap {}/{}", namespace(map), name(map));
        hosts.extend(kubeconfig_hosts(map).map(|host| (object.clone(), host)));
    }
    let controller = snapshot.install.workload(Component::Controller);
    let workloads = sets
        .iter()
        .map(|set| ("DaemonSet", set))
        .chain(controller.map(|workload| ("Deployment", workload)));
    for (kind, workload) in workloads {
        if let Some(host) = workload.variable(HOST_VARIABLE) {
            let object = format!("{kind} {}/{}", workload.namespace(), workload.name());
            hosts.push((object, host.to_owned()));
        }
    }

    // Keep the objects whose host resolves to the address.
    let found = hosts.into_iter().map(|(object, host)| async move {
        leads_to(reader, &host, address).await.then_some(object)
    });
    Some(join_all(found).await.into_iter().flatten().collect())
}

/// The hosts of the servers in the kubeconfigs of a ConfigMap.
fn kubeconfig_hosts(map: &ConfigMap) -> impl Iterator<Item = String> {
    yaml_files(map).filter_map(|kubeconfig| {
        let server = kubeconfig["clusters"][0]["cluster"]["server"].as_str()?;
        let url: hyper::Uri = server.parse().ok()?;
        Some(url.host()?.trim_matches(['[', ']']).to_owned())
    })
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
