//! A speaker's gossip keys, and the choice of the sealing key. Pure: time is passed in.
//!
//! Each speaker publishes its key ids under `sealing-keys`, and seals with the newest key that all
//! peers hold. The Secret can therefore change at any time, even if some speakers read it late. A key
//! that is removed from the Secret stays valid for a few minutes.

use std::time::{Duration, Instant};

use super::seal::{Key, KeyBytes, Keyring};
use super::view::{Member, View};

/// The key in gossip with the ids of the keys that a speaker holds, separated by commas.
pub(super) const SEALING_KEYS: &str = "sealing-keys";

/// How long a removed key may still seal. By then, every speaker has read the next key, or has
/// yielded its IPs because it cannot reach the API server.
const SEALS_FOR: Duration = Duration::from_secs(300);
/// How much longer the key opens datagrams, so that all peers can stop using it.
const OPENS_FOR: Duration = Duration::from_secs(60);
/// The most keys that are held.
const MOST: usize = 8;

/// The keys in the Secret, the newest first.
pub type SecretKeys = Vec<KeyBytes>;

/// A speaker's keys, from newest to oldest. Keys that have left the Secret come last.
#[derive(Default)]
pub struct HeldKeys(Vec<HeldKey>);

struct HeldKey {
    bytes: KeyBytes,
    key: Key,
    /// When the key was removed from the Secret.
    gone: Option<Instant>,
}

impl HeldKeys {
    /// Takes the Secret's keys, the newest first. If the Secret has no key, the earlier keys stay in
    /// use.
    pub fn read(&mut self, secret: &[KeyBytes], now: Instant) {
        if secret.is_empty() {
            return;
        }
        let former = std::mem::take(&mut self.0);
        for bytes in secret {
            self.add(HeldKey {
                bytes: *bytes,
                key: Key::new(*bytes),
                gone: None,
            });
        }
        for held in former {
            self.add(HeldKey {
                gone: held.gone.or(Some(now)),
                ..held
            });
        }
        self.0.truncate(MOST);
    }

    fn add(&mut self, key: HeldKey) {
        if self.0.iter().all(|held| held.bytes != key.bytes) {
            self.0.push(key);
        }
    }

    /// The current keyring of `node`; `None` without a key.
    pub fn keyring(&mut self, node: &str, view: &View, now: Instant) -> Option<Keyring> {
        let opens = |held: &HeldKey| held.gone.is_none_or(|at| now < at + SEALS_FOR + OPENS_FOR);
        self.0.retain(opens);
        let members = view.members.values().map(|member| &**member);
        let others: Vec<&Member> = members.filter(|member| member.node != node).collect();
        Some(Keyring {
            send: self.sending(&others, now)?.clone(),
            accept: self.0.iter().map(|held| held.key.clone()).collect(),
        })
    }

    fn sending(&self, others: &[&Member], now: Instant) -> Option<&Key> {
        let in_secret = self.0.iter().filter(|held| held.gone.is_none());
        let mut in_secret = in_secret.map(|held| &held.key);
        if others.is_empty() {
            // Undiscovered peers may not have read the newest key yet.
            return in_secret.next_back();
        }
        let have = |key: &Key, live: bool| {
            // A deaf peer may merely lack our sealing key.
            let mut members = others
                .iter()
                .filter(|member| member.alive || member.deaf || !live);
            members.all(|member| holds(member, key))
        };
        let newest = in_secret.clone().next();
        // A member that gossip has lost may still be heard on the LAN.
        let of_all = in_secret.find(|key| have(key, false));
        let of_live = || self.counting(now).find(|key| have(key, true));
        of_all.or_else(of_live).or(newest)
    }

    fn counting(&self, now: Instant) -> impl Iterator<Item = &Key> {
        let counts = move |held: &&HeldKey| held.gone.is_none_or(|at| now < at + SEALS_FOR);
        self.0.iter().filter(counts).map(|held| &held.key)
    }

    /// What is published under [`SEALING_KEYS`].
    pub(super) fn ids(&self, now: Instant) -> String {
        let ids: Vec<String> = self.counting(now).map(Key::id).collect();
        ids.join(",")
    }

    /// The keys themselves, to be kept for the next speaker of this node.
    #[must_use]
    pub fn bytes(&self) -> Vec<KeyBytes> {
        self.0.iter().map(|held| held.bytes).collect()
    }
}

/// A speaker that has just started has not published its keys yet, but has the Secret's keys.
pub(super) fn holds(member: &Member, key: &Key) -> bool {
    let ids = member.state.get(SEALING_KEYS);
    ids.is_none_or(|ids| ids.split(',').any(|id| id == key.id()))
}

#[cfg(test)]
mod tests;
