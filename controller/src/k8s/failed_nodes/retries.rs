//! What the marker does after a request has failed.

use std::sync::Once;
use std::time::Duration;

use ferrolb_core::text::Chain;
use ferrolb_runtime::kube::ReadError;
use ferrolb_runtime::outage::Outage;
use ferrolb_runtime::retry::Backoff;
use tokio::time::sleep;

/// The first pause after a pass that failed.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The pause doubles up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// The pauses and warnings after failed requests.
pub(super) struct Retries<'a> {
    warning: &'a Once,
    node: &'a str,
    backoff: Backoff,
    outage: Outage,
}

impl<'a> Retries<'a> {
    /// `warning` is the warning about a missing right to pods.
    pub(super) fn new(warning: &'a Once, node: &'a str) -> Self {
        Self {
            warning,
            node,
            backoff: Backoff::new(FIRST_PAUSE, LONGEST_PAUSE),
            outage: Outage::default(),
        }
    }

    /// Waits for the next attempt. Returns false at once if the request was forbidden.
    pub(super) async fn pause_after(&mut self, error: &ReadError) -> bool {
        if error.code() == Some(403) {
            self.warning.call_once(|| warn_about_pods(error));
            return false;
        }
        if !is_outdated(error) && self.outage.failed(()) {
            tracing::warn!(node = self.node, error = %Chain(error), "cannot mark pods; retrying");
        }
        sleep(self.backoff.next_pause()).await;
        true
    }
}

/// Whether an object has changed or is gone since it was listed.
pub(super) fn is_outdated(error: &ReadError) -> bool {
    matches!(error.code(), Some(404 | 409))
}

fn warn_about_pods(error: &ReadError) {
    tracing::warn!(
        error = %Chain(error),
        "no right to mark pods, so a failed node's pods get traffic until Kubernetes notices; \
         apply config/rbac/failed-nodes.yaml, or set --mark-pods=none"
    );
}

pub(super) fn warn_about_slices(error: &ReadError) {
    tracing::warn!(
        error = %Chain(error),
        "no right to patch EndpointSlices, so marked pods get traffic until the controller manager \
         removes them; apply config/rbac/failed-nodes.yaml"
    );
}
