//! Makes running watches start again. A watch that hangs looks like a watch without changes, so only a
//! new request shows that a consumer's view is current.

use futures::future::join_all;
use tokio::sync::{mpsc, oneshot};

/// Asks a group of watches to start again.
#[derive(Debug, Clone, Default)]
pub struct Relister(Vec<mpsc::Sender<Restart>>);

/// The requests that one watch receives.
#[derive(Debug)]
pub struct RelistRequests(mpsc::Receiver<Restart>);

#[derive(Debug)]
pub(super) struct Restart {
    pub(super) needs_list: bool,
    pub(super) done: oneshot::Sender<()>,
}

impl Relister {
    /// Adds a watch to the group.
    pub fn subscribe(&mut self) -> RelistRequests {
        let (sender, receiver) = mpsc::channel(1);
        self.0.push(sender);
        RelistRequests(receiver)
    }

    /// Waits until every watch has passed a list that began after this call to its consumer. Never
    /// returns if one of the watches has ended.
    pub async fn relist(&self) {
        self.restart(true).await;
    }

    /// Like [`relist`](Self::relist), but each watch only fetches the changes that it has missed. An API server
    /// sends those from its cache, even while etcd has no leader.
    pub async fn resume(&self) {
        self.restart(false).await;
    }

    async fn restart(&self, needs_list: bool) {
        let lists = self.0.iter().map(|watch| async {
            let (done, listed) = oneshot::channel();
            if watch.send(Restart { needs_list, done }).await.is_err() || listed.await.is_err() {
                std::future::pending().await
            }
        });
        join_all(lists).await;
    }
}

pub(super) async fn next(requests: Option<&mut RelistRequests>) -> Option<Restart> {
    requests?.0.recv().await
}
