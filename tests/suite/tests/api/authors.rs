//! Tests what a speaker may write, with the token of its pod: only about its own
//! node, so that who has stolen one node cannot speak for the others.

use std::fmt::Debug;
use std::time::Duration;

use ferrolb_api::l2_status::ServiceL2Status;
use ferrolb_api::report::ReportKind;
use ferrolb_core::announcement::{CONFLICTS, NODE_LABEL, SERVICE_NAME_LABEL};
use ferrolb_core::names::{NAMESPACE, SPEAKER};
use k8s_openapi::api::events::v1::Event;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use kube::core::DynamicObject;
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};

use crate::Outcome;
use crate::cluster::Cluster;
use crate::reporting::{Speaker, announces, shown};
use crate::{resources, wait};

const HASH: &str = "0123456789abcdef0123456789abcdef";

/// A status object of `node` under a name that begins with `named`.
fn status(named: &str, node: &str) -> ServiceL2Status {
    let mut object = ServiceL2Status::new(&format!("{named}-{HASH}"), Default::default());
    let labels = [(NODE_LABEL, node), (SERVICE_NAME_LABEL, "web")];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
    object.metadata.labels = Some(labels.into());
    let conflict = "10.77.0.240=02:00:00:00:00:99".to_owned();
    object.metadata.annotations = Some([(CONFLICTS.to_owned(), conflict)].into());
    object
}

fn event(instance: &str) -> Result<Event, serde_json::Error> {
    serde_json::from_value(json!({
        "metadata": {"name": format!("web.{instance}")}, "type": "Normal", "reason": "Announced",
        "action": "Announce", "note": "it works", "eventTime": "2026-01-02T03:04:05.000000Z",
        "reportingController": SPEAKER, "reportingInstance": instance,
        "regarding": {"kind": "Service", "namespace": "default", "name": "web"},
    }))
}

/// The API server refused it for this reason.
pub(crate) fn refused<T: Debug>(outcome: kube::Result<T>, reason: &str) -> Outcome {
    match outcome {
        Err(kube::Error::Api(status)) if status.message.contains(reason) => Ok(()),
        other => Err(format!("instead of {reason:?}: {other:?}").into()),
    }
}

fn statuses(client: &Client) -> Api<ServiceL2Status> {
    Api::namespaced(client.clone(), NAMESPACE)
}

async fn set_node(client: &Client, name: &str, node: &str) -> kube::Result<ServiceL2Status> {
    let node: Value = json!({"status": {"node": node}});
    let params = PatchParams::default();
    let statuses = statuses(client);
    statuses
        .patch_status(name, &params, &Patch::Merge(node))
        .await
}

pub(crate) async fn a_speaker_reports_only_about_its_own_node(cluster: &mut Cluster) -> Outcome {
    resources::install(cluster).await?;
    let (ours, theirs) = (
        cluster.speaker("node-1").await?,
        cluster.speaker("node-2").await?,
    );
    let create = PostParams::default();
    // The API server takes a moment to enforce a policy that was just installed.
    wait::until("the policy", async || {
        let forged = statuses(&ours)
            .create(&create, &status("node-2", "node-2"))
            .await;
        refused(forged, "must be the speaker's own node").map_err(|error| format!("{error:?}"))
    })
    .await?;
    let squatting = statuses(&ours)
        .create(&create, &status("node-2", "node-1"))
        .await;
    refused(squatting, "the name must be the label")?;
    let kind = ReportKind::Speaker.resource();
    let mut forged = DynamicObject::new("", &kind).data(json!({"status": {"node": "node-2"}}));
    forged.metadata = status("node-1", "node-1").metadata;
    let reports: Api<DynamicObject> = Api::namespaced_with(ours.clone(), "ferrolb-system", &kind);
    refused(
        reports.create(&create, &forged).await,
        "status.node must be",
    )?;
    let created = status("node-1", "node-1");
    statuses(&ours).create(&create, &created).await?;
    statuses(&ours).get(&created.name_any()).await?;
    let other = statuses(&theirs)
        .create(&create, &status("node-2", "node-2"))
        .await?;
    let other = other.name_any();

    let about_another = "this object is about another node";
    let silenced = statuses(&ours)
        .delete(&other, &DeleteParams::default())
        .await;
    refused(silenced, about_another)?;
    let relabelled = Patch::Merge(json!({"metadata": {"labels": {NODE_LABEL: "node-1"}}}));
    let patched = statuses(&ours)
        .patch(&other, &PatchParams::default(), &relabelled)
        .await;
    refused(patched, about_another)?;
    refused(set_node(&ours, &other, "node-2").await, about_another)?;
    let own = format!("node-1-{HASH}");
    refused(set_node(&ours, &own, "node-2").await, "status.node must be")?;
    set_node(&ours, &own, "node-1").await?;
    statuses(&ours)
        .delete(&own, &DeleteParams::default())
        .await?;

    // A token that no pod has, such as one of `kubectl create token`, writes nothing.
    let unbound = cluster.speaker_without_pod().await?;
    let written = statuses(&unbound)
        .create(&create, &status("node-1", "node-1"))
        .await;
    refused(written, "must be bound to its pod")
}

pub(crate) async fn an_event_of_a_speaker_names_its_node(cluster: &mut Cluster) -> Outcome {
    let ours = cluster.speaker("node-1").await?;
    let events: Api<Event> = Api::default_namespaced(ours);
    let create = PostParams::default();
    wait::until("the policy", async || {
        let forged = events
            .create(
                &create,
                &event("node-2").map_err(|error| error.to_string())?,
            )
            .await;
        refused(forged, "in its own name").map_err(|error| format!("{error:?}"))
    })
    .await?;
    let certain = "with certain reasons only";
    let praise = Event {
        reason: Some("Praise".to_owned()),
        ..event("node-1")?
    };
    refused(events.create(&create, &praise).await, certain)?;
    let mut about_a_pod = event("node-1")?;
    let regarding = about_a_pod.regarding.get_or_insert_default();
    regarding.kind = Some("Pod".to_owned());
    refused(events.create(&create, &about_a_pod).await, certain)?;
    events.create(&create, &event("node-1")?).await?;
    Ok(())
}

pub(crate) async fn a_status_that_somebody_deletes_is_back_within_seconds(
    cluster: &mut Cluster,
) -> Outcome {
    resources::install(cluster).await?;
    let speaker = Speaker::start(cluster, "node-1", announces("node-1", 1)).await?;
    let expected = [("node-1", "192.0.2.1=1")];
    shown(cluster, &expected).await?;
    let statuses = cluster.in_system::<ServiceL2Status>();
    let before = statuses.list(&Default::default()).await?.items;
    for status in &before {
        statuses
            .delete(&status.name_any(), &DeleteParams::default())
            .await?;
    }
    wait::within(Duration::from_secs(5), "another object", async || {
        let now = statuses
            .list(&Default::default())
            .await
            .map_err(|error| error.to_string())?;
        let uid = now.items.first().map(ResourceExt::uid);
        if uid.is_some_and(|uid| uid != before[0].uid()) {
            Ok(())
        } else {
            Err("there is none")
        }
        .map_err(str::to_owned)
    })
    .await?;
    shown(cluster, &expected).await?;
    speaker.leave().await
}
