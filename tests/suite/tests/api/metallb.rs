//! Tests of a configuration in MetalLB's namespace, and about removing MetalLB with Helm.

use std::time::Duration;

use ferrolb_core::config::Kind;
use ferrolb_core::names::ACCEPTED_CONFIG_MAP;
use ferrolb_lab::{metallb, run, tools};
use libtest_mimic::Failed;
use serde_json::json;

use crate::cluster::Cluster;
use crate::controller::Controller;
use crate::{Outcome, resources, wait};

const NAMESPACE: &str = "metallb-system";

fn kubectl(cluster: &Cluster, line: &str) -> Result<String, Failed> {
    let mut kubectl = cluster.server.kubectl();
    Ok(run::output(
        kubectl.current_dir(tools::checkout()).args(line.split(' ')),
    )?)
}

fn apply(cluster: &Cluster, manifest: &str) -> Outcome {
    let words = ["apply", "-n", NAMESPACE, "-f", "-"];
    run::with_input(cluster.server.kubectl().args(words), manifest)?;
    Ok(())
}

fn helm(cluster: &Cluster, line: &str) -> Outcome {
    let mut helm = run::command(tools::checkout().join("target/tools/helm"), line.split(' '));
    helm.env("KUBECONFIG", cluster.server.kubeconfig());
    run::output(helm.args(["-n", NAMESPACE]).current_dir(metallb::source()?))?;
    Ok(())
}

fn create_namespace(cluster: &Cluster) -> Outcome {
    apply(
        cluster,
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: metallb-system}",
    )
}

async fn create_pool(cluster: &Cluster) -> Outcome {
    let pool = json!({"addresses": ["10.77.0.240-10.77.0.250"]});
    Ok(resources::create(cluster, Kind::IpAddressPool, NAMESPACE, &pool).await?)
}

/// A controller that reads MetalLB's namespace.
async fn controller(cluster: &Cluster) -> Result<Controller, Failed> {
    Controller::with_flags(
        cluster.restricted().await?,
        15,
        &["--metallb-namespace", NAMESPACE],
    )
}

/// Waits until the output of kubectl satisfies a condition; the deadline allows for the grace time.
async fn prints(cluster: &Cluster, line: &str, is_right: impl Fn(&str) -> bool) -> Outcome {
    wait::within(Duration::from_secs(60), line, async || {
        match kubectl(cluster, line) {
            Ok(text) if is_right(&text) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await
}

/// MetalLB's own chart with a pool and an advertisement, as after step 2 of the migration.
async fn install_chart(cluster: &Cluster) -> Outcome {
    create_namespace(cluster)?;
    kubectl(cluster, "delete -k config/crd --ignore-not-found")?;
    helm(
        cluster,
        "install metallb charts/metallb --set frrk8s.enabled=false",
    )?;
    kubectl(
        cluster,
        "delete validatingwebhookconfiguration metallb-webhook-configuration",
    )?;
    kubectl(cluster, "wait --for=condition=Established crds --all")?;
    create_pool(cluster).await?;
    let edge = json!({"interfaces": ["eth1"]});
    Ok(resources::create(cluster, Kind::L2Advertisement, NAMESPACE, &edge).await?)
}

pub(crate) async fn a_pending_service_names_the_ignored_pool(cluster: &mut Cluster) -> Outcome {
    resources::install(cluster).await?;
    create_namespace(cluster)?;
    let without_flag = cluster.controller().await?;
    cluster.create("web", json!({})).await?;
    cluster
        .event("web", "AllocationFailed", &["no configuration"])
        .await?;
    create_pool(cluster).await?;
    let parts = [
        "IPAddressPool metallb-system/it",
        "--metallb-namespace=metallb-system",
    ];
    cluster.event("web", "AllocationFailed", &parts).await?;
    let conditions = "get service web -o jsonpath={.status.conditions}";
    prints(cluster, conditions, |text| {
        parts.iter().all(|part| text.contains(part))
    })
    .await?;
    without_flag.stop().await?;
    let controller = controller(cluster).await?;
    cluster.shows("web", &["10.77.0.240"]).await?;
    controller.stop().await
}

pub(crate) async fn the_old_config_map_is_read_where_it_is(cluster: &mut Cluster) -> Outcome {
    let role = "deploy/overlays/metallb/rbac.yaml";
    let write = |protocol: &str| {
        let text = format!(
            "address-pools: [{{name: lan, protocol: {protocol}, addresses: [10.77.0.240/30]}}]"
        );
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config"}, "data": {"config": text}});
        apply(cluster, &map.to_string())
    };
    create_namespace(cluster)?;
    write("layer2")?;
    let controller = controller(cluster).await?;
    cluster.create("web", json!({})).await?;
    cluster
        .event("web", "AllocationFailed", &["metallb-system/config", role])
        .await?;
    controller.ready().await?;
    kubectl(cluster, &format!("apply -f {role}"))?;
    cluster.shows("web", &["10.77.0.240"]).await?;
    write("arp")?;
    cluster
        .event("config", "ConfigInvalid", &["address-pools[0].protocol"])
        .await?;
    kubectl(cluster, "-n metallb-system delete configmap config")?;
    cluster
        .event(ACCEPTED_CONFIG_MAP, "ConfigMissing", &["stays in force"])
        .await?;
    cluster.shows("web", &["10.77.0.240"]).await?;
    kubectl(cluster, &format!("delete -f {role}"))?;
    controller.stop().await
}

pub(crate) async fn an_address_without_a_configuration_is_reported_and_kept(
    cluster: &mut Cluster,
) -> Outcome {
    cluster.create("web", json!({})).await?;
    let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.245"}]}}});
    kubectl(
        cluster,
        &format!("patch service web --subresource=status -p {status}"),
    )?;
    let controller = cluster.controller().await?;
    let describe = "describe service web";
    prints(cluster, describe, |text| {
        text.contains("does not announce 10.77.0.245: there is no configuration")
    })
    .await?;
    cluster
        .configure("pools: [{name: lan, addresses: [10.77.0.240/28]}]")
        .await?;
    prints(cluster, describe, |text| {
        text.contains("metallb.io/ip-allocated-from-pool: lan")
    })
    .await?;
    assert!(!kubectl(cluster, "get service web -o json")?.contains("NoConfiguration"));
    cluster.shows("web", &["10.77.0.245"]).await?;
    controller.stop().await
}

pub(crate) async fn helm_uninstall_of_metallb_releases_nothing(cluster: &mut Cluster) -> Outcome {
    let accepted = "-n ferrolb-system get configmap ferrolb-accepted -o jsonpath={.data}";
    install_chart(cluster).await?;
    let first = controller(cluster).await?;
    cluster.create("before", json!({})).await?;
    cluster.shows("before", &["10.77.0.240"]).await?;
    prints(cluster, accepted, |text| text.contains("eth1")).await?;
    let before = kubectl(cluster, accepted)?;

    helm(cluster, "uninstall metallb --wait")?;
    let advice = [
        "CRD of IPAddressPool was deleted",
        "kubectl apply -k config/crd",
    ];
    cluster
        .event(ACCEPTED_CONFIG_MAP, "ConfigMissing", &advice)
        .await?;
    first.stop().await?;
    let second = controller(cluster).await?;
    cluster.create("without-crds", json!({})).await?;
    cluster.shows("without-crds", &["10.77.0.241"]).await?;
    second.ready().await?;

    // When a pool that is deleted on purpose has gone, every earlier grace time is over too.
    resources::install(cluster).await?;
    let other = json!({
        "apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
        "metadata": {"name": "other"}, "spec": {"addresses": ["10.78.0.0/30"]},
    });
    apply(cluster, &other.to_string())?;
    prints(cluster, accepted, |text| text.contains("10.78.0.0/30")).await?;
    second.stop().await?;
    kubectl(
        cluster,
        "-n metallb-system delete ipaddresspools.metallb.io other",
    )?;
    let third = controller(cluster).await?;
    prints(cluster, accepted, |text| text == before).await?;
    cluster.shows("before", &["10.77.0.240"]).await?;
    let events = cluster.events("before").await?;
    assert!(
        events
            .iter()
            .all(|event| event.reason.as_deref() != Some("ClearAssignment"))
    );
    third.stop().await
}

pub(crate) async fn helm_uninstall_leaves_crds_that_were_taken_out_of_the_release(
    cluster: &mut Cluster,
) -> Outcome {
    install_chart(cluster).await?;
    kubectl(cluster, "annotate crds --all helm.sh/resource-policy=keep")?;
    // An upgrade reads the annotation from the cluster; an uninstall reads only the release's manifest.
    helm(
        cluster,
        "upgrade metallb charts/metallb --reuse-values --set crds.enabled=false",
    )?;
    helm(cluster, "uninstall metallb --wait")?;
    let pools = kubectl(cluster, "get ipaddresspools.metallb.io -A -o name")?;
    assert_eq!(pools.trim(), "ipaddresspool.metallb.io/it");
    kubectl(cluster, "delete crds --all")?;
    resources::install(cluster).await
}
