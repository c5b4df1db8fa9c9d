//! Deletes the conntrack entries of closed connections. If a client has used the port again through another node,
//! such an entry would make this node drop the segments that it must pass on.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use crate::nft::{Flow, TcpState};
use crate::search::Searcher;

#[derive(Debug, Default)]
pub(crate) struct ClosedFlows {
    searcher: Searcher,
    /// The addresses for the next search, which can replace several waiting searches.
    waiting: Arc<Mutex<BTreeSet<IpAddr>>>,
}

impl ClosedFlows {
    pub(crate) fn delete(&mut self, addresses: BTreeSet<IpAddr>) {
        if addresses.is_empty() {
            return;
        }
        let waiting = Arc::clone(&self.waiting);
        waiting
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .extend(addresses);
        self.searcher.start(move |nft| {
            let addresses =
                std::mem::take(&mut *waiting.lock().unwrap_or_else(PoisonError::into_inner));
            let is_stale = |flow: Flow| {
                flow.state == Some(TcpState::Closed) && addresses.contains(&flow.port.address.ip())
            };
            if let Err(error) = nft.delete_flows(is_stale) {
                tracing::warn!(%error, "cannot delete the conntrack entries of closed connections");
            }
        });
    }
}
