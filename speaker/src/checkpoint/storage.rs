//! The checkpoint's files. Not pure.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use ferrolb_core::text::Chain;
use ferrolb_runtime::outage::Outage;
use thiserror::Error;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Checkpoint;
use crate::gossip::KeyBytes;

const STATE: &str = "state.json";
const KEYS: &str = "gossip-keys";
/// Only the speaker may read the files.
const MODE: u32 = 0o600;

/// Why the state cannot be kept.
#[derive(Debug, Error)]
enum SaveError {
    #[error("cannot write it")]
    Write(#[source] io::Error),
    #[error("cannot encode it")]
    Encode(#[source] serde_json::Error),
}

/// A directory that outlives the speaker's process.
#[derive(Debug, Clone)]
pub struct Storage(PathBuf);

impl Storage {
    /// The directory must exist.
    #[must_use]
    pub const fn new(directory: PathBuf) -> Self {
        Self(directory)
    }

    /// What the process before this one has kept, if it can be read.
    #[must_use]
    pub fn state(&self) -> Option<Checkpoint> {
        let text = fs::read(self.0.join(STATE)).ok()?;
        serde_json::from_slice(&text).ok()
    }

    /// The gossip keys that it had.
    #[must_use]
    pub fn gossip_keys(&self) -> Vec<KeyBytes> {
        let bytes = fs::read(self.0.join(KEYS)).unwrap_or_default();
        bytes.as_chunks().0.to_vec()
    }

    pub fn keep_gossip_keys(&self, keys: &[KeyBytes]) {
        if let Err(error) = replace(&self.0.join(KEYS), keys.as_flattened()) {
            tracing::warn!(directory = %self.0.display(), %error, "cannot save the gossip keys");
        }
    }

    /// Keeps each state that arrives, the latest one if there are several, until cancelled.
    pub async fn keep(
        self,
        mut states: watch::Receiver<Option<Checkpoint>>,
        cancel: CancellationToken,
    ) {
        let mut outage = Outage::default();
        while let Some(Ok(())) = cancel.run_until_cancelled(states.changed()).await {
            let state = states.borrow_and_update().clone();
            let path = self.0.join(STATE);
            let written = tokio::task::spawn_blocking(move || write(&path, state.as_ref())).await;
            let directory = self.0.display();
            let Ok(Err(error)) = written else {
                if outage.recovered() {
                    tracing::info!(%directory, "saving the state for a restart works again");
                }
                continue;
            };
            let error = Chain(&error).to_string();
            if outage.failed(error.clone()) {
                tracing::warn!(%directory, error, "cannot save the state for a restart");
            }
        }
        cancel.cancelled().await;
    }
}

fn write(path: &Path, state: Option<&Checkpoint>) -> Result<(), SaveError> {
    let Some(state) = state else {
        return Ok(());
    };
    let text = serde_json::to_vec(state).map_err(SaveError::Encode)?;
    replace(path, &text).map_err(SaveError::Write)
}

/// Replaces a file atomically.
fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(MODE);
    options.open(&new)?.write_all(content)?;
    fs::rename(new, path)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::time::Duration;

    use tokio::sync::watch;
    use tokio_util::sync::CancellationToken;

    use super::{KEYS, MODE, STATE, SaveError, Storage, write};
    use crate::checkpoint::Checkpoint;

    #[tokio::test]
    async fn what_one_process_keeps_the_next_one_reads() {
        let directory = tempfile::tempdir().unwrap();
        let storage = Storage::new(directory.path().to_owned());
        assert_eq!((storage.state(), storage.gossip_keys()), (None, vec![]));
        storage.keep_gossip_keys(&[[7; 32], [8; 32]]);
        assert_eq!(storage.gossip_keys(), [[7; 32], [8; 32]]);

        let (sender, states) = watch::channel(None);
        let cancel = CancellationToken::new();
        let keeping = tokio::spawn(storage.clone().keep(states, cancel.clone()));
        let state = Checkpoint {
            written: 9,
            ..Checkpoint::default()
        };
        sender.send(Some(state.clone())).unwrap();
        let saved = async {
            while storage.state().as_ref() != Some(&state) {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), saved)
            .await
            .unwrap();
        cancel.cancel();
        keeping.await.unwrap();
        for file in [STATE, KEYS] {
            let mode = fs::metadata(directory.path().join(file)).unwrap();
            assert_eq!(mode.permissions().mode() & 0o777, MODE, "{file}");
        }
    }

    /// `/dev/full` refuses every byte.
    #[test]
    fn where_there_is_no_room_what_was_kept_before_remains() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(STATE);
        let state = Checkpoint {
            written: 9,
            ..Checkpoint::default()
        };
        write(&path, Some(&state)).unwrap();
        symlink("/dev/full", path.with_extension("new")).unwrap();
        let refused = write(&path, Some(&Checkpoint::default()));
        assert!(matches!(refused, Err(SaveError::Write(_))), "{refused:?}");
        let storage = Storage::new(directory.path().to_owned());
        assert_eq!(storage.state(), Some(state));
    }

    #[test]
    fn half_a_file_is_none() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(STATE), "{\"written\":").unwrap();
        assert_eq!(Storage::new(directory.path().to_owned()).state(), None);
    }
}
