//! Tests what a speaker writes, with the rights it is shipped with: its
//! `ServiceL2Status` objects and its Events.

use std::sync::Arc;
use std::time::Duration;

use ferrolb_api::l2_status::ServiceL2Status;
use ferrolb_api::report::ReportKind;
use ferrolb_api::settings::Settings;
use ferrolb_core::announcement::{ANNOUNCES, NODE_LABEL};
use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{CONTROLLER, SPEAKER};
use ferrolb_runtime::kube::LastAnswers;
use ferrolb_runtime::kube::events::{self, EventNote, Reporter, reference};
use ferrolb_runtime::metrics::Metrics;
use ferrolb_runtime::ready::Readiness;
use ferrolb_speaker::metrics::SpeakerMetrics;
use ferrolb_speaker::report::l2_status::mailbox::{ChangeSender, mailbox};
use ferrolb_speaker::report::l2_status::publisher::{Publisher, ReportWriter};
use ferrolb_speaker::report::l2_status::{L2StatusChanges, Report, name, of_node};
use kube::api::{DeleteParams, ListParams};
use kube::core::DynamicObject;
use kube::{Api, Client, ResourceExt};
use libtest_mimic::Failed;
use serde_json::json;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::Outcome;
use crate::cluster::Cluster;
use crate::{resources, wait};

fn web() -> ObjectKey {
    ObjectKey::new("default", "web")
}

/// The statuses of a node that announces 192.0.2.1 for `web`.
pub(crate) fn announces(node: &str, epoch: u64) -> L2StatusChanges {
    let status = Report {
        service: Some(web()),
        announces: [([192, 0, 2, 1].into(), epoch)].into(),
        interfaces: ["eth0".to_owned()].into(),
        ..Report::default()
    };
    L2StatusChanges {
        own: [(name(&web(), node), Some(status))].into(),
        ..L2StatusChanges::default()
    }
}

/// The writer of one speaker.
pub(crate) struct Speaker {
    changes: ChangeSender,
    leave: CancellationToken,
    task: JoinHandle<()>,
    metrics: Metrics,
}

impl Speaker {
    pub(crate) async fn start(
        cluster: &Cluster,
        node: &str,
        first: L2StatusChanges,
    ) -> Result<Self, Failed> {
        let author = ReportWriter {
            node: node.to_owned(),
            pod: None,
        };
        let client = cluster.speaker(node).await?;
        let answers =
            LastAnswers::register("ferrolb-test", &Metrics::default(), &Readiness::default())?;
        let metrics = Metrics::default();
        let gauges = SpeakerMetrics::register(&metrics)?.announced;
        let writer = Publisher::new(
            &client,
            &Default::default(),
            "ferrolb-system",
            author,
            &answers,
            gauges,
        );
        let (changes, receiver) = mailbox();
        changes.send(first);
        let leave = CancellationToken::new();
        let task = tokio::spawn(writer.run(receiver, leave.clone()));
        Ok(Self {
            changes,
            leave,
            task,
            metrics,
        })
    }

    pub(crate) fn set(&self, changes: L2StatusChanges) {
        self.changes.send(changes);
    }

    /// As if it had been killed.
    pub(crate) fn kill(self) {
        self.task.abort();
    }

    pub(crate) async fn leave(self) -> Outcome {
        self.set(L2StatusChanges {
            none_left: true,
            ..L2StatusChanges::default()
        });
        self.leave.cancel();
        self.task.await?;
        Ok(())
    }
}

/// Waits until there are these objects and no other: node and announcement.
pub(crate) async fn shown(cluster: &Cluster, expected: &[(&str, &str)]) -> Outcome {
    wait::until(&format!("statuses {expected:?}"), async || {
        let statuses = cluster.in_system::<ServiceL2Status>();
        let statuses = statuses.list(&ListParams::default()).await;
        let statuses = statuses.map_err(|error| error.to_string())?;
        let shown: Vec<(String, String)> = statuses.iter().filter_map(entry).collect();
        let equal = shown.len() == statuses.items.len()
            && expected.len() == shown.len()
            && expected.iter().all(|(node, text)| {
                let one = ((*node).to_owned(), (*text).to_owned());
                shown.contains(&one)
            });
        if equal {
            Ok(())
        } else {
            Err(format!("{shown:?}"))
        }
    })
    .await
}

pub(crate) fn reports(cluster: &Cluster) -> Api<DynamicObject> {
    Api::namespaced_with(
        cluster.admin.clone(),
        "ferrolb-system",
        &ReportKind::Speaker.resource(),
    )
}

/// Waits until there are so many `SpeakerReport`s; the deadline allows for the deletion of orphans.
pub(crate) async fn reported(cluster: &Cluster, expected: usize) -> Outcome {
    wait::within(
        Duration::from_secs(60),
        "the speakers' reports",
        async || {
            let all = reports(cluster).list(&ListParams::default()).await;
            let count = all.map_err(|error| error.to_string())?.items.len();
            (count == expected).then_some(()).ok_or(format!("{count}"))
        },
    )
    .await
}

pub(crate) async fn only_an_announced_service_has_a_status_and_a_series(
    cluster: &mut Cluster,
) -> Outcome {
    resources::install(cluster).await?;
    cluster
        .configure("pools: [{name: lan, addresses: [192.0.2.1/32]}]")
        .await?;
    let controller = cluster.controller().await?;
    cluster.create("web", json!({})).await?;
    cluster.shows("web", &["192.0.2.1"]).await?;
    let speaker = Speaker::start(cluster, "node-1", announces("node-1", 1)).await?;
    speaker.set(of_node(
        "node-1",
        ["10.9.0.1/24".parse()?].into(),
        &Settings::default(),
    ));
    reported(cluster, 1).await?;
    shown(cluster, &[("node-1", "192.0.2.1=1")]).await?;
    let series =
        r#"ferrolb_speaker_announced{ip="192.0.2.1",node="node-1",service="default/web"} 1"#;
    assert!(String::from_utf8(speaker.metrics.render()?)?.contains(series));

    let why = Unannounced::new(&[("node-1".to_owned(), Ineligible::NoEndpoint)].into());
    let status = Report {
        service: Some(web()),
        unannounced: [([192, 0, 2, 1].into(), why)].into(),
        ..Report::default()
    };
    speaker.set(L2StatusChanges {
        own: [(name(&web(), "node-1"), Some(status))].into(),
        ..L2StatusChanges::default()
    });
    shown(cluster, &[]).await?;
    assert!(!String::from_utf8(speaker.metrics.render()?)?.contains(series));
    cluster
        .event("web", "NotAnnounced", &["no endpoint"])
        .await?;

    // The controller deletes what a dead speaker reported about a deleted Service.
    speaker.kill();
    cluster
        .services()
        .delete("web", &DeleteParams::default())
        .await?;
    reported(cluster, 1).await?;
    controller.stop().await
}

/// Node and announcement of a complete object.
fn entry(object: &ServiceL2Status) -> Option<(String, String)> {
    let status = object.status.as_ref()?;
    let node = status.node.clone()?;
    let labelled = object.labels().get(NODE_LABEL) == Some(&node);
    let about = status.service_name.as_deref() == Some("web");
    let on = status.interfaces.first()?.name.as_deref() == Some("eth0");
    let announces = object.annotations().get(ANNOUNCES)?.clone();
    (labelled && about && on).then_some((node, announces))
}

pub(crate) async fn the_statuses_of_a_speaker_show_what_it_announces(
    cluster: &mut Cluster,
) -> Outcome {
    resources::install(cluster).await?;
    let speaker = Speaker::start(cluster, "node-1", announces("node-1", 1)).await?;
    shown(cluster, &[("node-1", "192.0.2.1=1")]).await?;
    speaker.set(announces("node-1", 3));
    shown(cluster, &[("node-1", "192.0.2.1=3")]).await?;
    speaker.kill();
    // The next one on the node starts with nothing and corrects what is left.
    let other = Speaker::start(cluster, "node-2", announces("node-2", 4)).await?;
    let nothing = L2StatusChanges {
        complete: true,
        ..L2StatusChanges::default()
    };
    let again = Speaker::start(cluster, "node-1", nothing).await?;
    shown(cluster, &[("node-2", "192.0.2.1=4")]).await?;
    other.leave().await?;
    shown(cluster, &[]).await?;
    again.leave().await
}

pub(crate) async fn a_repeated_event_is_counted_in_one_object(cluster: &mut Cluster) -> Outcome {
    let speaker = cluster.speaker("node-1").await?;
    repeated_events_are_counted(cluster, speaker, (SPEAKER, "web")).await?;
    let controller = cluster.restricted().await?;
    repeated_events_are_counted(cluster, controller, (CONTROLLER, "db")).await
}

async fn repeated_events_are_counted(
    cluster: &Cluster,
    client: Client,
    (program, service): (&'static str, &str),
) -> Outcome {
    let by = Reporter {
        controller: program,
        instance: "node-1".to_owned(),
    };
    let (sender, writer) = events::channel(client, by, Arc::new(|_| {}));
    let leave = CancellationToken::new();
    let task = tokio::spawn(writer.run(leave.clone()));
    let event = |note: &str| EventNote {
        regarding: reference("v1", "Service", Some("default"), service, "7"),
        warning: false,
        reason: "Announced",
        action: "Announce",
        note: note.to_owned(),
    };
    for note in ["by node-1", "by node-1", "by node-2", "by node-1"] {
        sender.send(event(note));
    }
    wait::until("two Events, one of them counted", async || {
        let events = cluster
            .events(service)
            .await
            .map_err(|error| format!("{error:?}"))?;
        let count = |note: &str| {
            let same = events
                .iter()
                .filter(|event| event.note.as_deref() == Some(note));
            let counts = same.map(|event| event.series.as_ref().map_or(1, |series| series.count));
            counts.collect::<Vec<_>>()
        };
        let counts = (count("by node-1"), count("by node-2"));
        if counts == (vec![3], vec![1]) {
            return Ok(());
        }
        Err(format!("{counts:?}"))
    })
    .await?;
    leave.cancel();
    task.await?;
    Ok(())
}
