//! The tasks about keys: one keeps those of this speaker up to date, the other notices
//! speakers that have none of them.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::sleep;
use tracing::info;

use super::handle::Publisher;
use super::held_keys::{HeldKeys, SEALING_KEYS, SecretKeys};
use super::seal::Keyring;

/// How often this speaker looks which keys the others hold.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long a speaker may have keys that this one has not read yet, at most.
const PATIENCE: Duration = Duration::from_secs(60);

/// Holds the keys that are in the Secret, and seals with one that all speakers hold, until
/// dropped. `changed` gets each ring as soon as gossip uses it.
pub async fn follow_keys(
    gossip: Publisher,
    mut held: HeldKeys,
    mut secret: watch::Receiver<SecretKeys>,
    changed: impl Fn(&HeldKeys, Keyring),
) {
    let node = &gossip.own.node;
    let mut current: Option<Keyring> = None;
    loop {
        let now = Instant::now();
        held.read(&secret.borrow_and_update(), now);
        let view = gossip.view.borrow().clone();
        let ring = held.keyring(node, &view, now);
        if let Some(ring) = ring.filter(|ring| current.as_ref() != Some(ring)) {
            info!(
                seals_with = ring.send.id(),
                holds = held.ids(now),
                "using gossip keys"
            );
            gossip.link.set_keyring(ring.clone());
            changed(&held, ring.clone());
            current = Some(ring);
        }
        // Others learn what this speaker opens after it does, and after they know the speaker.
        let ids = held.ids(now);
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

/// Reports the address of each speaker that seals with a key that this one does not hold,
/// once a minute until dropped.
pub async fn watch_other_keys(gossip: Publisher, report: impl Fn(IpAddr)) {
    let mut before = BTreeSet::new();
    loop {
        sleep(PATIENCE).await;
        let peers: BTreeSet<IpAddr> = gossip.peers.borrow().iter().map(|it| it.ip()).collect();
        let senders = gossip.link.take_other_keys();
        let senders: BTreeSet<IpAddr> = senders.intersection(&peers).copied().collect();
        senders.intersection(&before).copied().for_each(&report);
        before = senders;
    }
}
