//! Two tasks: one keeps this speaker's keyring current, and one reports peers with unknown keys.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::sleep;
use tracing::info;

use super::datagram::seal::Keyring;
use super::handle::Publisher;
use super::membership::key_store::{KeyStore, SEALING_KEYS, SecretKeys};

/// How often the speaker checks which keys its peers have.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long a peer may use an unknown key before the peer is reported.
const UNKNOWN_KEY_TIMEOUT: Duration = Duration::from_secs(60);

/// Follows the Secret, and seals with a key that all speakers have. Calls `changed` with each new
/// keyring.
pub async fn sync_keys(
    gossip: Publisher,
    mut store: KeyStore,
    mut secret: watch::Receiver<SecretKeys>,
    changed: impl Fn(&KeyStore, Keyring),
) {
    let node = &gossip.own.node;
    let mut current: Option<Keyring> = None;
    loop {
        let now = Instant::now();
        store.read(&secret.borrow_and_update(), now);
        let view = gossip.view.borrow().clone();
        let ring = store.keyring(node, &view, now);
        if let Some(ring) = ring.filter(|ring| current.as_ref() != Some(ring)) {
            info!(
                seals_with = ring.send.id(),
                holds = store.ids(now),
                "using gossip keys"
            );
            gossip.link.set_keyring(ring.clone());
            changed(&store, ring.clone());
            current = Some(ring);
        }
        // Publish key ids only after the keys are in use, and after this speaker has joined.
        let ids = store.ids(now);
        let own = view.members.get(node).map(|member| &member.state);
        if own.is_some_and(|own| !own.is_empty() && own.get(SEALING_KEYS) != Some(&ids)) {
            let change = (SEALING_KEYS.to_owned(), Some(ids));
            gossip.publish(vec![change]).await;
        }
        tokio::select! {
            Ok(()) = secret.changed() => {}
            () = sleep(INTERVAL) => {}
        }
    }
}

/// Once a minute, reports each peer that seals with an unknown key.
pub async fn watch_other_keys(gossip: Publisher, report: impl Fn(IpAddr)) {
    let mut before = BTreeSet::new();
    loop {
        sleep(UNKNOWN_KEY_TIMEOUT).await;
        let peers: BTreeSet<IpAddr> = gossip.peers.borrow().iter().map(|peer| peer.ip()).collect();
        let senders = gossip.link.take_other_keys();
        let senders: BTreeSet<IpAddr> = senders.intersection(&peers).copied().collect();
        // Report only a peer that has used an unknown key in two periods in a row.
        senders.intersection(&before).copied().for_each(&report);
        before = senders;
    }
}
