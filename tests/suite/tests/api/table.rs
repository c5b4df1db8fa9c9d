//! The backend on a real API server: the table's cases with a controller that is
//! restarted where a case says so.

use std::time::Duration;

use ferrolb_api::pool::IPAddressPool;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Namespace, Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use libtest_mimic::Failed;
use serde_json::{Value, json};

use crate::Outcome;
use crate::cases::{Backend, Case, Expected, Observed};
use crate::cluster::Cluster;
use crate::controller::Controller;
use crate::{cases, resources, wait};

/// Well-known label: who keeps an EndpointSlice up to date.
const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";

/// Runs one case and leaves nothing behind.
pub(crate) async fn run(cluster: &mut Cluster, case: &Case) -> Outcome {
    if !case.pools.is_empty() {
        resources::install(cluster).await?;
    }
    let mut backend = Server {
        controller: None,
        namespaces: vec!["default".to_owned()],
        cluster,
    };
    let outcome = cases::run(&mut backend, case).await;
    backend.clean().await.map_err(|Problem(text)| text)?;
    outcome.map_err(Failed::from)
}

struct Server<'a> {
    cluster: &'a Cluster,
    controller: Option<Controller>,
    namespaces: Vec<String>,
}

/// What went wrong, as text.
pub(crate) struct Problem(String);

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<kube::Error> for Problem {
    fn from(error: kube::Error) -> Self {
        Self(error.to_string())
    }
}

impl From<Failed> for Problem {
    fn from(failed: Failed) -> Self {
        Self(failed.message().unwrap_or("failed").to_owned())
    }
}

impl Server<'_> {
    fn services(&self, namespace: &str) -> Api<Service> {
        Api::namespaced(self.cluster.admin.clone(), namespace)
    }

    fn slices(&self, namespace: &str) -> Api<EndpointSlice> {
        Api::namespaced(self.cluster.admin.clone(), namespace)
    }

    async fn clean(&mut self) -> Result<(), Problem> {
        self.controller = None;
        let (delete, all) = (DeleteParams::default(), ListParams::default());
        let ours = all.clone().labels(&format!("{MANAGED_BY}=table"));
        for namespace in self.namespaces.clone() {
            let slices = self.slices(&namespace);
            slices.delete_collection(&delete, &ours).await?;
            let services = self.services(&namespace);
            for service in services.list(&all).await? {
                let name = service.metadata.name.unwrap_or_default();
                if name == "kubernetes" {
                    continue;
                }
                services.delete(&name, &delete).await?;
                if service.metadata.finalizers.is_some() {
                    let free = Patch::Merge(json!({"metadata": {"finalizers": null}}));
                    let params = PatchParams::default();
                    services.patch(&name, &params, &free).await?;
                }
            }
        }
        let nodes: Api<Node> = Api::all(self.cluster.admin.clone());
        nodes.delete_collection(&delete, &all).await?;
        Ok(())
    }
}

impl Backend for Server<'_> {
    type Error = Problem;

    async fn configure(&mut self, text: String) -> Result<(), Problem> {
        Ok(self.cluster.configure(&text).await?)
    }

    async fn pool(&mut self, name: &str, spec: &Value) -> Result<(), Problem> {
        let pools = self.cluster.in_system::<IPAddressPool>();
        if spec.is_null() {
            pools.delete(name, &DeleteParams::default()).await?;
            return Ok(());
        }
        let object = json!({
            "apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
            "metadata": {"name": name}, "spec": spec,
        });
        let params = PatchParams::apply("table").force();
        pools.patch(name, &params, &Patch::Apply(object)).await?;
        Ok(())
    }

    async fn node(&mut self, name: &str, addresses: &[String]) -> Result<(), Problem> {
        let nodes: Api<Node> = Api::all(self.cluster.admin.clone());
        let addresses = addresses.iter();
        let addresses = addresses.map(|ip| json!({"type": "InternalIP", "address": ip}));
        let node = json!({
            "metadata": {"name": name}, "status": {"addresses": addresses.collect::<Vec<_>>()},
        });
        let node = serde_json::from_value(node).map_err(|error| Problem(error.to_string()))?;
        nodes.create(&PostParams::default(), &node).await?;
        Ok(())
    }

    async fn endpoints(
        &mut self,
        place: (&str, &str),
        addresses: &[String],
    ) -> Result<(), Problem> {
        let is_v6 = addresses.iter().any(|ip| ip.contains(':'));
        let endpoints = addresses.iter().map(|ip| json!({"addresses": [ip]}));
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {"name": place.1, "labels": {MANAGED_BY: "table"}},
            "addressType": if is_v6 { "IPv6" } else { "IPv4" },
            "endpoints": endpoints.collect::<Vec<_>>(),
        });
        let params = PatchParams::apply("table").force();
        let slices = self.slices(place.0);
        slices.patch(place.1, &params, &Patch::Apply(slice)).await?;
        Ok(())
    }

    async fn overwrite(
        &mut self,
        place: (&str, &str),
        by: &str,
        ingress: Value,
    ) -> Result<(), Problem> {
        let patch = json!({"status": {"loadBalancer": {"ingress": ingress}}});
        let params = PatchParams {
            field_manager: Some(by.to_owned()),
            ..PatchParams::default()
        };
        let services = self.services(place.0);
        services
            .patch_status(place.1, &params, &Patch::Merge(patch))
            .await?;
        Ok(())
    }

    async fn label(&mut self, namespace: &str, labels: &Value) -> Result<(), Problem> {
        let object = json!({
            "apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": namespace, "labels": labels},
        });
        let namespaces: Api<Namespace> = Api::all(self.cluster.admin.clone());
        let params = PatchParams::apply("table").force();
        namespaces
            .patch(namespace, &params, &Patch::Apply(object))
            .await?;
        if !self.namespaces.iter().any(|known| known == namespace) {
            self.namespaces.push(namespace.to_owned());
        }
        Ok(())
    }

    async fn create(&mut self, service: Value) -> Result<(), Problem> {
        let namespace = service["metadata"]["namespace"].as_str();
        let services = self.services(namespace.unwrap_or("default"));
        let service: Service =
            serde_json::from_value(service).map_err(|error| Problem(error.to_string()))?;
        let name = service.metadata.name.clone().unwrap_or_default();
        services.create(&PostParams::default(), &service).await?;
        // The order of the case counts, and the server knows whole seconds only.
        wait::until(&format!("a decision about {name}"), async || {
            let service = services.get(&name).await.map_err(Problem::from)?;
            let spec = service.spec.as_ref();
            let other = spec.is_some_and(|spec| {
                let class = spec.load_balancer_class.is_some();
                class || spec.type_.as_deref() != Some("LoadBalancer")
            });
            match observed(&service).condition {
                None if !other && self.controller.is_some() => {
                    Err(Problem("it has no condition".to_owned()))
                }
                _ => Ok(()),
            }
        })
        .await?;
        Ok(())
    }

    async fn change(&mut self, place: (&str, &str), patch: Value) -> Result<(), Problem> {
        let services = self.services(place.0);
        let params = PatchParams::default();
        services
            .patch(place.1, &params, &Patch::Merge(patch))
            .await?;
        Ok(())
    }

    async fn delete(&mut self, place: (&str, &str)) -> Result<(), Problem> {
        let services = self.services(place.0);
        services.delete(place.1, &DeleteParams::default()).await?;
        Ok(())
    }

    async fn stop(&mut self) -> Result<(), Problem> {
        if let Some(controller) = self.controller.take() {
            controller.stop().await?;
        }
        Ok(())
    }

    async fn restart(&mut self) -> Result<(), Problem> {
        self.stop().await?;
        self.controller = Some(self.cluster.controller().await?);
        Ok(())
    }

    async fn wait(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    async fn expect(&mut self, place: (&str, &str), what: &Expected) -> Result<(), Problem> {
        let services = self.services(place.0);
        wait::until(&format!("{place:?}"), async || {
            let service = services.get(place.1).await.map_err(Problem::from)?;
            what.check(&observed(&service)).map_err(Problem)
        })
        .await?;
        Ok(())
    }
}

fn observed(service: &Service) -> Observed {
    let status = service.status.as_ref();
    let conditions = status.and_then(|status| status.conditions.as_ref());
    let ours = conditions
        .into_iter()
        .flatten()
        .find(|condition| condition.type_ == ferrolb_core::names::ALLOCATED);
    let fields = |c: &k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition| {
        (c.status == "True", c.reason.clone(), c.message.clone())
    };
    let ingress = status.and_then(|status| status.load_balancer.as_ref()?.ingress.as_ref());
    let shown = |entry: &LoadBalancerIngress| entry.ip.clone().or(entry.hostname.clone());
    Observed {
        addresses: ingress.into_iter().flatten().filter_map(shown).collect(),
        condition: ours.map(fields),
    }
}
