//! Frees the clients that retry across a node's boot. kube-proxy may still send such a client to a pod of the former
//! boot. Each retransmission, and each new SYN from the same port, then meets that conntrack entry and gets no answer.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::Protocol;

use super::plan::Plan;
use crate::nft::{Flow, Replies, TcpState};
use crate::search::Searcher;

const INTERVAL: Duration = Duration::from_secs(5);
/// Even a slow kubelet has reported its new pods by then.
const AFTER_BOOT: Duration = Duration::from_secs(180);
/// The most unanswered SYNs that one search remembers for the next.
const MAX_UNANSWERED: usize = 10_000;

/// The client, the Service and the endpoint of each unanswered SYN.
type Unanswered = BTreeSet<[SocketAddr; 3]>;

#[derive(Debug)]
pub(crate) struct AdoptedFlows {
    searcher: Searcher,
    last_search: Option<Receiver<Unanswered>>,
    next: Instant,
    end: Instant,
}

impl AdoptedFlows {
    /// Every new forwarder searches, because it cannot tell how long ago its node has booted.
    pub(crate) fn after_start(now: Instant) -> Self {
        Self {
            searcher: Searcher::default(),
            last_search: None,
            next: now,
            end: now + AFTER_BOOT,
        }
    }

    /// Deletes the entries without a reply: an adopted connection at once, and a SYN when two searches in a row have
    /// seen it. Returns none after the last search.
    pub(crate) fn free(mut self, plan: &Plan, now: Instant) -> Option<Self> {
        if now >= self.next {
            self.next = now + INTERVAL;
            let addresses = plan.addresses();
            let (sender, receiver) = mpsc::channel();
            let before = self.last_search.replace(receiver);
            self.searcher.start(move |nft| {
                let before = before.and_then(|search| search.try_recv().ok()).unwrap_or_default();
                let mut seen = Unanswered::new();
                let is_stale = |flow: Flow| {
                    if (flow.port.protocol, flow.replies) != (Protocol::Tcp, Replies::None)
                        || !addresses.contains(&flow.port.address.ip())
                    {
                        return false;
                    }
                    let ends = [(flow.client, flow.client_port).into(), flow.port.address, flow.endpoint];
                    let is_stale = flow.state == Some(TcpState::Established) || before.contains(&ends);
                    seen.extend((!is_stale && seen.len() < MAX_UNANSWERED).then_some(ends));
                    is_stale
                };
                match nft.delete_flows(is_stale) {
                    // The receiver is gone after the last search.
                    Ok(_) => drop(sender.send(seen)),
                    Err(error) => tracing::warn!(%error, "cannot delete the conntrack entries of connections from before the boot"),
                }
            });
        }
        (now < self.end).then_some(self)
    }
}
