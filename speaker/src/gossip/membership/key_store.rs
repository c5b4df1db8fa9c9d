//! A speaker's gossip keys, and the choice of the sealing key. Pure: time is passed in.
//!
//! Each speaker publishes its key ids under `sealing-keys`, and seals with the newest key that all
//! peers have. The Secret can therefore change at any time, even if some speakers read it late. A key
//! that is removed from the Secret stays valid for a few minutes.

use std::time::{Duration, Instant};

use super::view::{Member, View};
use crate::gossip::datagram::seal::{Key, KeyBytes, Keyring};

/// The key in gossip with the ids of the keys that a speaker has, separated by commas.
pub(in crate::gossip) const SEALING_KEYS: &str = "sealing-keys";

/// How long a removed key may still seal. By then, every speaker has read the next key, or has
/// yielded its IPs because it cannot reach the API server.
const SEALS_FOR: Duration = Duration::from_secs(300);
/// How much longer the key opens datagrams, so that all peers can stop using it.
const OPENS_FOR: Duration = Duration::from_secs(60);
/// The most keys that are stored.
const KEYS_MAX: usize = 8;

/// The keys in the Secret, the newest first.
pub type SecretKeys = Vec<KeyBytes>;

/// A speaker's keys, from newest to oldest. Keys that have left the Secret come last.
#[derive(Default)]
pub struct KeyStore(Vec<StoredKey>);

struct StoredKey {
    bytes: KeyBytes,
    key: Key,
    /// When the key was removed from the Secret.
    removed_at: Option<Instant>,
}

impl KeyStore {
    /// Takes the Secret's keys, the newest first. If the Secret has no key, the earlier keys stay in
    /// use.
    pub fn read(&mut self, secret: &[KeyBytes], now: Instant) {
        if secret.is_empty() {
            return;
        }
        let former = std::mem::take(&mut self.0);
        for bytes in secret {
            self.add(StoredKey {
                bytes: *bytes,
                key: Key::new(*bytes),
                removed_at: None,
            });
        }
        for stored in former {
            self.add(StoredKey {
                removed_at: stored.removed_at.or(Some(now)),
                ..stored
            });
        }
        self.0.truncate(KEYS_MAX);
    }

    fn add(&mut self, key: StoredKey) {
        if self.0.iter().all(|stored| stored.bytes != key.bytes) {
            self.0.push(key);
        }
    }

    /// The current keyring of `node`; `None` without a key.
    pub fn keyring(&mut self, node: &str, view: &View, now: Instant) -> Option<Keyring> {
        let opens = |stored: &StoredKey| {
            stored
                .removed_at
                .is_none_or(|at| now < at + SEALS_FOR + OPENS_FOR)
        };
        self.0.retain(opens);
        let members = view.members.values().map(|member| &**member);
        let others: Vec<&Member> = members.filter(|member| member.node != node).collect();
        Some(Keyring {
            send: self.sealing_key(&others, now)?.clone(),
            accept: self.0.iter().map(|stored| stored.key.clone()).collect(),
        })
    }

    /// The newest key that all members have, else the newest that all live members have, else the
    /// Secret's newest.
    fn sealing_key(&self, others: &[&Member], now: Instant) -> Option<&Key> {
        let in_secret = self.0.iter().filter(|stored| stored.removed_at.is_none());
        let mut in_secret = in_secret.map(|stored| &stored.key);
        if others.is_empty() {
            // Undiscovered peers may not have read the newest key yet.
            return in_secret.next_back();
        }
        let all_have = |key: &Key, only_live: bool| {
            // A deaf peer may merely lack our sealing key.
            let mut members = others
                .iter()
                .filter(|member| member.alive || member.deaf || !only_live);
            members.all(|member| has_key(member, key))
        };
        let newest = in_secret.clone().next();
        // A member that gossip has lost may still be heard on the LAN.
        let shared_by_all = in_secret.find(|key| all_have(key, false));
        let shared_by_live = || self.sealing_candidates(now).find(|key| all_have(key, true));
        shared_by_all.or_else(shared_by_live).or(newest)
    }

    /// The keys that may still seal, the newest first.
    fn sealing_candidates(&self, now: Instant) -> impl Iterator<Item = &Key> {
        let may_seal =
            move |stored: &&StoredKey| stored.removed_at.is_none_or(|at| now < at + SEALS_FOR);
        self.0.iter().filter(may_seal).map(|stored| &stored.key)
    }

    /// What is published under [`SEALING_KEYS`].
    pub(in crate::gossip) fn ids(&self, now: Instant) -> String {
        let ids: Vec<String> = self.sealing_candidates(now).map(Key::id).collect();
        ids.join(",")
    }

    /// The keys themselves, to be kept for the next speaker of this node.
    #[must_use]
    pub fn bytes(&self) -> Vec<KeyBytes> {
        self.0.iter().map(|stored| stored.bytes).collect()
    }
}

/// Whether a member has a key. A speaker that has just started has not published its key ids yet,
/// but has the Secret's keys.
pub(in crate::gossip) fn has_key(member: &Member, key: &Key) -> bool {
    let ids = member.state.get(SEALING_KEYS);
    ids.is_none_or(|ids| ids.split(',').any(|id| id == key.id()))
}

#[cfg(test)]
mod tests;
