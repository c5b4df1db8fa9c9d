//! The watches, and the writers of status objects.

mod views;
mod writers;

use ferrolb_api::bgp_status;
use ferrolb_cluster::watches::{Watched, Watcher};
use ferrolb_core::change::Change;
use ferrolb_core::names::{BGP, PASSWORDS_KEY};
use ferrolb_runtime::kube::{self as runtime, LastAnswers, Selection};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::core::DynamicObject;
use tokio::sync::{mpsc, watch};

pub(crate) use self::writers::{Handover, ReportWriter};
use crate::args::Args;
use crate::plan::Update;

/// Starts the watches of the API server.
pub(crate) fn watch(
    mut watcher: Watcher<'_, Update>,
    args: &Args,
    needs_successors: watch::Receiver<bool>,
) {
    let client = watcher.client;
    let namespace = &args.common.namespace;
    let installation = args.common.installation();
    let service = move |object| views::service(&object, &installation);
    watcher.services(service, |(view, _)| view.size(), Update::Service);
    watcher.slices(Update::Slice);
    watcher.nodes(views::node, Update::Node);
    watcher.accepted(namespace, Update::Config);
    let passwords =
        |secret: Secret| serde_json::from_slice(&secret.data?.get(PASSWORDS_KEY)?.0).ok();
    watcher.watch(
        Watched::named("passwords", Api::namespaced(client.clone(), namespace), BGP),
        passwords,
        Update::Passwords,
    );
    let reports = Api::namespaced_with(client.clone(), namespace, &bgp_status::reports());
    watcher.watch(
        Watched::named("report", reports.clone(), &args.node_name),
        |report| Some(views::own_report(&report)),
        Update::Report,
    );
    let exports = watch_exports(
        reports,
        watcher.answers.clone(),
        watcher.updates,
        needs_successors,
    );
    watcher.tasks.spawn_infallible("exports", exports);
}

/// Watches all reports only while they are needed, because every node reports about every address.
async fn watch_exports(
    reports: Api<DynamicObject>,
    answers: LastAnswers,
    updates: mpsc::Sender<Update>,
    mut is_needed: watch::Receiver<bool>,
) {
    // The receiver is gone only during shutdown.
    let sink = |change| async {
        updates
            .send(Update::Exports(change))
            .await
            .unwrap_or_default()
    };
    while is_needed.wait_for(|needed| *needed).await.is_ok() {
        let watching = runtime::watch(
            reports.clone(),
            Selection::all(),
            answers.of("exports"),
            views::exports,
            sink,
        );
        tokio::select! {
            () = watching => {}
            _ = async { is_needed.wait_for(|needed| !needed).await.is_ok() } => {}
        }
        sink(Change::Reset(Vec::new())).await;
    }
    // The end of a task would end the program before the engine has handed over.
    std::future::pending().await
}
