//! Reports this node's own addresses and their networks, from which the controller learns
//! which addresses no Service can have. Not pure: it follows the links.

use std::collections::BTreeSet;
use std::sync::Arc;

use ipnet::IpNet;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::host::interfaces::{Links, own_networks};

/// Calls `report` with the addresses at first and after each change, until cancelled.
pub async fn watch(
    mut links: watch::Receiver<Arc<Links>>,
    report: impl Fn(BTreeSet<IpNet>),
    cancel: CancellationToken,
) {
    let mut reported = BTreeSet::new();
    loop {
        let (networks, over_limit) = own_networks(&links.borrow_and_update());
        if networks != reported {
            if over_limit > 0 {
                tracing::warn!(
                    reported = networks.len(),
                    over_limit,
                    "this node has too many addresses to report; keep all of them out of the pools"
                );
            }
            report(networks.clone());
            reported = networks;
        }
        tokio::select! {
            () = cancel.cancelled() => return,
            changed = links.changed() => if changed.is_err() {
                return cancel.cancelled().await;
            },
        }
    }
}
