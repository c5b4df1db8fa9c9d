//! Frees the flows that began before kube-proxy had rules for their address. Conntrack keeps such a flow without an
//! endpoint for as long as its client sends, and kube-proxy deletes the entry only when UDP endpoints change.

use std::time::{Duration, Instant};

use super::plan::{Changes, Element, Plan};
use crate::nft::{Flow, Replies};
use crate::search::Searcher;

/// Nothing shows when kube-proxy has caught up, so the pauses between the searches double from the first to the last.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LAST_PAUSE: Duration = Duration::from_secs(128);

#[derive(Debug, Default)]
pub(crate) struct UntranslatedFlows {
    searcher: Searcher,
    /// When the next search is due, and the pause after it.
    next: Option<(Instant, Duration)>,
}

impl UntranslatedFlows {
    /// Restarts the schedule if `changes` adds an address. A search that is due within the first pause keeps its time.
    pub(crate) fn follow(&mut self, changes: &Changes, now: Instant) {
        if (changes.added.iter()).any(|element| matches!(element, Element::Address(_))) {
            let soon = now + FIRST_PAUSE;
            let at = self.next.map_or(soon, |(at, _)| at.min(soon));
            self.next = Some((at, FIRST_PAUSE));
        }
    }

    pub(crate) fn free_if_due(&mut self, plan: &Plan, now: Instant) {
        if let Some((_, pause)) = self.next.take_if(|(at, _)| now >= *at) {
            self.next = (pause <= LAST_PAUSE).then_some((now + pause, pause * 2));
            self.free(plan);
        }
    }

    pub(crate) fn free(&mut self, plan: &Plan) {
        let addresses = plan.addresses();
        let is_stale = move |flow: Flow| {
            flow.replies == Replies::None
                && flow.endpoint == flow.port.address
                && addresses.contains(&flow.endpoint.ip())
        };
        self.searcher.start(move |nft| {
            if let Err(error) = nft.delete_flows(is_stale) {
                tracing::warn!(%error, "cannot delete the conntrack entries without an endpoint");
            }
        });
    }
}
