//! Watches the speakers' DaemonSet, whose deletion tells an uninstall from a rollout. Only a watch can: an uninstall
//! deletes our rights at the same time, but the API server ends no watch for that.

use std::collections::BTreeSet;

use ferrolb_core::change::Change;
use ferrolb_core::key::ObjectKey;
use ferrolb_runtime::kube::{LastAnswers, Selection, object_key};
use k8s_openapi::api::apps::v1::DaemonSet;
use kube::Api;
use tokio::sync::mpsc;

use super::update::Update;

/// Runs until it is dropped. No other work waits for this watch.
pub(super) async fn watch(
    api: Api<DaemonSet>,
    selection: Selection,
    answers: LastAnswers,
    updates: mpsc::Sender<Update>,
) {
    let view = |set: DaemonSet| {
        set.metadata
            .deletion_timestamp
            .is_none()
            .then(|| object_key(&set))
    };
    let mut live = BTreeSet::new();
    let sink = move |change: Change<ObjectKey>| {
        let was_installed = !live.is_empty();
        match change {
            Change::Apply(key) => drop(live.insert(key)),
            Change::Delete(key) => drop(live.remove(&key)),
            Change::Reset(keys) => live = keys.into_iter().collect(),
        }
        let news = (was_installed == live.is_empty()).then_some(Update::Uninstalled(was_installed));
        let updates = updates.clone();
        async move {
            if let Some(update) = news {
                // The receiver is gone only during shutdown.
                updates.send(update).await.unwrap_or_default();
            }
        }
    };
    ferrolb_runtime::kube::watch(api, selection, answers.of("DaemonSets"), view, sink).await;
}
