//! Sends updates to the forwarder, one at a time. The engine never waits for a reply.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::{Reply, Scope, Update};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::Notify;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// The forwarder renews its lease and checks the node only when an update arrives.
const HEARTBEAT: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(10);

/// The connection to the forwarder.
pub(crate) struct Exchange {
    socket: PathBuf,
    state: State,
    /// When we sent the first update that has got no reply.
    pub(crate) unanswered_since: Option<Instant>,
    ended: Arc<Notify>,
}

enum State {
    /// The forwarder needs all addresses, from this time on.
    Behind(Instant),
    /// The sender is dropped if the exchange fails.
    Waiting(oneshot::Receiver<Reply>),
    /// The forwarder replied at this time.
    InSync(Instant),
}

impl Exchange {
    pub(crate) fn new(socket: PathBuf, now: Instant) -> Self {
        Self {
            socket,
            state: State::Behind(now),
            unanswered_since: None,
            ended: Arc::default(),
        }
    }

    /// Waits until an exchange has ended.
    pub(crate) async fn ended(&self) {
        self.ended.notified().await;
    }

    /// The reply to the last update, once.
    pub(crate) fn take_reply(&mut self, now: Instant) -> Option<Reply> {
        let State::Waiting(reply) = &mut self.state else {
            return None;
        };
        let reply = reply.try_recv();
        self.state = match reply {
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Closed) => State::Behind(now + RETRY),
            Ok(Reply::SendAll) => State::Behind(now),
            Ok(_) => State::InSync(now),
        };
        self.unanswered_since.take_if(|_| reply.is_ok());
        reply.ok()
    }

    /// The scope of the update that is due, if any is.
    pub(crate) fn due(&self, has_changes: bool, now: Instant) -> Option<Scope> {
        match self.state {
            State::Behind(from) => (now >= from).then_some(Scope::All),
            State::Waiting(_) => None,
            State::InSync(since) => {
                (has_changes || now >= since + HEARTBEAT).then_some(Scope::Changes)
            }
        }
    }

    pub(crate) fn send(&mut self, update: Update, now: Instant) {
        self.unanswered_since.get_or_insert(now);
        let (sender, reply) = oneshot::channel();
        let exchange = tokio::time::timeout(TIMEOUT, exchange(self.socket.clone(), update));
        let ended = Arc::clone(&self.ended);
        tokio::spawn(async move {
            match exchange.await {
                Ok(Ok(reply)) => drop(sender.send(reply)),
                error => tracing::debug!(?error, "the forwarder did not reply"),
            }
            ended.notify_one();
        });
        self.state = State::Waiting(reply);
    }
}

async fn exchange(socket: PathBuf, update: Update) -> io::Result<Reply> {
    let mut stream = UnixStream::connect(socket).await?;
    stream.write_all(&serde_json::to_vec(&update)?).await?;
    stream.shutdown().await?;
    let mut reply = Vec::new();
    stream.read_to_end(&mut reply).await?;
    Ok(serde_json::from_slice(&reply)?)
}
