//! The objects on the API server: Services with an endpoint each, and what others
//! keep in a cluster.

use std::fmt::Debug;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context, Result};
use ferrolb_lab::apiserver::ApiServer;
use ferrolb_lab::{run, tools};
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{Patch, PatchParams, PostParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::POOL;

/// Requests under way at once.
const PARALLEL: usize = 16;

const SYSTEM: &str = "ferrolb-system";

/// A client that creates them.
pub(super) struct Objects {
    client: Client,
    /// The address of the next endpoint.
    next_endpoint: AtomicU32,
    has_labels: bool,
}

impl Objects {
    /// The kind of the status objects, the configuration, and one Node.
    pub(super) async fn install(server: &ApiServer, has_labels: bool) -> Result<Self> {
        let kind = tools::checkout().join("config/crd/servicel2statuses.yaml");
        let mut apply = server.kubectl();
        apply.args(["apply", "--server-side", "-f"]).arg(kind);
        apply
            .arg("-f")
            .arg(tools::checkout().join("config/reports/speakerreports.yaml"));
        run::output(&mut apply)?;
        let objects = Self {
            client: client(server.kubeconfig()).await?,
            next_endpoint: Ipv4Addr::new(10, 204, 0, 1).to_bits().into(),
            has_labels,
        };
        let system = json!({"metadata": {"name": SYSTEM}});
        objects.create::<Namespace>(Api::all, system).await?;
        let config = format!("pools: [{{name: lan, addresses: [{POOL}]}}]");
        let config = json!({"metadata": {"name": "ferrolb"}, "data": {"config.yaml": config}});
        let maps = |client| Api::namespaced(client, SYSTEM);
        objects.create::<ConfigMap>(maps, config).await?;
        let node = json!({"metadata": {"name": "node-1"}});
        objects.create::<Node>(Api::all, node).await?;
        Ok(objects)
    }

    /// Services of type LoadBalancer, each with an endpoint.
    pub(super) async fn services(&self, numbers: Range<u32>) -> Result<()> {
        let service = |number| self.service(format!("web-{number}"), "LoadBalancer", 0);
        many(numbers, service).await
    }

    /// Another EndpointSlice for each of those Services.
    pub(super) async fn second_slices(&self, numbers: Range<u32>) -> Result<()> {
        let slice = |number| self.slice(format!("web-{number}-2"), format!("web-{number}"));
        many(numbers, slice).await
    }

    /// 600 Services with 250 kB of annotations, half of them of type LoadBalancer for
    /// another provider; 5,000 without; and 1,000 Nodes with fifty images each.
    pub(super) async fn of_others(&self) -> Result<()> {
        let fat = |number| {
            let kind = ["ClusterIP", "LoadBalancer"][number as usize % 2];
            self.service(format!("fat-{number}"), kind, 250_000)
        };
        many(0..600, fat).await?;
        let plain = |number| self.service(format!("plain-{number}"), "ClusterIP", 0);
        many(0..5_000, plain).await?;
        many(0..1_000, |number| self.node(number)).await
    }

    /// EndpointSlices as large as the API server accepts them, of a Service and on nodes that
    /// do not exist.
    pub(super) async fn large_slices(&self, numbers: Range<u32>) -> Result<()> {
        let slice = |number: u32| {
            let endpoint = |endpoint: u32| {
                let address = format!("10.202.{}.{}", endpoint / 250, endpoint % 250 + 1);
                let node = format!("{number}-{endpoint}-{}", "x".repeat(230));
                json!({"addresses": [address], "nodeName": node})
            };
            let slice = json!({
                "metadata": {
                    "name": format!("large-{number}"),
                    "labels": {"kubernetes.io/service-name": "none"},
                },
                "addressType": "IPv4",
                "ports": [{"port": 80}],
                "endpoints": (0..1_000).map(endpoint).collect::<Vec<Value>>(),
            });
            self.create::<EndpointSlice>(Api::default_namespaced, slice)
        };
        many(numbers, slice).await
    }

    async fn service(&self, name: String, kind: &str, note: usize) -> Result<()> {
        let mut service = json!({
            "metadata": {"name": &name, "annotations": {"note": "x".repeat(note)}},
            "spec": {"type": kind, "ports": [{"port": 80}]},
        });
        if self.has_labels {
            service["metadata"]["labels"] = json!({
                "app.kubernetes.io/name": "website", "app.kubernetes.io/instance": &name,
                "app.kubernetes.io/version": "1.27.3", "app.kubernetes.io/managed-by": "Helm",
                "helm.sh/chart": "website-18.2.4",
            });
        }
        if kind == "LoadBalancer" {
            service["spec"]["allocateLoadBalancerNodePorts"] = json!(false);
            if note > 0 {
                service["spec"]["loadBalancerClass"] = json!("example.org/other");
            }
        }
        self.create::<Service>(Api::default_namespaced, service)
            .await?;
        self.slice(name.clone(), name).await
    }

    async fn slice(&self, name: String, service: String) -> Result<()> {
        let address = Ipv4Addr::from_bits(self.next_endpoint.fetch_add(1, Ordering::Relaxed));
        let slice = json!({
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": service}},
            "addressType": "IPv4",
            "ports": [{"port": 80}],
            "endpoints": [{"addresses": [address], "nodeName": "node-1",
                           "conditions": {"ready": true, "serving": true}}],
        });
        self.create::<EndpointSlice>(Api::default_namespaced, slice)
            .await
    }

    async fn node(&self, number: u32) -> Result<()> {
        let name = format!("other-{number}");
        let node =
            json!({"metadata": {"name": &name, "labels": {"kubernetes.io/hostname": &name}}});
        self.create::<Node>(Api::all, node).await?;
        let image = |image: u32| {
            let name = format!("images/{}-{image}", "x".repeat(200));
            json!({"names": [format!("{name}:1"), format!("{name}:2")], "sizeBytes": 1})
        };
        let images: Vec<Value> = (0..50).map(image).collect();
        let status = Patch::Merge(json!({"status": {"images": images}}));
        let nodes: Api<Node> = Api::all(self.client.clone());
        nodes
            .patch_status(&name, &PatchParams::default(), &status)
            .await?;
        Ok(())
    }

    async fn create<K>(&self, api: impl Fn(Client) -> Api<K>, object: Value) -> Result<()>
    where
        K: Resource + Clone + Debug + Serialize + DeserializeOwned,
    {
        let object: K = serde_json::from_value(object)?;
        let created = api(self.client.clone())
            .create(&PostParams::default(), &object)
            .await;
        match created {
            // A busy API server can store an object and still ask the client to repeat its request.
            Err(kube::Error::Api(status)) if status.is_already_exists() => Ok(()),
            other => other.map(drop).context("cannot create an object"),
        }
    }
}

async fn many<F>(numbers: Range<u32>, one: impl Fn(u32) -> F) -> Result<()>
where
    F: Future<Output = Result<()>>,
{
    let all = stream::iter(numbers).map(one);
    all.buffer_unordered(PARALLEL).try_collect().await
}

async fn client(kubeconfig: &Path) -> Result<Client> {
    let kubeconfig = Kubeconfig::read_from(kubeconfig)?;
    let options = KubeConfigOptions::default();
    let config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
    Ok(Client::try_from(config)?)
}
