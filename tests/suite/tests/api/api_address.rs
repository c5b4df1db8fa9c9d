//! Which Service gets the API server's address.

use std::process::Command;
use std::time::Duration;

use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::progress::Silent;
use ferrolb_lab::tools::{self, Product};
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use libtest_mimic::Failed;
use serde_json::{Value, json};

use crate::cluster::{Cluster, ips};
use crate::controller::Controller;
use crate::failed_nodes::{SILENT, apply, report, speakers};
use crate::reporting::Speaker;
use crate::{Outcome, wait};

const ADDRESS: &str = "10.77.0.230";

/// The program itself, because its probes take their credentials from the environment.
fn controller(cluster: &Cluster) -> Result<ChildGuard, Failed> {
    let admin = cluster.server.kubeconfig();
    let mut config: Value = serde_saphyr::from_str(&std::fs::read_to_string(admin)?)?;
    config["users"][0]["user"] = json!({"token": cluster.controller_token});
    let kubeconfig = admin.with_file_name("controller.kubeconfig");
    std::fs::write(&kubeconfig, config.to_string())?;
    let mut command = Command::new(tools::build(&[Product::Controller], &Silent)?.remove(0));
    command.env("KUBECONFIG", kubeconfig).args([
        &format!("--api-address={ADDRESS}"),
        "--lease-seconds=3",
        "--http-listen=127.0.0.1:0",
        "--probe-listen=127.0.0.1:0",
    ]);
    Ok(ChildGuard::start(
        &command,
        &admin.with_file_name("controller.log"),
    )?)
}

/// The Service `ferrolb-api`, as the chart creates it.
fn api_service(address: &str) -> serde_json::Result<Service> {
    serde_json::from_value(json!({
        "metadata": {"name": "ferrolb-api", "annotations": {"ferrolb.io/loadBalancerIPs": address}},
        "spec": {"type": "LoadBalancer", "loadBalancerClass": "ferrolb.io/api-server", "ports": [{"port": 6443}]},
    }))
}

/// Checks that the Service `ferrolb-api` has this address now.
async fn shows(services: &Api<Service>, address: &str) -> Result<(), String> {
    let service = services.get("ferrolb-api").await;
    let service = service.map_err(|error| error.to_string())?;
    (ips(&service) == [address])
        .then_some(())
        .ok_or(format!("{:?}", service.status))
}

/// Creates the Service `ferrolb-api`, waits for its address, and deletes it.
async fn the_api_service_gets_the_address(cluster: &Cluster) -> Outcome {
    let services = cluster.in_system::<Service>();
    services
        .create(&PostParams::default(), &api_service(ADDRESS)?)
        .await?;
    let result = wait::until("the Service ferrolb-api to get its address", async || {
        shows(&services, ADDRESS).await
    })
    .await;
    services
        .delete("ferrolb-api", &DeleteParams::default())
        .await?;
    result
}

pub(crate) async fn the_api_address_needs_no_pool_and_releases_no_other_address(
    cluster: &mut Cluster,
) -> Outcome {
    // An installation that was removed has left this Service with its address.
    cluster.create("old", json!({})).await?;
    let status =
        Patch::Merge(json!({"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.245"}]}}}));
    let writer = PatchParams {
        field_manager: Some("ferrolb-controller".to_owned()),
        ..PatchParams::default()
    };
    cluster
        .services()
        .patch_status("old", &writer, &status)
        .await?;
    cluster.create("new", json!({})).await?;
    // The second controller reads the configuration that the first has stored.
    for _ in 0..2 {
        let controller = controller(cluster)?;
        the_api_service_gets_the_address(cluster).await?;
        cluster
            .event("new", "AllocationFailed", &["there is no configuration"])
            .await?;
        drop(controller);
        cluster.shows("old", &["10.77.0.245"]).await?;
    }
    let _controller = controller(cluster)?;
    cluster.configure("pools: 7").await?;
    cluster.event("ferrolb", "ConfigInvalid", &[]).await?;
    the_api_service_gets_the_address(cluster).await?;
    cluster
        .configure("pools: [{name: lan, addresses: [10.77.0.240-10.77.0.250]}]")
        .await?;
    cluster.shows("new", &["10.77.0.240"]).await?;
    cluster.shows("old", &["10.77.0.245"]).await
}

pub(crate) async fn the_api_address_in_a_pool_is_assigned_only_on_request(
    cluster: &mut Cluster,
) -> Outcome {
    cluster
        .configure("pools: [{name: lan, addresses: [10.77.0.230-10.77.0.231]}]")
        .await?;
    cluster.create("traefik", json!({})).await?;
    let _controller = controller(cluster)?;
    cluster.shows("traefik", &["10.77.0.231"]).await?;
    the_api_service_gets_the_address(cluster).await?;
    cluster
        .create("ingress", json!({"spec": {"loadBalancerIP": ADDRESS}}))
        .await?;
    cluster.shows("ingress", &[ADDRESS]).await
}

pub(crate) async fn no_refusal_names_the_pool_of_the_api_address(cluster: &mut Cluster) -> Outcome {
    cluster
        .configure("pools: [{name: lan, addresses: [10.77.0.240/32], autoAssign: false}]")
        .await?;
    let _controller = controller(cluster)?;
    let pool = json!({"metadata": {"annotations": {"ferrolb.io/address-pool": "typo"}}});
    for (name, request, part) in [
        (
            "ingress",
            json!({"spec": {"loadBalancerIP": ADDRESS}}),
            "--api-address",
        ),
        ("any", json!({}), "pool lan"),
        ("typo", pool, "lan"),
    ] {
        cluster.create(name, request).await?;
        let note = cluster.event(name, "AllocationFailed", &[part]).await?.note;
        assert!(!format!("{note:?}").contains("ferrolb-api"), "{note:?}");
    }
    Ok(())
}

pub(crate) async fn each_installation_serves_only_its_own_api_service(
    cluster: &mut Cluster,
) -> Outcome {
    let (mut controllers, mut installations) = (Vec::new(), Vec::new());
    for (name, address) in [("first", ADDRESS), ("second", "10.77.0.231")] {
        let admin = || cluster.admin.clone();
        let namespace = json!({"metadata": {"name": name}});
        apply::<Namespace>(&Api::all(admin()), namespace).await?;
        let pools = format!("pools: [{{name: lan, addresses: [{address}/32]}}]");
        let config = json!({"metadata": {"name": "ferrolb"}, "data": {"config.yaml": pools}});
        apply::<ConfigMap>(&Api::namespaced(admin(), name), config).await?;
        let services = Api::<Service>::namespaced(admin(), name);
        services
            .create(&PostParams::default(), &api_service(address)?)
            .await?;
        let namespace = format!("--namespace={name}");
        let class = format!("--load-balancer-class=example.com/{name}");
        controllers.push(Controller::with_flags(admin(), 6, &[&namespace, &class])?);
        installations.push((services, address));
    }
    let outcome = async {
        for (services, address) in &installations {
            wait::until(address, async || shows(services, address).await).await?;
        }
        for _ in 0..100 {
            tokio::time::sleep(Duration::from_millis(20)).await;
            for (services, address) in &installations {
                shows(services, address).await?;
            }
        }
        Ok(())
    };
    let outcome = outcome.await;
    for (services, _) in installations {
        services
            .delete("ferrolb-api", &DeleteParams::default())
            .await?;
    }
    outcome
}

/// The active replica has died with node c. Its Lease outlasts the test, so no replica probes the servers.
pub(crate) async fn the_standby_takes_a_failed_api_server_out(cluster: &mut Cluster) -> Outcome {
    let speakers = speakers(cluster, SILENT).await?;
    let leader = cluster.controller_with_long_lease().await?;
    leader.metric("ferrolb_controller_leader", 1).await?;
    leader.kill();
    let endpoints = [("a", "10.77.0.11"), ("c", "10.77.0.13")].map(|(node, ip)| {
        json!({"addresses": [ip], "nodeName": node, "conditions": {"ready": true, "serving": true}})
    });
    let slice = serde_json::from_value(json!({
        "metadata": {
            "name": "ferrolb-api",
            "ownerReferences": [{"apiVersion": "v1", "kind": "Service", "name": "ferrolb-api", "uid": "1"}],
        },
        "addressType": "IPv4", "endpoints": endpoints,
    }))?;
    let slices = cluster.in_system::<EndpointSlice>();
    slices.create(&PostParams::default(), &slice).await?;
    let _standby = controller(cluster)?;
    report(&speakers, &["c"]);
    let result = wait::until("only the endpoint on a to be ready", async || {
        let slice = slices.get("ferrolb-api").await;
        let endpoints = json!(slice.map_err(|error| error.to_string())?.endpoints);
        let is_ready = [0, 1].map(|index| endpoints[index]["conditions"]["ready"] == true);
        (is_ready == [true, false])
            .then_some(())
            .ok_or(endpoints.to_string())
    })
    .await;
    speakers.into_iter().for_each(Speaker::kill);
    slices
        .delete("ferrolb-api", &DeleteParams::default())
        .await?;
    result
}
