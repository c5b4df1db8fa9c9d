//! Supplies gossip and hellos with the keys from the Secret, saves them for this node's next speaker, and reports
//! speakers that have other keys.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_core::names::GOSSIP_SECRET;
use ferrolb_runtime::kube::events::{EventNote, EventSender, reference};
use tokio::sync::watch;
use tokio::time::timeout_at;
use tokio_util::sync::CancellationToken;

use crate::checkpoint::storage::Storage;
use crate::error::Error;
use crate::gossip::{KeyStore, Keyring, Publisher, SecretKeys, View, sync_keys, watch_other_keys};
use crate::layer2::io::responder::Wire;

/// How long to wait for the API server before using the saved keys. A failed request ends the wait.
const API_PATIENCE: Duration = Duration::from_millis(500);

/// The keys with which a speaker starts, and where others come from.
pub(crate) struct StartKeys {
    pub(crate) keyring: Keyring,
    /// Until when the API server is waited for.
    pub(crate) api_deadline: Instant,
    store: KeyStore,
    secret: watch::Receiver<SecretKeys>,
    storage: Option<Storage>,
}

impl StartKeys {
    /// Waits for keys in the Secret; only for a moment, if the speaker before this one has kept
    /// some.
    pub(crate) async fn read(
        node: &str,
        mut secret: watch::Receiver<SecretKeys>,
        mut failures: watch::Receiver<bool>,
        storage: Option<Storage>,
    ) -> Result<Self, Error> {
        let saved = storage.as_ref().map(Storage::gossip_keys);
        let saved = saved.unwrap_or_default();
        let api_deadline = Instant::now() + API_PATIENCE;
        let away = async {
            let failing = failures.wait_for(|fails| *fails);
            if saved.is_empty() {
                std::future::pending().await
            } else {
                let _ = timeout_at(api_deadline.into(), failing).await;
            }
        };
        let is_late = tokio::select! {
            biased;
            _ = secret.wait_for(|found| !found.is_empty()) => false,
            () = away => true,
        };
        let mut store = KeyStore::default();
        let now = Instant::now();
        if is_late {
            tracing::warn!("no answer from the API server; using the saved gossip keys");
            store.read(&saved, now);
        }
        store.read(&secret.borrow(), now);
        let keyring = store.keyring(node, &View::default(), now);
        Ok(Self {
            keyring: keyring.ok_or(Error::NoKey)?,
            api_deadline: if is_late { now } else { api_deadline },
            store,
            secret,
            storage,
        })
    }

    /// Keeps gossip and hellos on the right keys until cancelled.
    pub(crate) async fn sync(
        self,
        node: String,
        gossip: Publisher,
        wire: Wire,
        cancel: CancellationToken,
    ) -> Result<(), !> {
        let storage = self.storage;
        let changed = move |store: &KeyStore, keyring: Keyring| {
            wire.set_keyring(node.clone(), keyring);
            if let Some(storage) = &storage {
                storage.keep_gossip_keys(&store.bytes());
            }
        };
        let task = sync_keys(gossip, self.store, self.secret, changed);
        cancel.run_until_cancelled(task).await;
        Ok(())
    }
}

/// Reports speakers whose gossip this one cannot open, until cancelled.
pub(crate) async fn report_others(
    node: String,
    gossip: Publisher,
    events: EventSender,
    cancel: CancellationToken,
) {
    let report = |speaker: IpAddr| {
        tracing::warn!(%speaker, "a speaker has another gossip key");
        events.send(event(&node, speaker));
    };
    let watching = watch_other_keys(gossip, report);
    cancel.run_until_cancelled(watching).await;
}

/// The Event goes on our own Node, because the other speaker's Node is unknown.
fn event(node: &str, speaker: IpAddr) -> EventNote {
    EventNote {
        // The kubelet names its Node by the name in place of the uid.
        regarding: reference("v1", "Node", None, node, node),
        warning: true,
        reason: "OtherGossipKey",
        action: "Gossip",
        note: format!(
            "The speaker at {speaker} has none of the gossip keys that this node's speaker holds; \
             check that the other speaker can read Secret {GOSSIP_SECRET}, then restart that speaker"
        ),
    }
}
