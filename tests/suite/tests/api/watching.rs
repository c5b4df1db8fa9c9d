//! Tests what a speaker reads, with the rights it is shipped with.

use std::time::Duration;

use ferrolb_cluster::sticky_routes::RouteKind;
use ferrolb_core::change::Change;
use ferrolb_core::names::{
    ACCEPTED_CONFIG_MAP, GOSSIP_SECRET, GOSSIP_SECRET_KEY, GOSSIP_SECRET_PREVIOUS, NAMESPACE,
};
use ferrolb_runtime::kube::{LastAnswers, Recovery};
use ferrolb_runtime::metrics::Metrics;
use ferrolb_runtime::ready::Readiness;
use ferrolb_runtime::tasks::Tasks;
use ferrolb_speaker::gossip::SecretKeys;
use ferrolb_speaker::k8s::{Refreshes, Update, Watches, watch_gossip_keys};
use ferrolb_speaker::metrics::ignored_objects;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{Patch, PatchParams, PostParams};
use kube::core::{ApiResource, DynamicObject};
use kube::{Api, Client};
use serde_json::json;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::Outcome;
use crate::cluster::Cluster;
use crate::wait;

pub(crate) async fn a_speaker_reads_all_it_needs_with_the_rights_it_is_shipped_with(
    cluster: &mut Cluster,
) -> Outcome {
    cluster.create("web", json!({})).await?;
    let internal = json!({"spec": {"type": "ClusterIP"}});
    cluster.create("internal", internal).await?;
    create_configuration_and_key(cluster).await?;

    let client = cluster.speaker("node-1").await?;
    let (sender, mut updates) = mpsc::channel(64);
    let (readiness, cancel) = (Readiness::default(), CancellationToken::new());
    let mut tasks = Tasks::default();
    let answers = LastAnswers::register("ferrolb-test", &Metrics::default(), &readiness)?;
    let watches = Watches {
        refreshes: &Refreshes::default(),
        recovery: &Recovery::default(),
        client: &client,
        updates: sender,
        answers: &answers,
        ignored: &ignored_objects(&Metrics::default())?,
        readiness: &readiness,
        cancel: &cancel,
        forwards: false,
    };
    watches.spawn(&mut tasks, NAMESPACE, Default::default());
    wait::until("all lists", async || {
        let missing = readiness.pending();
        if missing.is_empty() {
            Ok(())
        } else {
            Err(format!("{missing:?} are missing"))
        }
    })
    .await?;
    let services = async {
        while let Some(update) = updates.recv().await {
            if let Update::Service(Change::Reset(services)) = update {
                return services;
            }
        }
        Vec::new()
    };
    let names: Vec<String> = services
        .await
        .into_iter()
        .map(|service| service.key.name.to_string())
        .collect();
    assert_eq!(names, ["web"]);

    cancel.cancel();
    tasks.run(&cancel).await?;
    follows_the_gossip_keys(cluster, client, &answers).await
}

pub(crate) async fn a_speaker_finds_the_sticky_routes_of_each_kind(
    cluster: &mut Cluster,
) -> Outcome {
    create_sticky_routes(cluster).await?;
    let (sender, mut updates) = mpsc::channel(64);
    let (readiness, cancel) = (Readiness::default(), CancellationToken::new());
    let mut tasks = Tasks::default();
    let watches = Watches {
        refreshes: &Refreshes::default(),
        recovery: &Recovery::default(),
        client: &cluster.speaker("node-1").await?,
        updates: sender,
        answers: &LastAnswers::register("ferrolb-test", &Metrics::default(), &readiness)?,
        ignored: &ignored_objects(&Metrics::default())?,
        readiness: &readiness,
        cancel: &cancel,
        forwards: true,
    };
    watches.spawn(&mut tasks, NAMESPACE, Default::default());
    let mut deleted = 0;
    while deleted < RouteKind::ALL.len() {
        match timeout(Duration::from_secs(40), updates.recv()).await? {
            Some(Update::Route(kind, Change::Reset(routes))) => {
                assert_eq!(
                    routes[0].services[0].to_string(),
                    "default/cart",
                    "{kind:?}"
                );
                let routes = Api::<DynamicObject>::default_namespaced_with(
                    cluster.admin.clone(),
                    &kind.resource(),
                );
                routes.delete("cart", &Default::default()).await?;
            }
            Some(Update::Route(_, Change::Delete(_))) => deleted += 1,
            _ => {}
        }
    }
    cancel.cancel();
    Ok(tasks.run(&cancel).await?)
}

/// The CRDs have no schema, because only the names of their fields matter here.
async fn create_sticky_routes(cluster: &Cluster) -> Outcome {
    let crds: Api<CustomResourceDefinition> = Api::all(cluster.admin.clone());
    let create = PostParams::default();
    let cart = json!([{"name": "cart", "sticky": {"cookie": {}}}]);
    for kind in RouteKind::ALL {
        let resource = kind.resource();
        let mut route = json!({"metadata": {"name": "cart"}, "spec": {
            "services": cart, "targetRefs": cart, "sessionPersistence": {},
            "rules": [{"backendRefs": cart, "sessionPersistence": {}}],
        }});
        if kind == RouteKind::Ingress {
            route["metadata"]["annotations"] =
                json!({"nginx.ingress.kubernetes.io/affinity": "cookie"});
            route["spec"] =
                json!({"defaultBackend": {"service": {"name": "cart", "port": {"number": 80}}}});
        } else {
            crds.create(&create, &crd_of(&resource)?).await?;
        }
        (route["apiVersion"], route["kind"]) = (json!(resource.api_version), json!(resource.kind));
        let route: DynamicObject = serde_json::from_value(route)?;
        let routes = Api::default_namespaced_with(cluster.admin.clone(), &resource);
        wait::until("the kind to be served", async || {
            routes
                .create(&create, &route)
                .await
                .map_err(|error| error.to_string())
        })
        .await?;
    }
    Ok(())
}

fn crd_of(resource: &ApiResource) -> serde_json::Result<CustomResourceDefinition> {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    serde_json::from_value(json!({
        "metadata": {
            "name": format!("{}.{}", resource.plural, resource.group),
            "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"},
        },
        "spec": {
            "group": resource.group, "scope": "Namespaced",
            "names": {"kind": resource.kind, "plural": resource.plural},
            "versions": [{"name": resource.version, "served": true, "storage": true, "schema": schema}],
        },
    }))
}

async fn create_configuration_and_key(cluster: &Cluster) -> Outcome {
    let create = PostParams::default();
    let accepted = json!({"metadata": {"name": ACCEPTED_CONFIG_MAP}, "data": {"config.yaml": ""}});
    let maps = cluster.in_system::<ConfigMap>();
    maps.create(&create, &serde_json::from_value(accepted)?)
        .await?;
    let mut secret = Secret::default();
    secret.metadata.name = Some(GOSSIP_SECRET.to_owned());
    secret.data = Some([(GOSSIP_SECRET_KEY.to_owned(), ByteString(vec![7; 32]))].into());
    let secrets = cluster.in_system::<Secret>();
    secrets.create(&create, &secret).await?;
    Ok(())
}

async fn follows_the_gossip_keys(
    cluster: &Cluster,
    client: Client,
    answers: &LastAnswers,
) -> Outcome {
    let (sender, mut keys) = watch::channel(SecretKeys::default());
    let answer = answers.of("gossip keys");
    let following = watch_gossip_keys(client, NAMESPACE.to_owned(), answer, sender);
    let following = tokio::spawn(following);
    let secrets = cluster.in_system::<Secret>();
    let previous = json!({"data": {GOSSIP_SECRET_PREVIOUS: ByteString(vec![8; 32])}});
    for count in [1, 2] {
        let read = keys.wait_for(|found| found.len() == count);
        timeout(Duration::from_secs(30), read).await??;
        let (params, patch) = (PatchParams::default(), Patch::Merge(&previous));
        secrets.patch(GOSSIP_SECRET, &params, &patch).await?;
    }
    following.abort();
    Ok(())
}
