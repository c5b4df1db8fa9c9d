//! The controller keeps what speakers have witnessed, and what it does itself.

use std::time::Duration;

use ferrolb_api::history::{End, Fact, Gap, Record, Sign, What};
use ferrolb_core::names::{HISTORY_CONFIG_MAP, HISTORY_KEY};
use ferrolb_speaker::report::l2_status::of_facts;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{DeleteParams, Patch, PatchParams};
use libtest_mimic::Failed;
use serde_json::json;

use crate::cluster::Cluster;
use crate::reporting::Speaker;
use crate::{Outcome, resources, wait};

/// Waits until the stored facts contain all these texts, and returns the facts with the ConfigMap's version.
async fn stored(cluster: &Cluster, parts: &[&str]) -> Result<(Vec<Fact>, Option<String>), Failed> {
    let maps = cluster.in_system::<ConfigMap>();
    wait::until("the history", async || {
        let map = maps
            .get(HISTORY_CONFIG_MAP)
            .await
            .map_err(|error| error.to_string())?;
        let bytes = map
            .binary_data
            .as_ref()
            .and_then(|data| data.get(HISTORY_KEY))
            .ok_or("no key")?;
        let facts = Record::decode(&bytes.0)
            .map_err(|error| error.to_string())?
            .facts;
        let text = json!(facts).to_string();
        parts
            .iter()
            .all(|part| text.contains(part))
            .then(|| (facts, map.resource_version()))
            .ok_or(text)
    })
    .await
}

async fn renumber(cluster: &Cluster, subnet: u8) -> Outcome {
    cluster
        .configure(&format!(
            "pools: [{{name: lan, addresses: [10.77.{subnet}.240/28]}}]"
        ))
        .await?;
    cluster
        .shows("web", &[&format!("10.77.{subnet}.240")])
        .await
}

pub(crate) async fn the_history_outlives_its_controller_its_deletion_and_its_damage(
    cluster: &mut Cluster,
) -> Outcome {
    resources::install(cluster).await?;
    let (maps, now) = (
        cluster.in_system::<ConfigMap>(),
        Timestamp::now().as_millisecond(),
    );
    let pause = What::Node {
        node: "node-2".to_owned(),
        signs: [Sign::KernelSilent].into(),
    };
    let pause = Fact::new(now - 60_000, End::At(now - 52_000), pause);
    let witness = Speaker::start(
        cluster,
        "node-1",
        of_facts("node-1", [pause.clone()].into()),
    )
    .await?;
    cluster.create("web", json!({})).await?;
    let controller = cluster.controller().await?;
    renumber(cluster, 0).await?;
    renumber(cluster, 1).await?;
    let (first, _) = stored(
        cluster,
        &[
            "kernelSilent",
            r#""to":["10.77.1.240"]"#,
            "10.77.1.240/28",
            r#""manager":"tests""#,
        ],
    )
    .await?;
    assert_eq!(first[0], pause);

    witness.leave().await?;
    controller.stop().await?;
    let (before, version) = stored(cluster, &[]).await?;
    let controller = cluster.controller().await?;
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(
        stored(cluster, &[]).await?,
        (before.clone(), version),
        "a new leader has nothing to write"
    );

    maps.delete(HISTORY_CONFIG_MAP, &DeleteParams::default())
        .await?;
    renumber(cluster, 2).await?;
    let (restored, _) = stored(cluster, &["10.77.2.240/28"]).await?;
    assert_eq!(restored[..before.len()], before);

    controller.stop().await?;
    replaces_a_damaged_record(cluster).await
}

async fn replaces_a_damaged_record(cluster: &Cluster) -> Outcome {
    let maps = cluster.in_system::<ConfigMap>();
    let damage = Patch::Merge(json!({"binaryData": {HISTORY_KEY: "AAAA"}}));
    maps.patch(HISTORY_CONFIG_MAP, &PatchParams::default(), &damage)
        .await?;
    let controller = cluster.controller().await?;
    renumber(cluster, 3).await?;
    let (new, _) = stored(cluster, &["10.77.3.240/28"]).await?;
    assert!(
        new.iter().any(|fact| fact.what == What::Gap(Gap::Damaged)),
        "{new:?}"
    );
    controller.stop().await
}
