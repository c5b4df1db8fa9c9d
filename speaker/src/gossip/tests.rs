//! Tests of gossip as a whole, over real UDP on loopback. Each waits for a
//! condition with a deadline.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::{
    DropReason, Filter, Gossip, GossipCounters, GossipError, GossipOptions, Interval, Keyring, View,
};

mod forgotten;
mod sealed;

const DEADLINE: Duration = Duration::from_secs(30);
const QUICK: Duration = Duration::from_millis(50);

fn options(node: &str, interval: Duration) -> GossipOptions {
    let any = SocketAddr::from(([127, 0, 0, 1], 0));
    GossipOptions {
        node: node.to_owned(),
        generation: 1,
        listen: any,
        advertise: any,
        interval: Interval::Fixed(interval),
        keyring: Keyring::from_secret(&[1; 32]).unwrap(),
    }
}

async fn start(options: GossipOptions) -> Gossip {
    start_filtered(options, Arc::default(), Arc::new(|_| true)).await
}

/// Peers list a speaker only after it has published a key.
async fn start_filtered(
    options: GossipOptions,
    counters: Arc<GossipCounters>,
    filter: Filter,
) -> Gossip {
    let gossip = Gossip::start_filtered(options, counters, filter).await;
    let gossip = gossip.unwrap();
    gossip.publish(set("starting", "1")).await;
    gossip
}

fn meet(gossip: &Gossip, others: &[&Gossip]) {
    gossip.set_peers(others.iter().map(|other| other.advertised()).collect());
}

async fn until(gossip: &Gossip, what: &str, wanted: impl Fn(&View) -> bool) -> Arc<View> {
    let mut view = gossip.view();
    let found = timeout(DEADLINE, view.wait_for(|view| wanted(view))).await;
    match found {
        Ok(found) => Arc::clone(&found.unwrap()),
        Err(_) => panic!("never {what}: {:#?}", gossip.view().borrow()),
    }
}

fn living(view: &View) -> Vec<&str> {
    let members = view.members.values().filter(|member| member.alive);
    members.map(|member| member.node.as_str()).collect()
}

fn value_of(view: &View, node: &str, key: &str) -> Option<String> {
    view.members.get(node)?.state.get(key).cloned()
}

async fn three(interval: Duration) -> [Gossip; 3] {
    let [a, b, c] = ["a", "b", "c"].map(|node| options(node, interval));
    let three = [start(a).await, start(b).await, start(c).await];
    meet(&three[1], &[&three[0]]);
    meet(&three[2], &[&three[0]]);
    for gossip in &three {
        until(gossip, "three", |view| living(view) == ["a", "b", "c"]).await;
    }
    three
}

fn set(key: &str, value: &str) -> Vec<(String, Option<String>)> {
    vec![(key.to_owned(), Some(value.to_owned()))]
}

#[tokio::test(flavor = "multi_thread")]
async fn members_find_each_other_when_only_the_later_ones_know_an_address() {
    three(QUICK).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_published_key_reaches_all_without_waiting_for_a_round() {
    let interval = Duration::from_secs(1);
    let [a, b, c] = three(interval).await;
    for round in 0..5 {
        let value = format!("{round}");
        let begin = Instant::now();
        a.publish(set("claim", &value)).await;
        for gossip in [&a, &b, &c] {
            let heard = |view: &View| value_of(view, "a", "claim") == Some(value.clone());
            until(gossip, "the claim", heard).await;
        }
        let took = begin.elapsed();
        assert!(took < interval / 4, "round {round} took {took:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_key_is_gone_everywhere_without_waiting_for_a_round() {
    let interval = Duration::from_secs(1);
    let [a, b, c] = three(interval).await;
    a.publish(set("claim", "mine")).await;
    for gossip in [&a, &b, &c] {
        until(gossip, "the claim", |view| {
            value_of(view, "a", "claim").is_some()
        })
        .await;
    }
    let begin = Instant::now();
    a.publish(vec![
        ("claim".to_owned(), None),
        ("never-set".to_owned(), None),
    ])
    .await;
    for gossip in [&a, &b, &c] {
        until(gossip, "gone", |view| {
            value_of(view, "a", "claim").is_none()
        })
        .await;
    }
    assert!(begin.elapsed() < interval / 4, "took {:?}", begin.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_member_is_shown_dead_and_its_keys_stay() {
    let [a, b, c] = three(QUICK).await;
    a.publish(set("claim", "mine")).await;
    for gossip in [&b, &c] {
        until(gossip, "the claim", |view| {
            value_of(view, "a", "claim").is_some()
        })
        .await;
    }
    drop(a);
    for gossip in [&b, &c] {
        let view = until(gossip, "two", |view| living(view) == ["b", "c"]).await;
        assert_eq!(value_of(&view, "a", "claim").as_deref(), Some("mine"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_burst_of_pushed_messages_makes_no_member_look_dead() {
    // Long enough that a busy machine does not keep a member silent for three.
    let interval = Duration::from_millis(150);
    let [a, b, c] = three(interval).await;
    let mut seen = b.view();
    let watching = tokio::spawn(async move {
        while seen.changed().await.is_ok() {
            let view = Arc::clone(&seen.borrow_and_update());
            assert_eq!(living(&view), ["a", "b", "c"]);
        }
    });
    for number in 0..300 {
        a.publish(set("claim", &format!("{number}"))).await;
        tokio::task::yield_now().await;
    }
    for heartbeat in 0..12 {
        let value = format!("slow {heartbeat}");
        c.publish(set("claim", &value)).await;
        let heard = |view: &View| value_of(view, "c", "claim") == Some(value.clone());
        until(&b, "heard", heard).await;
        tokio::time::sleep(interval).await;
    }
    drop(b);
    watching.await.unwrap();
}

/// A backlog must not block later messages.
#[tokio::test(flavor = "multi_thread")]
async fn members_that_get_more_than_they_can_handle_still_agree() {
    let (count, mut datagrams) = tokio::sync::watch::channel(0);
    let counting: Filter = Arc::new(move |_| {
        count.send_modify(|count| *count += 1);
        true
    });
    let mut members = Vec::new();
    for node in ["a", "b", "c", "d", "e", "f", "g", "h"] {
        let options = options(node, Duration::from_millis(1));
        members.push(start_filtered(options, Arc::default(), Arc::clone(&counting)).await);
    }
    let all: Vec<&Gossip> = members.iter().collect();
    for member in &members {
        meet(member, &all);
    }
    // Several times the capacity of all inboxes.
    let flood = datagrams.wait_for(|count| *count >= 20_000);
    timeout(DEADLINE, flood).await.unwrap().unwrap();
    for round in 0..3 {
        let value = format!("{round}");
        members[0].publish(set("claim", &value)).await;
        for member in &members {
            let heard = |view: &View| value_of(view, "a", "claim") == Some(value.clone());
            until(member, "the claim", heard).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_heals() {
    let cut = Arc::new(AtomicBool::new(false));
    let filter: Filter = {
        let cut = Arc::clone(&cut);
        Arc::new(move |_| !cut.load(Ordering::SeqCst))
    };
    let a = start(options("a", QUICK)).await;
    let b = start(options("b", QUICK)).await;
    let c = start_filtered(options("c", QUICK), Arc::default(), filter).await;
    meet(&c, &[&a, &b]);
    meet(&a, &[&b]);
    for gossip in [&a, &b, &c] {
        until(gossip, "three", |view| living(view) == ["a", "b", "c"]).await;
    }
    for gossip in [&a, &b, &c] {
        gossip.set_peers(BTreeSet::new());
    }
    cut.store(true, Ordering::SeqCst);
    until(&c, "alone", |view| living(view) == ["c"]).await;
    for gossip in [&a, &b] {
        until(gossip, "two", |view| living(view) == ["a", "b"]).await;
    }
    a.publish(claims()).await;
    a.publish(set("claim", "while cut")).await;
    let told = |view: &View| value_of(view, "a", "claim").is_some();
    until(&b, "told", told).await;
    cut.store(false, Ordering::SeqCst);
    for gossip in [&a, &b, &c] {
        let view = until(gossip, "healed", |view| living(view) == ["a", "b", "c"]).await;
        // A speaker that acted on stale claims would take IPs that already have an owner.
        assert_eq!(value_of(&view, "a", "claim").as_deref(), Some("while cut"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_member_replaces_its_former_self() {
    let [a, b, c] = three(QUICK).await;
    a.publish(set("claim", "former")).await;
    until(&b, "the claim", |view| {
        value_of(view, "a", "claim").is_some()
    })
    .await;
    let mut again = options("a", QUICK);
    (again.generation, again.listen) = (2, a.advertised());
    again.advertise = again.listen;
    a.stop().await;
    let a = start(again).await;
    meet(&a, &[&b]);
    for gossip in [&a, &b, &c] {
        let replaced = |view: &View| {
            let member = &view.members.get("a");
            member.is_some_and(|member| member.generation == 2 && member.alive)
        };
        let view = until(gossip, "replaced", replaced).await;
        assert_eq!(value_of(&view, "a", "claim"), None);
    }
}

/// Ten thousand claims as they are published: 160 keys of 64 claims.
fn claims() -> Vec<(String, Option<String>)> {
    let mut seed: u64 = 1;
    let mut noise = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        format!("{:07x}", seed >> 36)
    };
    let value = |noise: &mut dyn FnMut() -> String| (0..64).map(|_| noise()).collect();
    let keys = (0..160).map(|block| (format!("claims/10.77.{block}.0"), Some(value(&mut noise))));
    keys.collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_gets_ten_thousand_claims_also_where_datagrams_are_lost() {
    let interval = Duration::from_millis(200);
    for one_of in [100, u64::MAX] {
        let a = start(options("a", interval)).await;
        a.publish(claims()).await;
        let passed = AtomicU64::new(1);
        let lossy: Filter = Arc::new(move |_| {
            !passed
                .fetch_add(1, Ordering::Relaxed)
                .is_multiple_of(one_of)
        });
        let b = start_filtered(options("b", interval), Arc::default(), lossy).await;
        meet(&b, &[&a]);
        let view = until(&b, "a", |view| view.members.contains_key("a")).await;
        // A member appears only when all its keys are known.
        let of_a = &view.members["a"].state;
        assert!(
            claims()
                .iter()
                .all(|(key, value)| of_a.get(key) == value.as_ref())
        );
    }
}

#[tokio::test]
async fn a_taken_port_is_named_with_its_address() {
    let a = start(options("a", QUICK)).await;
    let mut second = options("b", QUICK);
    second.listen = a.advertised();
    let refused = Gossip::start(second, Arc::default()).await.unwrap_err();
    let port = a.advertised().port();
    let expected = format!("cannot bind UDP address 127.0.0.1 port {port} for gossip");
    assert_eq!(refused.to_string(), expected);
    assert!(matches!(refused, GossipError::Bind { .. }));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreachable_peer_ends_nothing() {
    let counters = Arc::<GossipCounters>::default();
    let all: Filter = Arc::new(|_| true);
    let a = start_filtered(options("a", QUICK), Arc::clone(&counters), all).await;
    let b = start(options("b", QUICK)).await;
    let nowhere = SocketAddr::from(([240, 0, 0, 1], 9));
    a.set_peers(BTreeSet::from([nowhere, b.advertised()]));
    until(&a, "b", |view| living(view) == ["a", "b"]).await;
    assert!(counters.sent.errors.get() > 0);
    assert!(counters.sent.datagrams.get() > 0 && counters.sent.bytes.get() > 0);
    assert!(counters.received.datagrams.get() > 0 && counters.received.bytes.get() > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_view_closes_when_gossip_stops() {
    let a = start(options("a", QUICK)).await;
    let mut view = a.view();
    a.stop().await;
    let closed = async { while view.changed().await.is_ok() {} };
    timeout(DEADLINE, closed).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_speaker_does_not_gossip_with_its_former_start() {
    let [a, b] = ["a", "b"].map(|node| options(node, QUICK));
    let (a, b) = (start(a).await, start(b).await);
    meet(&b, &[&a]);
    until(&a, "two", |view| living(view) == ["a", "b"]).await;
    let address = b.advertised();
    drop(b);
    let again = || GossipOptions {
        generation: 2,
        listen: address,
        advertise: address,
        ..options("b", QUICK)
    };
    let counters = Arc::new(GossipCounters::default());
    // The socket is closed when the last task of the former start has ended.
    let b = timeout(DEADLINE, async {
        loop {
            let all: Filter = Arc::new(|_| true);
            let started = Gossip::start_filtered(again(), Arc::clone(&counters), all).await;
            match started {
                Err(GossipError::Bind { .. }) => tokio::task::yield_now().await,
                started => break started.unwrap(),
            }
        }
    });
    let b = b.await.unwrap();
    b.publish(set("starting", "1")).await;
    meet(&b, &[&a]);
    until(&b, "two", |view| living(view) == ["a", "b"]).await;
    let many = async {
        while counters.received.datagrams.get() < 100 {
            tokio::task::yield_now().await;
        }
    };
    timeout(DEADLINE, many).await.unwrap();
    assert_eq!(counters.dropped(DropReason::Replayed).get(), 0);
}
