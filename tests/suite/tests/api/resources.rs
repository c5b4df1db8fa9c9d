//! Tests of MetalLB's resources: read besides the ConfigMap, as soon as their
//! CRDs are installed.

use ferrolb_api::l2::L2Advertisement;
use ferrolb_api::pool::IPAddressPool;
use ferrolb_core::config::Kind;
use ferrolb_lab::{run, tools};
use kube::Api;
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::{Value, json};

use crate::Outcome;
use crate::cluster::Cluster;
use crate::wait;

/// Removes what a test left; nothing to do without the CRDs.
pub(crate) async fn clear(cluster: &Cluster) -> Outcome {
    for kind in Kind::ALL {
        for namespace in ["ferrolb-system", "metallb-system", "default"] {
            let objects = objects(cluster, kind, namespace);
            let (delete, all) = (DeleteParams::default(), ListParams::default());
            match objects.delete_collection(&delete, &all).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {}
                other => drop(other?),
            }
        }
    }
    Ok(())
}

fn objects(cluster: &Cluster, kind: Kind, namespace: &str) -> Api<DynamicObject> {
    let gvk = GroupVersionKind::gvk("metallb.io", kind.version(), kind.name());
    let resource = ApiResource::from_gvk_with_plural(&gvk, kind.plural());
    Api::namespaced_with(cluster.admin.clone(), namespace, &resource)
}

/// Installs the CRDs and waits until they are served.
pub(crate) async fn install(cluster: &Cluster) -> Outcome {
    cluster.apply("-k", "config/reports")?;
    cluster
        .apply("-k", "config/crd")
        .map_err(|error| error.to_string())?;
    for kind in Kind::ALL {
        let objects = objects(cluster, kind, "default");
        wait::until("the CRDs", async || {
            objects.list(&ListParams::default()).await
        })
        .await?;
    }
    Ok(())
}

pub(crate) async fn create(
    cluster: &Cluster,
    kind: Kind,
    namespace: &str,
    spec: &Value,
) -> kube::Result<()> {
    let object = json!({
        "apiVersion": format!("metallb.io/{}", kind.version()), "kind": kind.name(),
        "metadata": {"name": "it"}, "spec": spec,
    });
    let object = serde_json::from_value(object).map_err(kube::Error::SerdeError)?;
    let objects = objects(cluster, kind, namespace);
    objects.create(&PostParams::default(), &object).await?;
    Ok(())
}

pub(crate) async fn resources_installed_later_are_read(cluster: &mut Cluster) -> Outcome {
    cluster
        .configure("pools: [{name: text, addresses: [10.77.0.200/32]}]")
        .await?;
    let controller = cluster.controller().await?;
    cluster.create("first", json!({})).await?;
    cluster.shows("first", &["10.77.0.200"]).await?;
    install(cluster).await?;
    let pool = json!({"addresses": ["10.77.0.240-10.77.0.250"]});
    create(cluster, Kind::IpAddressPool, "default", &pool).await?;
    cluster
        .event("it", "IgnoredNamespace", &["ferrolb-system"])
        .await?;
    create(cluster, Kind::IpAddressPool, "ferrolb-system", &pool).await?;
    cluster.create("second", json!({})).await?;
    cluster.shows("second", &["10.77.0.240"]).await?;
    let overlap = "pools: [{name: text, addresses: [10.77.0.200-10.77.0.240]}]";
    cluster.configure(overlap).await?;
    let parts = [
        "IPAddressPool/it spec.addresses[0]",
        "pools[0].addresses[0]",
    ];
    cluster.event("it", "ConfigInvalid", &parts).await?;
    cluster.shows("second", &["10.77.0.240"]).await?;
    controller.stop().await
}

pub(crate) async fn a_fault_in_a_resource_is_an_event_at_that_resource(
    cluster: &mut Cluster,
) -> Outcome {
    install(cluster).await?;
    let pool = json!({"addresses": ["10.0.0.1"]});
    create(cluster, Kind::IpAddressPool, "ferrolb-system", &pool).await?;
    let near = json!({"nodeSelectors": [{"matchExpressions": [{"key": "a", "operator": "Near"}]}]});
    create(cluster, Kind::L2Advertisement, "ferrolb-system", &near).await?;
    let controller = cluster.controller().await?;
    cluster.create("web", json!({})).await?;
    for fault in [
        ["spec.addresses[0]", "10.0.0.1/32"],
        ["operator: must be In", "Near"],
    ] {
        cluster.event("it", "ConfigInvalid", &fault).await?;
        cluster.event("web", "AllocationFailed", &fault).await?;
    }
    controller.stop().await
}

pub(crate) async fn long_lists_are_accepted(cluster: &mut Cluster) -> Outcome {
    install(cluster).await?;
    let addresses: Vec<String> = (0..4096)
        .map(|number| format!("10.{}.{}.0/24", number / 256, number % 256))
        .collect();
    let namespaces: Vec<String> = (0..4096).map(|number| format!("team-{number}")).collect();
    let selectors: Vec<Value> = (0..512)
        .map(|number| json!({"matchLabels": {"team": number.to_string()}}))
        .collect();
    let spec = json!({
        "addresses": addresses,
        "serviceAllocation": {"namespaces": namespaces, "serviceSelectors": selectors},
    });
    create(cluster, Kind::IpAddressPool, "ferrolb-system", &spec).await?;
    Ok(())
}

pub(crate) async fn the_api_server_accepts_every_sample(cluster: &mut Cluster) -> Outcome {
    install(cluster).await?;
    for sample in ["tenants-objects.yaml", "bgp.yaml"] {
        // Flux applies on the server, which is stricter about the types of lists.
        let file = tools::checkout().join("config/samples").join(sample);
        run::output(
            cluster
                .server
                .kubectl()
                .args(["apply", "--server-side", "-f"])
                .arg(file),
        )?;
    }
    let all = ListParams::default();
    let pools = cluster.in_system::<IPAddressPool>().list(&all).await?;
    let limits = pools.items.iter().filter_map(|pool| {
        let allocation = pool.spec.service_allocation.as_ref()?;
        allocation.max_per_namespace
    });
    if limits.collect::<Vec<_>>() != [5] {
        return Err(format!("the pools are {:?}", pools.items).into());
    }
    let advertisements = cluster.in_system::<L2Advertisement>();
    let kept = advertisements.list(&all).await?.items.len();
    let peers = objects(cluster, Kind::BgpPeer, "ferrolb-system");
    match (kept, peers.list(&all).await?.items.len()) {
        (1, 1) => Ok(()),
        other => Err(format!("advertisements and peers are {other:?}").into()),
    }
}

pub(crate) async fn only_missing_crds_are_created(cluster: &mut Cluster) -> Outcome {
    install(cluster).await?;
    let kubectl = |words: &str| run::output(cluster.server.kubectl().args(words.split(' ')));
    let version = "get crd bgppeers.metallb.io -ojsonpath={.metadata.resourceVersion}";
    kubectl("label crd bgppeers.metallb.io --overwrite app.kubernetes.io/name=metallb")?;
    kubectl("delete crd communities.metallb.io servicebgpstatuses.metallb.io")?;
    let before = kubectl(version)?;
    let controller = crate::controller::Controller::with_flags(
        cluster.restricted().await?,
        6,
        &["--create-crds"],
    )?;
    wait::until("the CRDs", async || {
        kubectl("get communities.metallb.io,servicebgpstatuses.metallb.io")
    })
    .await?;
    assert_eq!(kubectl(version)?, before);
    controller.stop().await
}
