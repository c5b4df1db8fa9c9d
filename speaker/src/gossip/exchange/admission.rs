//! Limits the state that chitchat accepts from peers. Pure.
//!
//! chitchat stores every incarnation that a digest mentions, with all its keys, and fails once its
//! digest exceeds 64 kB, about a thousand incarnations. This module limits the incarnations, the keys
//! per speaker and the total bytes. Refused state is accepted later, when dead incarnations have been
//! deleted. Peers can never change this speaker's own keys.

use std::collections::BTreeMap;

use super::message::{Change, Message, NodeDelta};
use crate::gossip::membership::roster::Incarnation;

/// The most keys that a speaker may publish.
pub(in crate::gossip) const KEYS_MAX: usize = 16_384;
/// The longest digest, in bytes.
const DIGEST_MAX: usize = 60_000;
/// The memory overhead of a key in chitchat, the roster and this module.
const KEY_COST: usize = 200;
/// The budget of one incarnation: twice the size of ten thousand claims in separate blocks.
const INCARNATION_MAX: usize = 5 << 20;
/// The total budget. Each claim exists once, but dead incarnations keep their claims for minutes.
const ALL_MAX: usize = 16 << 20;

type Keys = BTreeMap<String, String>;

/// Filters incoming messages.
#[derive(Debug)]
pub(in crate::gossip) struct Admission {
    own: Incarnation,
    /// The incarnations in chitchat, with their key counts.
    known: BTreeMap<Incarnation, usize>,
    /// The memory usage of each peer.
    usage: BTreeMap<Incarnation, Usage>,
}

/// The keys of one incarnation, including tombstones. A key counts with its longest value since the
/// last recount, because chitchat may discard the delta with a shorter value.
#[derive(Debug, Default)]
struct Usage {
    keys: BTreeMap<String, usize>,
    bytes: usize,
    /// A new entry survives one update, because chitchat may not have stored the incarnation yet.
    has_seen_update: bool,
}

impl Admission {
    pub(in crate::gossip) fn new(own: Incarnation) -> Self {
        let known = BTreeMap::from([(own.clone(), 0)]);
        Self {
            own,
            known,
            usage: BTreeMap::new(),
        }
    }

    /// Records chitchat's current incarnations.
    pub(in crate::gossip) fn update(&mut self, known: BTreeMap<Incarnation, usize>) {
        self.usage.retain(|id, usage| {
            let had_seen_update = std::mem::replace(&mut usage.has_seen_update, true);
            known.contains_key(id) || !had_seen_update
        });
        self.known = known;
    }

    /// Recounts the usage from the current keys. If this runs once per tombstone lifetime,
    /// chitchat stores at most twice the budget.
    pub(in crate::gossip) fn recount<'a>(
        &mut self,
        incarnations: impl IntoIterator<Item = (&'a Incarnation, &'a Keys)>,
    ) {
        for (id, keys) in incarnations {
            if let Some(usage) = self.usage.get_mut(id) {
                let keys = keys.iter();
                let costs = keys.map(|(key, value)| (key.clone(), cost(key, value)));
                usage.keys = costs.collect();
                usage.bytes = usage.keys.values().sum();
            }
        }
    }

    /// Removes the entries that exceed a limit. Returns whether any entry did.
    pub(in crate::gossip) fn restrict(&mut self, message: &mut Message) -> bool {
        let mut excessive = false;
        let mut length: usize = self.known.keys().map(Incarnation::digest_length).sum();
        if let Message::Syn { digest, .. } | Message::SynAck { digest, .. } = message {
            digest.retain(|entry| {
                let fits = self.admit(&entry.id, &mut length);
                excessive |= !fits;
                fits
            });
        }
        if let Message::SynAck { deltas, .. } | Message::Ack { deltas } = message {
            deltas.retain(|delta| {
                if delta.id == self.own {
                    return false;
                }
                let fits = self.admit(&delta.id, &mut length) && self.charge(delta);
                excessive |= !fits;
                fits
            });
        }
        excessive
    }

    /// Admits an incarnation if the digest, now `length` bytes long, has space for it.
    fn admit(&mut self, id: &Incarnation, length: &mut usize) -> bool {
        if self.known.contains_key(id) {
            return true;
        }
        let longer = *length + id.digest_length();
        let fits = longer <= DIGEST_MAX;
        if fits {
            *length = longer;
            self.known.insert(id.clone(), 0);
        }
        fits
    }

    /// Charges a delta to the budgets, if the delta fits.
    fn charge(&mut self, delta: &NodeDelta) -> bool {
        let keys = self.known.get(&delta.id).copied().unwrap_or_default();
        let all: usize = self.usage.values().map(|usage| usage.bytes).sum();
        let usage = self.usage.entry(delta.id.clone()).or_default();
        let growth: usize = delta
            .changes
            .iter()
            .map(|change| usage.growth(change))
            .sum();
        let fits =
            keys <= KEYS_MAX && usage.bytes + growth <= INCARNATION_MAX && all + growth <= ALL_MAX;
        if fits {
            delta.changes.iter().for_each(|change| usage.add(change));
        }
        fits
    }
}

impl Usage {
    /// The bytes that a change can add.
    fn growth(&self, change: &Change) -> usize {
        let before = self.keys.get(&change.key).copied();
        cost(&change.key, &change.value).saturating_sub(before.unwrap_or_default())
    }

    fn add(&mut self, change: &Change) {
        let growth = self.growth(change);
        if growth > 0 {
            *self.keys.entry(change.key.clone()).or_default() += growth;
            self.bytes += growth;
        }
    }
}

/// The bytes that a key takes.
fn cost(key: &str, value: &str) -> usize {
    KEY_COST + key.len() + value.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gossip::exchange::message::{DigestEntry, VALUE_MAX};

    fn id(number: u32) -> Incarnation {
        Incarnation {
            node: format!("worker-{number}.example.org"),
            generation: 1,
            addr: ([10, 0, 0, 1], 9618).into(),
        }
    }

    fn syn(incarnations: impl Iterator<Item = u32>) -> Message {
        let entry = |number| DigestEntry {
            id: id(number),
            heartbeat: 1,
            last_gc_version: 0,
            max_version: 1,
        };
        Message::Syn {
            digest: incarnations.map(entry).collect(),
            cluster: String::new(),
        }
    }

    fn admitted(message: &Message) -> usize {
        match message {
            Message::Syn { digest, .. } => digest.len(),
            _ => 0,
        }
    }

    #[test]
    fn more_starts_than_fit_into_a_digest_wait_until_others_are_forgotten() {
        let mut admission = Admission::new(id(0));
        let mut many = syn(1..3_000);
        assert!(admission.restrict(&mut many));
        let room = admitted(&many);
        assert!((800..1_000).contains(&room), "{room}");
        assert!(many.write().len() < 60_200);
        // Known incarnations stay, and new ones are refused.
        let mut mixed = syn([1, 2, 4_000].into_iter());
        assert!(admission.restrict(&mut mixed));
        assert_eq!(admitted(&mixed), 2);
        admission.update(BTreeMap::from([(id(0), 0)]));
        let mut late = syn([4_000].into_iter());
        assert!(!admission.restrict(&mut late));
        assert_eq!(admitted(&late), 1);
    }

    #[test]
    fn deltas_of_itself_and_of_speakers_with_too_many_keys_are_left_out() {
        let delta = |number| NodeDelta {
            id: id(number),
            last_gc_version: 0,
            from_version: 0,
            changes: Vec::new(),
            max_version: Some(1),
        };
        let mut admission = Admission::new(id(0));
        admission.update([(id(1), KEYS_MAX), (id(2), KEYS_MAX + 1)].into());
        let mut of_itself = Message::Ack {
            deltas: vec![delta(0), delta(1)],
        };
        assert!(!admission.restrict(&mut of_itself));
        assert_eq!(
            of_itself,
            Message::Ack {
                deltas: vec![delta(1)]
            }
        );
        let mut excessive = Message::Ack {
            deltas: vec![delta(2)],
        };
        assert!(admission.restrict(&mut excessive));
        assert_eq!(excessive, Message::Ack { deltas: vec![] });
    }

    /// How many of so many keys of a speaker get in, each with a value of `length` bytes.
    fn admitted_keys(admission: &mut Admission, speaker: u32, keys: u64, length: usize) -> usize {
        let delta = |version: u64| NodeDelta {
            id: id(speaker),
            last_gc_version: 0,
            from_version: version - 1,
            changes: vec![Change {
                key: format!("claims/2001:db8:77::{version:x}"),
                value: "x".repeat(length),
                version,
                deleted: false,
            }],
            max_version: None,
        };
        let mut is_admitted = |version: u64| {
            let deltas = vec![delta(version)];
            !admission.restrict(&mut Message::Ack { deltas })
        };
        (1..=keys).filter(|version| is_admitted(*version)).count()
    }

    #[test]
    fn ten_thousand_claims_of_a_speaker_have_room_but_not_as_many_long_values() {
        let mut admission = Admission::new(id(0));
        let claim = "12=8000000000000000".len();
        assert_eq!(admitted_keys(&mut admission, 1, 10_000, claim), 10_000);
        let long = admitted_keys(&mut admission, 2, 1_000, VALUE_MAX);
        assert!((100..INCARNATION_MAX / VALUE_MAX).contains(&long), "{long}");
        // Existing keys can still change.
        assert_eq!(admitted_keys(&mut admission, 2, 50, VALUE_MAX), 50);
    }

    #[test]
    fn all_speakers_together_take_a_bounded_amount_until_some_are_forgotten() {
        let mut admission = Admission::new(id(0));
        let each = (1..=8).map(|speaker| admitted_keys(&mut admission, speaker, 200, VALUE_MAX));
        let all: usize = each.sum();
        assert!((400..ALL_MAX / VALUE_MAX).contains(&all), "{all}");
        // chitchat may not have seen them yet.
        admission.update(BTreeMap::new());
        assert_eq!(admitted_keys(&mut admission, 9, 1, VALUE_MAX), 0);
        admission.update(BTreeMap::new());
        assert_eq!(admitted_keys(&mut admission, 9, 1, VALUE_MAX), 1);
    }

    #[test]
    fn deleted_keys_take_no_room_after_the_next_count() {
        let mut admission = Admission::new(id(0));
        let keys = admitted_keys(&mut admission, 1, 200, VALUE_MAX);
        let state = |keys: usize| -> Keys {
            let key = |number: usize| format!("claims/2001:db8:78::{number:x}");
            let keys = (1..=keys).map(|number| (key(number), "x".repeat(VALUE_MAX)));
            keys.collect()
        };
        admission.recount([(&id(1), &state(keys))]);
        assert_eq!(admitted_keys(&mut admission, 1, 200, VALUE_MAX), 0);
        admission.recount([(&id(1), &state(keys / 2))]);
        assert_eq!(
            admitted_keys(&mut admission, 1, 200, VALUE_MAX),
            keys - keys / 2
        );
    }
}
