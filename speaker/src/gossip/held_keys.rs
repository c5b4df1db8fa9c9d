//! The keys that a speaker holds, and the one that it seals with. Pure: time is passed in.
//!
//! Each speaker publishes the ids of its keys under `sealing-keys`, and seals with the newest
//! key that all others hold. So a key can be added to the Secret, replaced or deleted at any
//! moment, and a speaker that reads the Secret late still understands the others. A key that
//! is no longer in the Secret counts for some more minutes; then it opens nothing any more,
//! whoever still uses it.

use std::time::{Duration, Instant};

use super::seal::{Key, KeyBytes, Keyring};
use super::view::{Member, View};

/// The key in gossip with the ids of the keys that a speaker holds, separated by commas.
pub(super) const SEALING_KEYS: &str = "sealing-keys";

/// How long a key counts that is no longer in the Secret. By then all speakers have read the
/// next one, or have yielded their IPs, because the API server does not answer them.
const COUNTS_FOR: Duration = Duration::from_secs(300);
/// How much longer it opens datagrams: until all know that it does not count.
const OPENS_FOR: Duration = Duration::from_secs(60);
/// The most keys that are held.
const MOST: usize = 8;

/// The keys in the Secret, the newest first.
pub type SecretKeys = Vec<KeyBytes>;

/// The keys of a speaker, the newest first, and those that are no longer in the Secret last.
#[derive(Default)]
pub struct HeldKeys(Vec<HeldKey>);

struct HeldKey {
    bytes: KeyBytes,
    key: Key,
    /// Since when it is no longer in the Secret.
    gone: Option<Instant>,
}

impl HeldKeys {
    /// Takes the keys that are in the Secret, the newest first. If there are none, those that
    /// were there stay in use.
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

    /// With what `node` seals and opens now, while gossip shows `view`. None without a key.
    pub fn keyring(&mut self, node: &str, view: &View, now: Instant) -> Option<Keyring> {
        let opens = |held: &HeldKey| held.gone.is_none_or(|at| now < at + COUNTS_FOR + OPENS_FOR);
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
            // Whoever is there may not have read the newest one yet.
            return in_secret.next_back();
        }
        let have = |key: &Key, live: bool| {
            // One that does not hear this speaker may only lack its key.
            let mut members = others.iter().filter(|it| it.alive || it.deaf || !live);
            members.all(|member| holds(member, key))
        };
        let newest = in_secret.clone().next();
        // A member that gossip has lost may still be heard on the LAN.
        let of_all = in_secret.find(|key| have(key, false));
        let of_live = || self.counting(now).find(|key| have(key, true));
        of_all.or_else(of_live).or(newest)
    }

    fn counting(&self, now: Instant) -> impl Iterator<Item = &Key> {
        let counts = move |held: &&HeldKey| held.gone.is_none_or(|at| now < at + COUNTS_FOR);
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

/// A speaker that has just started has not published its keys yet; it has those of the Secret.
pub(super) fn holds(member: &Member, key: &Key) -> bool {
    let ids = member.state.get(SEALING_KEYS);
    ids.is_none_or(|ids| ids.split(',').any(|id| id == key.id()))
}

#[cfg(test)]
mod tests;
