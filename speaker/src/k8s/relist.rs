//! Starts watches again, when the engine has to know that its view is current.

use std::time::{Duration, Instant};

use ferrolb_runtime::kube::{Recovery, Relister};
use ferrolb_runtime::retry::Backoff;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use super::update::Update;

/// The first pause after a list. Speakers with different flags disagree for good, and must not list
/// without a break.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The pause doubles up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// After this time without a request, the next pause is the shortest again.
const SETTLED: Duration = Duration::from_secs(30);

/// The engine's latest requests, each with the time at which its view must have been current.
#[derive(Debug, Clone)]
pub struct Refreshes {
    /// For new lists of what decides eligibility.
    pub relist: watch::Sender<Instant>,
    /// For the missed changes of all Services and endpoints, after a node's failure.
    pub resume: watch::Sender<Option<Instant>>,
}

impl Default for Refreshes {
    fn default() -> Self {
        Self {
            relist: watch::Sender::new(Instant::now()),
            resume: watch::Sender::new(None),
        }
    }
}

/// Resumes the watches for forwarding until dropped. They take new connections, because the failed node may have run
/// an API server.
pub(super) async fn resume(
    relister: Relister,
    mut requests: watch::Receiver<Option<Instant>>,
    recovery: Recovery,
    updates: mpsc::Sender<Update>,
) {
    while requests.changed().await.is_ok() {
        let requested_at = *requests.borrow_and_update();
        recovery.start();
        relister.resume().await;
        let resumed = updates.send(Update::Resumed(requested_at));
        resumed.await.unwrap_or_default();
    }
    std::future::pending().await
}

/// Answers requests for lists until dropped. Each request is the time at which the engine made it. `updates` is
/// the channel of the watches, so the answer follows their lists.
pub(super) async fn serve(
    relister: Relister,
    mut requests: watch::Receiver<Instant>,
    updates: mpsc::Sender<Update>,
) {
    let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
    let mut idle_since = Instant::now();
    while requests.changed().await.is_ok() {
        if idle_since.elapsed() > SETTLED {
            backoff.reset();
        }
        let requested_at = *requests.borrow_and_update();
        tracing::info!(
            "listing Services, endpoints and Nodes before taking an IP from a live peer"
        );
        relister.relist().await;
        // The relay outlives this task.
        let listed = updates.send(Update::Listed(requested_at));
        listed.await.unwrap_or_default();
        sleep(backoff.next_pause()).await;
        idle_since = Instant::now();
    }
    // The engine has ended, and only the shutdown may end a task.
    std::future::pending().await
}
