//! Tests of the configuration, the gossip key, and starting without an API
//! server.

use std::collections::BTreeMap;

use ferrolb_core::names::{
    CONFIG_MAP, GOSSIP_KEY_SINCE, GOSSIP_SECRET, GOSSIP_SECRET_KEY, GOSSIP_SECRET_PREVIOUS,
};
use ferrolb_lab::run;
use k8s_openapi::ByteString;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::authorization::v1::SelfSubjectAccessReview;
use k8s_openapi::api::core::v1::{Node, Secret, Service};
use kube::Api;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use serde_json::json;

use crate::Outcome;
use crate::cluster::Cluster;
use crate::wait;

const LAN: &str = "pools: [{name: lan, addresses: [10.77.0.240-10.77.0.250]}]";

const BAD: &str = "
pools:
  - {name: lan, addresses: [10.77.0.240-10.77.0.250], colour: red}
  - {name: two, addresses: [10.0.0.300]}
";

const FAULTS: [&str; 2] = [
    "pools[0].colour: unknown field",
    "pools[1].addresses[0]: \"10.0.0.300\" is not an IP address",
];

pub(crate) async fn the_tests_run_with_no_more_rights_than_are_shipped(
    cluster: &mut Cluster,
) -> Outcome {
    let client = cluster.restricted().await?;
    let services: Api<Service> = Api::default_namespaced(client.clone());
    services.list(&ListParams::default()).await?;
    let delete_pods =
        json!({"spec": {"resourceAttributes": {"resource": "pods", "verb": "delete"}}});
    let reviews: Api<SelfSubjectAccessReview> = Api::all(client);
    let review = serde_json::from_value(delete_pods)?;
    let review = reviews.create(&PostParams::default(), &review).await?;
    match review.status {
        Some(status) if !status.allowed => Ok(()),
        other => Err(format!("a controller may delete pods: {other:?}").into()),
    }
}

pub(crate) async fn an_invalid_configuration_changes_nothing_and_every_fault_is_listed(
    cluster: &mut Cluster,
) -> Outcome {
    cluster.configure(LAN).await?;
    let controller = cluster.controller().await?;
    cluster.create("before", json!({})).await?;
    cluster.shows("before", &["10.77.0.240"]).await?;
    cluster.configure(BAD).await?;
    let event = cluster.event(CONFIG_MAP, "ConfigInvalid", &FAULTS).await?;
    assert_eq!(event.type_.as_deref(), Some("Warning"));
    controller
        .metric("ferrolb_controller_config_faults", 2)
        .await?;
    controller
        .metric("ferrolb_controller_config_loaded", 1)
        .await?;
    cluster.create("after", json!({})).await?;
    cluster.shows("after", &["10.77.0.241"]).await?;
    cluster.shows("before", &["10.77.0.240"]).await?;
    cluster.configure(LAN).await?;
    controller
        .metric("ferrolb_controller_config_faults", 0)
        .await
}

pub(crate) async fn waits_without_a_configuration_and_reports_it(cluster: &mut Cluster) -> Outcome {
    let controller = cluster.controller().await?;
    cluster.create("web", json!({})).await?;
    controller.ready().await?;
    controller
        .metric("ferrolb_controller_config_loaded", 0)
        .await?;
    cluster.configure(BAD).await?;
    cluster.event(CONFIG_MAP, "ConfigInvalid", &FAULTS).await?;
    cluster.shows("web", &[]).await?;
    cluster.configure(LAN).await?;
    cluster.shows("web", &["10.77.0.240"]).await
}

pub(crate) async fn a_file_saved_on_windows_is_read(cluster: &mut Cluster) -> Outcome {
    let text = "\u{feff}pools:\r\n- name: lan\r\n  addresses: [10.77.0.240–250]\r\n";
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("config.yml");
    std::fs::write(&file, bytes)?;
    let create = "-n ferrolb-system create configmap ferrolb --from-file".split(' ');
    run::output(cluster.server.kubectl().args(create).arg(file))?;
    let controller = cluster.controller().await?;
    let pasted = json!({"ferrolb.io/loadBalancerIPs": "“10.77.0.250\u{200b}”"});
    cluster
        .create("web", json!({"metadata": {"annotations": pasted}}))
        .await?;
    cluster.shows("web", &["10.77.0.250"]).await?;
    controller.stop().await
}

pub(crate) async fn a_shrunk_pool_moves_only_what_it_no_longer_contains(
    cluster: &mut Cluster,
) -> Outcome {
    cluster.configure(LAN).await?;
    let _controller = cluster.controller().await?;
    for (name, ip) in [("low", "10.77.0.240"), ("high", "10.77.0.249")] {
        cluster
            .create(
                name,
                json!({"metadata": {"annotations": {"ferrolb.io/loadBalancerIPs": ip}}}),
            )
            .await?;
        cluster.shows(name, &[ip]).await?;
        cluster
            .change(
                name,
                json!({"metadata": {"annotations": {"ferrolb.io/loadBalancerIPs": null}}}),
            )
            .await?;
    }
    cluster
        .configure("pools: [{name: renamed, addresses: [10.77.0.245-10.77.0.250]}]")
        .await?;
    cluster.shows("low", &["10.77.0.245"]).await?;
    cluster
        .event(
            "low",
            "ClearAssignment",
            &["10.77.0.240", "no pool contains it"],
        )
        .await?;
    cluster.shows("high", &["10.77.0.249"]).await
}

pub(crate) async fn starts_before_the_api_server_does(cluster: &mut Cluster) -> Outcome {
    cluster.configure(LAN).await?;
    cluster.create("web", json!({})).await?;
    cluster.server.stop_api();
    let controller = cluster.controller().await?;
    controller.metric("ferrolb_controller_leader", 0).await?;
    cluster.server.start_api()?;
    cluster.shows("web", &["10.77.0.240"]).await?;
    controller.stop().await
}

pub(crate) async fn the_gossip_key_is_made_once_and_never_overwritten(
    cluster: &mut Cluster,
) -> Outcome {
    let first = cluster.controller().await?;
    let made = key(cluster).await?;
    assert_eq!(made.len(), 32);
    first.stop().await?;
    let second = cluster.controller().await?;
    second.ready().await?;
    second.stop().await?;
    assert_eq!(key(cluster).await?, made);

    // A Secret that a user has created stays unchanged, whatever its content.
    cluster.clean().await?;
    create_key(cluster, b"theirs").await?;
    let third = cluster.controller().await?;
    third.ready().await?;
    third.stop().await?;
    assert_eq!(key(cluster).await?, b"theirs");
    Ok(())
}

pub(crate) async fn a_deleted_gossip_key_is_replaced_and_stays_beside_the_new_one(
    cluster: &mut Cluster,
) -> Outcome {
    create_key(cluster, &[7; 32]).await?;
    let controller = cluster.controller().await?;
    secret_shows(cluster, "the age of the key", |secret| {
        let annotations = secret.metadata.annotations.as_ref();
        annotations.is_some_and(|all| all.contains_key(GOSSIP_KEY_SINCE))
    })
    .await?;
    assert_eq!(key(cluster).await?, [7; 32]);
    let (secrets, delete) = (cluster.in_system::<Secret>(), DeleteParams::default());
    secrets.delete(GOSSIP_SECRET, &delete).await?;
    secret_shows(cluster, "a new key and the former one", |secret| {
        let data = secret.data.as_ref();
        let is_former = |name: &str| Some(data?.get(name)?.0 == [7; 32]);
        let [new, former] = [GOSSIP_SECRET_KEY, GOSSIP_SECRET_PREVIOUS].map(is_former);
        new == Some(false) && former == Some(true)
    })
    .await?;
    controller.stop().await
}

async fn secret_shows(
    cluster: &Cluster,
    what: &str,
    is_there: impl Fn(&Secret) -> bool,
) -> Outcome {
    let secrets = cluster.in_system::<Secret>();
    wait::until(what, async || match secrets.get(GOSSIP_SECRET).await {
        Ok(secret) if is_there(&secret) => Ok(()),
        other => Err(format!("{:?}", other.map(|secret| secret.metadata))),
    })
    .await
}

async fn create_key(cluster: &Cluster, key: &[u8]) -> Outcome {
    let mut secret = Secret::default();
    secret.metadata.name = Some(GOSSIP_SECRET.to_owned());
    let key = ByteString(key.to_vec());
    secret.data = Some(BTreeMap::from([(GOSSIP_SECRET_KEY.to_owned(), key)]));
    let secrets = cluster.in_system::<Secret>();
    secrets.create(&PostParams::default(), &secret).await?;
    Ok(())
}

async fn key(cluster: &Cluster) -> Result<Vec<u8>, libtest_mimic::Failed> {
    let secrets = cluster.in_system::<Secret>();
    let secret = wait::until("the gossip key", async || secrets.get(GOSSIP_SECRET).await).await?;
    let key = secret
        .data
        .and_then(|mut data| data.remove(GOSSIP_SECRET_KEY));
    Ok(key.ok_or("the Secret has no key")?.0)
}

pub(crate) async fn addresses_that_the_cluster_uses_are_withheld_and_reported(
    cluster: &mut Cluster,
) -> Outcome {
    let nodes: Api<Node> = Api::all(cluster.admin.clone());
    let node = json!({
        "metadata": {"name": "overlapped"}, "spec": {"podCIDRs": ["10.78.0.0/24"], "podCIDR": "10.78.0.0/24"},
        "status": {"addresses": [{"type": "InternalIP", "address": "10.77.0.5"}]},
    });
    cluster
        .configure("pools: [{name: lan, addresses: [10.77.0.0/24, 10.78.0.0/30]}]")
        .await?;
    let controller = cluster.controller().await?;
    cluster.create("web", json!({})).await?;
    cluster.shows("web", &["10.77.0.0"]).await?;
    let node: Node = serde_json::from_value(node)?;
    nodes.create(&PostParams::default(), &node).await?;
    let reported = async {
        let parts = [
            "10.77.0.5 is an address of node overlapped",
            "10.78.0.0/30 is in the pod range of node overlapped",
        ];
        cluster
            .event(CONFIG_MAP, "AddressesWithheld", &parts)
            .await?;
        let services = cluster.services().get("kubernetes").await?;
        let ip = services.spec.and_then(|spec| spec.cluster_ip);
        let inside = format!(
            "pools: [{{name: lan, addresses: [{}/32]}}]",
            ip.unwrap_or_default()
        );
        cluster.configure(&inside).await?;
        let parts = ["in the range of ServiceCIDR kubernetes"];
        cluster.event(CONFIG_MAP, "AddressesWithheld", &parts).await
    }
    .await;
    nodes.delete("overlapped", &DeleteParams::default()).await?;
    reported?;
    controller.stop().await
}

pub(crate) async fn another_load_balancer_that_runs_is_named_at_the_start(
    cluster: &mut Cluster,
) -> Outcome {
    // MetalLB was stopped, as for a migration, and a Service has the address that it wrote.
    cluster.create("web", json!({})).await?;
    let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.240"}]}}});
    let by_metallb = PatchParams {
        field_manager: Some("controller".to_owned()),
        ..PatchParams::default()
    };
    let services = cluster.services();
    services
        .patch_status("web", &by_metallb, &Patch::Merge(status))
        .await?;
    let pod = json!({
        "metadata": {"labels": {"app": "it"}},
        "spec": {"containers": [{"name": "it", "image": "it"}]},
    });
    let object = |name: &str, replicas: u8| {
        let selector = json!({"matchLabels": {"app": "it"}});
        serde_json::from_value::<Deployment>(json!({
            "metadata": {"name": name, "labels": {"app": "metallb"}},
            "spec": {"replicas": replicas, "selector": selector, "template": pod},
        }))
    };
    let deployments: Api<Deployment> = Api::default_namespaced(cluster.admin.clone());
    let (create, delete) = (PostParams::default(), DeleteParams::default());
    let runs = "kube-vip-cloud-provider";
    deployments
        .create(&create, &object("controller", 0)?)
        .await?;
    deployments.create(&create, &object(runs, 1)?).await?;

    cluster.configure(LAN).await?;
    let controller = cluster.controller().await?;
    let named = cluster.event(CONFIG_MAP, "OtherProvider", &[runs]).await;
    deployments.delete("controller", &delete).await?;
    deployments.delete(runs, &delete).await?;
    let note = named?.note.unwrap_or_default();
    assert!(!note.contains("MetalLB"), "{note}");
    controller.stop().await
}
