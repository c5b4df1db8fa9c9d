//! Polls the `healthCheckNodePort` of Services with policy `Local`. kube-proxy answers 200 there only
//! after it has written the rules for a local endpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use ferrolb_runtime::http::client::get;
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use crate::plan::PROXY_TIMEOUT;

const SHORTEST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Limits the open connections.
static CONNECTIONS: Semaphore = Semaphore::const_new(64);

/// The checks that have not passed yet.
#[derive(Default)]
pub(crate) struct HealthChecks {
    tasks: JoinSet<SocketAddr>,
    running: BTreeMap<SocketAddr, AbortHandle>,
}

impl HealthChecks {
    /// Polls exactly these checks from now on.
    pub(crate) fn set_pending(&mut self, pending: BTreeSet<SocketAddr>) {
        let mut before = std::mem::take(&mut self.running);
        for check in pending {
            let task = before
                .remove(&check)
                .unwrap_or_else(|| self.tasks.spawn(poll(check)));
            self.running.insert(check, task);
        }
        before.values().for_each(AbortHandle::abort);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// The next checks that pass; `None` at once if no check runs.
    pub(crate) async fn passed(&mut self) -> Option<BTreeSet<SocketAddr>> {
        let first = self.tasks.join_next().await?;
        let ended = std::iter::from_fn(|| self.tasks.try_join_next()).chain([first]);
        Some(
            ended
                .flatten()
                .filter(|check| self.running.remove(check).is_some())
                .collect(),
        )
    }
}

async fn poll(check: SocketAddr) -> SocketAddr {
    let start = Instant::now();
    loop {
        let permit = CONNECTIONS.acquire().await;
        match timeout(LONGEST_PAUSE, get(&[check], "/livez")).await {
            Ok(Ok(response)) if response.status() == 200 => return check,
            Ok(Err(_)) | Err(_) if start.elapsed() >= PROXY_TIMEOUT => {
                tracing::warn!(%check, "no proxy serves this healthCheckNodePort; exporting the route");
                return check;
            }
            _ => drop(permit),
        }
        sleep((start.elapsed() / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
    }
}
