//! Tests of hellos: which requests are answered, and what strangers, firewalls and
//! changes of links do to them.

use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use ferrolb_core::range::Family;
use ferrolb_lab::{netns, run};
use ferrolb_speaker::gossip::Keyring;
use ferrolb_speaker::layer2::io::responder::WireEvent;
use ferrolb_speaker::layer2::wire::hello::{HelloAnswer, HelloForm, HelloRequest, TYPE_HELLO};

use crate::host::{Host, LONG};
use crate::lan::{Lan, Tap, ip, put, who_has};
use crate::wait::until;

const KEY: u8 = 7;
/// Longer than an engine that runs goes without renewing the watchdog.
const STANDS_STILL: Duration = Duration::from_millis(200);
const SPEAKER: &str = "speaker";
const PEER: &str = "peer.example.org";

fn keyring(key: u8) -> Keyring {
    Keyring::from_secret(&[key; 32]).unwrap()
}

/// The speaker under test, which answers, and a peer that asks.
fn both(lan: &Lan) -> (Host, Host) {
    let speaker = Host::new(&lan.speaker(), &["eth0"]);
    let peer = Host::new(&lan.peer(), &["eth0"]);
    speaker.wire.set_keyring(SPEAKER.to_owned(), keyring(KEY));
    peer.wire.set_keyring(PEER.to_owned(), keyring(KEY));
    (speaker, peer)
}

fn send(peer: &Host, mac: Mac, to: &str, nonce: u64) {
    let request = HelloRequest {
        form: HelloForm::Plain,
        from: PEER.to_owned(),
        to: to.to_owned(),
        nonce,
    };
    let link = peer.link("eth0").index;
    peer.wire.send_hello(link, mac, &request).unwrap();
}

/// Asks until there is an answer: sockets may just have been opened.
fn ask(peer: &mut Host, mac: Mac, nonce: u64) -> HelloAnswer {
    ask_after(|| {}, peer, mac, nonce)
}

fn ask_after(prepare: impl Fn(), peer: &mut Host, mac: Mac, nonce: u64) -> HelloAnswer {
    let answer = peer.act_until(
        |peer| {
            prepare();
            send(peer, mac, SPEAKER, nonce);
        },
        |event| matches!(event, WireEvent::Hello(it) if it.nonce == nonce),
    );
    let WireEvent::Hello(answer) = answer else {
        unreachable!("{answer:?} is an answer");
    };
    answer
}

pub(crate) fn answers_hellos_with_the_revision_of_its_claims() {
    let lan = Lan::new();
    let (speaker, mut peer) = both(&lan);
    let mac = speaker.link("eth0").mac;
    for revision in [0, 41] {
        speaker.wire.set_revision(revision);
        let answer = ask(&mut peer, mac, 100 + revision);
        let link = peer.link("eth0").index;
        assert_eq!((answer.node.as_str(), answer.link), (SPEAKER, link));
        assert_eq!(answer.revision, revision);
    }
}

pub(crate) fn answers_hellos_while_it_is_mute_but_not_when_its_engine_stands_still() {
    let lan = Lan::new();
    let (speaker, mut peer) = both(&lan);
    let mac = speaker.link("eth0").mac;
    // Mute: the deadline is over as soon as it is set.
    ask_after(|| speaker.wire.renew(Instant::now()), &mut peer, mac, 1);
    // The engine renews the watchdog at least every 20 ms, also while it is mute.
    let stands_still = Instant::now() + STANDS_STILL;
    until("the engine has stood still for long", || {
        (Instant::now() > stands_still).then_some(())
    });
    let answered = speaker.counters.hello.answers_sent.get();
    send(&peer, mac, SPEAKER, 2);
    until("the request is dropped", || {
        (speaker.counters.hello.dropped_mute.get() > 0).then_some(())
    });
    assert_eq!(speaker.counters.hello.answers_sent.get(), answered);
    speaker.wire.renew(Instant::now() + LONG);
    ask(&mut peer, mac, 3);
}

pub(crate) fn answers_only_hellos_to_itself_that_bear_a_key_it_knows() {
    let lan = Lan::new();
    let (speaker, mut peer) = both(&lan);
    let mac = speaker.link("eth0").mac;
    ask(&mut peer, mac, 1);
    let counters = &speaker.counters.hello;
    let before = counters.requests.get();
    send(&peer, mac, "another", 2);
    until("the request to another node is refused", || {
        (counters.refused.get() == 1).then_some(())
    });
    // The kernel drops what bears another key: the count of refused frames stays.
    peer.wire.set_keyring(PEER.to_owned(), keyring(KEY + 1));
    send(&peer, mac, SPEAKER, 3);
    peer.wire.set_keyring(PEER.to_owned(), keyring(KEY));
    ask(&mut peer, mac, 4);
    assert_eq!(counters.refused.get(), 1);
    assert!(counters.requests.get() > before);
    // During a rotation both are known.
    let mut both = keyring(KEY);
    both.accept.extend(keyring(KEY + 1).accept);
    speaker.wire.set_keyring(SPEAKER.to_owned(), both.clone());
    both.send = keyring(KEY + 1).send;
    peer.wire.set_keyring(PEER.to_owned(), both);
    ask(&mut peer, mac, 5);
}

/// A stranger has recorded a request and its answer, and repeats them.
pub(crate) fn repeated_and_reflected_hellos_change_nothing() {
    let lan = Lan::new();
    let (speaker, mut peer) = both(&lan);
    let (ours, theirs) = (speaker.link("eth0").mac, peer.link("eth0").mac);
    ask(&mut peer, ours, 1);
    let tap = Tap::open(&lan.bridge(), "p0");
    ask(&mut peer, ours, 2);
    let [request, answer] = [ours, theirs].map(|to| {
        tap.find(|frame| frame.starts_with(&to.0) && frame[12..14] == TYPE_HELLO.to_be_bytes())
    });
    let start = Instant::now();
    let (answers, sent) = (
        peer.counters.hello.answers.get(),
        speaker.counters.hello.answers_sent.get(),
    );
    for _ in 0..500 {
        put(&lan.peer(), &request);
        put(&lan.speaker(), &answer);
    }
    // Back to where they came from.
    let reflected = |frame: &[u8]| [&frame[6..12], &frame[..6], &frame[12..]].concat();
    put(&lan.speaker(), &reflected(&request));
    put(&lan.peer(), &reflected(&answer));
    until("all are refused", || {
        let refused = [&speaker, &peer].map(|host| host.counters.hello.refused.get());
        (refused == [1, 1]).then_some(())
    });
    assert_eq!(peer.counters.hello.answers.get(), answers);
    let repeated = speaker.counters.hello.answers_sent.get() - sent;
    let allowed = 21 + start.elapsed().as_millis() / 12;
    assert!(
        u128::from(repeated) <= allowed,
        "{repeated} answers to repeated requests, of {allowed}"
    );
    while peer.event().is_some() {}
    ask(&mut peer, ours, 3);
}

pub(crate) fn a_firewall_that_drops_plain_hellos_lets_arp_and_hellos_in_arp_pass() {
    let lan = Lan::new();
    let (speaker, mut peer) = both(&lan);
    let mac = speaker.link("eth0").mac;
    speaker.own(
        "192.0.2.100".parse::<std::net::IpAddr>().unwrap(),
        &["eth0"],
    );
    ask(&mut peer, mac, 1);
    let rules = "table bridge firewall { chain forward { type filter hook forward priority 0; \
                 ether type 0x88b5 drop; }; }";
    let mut nft = netns::exec(&lan.bridge(), ["nft", "-f", "-"]);
    run::with_input(&mut nft, rules).unwrap();
    let received = speaker.counters.hello.requests.get();
    while peer.event().is_some() {}
    send(&peer, mac, SPEAKER, 2);
    // The bridge keeps the order, so the request would have been there before these.
    for _ in 0..2 {
        assert_eq!(who_has(&lan.peer(), "192.0.2.100"), [mac]);
    }
    assert_eq!(speaker.counters.hello.requests.get(), received);
    assert_eq!(peer.event(), None);
    let request = HelloRequest {
        form: HelloForm::Arp,
        from: PEER.to_owned(),
        to: SPEAKER.to_owned(),
        nonce: 4,
    };
    let link = peer.link("eth0").index;
    peer.act_until(
        |peer| peer.wire.send_hello(link, mac, &request).unwrap(),
        |event| matches!(event, WireEvent::Hello(it) if it.form == HelloForm::Arp),
    );
    // No other reader of ARP is bothered by it.
    assert_eq!(who_has(&lan.peer(), "192.0.2.100"), [mac]);
    assert_eq!(speaker.counters.of(Family::V4).malformed.get(), 0);
    let mut nft = netns::exec(&lan.bridge(), ["nft", "delete table bridge firewall"]);
    run::output(&mut nft).unwrap();
    ask(&mut peer, mac, 3);
}

pub(crate) fn answers_hellos_after_its_link_went_down_and_changed_its_mac() {
    let lan = Lan::new();
    let (speaker, mut peer) = both(&lan);
    ask(&mut peer, speaker.link("eth0").mac, 1);
    let changed = Mac([2, 0, 0, 0, 0, 0x77]);
    ip(&lan.speaker(), "link set eth0 down");
    ip(&lan.speaker(), &format!("link set eth0 address {changed}"));
    ip(&lan.speaker(), "link set eth0 up");
    let (link, _) = until("the new address is known", || {
        Some(speaker.link("eth0")).filter(|link| link.mac == changed)
    });
    speaker.wire.set_links(vec![link]);
    ask(&mut peer, changed, 2);
    speaker.wire.set_links(Vec::new());
    until("the sockets are closed", || {
        let request = HelloRequest {
            form: HelloForm::Plain,
            from: SPEAKER.to_owned(),
            to: PEER.to_owned(),
            nonce: 3,
        };
        let (link, to) = (speaker.link("eth0").index, peer.link("eth0").mac);
        speaker.wire.send_hello(link, to, &request).err()
    });
    speaker.wire.set_links(vec![speaker.link("eth0")]);
    ask(&mut peer, changed, 4);
}
