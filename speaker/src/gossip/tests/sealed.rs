//! Tests of keys, and about datagrams that others recorded.

use tokio::sync::watch;

use super::*;
use crate::gossip::datagram::seal::Key;
use crate::gossip::membership::key_store::SEALING_KEYS;
use crate::gossip::{KeyStore, SecretKeys, sync_keys};

#[tokio::test(flavor = "multi_thread")]
async fn a_member_with_another_key_is_never_seen() {
    let counters = Arc::<GossipCounters>::default();
    let all: Filter = Arc::new(|_| true);
    let a = start_filtered(options("a", QUICK), Arc::clone(&counters), all).await;
    let mut foreign = options("b", QUICK);
    foreign.keyring = Keyring::from_secret(&[2; 32]).unwrap();
    let b = start(foreign).await;
    let c = start(options("c", QUICK)).await;
    meet(&a, &[&b, &c]);
    meet(&b, &[&a, &c]);
    until(&a, "c", |view| living(view) == ["a", "c"]).await;
    until(&c, "a", |view| living(view) == ["a", "c"]).await;
    let dropped = async {
        while counters.dropped(DropReason::UnknownKey).get() < 5 {
            tokio::time::sleep(QUICK).await;
        }
    };
    timeout(DEADLINE, dropped).await.unwrap();
    let reported = a.publisher().link.take_other_keys();
    assert!(reported.contains(&b.advertised().ip()));
    assert!(!a.view().borrow().members.contains_key("b"));
    assert!(!c.view().borrow().members.contains_key("b"));
    assert_eq!(b.view().borrow().members.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replayed_datagram_introduces_nobody_and_gets_no_answer() {
    let recorder = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let here = recorder.local_addr().unwrap();
    let a = start(options("a", QUICK)).await;
    a.set_peers([here].into());
    let mut recorded = [0; 2_000];
    let (length, _) = recorder.recv_from(&mut recorded).await.unwrap();
    a.stop().await;
    while recorder.try_recv_from(&mut [0; 2_000]).is_ok() {}
    let counters = Arc::<GossipCounters>::default();
    let all: Filter = Arc::new(|_| true);
    let b = start_filtered(options("b", QUICK), Arc::clone(&counters), all).await;
    for _ in 0..10 {
        let to = b.advertised();
        recorder.send_to(&recorded[..length], to).await.unwrap();
    }
    let dropped = async {
        while counters.dropped(DropReason::Stale).get() < 10 {
            tokio::time::sleep(QUICK).await;
        }
    };
    timeout(DEADLINE, dropped).await.unwrap();
    // The sender of the copy is not the speaker that sealed the datagram.
    let answer = recorder.try_recv_from(&mut [0; 2_000]);
    assert_eq!(answer.unwrap_err().kind(), ErrorKind::WouldBlock);
    assert_eq!(living(&b.view().borrow()), ["b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverted_member_ends_its_gossip_and_its_successor_joins() {
    let counters = Arc::<GossipCounters>::default();
    let all: Filter = Arc::new(|_| true);
    let a = start_filtered(options("a", QUICK), Arc::clone(&counters), all).await;
    let b = start(options("b", QUICK)).await;
    meet(&b, &[&a]);
    // A member that forgets only a few datagrams can catch up before the first refusal arrives.
    let aged = async {
        while counters.received.datagrams.get() < 200 {
            tokio::time::sleep(QUICK).await;
        }
    };
    timeout(DEADLINE, aged).await.unwrap();
    let mut view = b.view();
    b.publisher().link.revert();
    let ended = async { while view.changed().await.is_ok() {} };
    timeout(DEADLINE, ended).await.unwrap();
    drop(b);
    let mut next = options("b", QUICK);
    next.generation += 1;
    let next = start(next).await;
    next.publish(set("claim", "new")).await;
    meet(&next, &[&a]);
    until(&a, "the successor", |view| {
        value_of(view, "b", "claim").is_some()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_speaker_that_missed_a_change_of_keys_hears_newer_ones() {
    let counters = Arc::<GossipCounters>::default();
    let all: Filter = Arc::new(|_| true);
    let a = start(options("a", QUICK)).await;
    let b = start_filtered(options("b", QUICK), Arc::clone(&counters), all).await;
    meet(&a, &[&b]);
    meet(&b, &[&a]);
    until(&a, "b", |view| living(view) == ["a", "b"]).await;
    let changed = Keyring::from_secret(&[2; 32]).unwrap();
    b.publisher().link.set_keyring(changed);
    let heard = async {
        while !a.take_newer_keys() || counters.dropped(DropReason::UnknownKey).get() < 5 {
            tokio::time::sleep(QUICK).await;
        }
    };
    timeout(DEADLINE, heard).await.unwrap();
    assert!(!b.take_newer_keys());
}

/// A speaker that has read these keys, and where it reads others.
async fn follower(node: &str, keys: &[u8]) -> (Gossip, watch::Sender<SecretKeys>) {
    let options = options(node, Duration::from_secs(1));
    filtered_follower(options, keys, Arc::new(|_| true)).await
}

async fn filtered_follower(
    mut options: GossipOptions,
    keys: &[u8],
    filter: Filter,
) -> (Gossip, watch::Sender<SecretKeys>) {
    let (secret, changes) = watch::channel(bytes(keys));
    let mut store = KeyStore::default();
    store.read(&changes.borrow(), Instant::now());
    let keyring = store.keyring(&options.node, &View::default(), Instant::now());
    options.keyring = keyring.unwrap();
    let gossip = start_filtered(options, Arc::default(), filter).await;
    tokio::spawn(sync_keys(gossip.publisher(), store, changes, |_, _| {}));
    (gossip, secret)
}

fn bytes(keys: &[u8]) -> SecretKeys {
    keys.iter().map(|key| [*key; 32]).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_rotated_and_replaced_without_losing_a_member() {
    let (a, secret_a) = follower("a", &[1]).await;
    let (b, secret_b) = follower("b", &[1]).await;
    let (c, secret_c) = follower("c", &[1]).await;
    meet(&b, &[&a]);
    meet(&c, &[&a]);
    for gossip in [&a, &b, &c] {
        until(gossip, "three", |view| living(view) == ["a", "b", "c"]).await;
    }
    let mut seen = b.view();
    let watching = tokio::spawn(async move {
        while seen.changed().await.is_ok() {
            assert!(living(&seen.borrow_and_update()).starts_with(&["a", "b", "c"]));
        }
    });
    // A new key beside the old one; the Secret is deleted; it comes back with another key.
    let steps: [&[u8]; 3] = [&[2, 1], &[], &[3]];
    for keys in steps {
        for secret in [&secret_a, &secret_b, &secret_c] {
            secret.send_replace(bytes(keys));
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
    }
    // A speaker that starts now has only the last key.
    let (d, _secret) = follower("d", &[3]).await;
    meet(&d, &[&a]);
    until(&d, "all", |view| living(view) == ["a", "b", "c", "d"]).await;
    drop(b);
    watching.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_was_cut_off_while_the_key_was_replaced_is_understood_again() {
    let is_open = Arc::new(AtomicBool::new(true));
    let passes = Arc::clone(&is_open);
    let filter: Filter = Arc::new(move |_| passes.load(Ordering::Relaxed));
    let (a, secret) = filtered_follower(options("a", QUICK), &[1], Arc::new(|_| true)).await;
    let (b, _secret) = filtered_follower(options("b", QUICK), &[1], filter).await;
    meet(&b, &[&a]);
    let has_keys = |view: &View| value_of(view, "b", SEALING_KEYS).is_some();
    until(&a, "the keys of b", has_keys).await;
    is_open.store(false, Ordering::Relaxed);
    until(&a, "alone", |view| living(view) == ["a"]).await;
    until(&b, "alone", |view| living(view) == ["b"]).await;
    secret.send_replace(bytes(&[2]));
    let has_both =
        |view: &View| value_of(view, "a", SEALING_KEYS).is_some_and(|ids| ids.contains(','));
    until(&a, "both keys", has_both).await;
    assert_eq!(a.publisher().link.seals_with(), Key::new([2; 32]));
    // After a cut of less than a second, `b` would return as alive and not as deaf.
    tokio::time::sleep(Duration::from_millis(1500)).await;
    is_open.store(true, Ordering::Relaxed);
    for gossip in [&a, &b] {
        until(gossip, "both", |view| living(view) == ["a", "b"]).await;
    }
}
