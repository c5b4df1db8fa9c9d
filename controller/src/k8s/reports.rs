//! Watches the speakers' reports of both kinds, within a memory limit. A stolen node can write any
//! number of reports; beyond the limit, the reports of the node with the most do not count.

use ferrolb_api::report::ReportKind;
use ferrolb_core::change::Change;
use ferrolb_runtime::kube::{self as runtime, Discovery, Limit, Selection, WatchOptions};
use ferrolb_runtime::memory;
use ferrolb_runtime::metrics::IntGauge;
use kube::core::DynamicObject;
use kube::{Api, Client};

use super::input::{Input, Sinks};
use super::status_objects::Speakers;
use super::{config_sources, status_objects};
use ferrolb_allocation::reconcile::ClusterChange;

/// Watches until dropped. `ignored` shows how many reports have no room.
pub(super) async fn watch(client: Client, namespace: String, sinks: Sinks, ignored: IntGauge) {
    // While reports are listed again, they take twice their share of the memory.
    let of_kind = |kind, share: usize| {
        let limit = Limit {
            bytes: memory::limit() / share,
            size: status_objects::Report::size,
            owner: status_objects::by_node,
            evicted: ignored.clone(),
        };
        watch_kind(kind, client.clone(), &namespace, &sinks, limit)
    };
    tokio::join!(
        of_kind(ReportKind::L2Status, 8),
        of_kind(ReportKind::Speaker, 16)
    );
}

/// The API server may serve the kind later, or never.
async fn watch_kind(
    kind: ReportKind,
    client: Client,
    namespace: &str,
    sinks: &Sinks,
    limit: Limit<status_objects::Report>,
) {
    let mut discovery = Discovery::new(
        client.clone(),
        [((), kind.resource())],
        config_sources::DISCOVERY,
    );
    while discovery.next().await.is_empty() {}
    let api: Api<DynamicObject> = Api::namespaced_with(client, namespace, &kind.resource());
    let answers = sinks.answers.of(kind.watch_name());
    let view = status_objects::report;
    let mut speakers = Speakers::default();
    let sink = |change: Change<status_objects::Report>| {
        let change = change.by_name();
        let count = speakers
            .count(&change)
            .filter(|_| kind == ReportKind::Speaker);
        reported(sinks, kind, change, count)
    };
    let options = WatchOptions {
        limit: Some(limit),
        relists: None,
    };
    runtime::watch_with(options, api, Selection::all(), answers, view, sink).await;
}

async fn reported(
    sinks: &Sinks,
    kind: ReportKind,
    change: Change<status_objects::Report, String>,
    speakers: Option<usize>,
) {
    if let Some(count) = speakers {
        sinks.input(Input::Speakers(count)).await;
    }
    if kind == ReportKind::Speaker
        && let Some(change) = status_objects::testimonies(&change)
    {
        sinks
            .history
            .send_if_modified(|inbox| inbox.reports_changed(change));
    }
    let (announcements, networks) = status_objects::split(change);
    if !networks.is_empty() {
        let networks = ClusterChange::Networks(networks);
        sinks.input(Input::Cluster(networks)).await;
    }
    if let Some(change) = announcements {
        sinks.input(Input::Announcements(kind, change)).await;
    }
}
