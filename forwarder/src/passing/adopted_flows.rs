//! Frees the connections that outlast a node's boot. conntrack adopts such a connection when its client retransmits,
//! and kube-proxy may still send it to a pod of the former boot. Each retransmission would then keep that entry
//! alive, and the client would never get its reset.

use std::time::{Duration, Instant};

use super::plan::Plan;
use crate::nft::{Flow, Replies, TcpState};
use crate::search::Searcher;

const INTERVAL: Duration = Duration::from_secs(5);
/// Even a slow kubelet has reported its new pods by then.
const AFTER_BOOT: Duration = Duration::from_secs(180);

#[derive(Debug)]
pub(crate) struct AdoptedFlows {
    searcher: Searcher,
    next: Instant,
    end: Instant,
}

impl AdoptedFlows {
    pub(crate) fn after_boot(now: Instant) -> Self {
        Self {
            searcher: Searcher::default(),
            next: now,
            end: now + AFTER_BOOT,
        }
    }

    /// Deletes the entries without a reply. Returns none after the last search.
    pub(crate) fn free(mut self, plan: &Plan, now: Instant) -> Option<Self> {
        if now >= self.next {
            self.next = now + INTERVAL;
            let addresses = plan.addresses();
            let is_stale = move |flow: Flow| {
                (flow.state, flow.replies) == (Some(TcpState::Established), Replies::None)
                    && addresses.contains(&flow.port.address.ip())
            };
            self.searcher.start(move |nft| {
                if let Err(error) = nft.delete_flows(is_stale) {
                    tracing::warn!(%error, "cannot delete the conntrack entries of connections from before the boot");
                }
            });
        }
        (now < self.end).then_some(self)
    }
}
