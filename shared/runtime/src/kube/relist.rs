//! Makes running watches list their objects again. A watch that hangs looks like a watch without
//! changes, so only a new list shows that a consumer's view is current.

use futures::future::join_all;
use tokio::sync::{mpsc, oneshot};

/// Asks a group of watches for new lists.
#[derive(Debug, Clone, Default)]
pub struct Relister(Vec<mpsc::Sender<oneshot::Sender<()>>>);

/// The requests that one watch receives.
#[derive(Debug)]
pub struct RelistRequests(mpsc::Receiver<oneshot::Sender<()>>);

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
        let lists = self.0.iter().map(|watch| async {
            let (done, listed) = oneshot::channel();
            if watch.send(done).await.is_err() || listed.await.is_err() {
                std::future::pending().await
            }
        });
        join_all(lists).await;
    }
}

/// Waits for a request, and returns the sender that confirms the list.
pub(super) async fn next(requests: Option<&mut RelistRequests>) -> Option<oneshot::Sender<()>> {
    requests?.0.recv().await
}
