//! Carries changes of reports to the writer. A sender never waits: pending changes are merged, so
//! each object has at most one. Not pure.

use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::Notify;

use super::L2StatusChanges;

#[derive(Debug, Default)]
struct Mailbox {
    changes: Mutex<L2StatusChanges>,
    arrived: Notify,
}

#[derive(Debug, Clone)]
pub struct ChangeSender(Arc<Mailbox>);

#[derive(Debug)]
pub struct ChangeReceiver(Arc<Mailbox>);

/// Both ends of a new mailbox.
#[must_use]
pub fn mailbox() -> (ChangeSender, ChangeReceiver) {
    let mailbox = Arc::new(Mailbox::default());
    (ChangeSender(Arc::clone(&mailbox)), ChangeReceiver(mailbox))
}

impl ChangeSender {
    /// Adds changes; later ones about the same object replace earlier ones.
    pub fn send(&self, changes: L2StatusChanges) {
        let pending = self.0.changes.lock();
        let mut pending = pending.unwrap_or_else(PoisonError::into_inner);
        pending.merge(changes);
        drop(pending);
        self.0.arrived.notify_one();
    }
}

impl ChangeReceiver {
    /// What has arrived since the last call.
    pub fn take(&mut self) -> L2StatusChanges {
        let pending = self.0.changes.lock();
        std::mem::take(&mut *pending.unwrap_or_else(PoisonError::into_inner))
    }

    /// Waits until something has arrived since the last call of this method.
    pub async fn arrived(&mut self) {
        self.0.arrived.notified().await;
    }
}
