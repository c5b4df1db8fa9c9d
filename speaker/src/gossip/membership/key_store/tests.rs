//! Tests of speakers that read the Secret at different times: what one of them seals, all
//! others open.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::*;

const STEP: Duration = Duration::from_secs(10);

fn keys(numbers: &[u8]) -> Vec<KeyBytes> {
    numbers.iter().map(|number| [*number; 32]).collect()
}

/// A live member that has the keys with these ids.
fn member(node: &str, ids: String) -> Member {
    Member {
        node: node.to_owned(),
        generation: 1,
        addr: ([127, 0, 0, 1], 1).into(),
        alive: true,
        deaf: false,
        silent_since: None,
        state: [(SEALING_KEYS.to_owned(), ids)].into(),
    }
}

struct Speaker {
    store: KeyStore,
    ring: Keyring,
    alive: bool,
}

struct World {
    now: Instant,
    speakers: BTreeMap<&'static str, Speaker>,
}

impl World {
    fn new(nodes: &[&'static str], secret: &[u8]) -> Self {
        let (now, speakers) = (Instant::now(), BTreeMap::new());
        let mut world = Self { now, speakers };
        for &node in nodes {
            world.start(node, secret);
        }
        world
    }

    fn start(&mut self, node: &'static str, secret: &[u8]) {
        let mut store = KeyStore::default();
        store.read(&keys(secret), self.now);
        let ring = store.keyring(node, &View::default(), self.now).unwrap();
        let alive = true;
        self.speakers.insert(node, Speaker { store, ring, alive });
    }

    fn read(&mut self, node: &str, secret: &[u8]) {
        let speaker = self.speakers.get_mut(node).unwrap();
        speaker.store.read(&keys(secret), self.now);
    }

    /// Each speaker considers what the others published ten seconds ago.
    fn step(&mut self) {
        let member = |(node, speaker): (&&str, &Speaker)| {
            let member = Member {
                alive: speaker.alive,
                ..member(node, speaker.store.ids(self.now))
            };
            (member.node.clone(), Arc::new(member))
        };
        let members = self.speakers.iter().map(member).collect();
        let former = Vec::new();
        let view = View { members, former };
        self.now += STEP;
        for (node, speaker) in &mut self.speakers {
            speaker.ring = speaker.store.keyring(node, &view, self.now).unwrap();
        }
    }

    fn all_understand_each_other(&self) -> bool {
        let live = || self.speakers.values().filter(|speaker| speaker.alive);
        live().all(|from| live().all(|to| to.ring.accept.contains(&from.ring.send)))
    }

    fn seals_with(&self, node: &str, number: u8) -> bool {
        self.speakers[node].ring.send == Key::new([number; 32])
    }
}

/// The Secret gets a second key, another one, or loses the older one or all, every ten minutes.
#[test]
fn speakers_that_read_each_change_within_minutes_understand_each_other() {
    let mut seed: u64 = 1;
    let mut random = |below: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) % below
    };
    let nodes = ["a", "b", "c"];
    let mut world = World::new(&nodes, &[0]);
    let mut newest = 0;
    for _ in 0..60 {
        let secret = match random(4) {
            0 => vec![newest + 1, newest],
            1 => vec![newest + 1],
            2 => vec![newest],
            _ => vec![],
        };
        newest = secret.first().copied().unwrap_or(newest);
        let read_at = nodes.map(|_| random(24));
        for step in 0..60 {
            for (node, at) in nodes.iter().zip(read_at) {
                if step == at {
                    world.read(node, &secret);
                }
            }
            world.step();
            assert!(world.all_understand_each_other(), "{secret:?} at {step}");
        }
        assert!(secret.is_empty() || world.seals_with("a", newest));
    }
}

#[test]
fn one_that_starts_understands_those_that_have_not_read_the_new_key() {
    let mut world = World::new(&["a", "b"], &[1]);
    world.read("a", &[2, 1]);
    world.step();
    world.start("c", &[2, 1]);
    assert!(world.all_understand_each_other());
    world.step();
    assert!(world.all_understand_each_other() && world.seals_with("c", 1));
    world.read("b", &[2, 1]);
    world.step();
    assert!(world.all_understand_each_other() && world.seals_with("c", 2));
}

#[test]
fn a_key_that_was_replaced_is_not_kept_in_use_by_the_dead() {
    let mut world = World::new(&["a", "b", "dead"], &[1]);
    world.speakers.get_mut("dead").unwrap().alive = false;
    world.read("a", &[2]);
    world.read("b", &[2]);
    world.step();
    world.start("c", &[2]);
    assert!(world.all_understand_each_other());
}

#[test]
fn a_replaced_key_stays_in_use_for_a_deaf_member_but_not_for_a_silent_one() {
    let (mut store, now) = (KeyStore::default(), Instant::now());
    store.read(&keys(&[1]), now);
    let ids = store.ids(now);
    store.read(&keys(&[2]), now);
    for (deaf, number) in [(true, 1), (false, 2)] {
        let member = Member {
            alive: false,
            deaf,
            ..member("b", ids.clone())
        };
        let sending = store.sealing_key(&[&member], now);
        assert!(sending == Some(&Key::new([number; 32])), "deaf: {deaf}");
    }
}

#[test]
fn a_member_that_keeps_a_key_does_not_keep_it_valid() {
    let mut world = World::new(&["a", "b", "thief"], &[1]);
    world.read("a", &[2]);
    world.read("b", &[2]);
    world.step();
    assert!(world.all_understand_each_other() && world.seals_with("a", 1));
    for _ in 0..40 {
        world.step();
    }
    let stolen = Key::new([1; 32]);
    assert!(!world.speakers["a"].ring.accept.contains(&stolen));
    assert!(world.seals_with("a", 2) && world.seals_with("b", 2));
}
