//! Many Services with one ready endpoint each, created and deleted over several
//! connections. Their EndpointSlices are written here: pods would only keep the
//! kubelets busy.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::{Namespace, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{DeleteParams, ListParams, PostParams, WatchEvent, WatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, from_value, json};

const CONNECTIONS: usize = 8;
/// The namespace of the Services that are deleted together.
const BULK: &str = "bulk";
/// The namespace of the Services that are not deleted.
const KEPT: &str = "kept";
/// The label of all, with the number of the first Service of their burst.
const LABEL: &str = "ferrolb-bench-scale";

/// From this number on, Services are hidden from kube-proxy. All nodes' proxies share the CPUs here, and
/// would need minutes for thousands of Services.
const HIDDEN: usize = 1_000;
/// kube-proxy leaves objects with this label to another proxy.
const OTHER_PROXY: &str = "service.kubernetes.io/service-proxy-name";

/// How long a burst took, from its first request on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Burst {
    /// Until the last object was created.
    pub(crate) created: Duration,
    /// Until the last Service had an address.
    pub(crate) addressed: Duration,
}

/// How many of `count` Services stay when the others are deleted.
pub(crate) fn kept(count: usize) -> usize {
    (0..count).filter(|number| stays(*number)).count()
}

/// Nine in ten are deleted, and 2,000 at most.
fn stays(number: usize) -> bool {
    number.is_multiple_of(10) || number > 2_222
}

/// Creates the Services with these numbers and waits until each has an address; `see` gets each
/// one.
pub(crate) async fn create(
    client: &Client,
    numbers: Range<usize>,
    see: impl FnMut(IpAddr) + Send + 'static,
) -> Result<Burst> {
    let namespaces: Api<Namespace> = Api::all(client.clone());
    for name in [BULK, KEPT].into_iter().filter(|_| numbers.start == 0) {
        let namespace = from_value(json!({"metadata": {"name": name}}))?;
        namespaces
            .create(&PostParams::default(), &namespace)
            .await?;
    }
    let services: Api<Service> = Api::all(client.clone());
    let from = services.list(&ListParams::default().limit(1)).await?;
    let from = from.metadata.resource_version;
    let from = from.context("a list without a version")?;
    let (first, count) = (numbers.start, numbers.len());
    let ours = WatchParams::default().labels(&format!("{LABEL}={first}"));
    let seen = tokio::spawn(addressed(services, ours, from, count, see));
    let start = Instant::now();
    stream::iter(numbers)
        .map(|number| one(client.clone(), number, first))
        .buffer_unordered(CONNECTIONS)
        .try_collect::<()>()
        .await?;
    let created = start.elapsed();
    let addressed = seen.await??.duration_since(start);
    Ok(Burst { created, addressed })
}

/// Deletes all Services of one namespace; the others stay.
pub(crate) async fn delete(client: &Client) -> Result<()> {
    let services: Api<Service> = Api::namespaced(client.clone(), BULK);
    let (now, all) = (DeleteParams::default(), ListParams::default());
    let mut first = None;
    loop {
        // Of many, one request deletes only as many as it has time for, and then fails.
        let result = services.delete_collection(&now, &all).await;
        let Some(left) = services.list(&all.clone().limit(1)).await?.items.pop() else {
            return Ok(());
        };
        if std::mem::replace(&mut first, left.metadata.name) == first {
            result?;
        }
    }
}

/// Deletes the Services with these numbers, and their EndpointSlices.
pub(crate) async fn remove(client: &Client, numbers: Range<usize>) -> Result<()> {
    let delete = |number| {
        let client = client.clone();
        async move {
            let (namespace, name) = place(number);
            let now = DeleteParams::default();
            let services: Api<Service> = Api::namespaced(client.clone(), namespace);
            services.delete(&name, &now).await?;
            let slices: Api<EndpointSlice> = Api::namespaced(client, namespace);
            slices.delete(&name, &now).await?;
            Ok::<(), anyhow::Error>(())
        }
    };
    let deletions = stream::iter(numbers).map(delete);
    deletions.buffer_unordered(CONNECTIONS).try_collect().await
}

/// Namespace and name of a Service.
fn place(number: usize) -> (&'static str, String) {
    let namespace = if stays(number) { KEPT } else { BULK };
    (namespace, format!("scale-{number}"))
}

async fn one(client: Client, number: usize, first: usize) -> Result<()> {
    let (namespace, _) = place(number);
    let services: Api<Service> = Api::namespaced(client.clone(), namespace);
    let create = PostParams::default();
    services
        .create(&create, &from_value(service(number, first))?)
        .await?;
    let slices: Api<EndpointSlice> = Api::namespaced(client, namespace);
    slices.create(&create, &from_value(slice(number))?).await?;
    Ok(())
}

/// The labels of an object: this one, and another if it is hidden from kube-proxy.
fn labels(number: usize, key: &str, value: String) -> Value {
    let hidden = (number >= HIDDEN).then(|| (OTHER_PROXY, "none".to_owned()));
    let labels: BTreeMap<&str, String> = hidden.into_iter().chain([(key, value)]).collect();
    json!(labels)
}

/// Without node ports, of which there are only 2,768.
fn service(number: usize, first: usize) -> Value {
    let (_, name) = place(number);
    json!({
        "metadata": {"name": name, "labels": labels(number, LABEL, first.to_string())},
        "spec": {
            "type": "LoadBalancer",
            "allocateLoadBalancerNodePorts": false,
            "ports": [{"port": 80}],
        },
    })
}

fn slice(number: usize) -> Value {
    let (_, name) = place(number);
    let labels = labels(number, "kubernetes.io/service-name", name.clone());
    json!({
        "metadata": {"name": name, "labels": labels},
        "addressType": "IPv4",
        "ports": [{"port": 8080}],
        "endpoints": [{
            "addresses": ["10.78.1.200"],
            "conditions": {"ready": true, "serving": true},
        }],
    })
}

/// The moment at which a watch has shown an address on each of `count` Services;
/// `see` gets the address of each as soon as it is there.
async fn addressed(
    services: Api<Service>,
    which: WatchParams,
    mut from: String,
    count: usize,
    mut see: impl FnMut(IpAddr),
) -> Result<Instant> {
    let mut seen = BTreeSet::new();
    loop {
        let params = which.clone().timeout(290);
        let mut events = services.watch(&params, &from).await?.boxed();
        while let Some(event) = events.try_next().await? {
            if let WatchEvent::Added(service) | WatchEvent::Modified(service) = event {
                from = service.resource_version().unwrap_or(from);
                if let Some(ip) = address(&service)
                    && seen.insert(service.name_any())
                {
                    see(ip);
                }
                if seen.len() == count {
                    return Ok(Instant::now());
                }
            }
        }
    }
}

fn address(service: &Service) -> Option<IpAddr> {
    let balancer = service.status.as_ref()?.load_balancer.as_ref()?;
    let ip = balancer.ingress.as_ref()?.first()?.ip.as_ref()?;
    ip.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_service_has_a_slice_that_names_it() {
        let slice: EndpointSlice = from_value(slice(7)).unwrap();
        let service: Service = from_value(service(7, 0)).unwrap();
        let labels = slice.metadata.labels.unwrap();
        let named = labels.get("kubernetes.io/service-name");
        assert_eq!(named, service.metadata.name.as_ref());
    }

    #[test]
    fn kube_proxy_sees_a_thousand_services_and_their_slices() {
        let is_hidden = |object: Value| object["metadata"]["labels"].get(OTHER_PROXY).is_some();
        let hidden =
            [999, 1_000].map(|number| (is_hidden(service(number, 0)), is_hidden(slice(number))));
        assert_eq!(hidden, [(false, false), (true, true)]);
    }

    #[test]
    fn some_stay_and_most_do_not() {
        assert_eq!([1, 100, 5000].map(kept), [1, 10, 3000]);
    }
}
