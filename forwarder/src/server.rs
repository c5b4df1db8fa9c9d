//! The Unix socket for the speaker: each connection carries one update and its reply, as JSON.

use std::io::{self, BufReader, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use ferrolb_core::forwarding::Update;

use crate::forwarder::Forwarder;

/// Enough for 100,000 addresses.
const LONGEST_UPDATE: u64 = 16 << 20;
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The speaker has given an update up by then.
const LONGEST_WORK: Duration = Duration::from_secs(10);

/// Applies the speaker's updates, one at a time.
#[derive(Debug)]
pub struct Server {
    /// None once the rules are removed.
    forwarder: Mutex<Option<Forwarder>>,
    /// What the latest update said. It has no lock, so that a hanging update delays no ordinary exit.
    is_uninstalled: AtomicBool,
    /// When the current update began.
    busy_since: Mutex<Option<Instant>>,
}

impl Default for Server {
    fn default() -> Self {
        Self {
            forwarder: Mutex::new(Some(Forwarder::default())),
            is_uninstalled: AtomicBool::new(false),
            busy_since: Mutex::default(),
        }
    }
}

impl Server {
    /// # Errors
    /// When the socket cannot be opened, or stops accepting connections.
    pub fn serve(&self, path: &Path) -> io::Result<()> {
        if path.exists() {
            std::fs::remove_file(path)?;
        }
        let listener = UnixListener::bind(path)?;
        tracing::info!("waiting for the speaker");
        loop {
            if let Err(error) = self.answer(listener.accept()?.0) {
                tracing::warn!(%error, "an exchange with the speaker failed");
            }
        }
    }

    /// Call this before the exit. The rules stay for the next pod, unless FerroLB is being uninstalled.
    pub fn stop(&self) {
        if self.is_uninstalled.load(Ordering::Relaxed)
            && let Some(forwarder) = lock(&self.forwarder).take()
        {
            forwarder.uninstall();
        }
    }

    fn answer(&self, mut stream: UnixStream) -> io::Result<()> {
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let update: Update =
            serde_json::from_reader(BufReader::new((&stream).take(LONGEST_UPDATE)))?;
        self.is_uninstalled
            .store(update.is_uninstalled, Ordering::Relaxed);
        *lock(&self.busy_since) = Some(Instant::now());
        let reply = lock(&self.forwarder)
            .as_mut()
            .map(|forwarder| forwarder.apply(update, Instant::now()));
        *lock(&self.busy_since) = None;
        reply.map_or(Ok(()), |reply| {
            stream.write_all(&serde_json::to_vec(&reply)?)
        })
    }

    pub(crate) fn is_stuck(&self) -> bool {
        lock(&self.busy_since).is_some_and(|since| since.elapsed() > LONGEST_WORK)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
