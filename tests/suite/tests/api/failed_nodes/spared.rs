//! Tests of the requests that wait for a spared pod's Service to get another endpoint.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::{Duration, Instant};

use ferrolb_core::names::NAMESPACE;
use k8s_openapi::api::core::v1::{Namespace, Pod, Service, ServiceAccount};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::client::Body;
use kube::{Api, Client, ResourceExt};
use libtest_mimic::Failed;
use serde_json::json;

use super::endpoints::set;
use super::{SILENT, apply, json_patch, let_the_controller_act, report, speakers};
use crate::cluster::Cluster;
use crate::controller::Controller;
use crate::reporting::Speaker;
use crate::{Outcome, wait};

const NAMESPACES: usize = 15;
const PREFIX: &str = "single-";

/// Counts the controller's requests in the namespaces of this test, and can fail them.
#[derive(Default)]
struct Meter {
    requests: AtomicUsize,
    fails: AtomicBool,
}

impl Meter {
    async fn controller(self: &Arc<Self>, cluster: &Cluster) -> Result<Controller, Failed> {
        let (meter, client) = (Arc::clone(self), cluster.restricted().await?);
        let send = move |request: hyper::Request<Body>| {
            let (meter, client) = (Arc::clone(&meter), client.clone());
            async move {
                if request.uri().path().contains(PREFIX) {
                    meter.requests.fetch_add(1, Relaxed);
                    if meter.fails.load(Relaxed) {
                        let mut response = hyper::Response::new(Body::empty());
                        *response.status_mut() = hyper::StatusCode::INTERNAL_SERVER_ERROR;
                        return Ok(response);
                    }
                }
                client.send(request).await
            }
        };
        let client = Client::new(tower::service_fn(send), NAMESPACE);
        Controller::with_flags(client, 6, &["--mark-pods=all"])
    }

    async fn shows_one_request_a_second(&self) -> Outcome {
        let start = Instant::now();
        self.requests.store(0, Relaxed);
        tokio::time::sleep(Duration::from_secs(4)).await;
        let requests = u64::try_from(self.requests.load(Relaxed))?;
        let seconds = start.elapsed().as_secs();
        if (1..=seconds + 2).contains(&requests) {
            return Ok(());
        }
        Err(format!("{requests} requests in {seconds} s").into())
    }
}

fn api<K>(cluster: &Cluster, namespace: &str) -> Api<K>
where
    K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
{
    Api::namespaced(cluster.admin.clone(), namespace)
}

/// Creates the namespace with the Service `db`, whose only pod is on node c.
async fn single_replica(cluster: &Cluster, namespace: &str) -> Outcome {
    let named = |name: &str| json!({"metadata": {"name": name}});
    let namespaces = Api::<Namespace>::all(cluster.admin.clone());
    apply(&namespaces, named(namespace)).await?;
    apply::<ServiceAccount>(&api(cluster, namespace), named("default")).await?;
    let service = json!({"metadata": {"name": "db"}, "spec": {"ports": [{"port": 80}]}});
    apply::<Service>(&api(cluster, namespace), service).await?;
    let pods = api::<Pod>(cluster, namespace);
    let spec = json!({"nodeName": "c", "containers": [{"name": "db", "image": "db"}]});
    let pod = apply(&pods, json!({"metadata": {"name": "db"}, "spec": spec})).await?;
    let ready = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    pods.patch_status("db", &PatchParams::default(), &Patch::Merge(ready))
        .await?;
    let target = json!({"kind": "Pod", "name": "db", "uid": pod.uid()});
    let slice = json!({
        "metadata": {"name": "db", "labels": {"kubernetes.io/service-name": "db"}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": ["10.8.0.1"], "nodeName": "c", "targetRef": target}],
    });
    apply::<EndpointSlice>(&api(cluster, namespace), slice).await?;
    Ok(())
}

/// Without a controller manager, deleting the namespace would remove nothing.
async fn empty(cluster: &Cluster, namespace: &str) -> Outcome {
    let at_once = DeleteParams::default().grace_period(0);
    let slices = api::<EndpointSlice>(cluster, namespace);
    slices.delete("db", &at_once).await?;
    let services = api::<Service>(cluster, namespace);
    services.delete("db", &at_once).await?;
    let pods = api::<Pod>(cluster, namespace);
    pods.delete("db", &at_once).await?;
    Ok(())
}

pub(crate) async fn the_load_of_spared_pods_does_not_grow_with_their_namespaces(
    cluster: &mut Cluster,
) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    let namespaces = Vec::from_iter((0..NAMESPACES).map(|number| format!("{PREFIX}{number}")));
    for namespace in &namespaces {
        single_replica(cluster, namespace).await?;
    }
    let meter = Arc::new(Meter::default());
    let controller = meter.controller(cluster).await?;
    report(&speakers, &["c"]);
    let outcome = async {
        // The first pass lists the Services and the slices of each namespace.
        wait::until("the first passes", async || {
            let requests = meter.requests.load(Relaxed);
            (requests >= 2 * NAMESPACES).then_some(()).ok_or(requests)
        })
        .await?;
        let_the_controller_act().await;
        meter.shows_one_request_a_second().await?;
        meter.fails.store(true, Relaxed);
        meter.shows_one_request_a_second().await?;
        meter.fails.store(false, Relaxed);

        let survivor = json!({"addresses": ["10.8.0.2"], "nodeName": "a"});
        let slices = api::<EndpointSlice>(cluster, &namespaces[0]);
        json_patch(slices, "db", &[set("/endpoints/-", survivor)]).await?;
        let marks = "ferrolb_controller_pod_marks_total{result=\"done\"}";
        controller.metric(marks, 1).await
    };
    let outcome = outcome.await;
    speakers.into_iter().for_each(Speaker::kill);
    for namespace in &namespaces {
        empty(cluster, namespace).await?;
    }
    outcome
}
