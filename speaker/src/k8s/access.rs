//! Tells the engine whether the API server answers. The watches retry by themselves, and an
//! outage without changes looks like a quiet cluster.

use std::time::Duration;

use ferrolb_runtime::kube::LastAnswers;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::update::Update;

/// An idle watch is answered once a minute.
const SILENCE: Duration = Duration::from_secs(90);
/// How often that is checked.
const INTERVAL: Duration = Duration::from_secs(5);

/// Reports each change until cancelled. At first the API server answers.
pub(super) async fn report_changes(
    answers: LastAnswers,
    updates: mpsc::Sender<Update>,
    cancel: CancellationToken,
) {
    let mut reported = true;
    let mut failures = answers.failures();
    while let Some(changed) = cancel
        .run_until_cancelled(timeout(INTERVAL, failures.changed()))
        .await
    {
        let fails = changed.is_ok().then(|| *failures.borrow_and_update());
        let answered = answers.silence() < SILENCE;
        let access = (answered != reported).then_some(Update::Access(answered));
        reported = answered;
        for update in fails.map(Update::Failing).into_iter().chain(access) {
            // The engine outlives this task, but for the moment of shutdown.
            updates.send(update).await.unwrap_or_default();
        }
    }
}
