//! What earlier releases served and stored keeps working. `fixtures/format-1.yaml` has the ConfigMaps
//! and the Secret in the form that the controller of commit a083cb8 wrote.

use std::time::Duration;

use ferrolb_core::config::Config;
use ferrolb_core::names::{
    ACCEPTED_CONFIG_MAP, CONFIG_KEY, CONFIG_MAP, GOSSIP_SECRET, GOSSIP_SECRET_KEY, NAMESPACE,
};
use ferrolb_runtime::kube::LastAnswers;
use ferrolb_runtime::metrics::Metrics;
use ferrolb_runtime::ready::Readiness;
use ferrolb_speaker::gossip::{SecretKeys, cluster_key};
use ferrolb_speaker::k8s::watch_gossip_keys;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Secret};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use libtest_mimic::Failed;
use serde_json::json;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::Outcome;
use crate::cluster::Cluster;

const FIXTURES: &str = "tests/suite/tests/api/fixtures/format-1.yaml";

/// Both programs serve their routes with the same code.
pub(crate) async fn released_routes_still_answer(cluster: &mut Cluster) -> Outcome {
    cluster.configure("pools: []").await?;
    let controller = cluster.controller().await?;
    controller.ready().await?;
    let lines = include_str!("../config/released.txt").lines();
    let routes: Vec<&str> = lines
        .filter_map(|line| line.strip_prefix("route "))
        .collect();
    assert!(!routes.is_empty());
    for route in routes {
        let answer = controller.get(route).await?;
        assert!(answer.starts_with("HTTP/1.1 200 "), "{route}: {answer}");
    }
    controller.stop().await
}

pub(crate) async fn objects_of_format_1_open_unchanged(cluster: &mut Cluster) -> Outcome {
    cluster
        .apply("-f", FIXTURES)
        .map_err(|error| error.to_string())?;
    let (source, accepted) = (
        text(cluster, CONFIG_MAP).await?,
        text(cluster, ACCEPTED_CONFIG_MAP).await?,
    );
    let expected = Config::from_yaml(&source).map_err(|error| error.to_string())?;
    // Speakers read the accepted configuration this way.
    assert_eq!(
        Config::from_accepted(&accepted).map_err(|error| error.to_string())?,
        expected
    );
    let key = stored_key(cluster).await?;

    cluster.create("old", json!({})).await?;
    let status =
        json!({"status": {"loadBalancer": {"ingress": [{"ip": "10.77.0.245", "ipMode": "VIP"}]}}});
    let (params, status) = (PatchParams::default(), Patch::Merge(status));
    cluster
        .services()
        .patch_status("old", &params, &status)
        .await?;
    // With a broken source, only the stored configuration can supply the pools.
    cluster.configure("pools: [").await?;
    let controller = cluster.controller().await?;
    cluster.create("new", json!({})).await?;
    cluster.shows("new", &["10.77.0.240"]).await?;
    cluster.shows("old", &["10.77.0.245"]).await?;

    assert_eq!(stored_key(cluster).await?, key);
    let namespace = Api::<Namespace>::all(cluster.admin.clone())
        .get(NAMESPACE)
        .await?;
    let expected = cluster_key(&key, &namespace.uid().unwrap_or_default())?;
    assert_eq!(keys_of_a_speaker(cluster).await?, [expected]);
    controller.stop().await
}

async fn text(cluster: &Cluster, name: &str) -> Result<String, Failed> {
    let map = cluster.in_system::<ConfigMap>().get(name).await?;
    let text = map.data.and_then(|mut data| data.remove(CONFIG_KEY));
    Ok(text.ok_or("the ConfigMap has no text")?)
}

async fn stored_key(cluster: &Cluster) -> Result<Vec<u8>, Failed> {
    let secret = cluster.in_system::<Secret>().get(GOSSIP_SECRET).await?;
    let key = secret
        .data
        .and_then(|mut data| data.remove(GOSSIP_SECRET_KEY));
    Ok(key.ok_or("the Secret has no key")?.0)
}

async fn keys_of_a_speaker(cluster: &Cluster) -> Result<SecretKeys, Failed> {
    let answers = LastAnswers::register("test", &Metrics::default(), &Readiness::default())?;
    let (sender, mut keys) = watch::channel(SecretKeys::default());
    let client = cluster.speaker("node-1").await?;
    let following = watch_gossip_keys(client, NAMESPACE.to_owned(), answers.of("keys"), sender);
    let following = tokio::spawn(following);
    let read = keys.wait_for(|keys| !keys.is_empty());
    let keys = timeout(Duration::from_secs(30), read).await??.clone();
    following.abort();
    Ok(keys)
}
