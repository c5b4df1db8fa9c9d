//! Tests which requests are answered, on which link, and when none are.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::wire::arp::ArpFrame;
use serde_json::Value;

use crate::host::{Host, LONG};
use crate::lan::{Lan, arping, ip, put, who_has};
use crate::process::Speaker;
use crate::wait::until;

const OWNED: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 100);

pub(crate) fn answers_arping_only_for_owned_ips() {
    let lan = Lan::new();
    let host = Host::new(&lan.speaker(), &["eth0"]);
    host.own(OWNED, &["eth0"]);
    assert_eq!(who_has(&lan.peer(), "192.0.2.100"), [host.link("eth0").mac]);
    assert_eq!(who_has(&lan.peer(), "192.0.2.101"), []);
    assert_eq!(host.counters.arp.answers.get(), 1);
    host.own(OWNED, &[]);
    assert_eq!(who_has(&lan.peer(), "192.0.2.100"), []);
    host.wire.stop();
}

pub(crate) fn answers_a_duplicate_address_probe() {
    let lan = Lan::new();
    let host = Host::new(&lan.speaker(), &["eth0"]);
    host.own(OWNED, &["eth0"]);
    let taken = arping(&lan.peer(), "-D -I eth0 192.0.2.100");
    assert_eq!(taken.status.code(), Some(1), "{taken:?}");
    let free = arping(&lan.peer(), "-D -I eth0 192.0.2.101");
    assert_eq!(free.status.code(), Some(0), "{free:?}");
}

pub(crate) fn does_not_answer_on_a_link_not_allowed() {
    let lan = Lan::new();
    lan.plug_in(&lan.speaker(), "eth1", "s1");
    let host = Host::new(&lan.speaker(), &["eth0", "eth1"]);
    for allowed in ["eth1", "eth0"] {
        host.own(OWNED, &[allowed]);
        let before = host.counters.arp.answers.get();
        let answers = who_has(&lan.peer(), "192.0.2.100");
        assert_eq!(answers, [host.link(allowed).mac], "allowed on {allowed}");
        assert_eq!(host.counters.arp.answers.get(), before + 1);
    }
}

pub(crate) fn is_mute_until_the_watchdog_is_renewed() {
    let lan = Lan::new();
    let host = Host::new(&lan.speaker(), &["eth0"]);
    host.own(OWNED, &["eth0"]);
    host.wire.renew(Instant::now());
    assert_eq!(who_has(&lan.peer(), "192.0.2.100"), []);
    assert!(host.counters.arp.dropped_mute.get() > 0);
    assert_eq!(host.counters.arp.answers.get(), 0);
    host.wire.renew(Instant::now() + LONG);
    until("answers", || {
        (!who_has(&lan.peer(), "192.0.2.100").is_empty()).then_some(())
    });
}

/// Several rounds, because engine and responder wake up in either order.
pub(crate) fn drops_what_queued_up_while_it_was_frozen() {
    let lan = Lan::new();
    let mut speaker = Speaker::start(&lan.speaker(), OWNED, &[]);
    let mut client = Host::new(&lan.peer(), &["eth0"]);
    let eth0 = client.link("eth0");
    let request = ArpFrame::probe(OWNED, eth0.mac).into();
    client.watch_for(OWNED);
    for round in 0..10 {
        let (answered, dropped) = speaker.counts();
        speaker.freeze();
        std::thread::sleep(Duration::from_millis(150)); // Longer than the watchdog runs.
        while client.event().is_some() {}
        for _ in 0..5 {
            client.wire.send(eth0.index, &request).unwrap();
        }
        speaker.thaw();
        until("the queued requests are dropped", || {
            (speaker.counts().1 >= dropped + 5).then_some(())
        });
        assert_eq!(speaker.counts(), (answered, dropped + 5), "round {round}");
        assert_eq!(
            client.event(),
            None,
            "round {round}: a queued request was answered"
        );
        client.send_and_wait(&request);
    }
}

/// The kernel removes the tag before a packet socket receives the frame.
pub(crate) fn does_not_answer_into_a_vlan_it_is_not_in() {
    counts_no_request_in_vlan_5(&Lan::new());
}

/// The socket of the link below gets the frame, too.
pub(crate) fn does_not_answer_below_a_vlan_what_is_asked_in_it() {
    let lan = Lan::new();
    ip(
        &lan.speaker(),
        "link add link eth0 name eth0.5 type vlan id 5",
    );
    ip(&lan.speaker(), "link set eth0.5 up");
    counts_no_request_in_vlan_5(&lan);
}

fn counts_no_request_in_vlan_5(lan: &Lan) {
    let host = Host::new(&lan.speaker(), &["eth0"]);
    host.own(OWNED, &["eth0"]);
    let request = ArpFrame::probe(OWNED, Mac([2, 0, 0, 0, 0, 5])).emit();
    let tag = [0x81, 0, 0, 5];
    let tagged = [&request[..12], &tag, &request[12..]].concat();
    put(&lan.peer(), &tagged);
    // The answer to a later frame shows that this one has been handled.
    put(&lan.peer(), &request);
    until("the request without a tag is answered", || {
        (host.counters.arp.answers.get() > 0).then_some(())
    });
    assert_eq!(host.counters.arp.requests.get(), 1);
}

/// The set of links is not sent again: the socket is reopened by itself.
pub(crate) fn answers_again_after_its_link_was_down() {
    let lan = Lan::new();
    let host = Host::new(&lan.speaker(), &["eth0"]);
    host.own(OWNED, &["eth0"]);
    ip(&lan.speaker(), "link set eth0 down");
    ip(&lan.speaker(), "link set eth0 up");
    until("answers again", || {
        (!who_has(&lan.peer(), "192.0.2.100").is_empty()).then_some(())
    });
}

pub(crate) fn works_with_net_raw_alone() {
    let lan = Lan::new();
    let only = [
        "setpriv",
        "--inh-caps=-all",
        "--bounding-set=-all,+net_raw",
        "--no-new-privs",
    ];
    let _speaker = Speaker::start(&lan.speaker(), OWNED, &only);
    until("answers", || {
        (!who_has(&lan.peer(), "192.0.2.100").is_empty()).then_some(())
    });
}

/// The capabilities of the speaker in the shipped manifest, as setpriv names them.
fn shipped_capabilities() -> Vec<String> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/ferrolb.yaml");
    let text = std::fs::read_to_string(path).unwrap();
    let objects: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
    let mut objects = objects.iter();
    let speaker = objects
        .find(|object| object["kind"] == "DaemonSet")
        .unwrap();
    let container = &speaker["spec"]["template"]["spec"]["containers"][0];
    let added = container["securityContext"]["capabilities"]["add"].as_array();
    let added = added.unwrap().iter().map(|name| name.as_str().unwrap());
    added.map(str::to_lowercase).collect()
}

pub(crate) fn works_with_the_shipped_capabilities_and_needs_each() {
    let lan = Lan::new();
    let shipped = shipped_capabilities();
    let start_without = |missing: Option<&String>| {
        let others = shipped.iter().filter(|name| Some(*name) != missing);
        let names: String = others.map(|name| format!(",+{name}")).collect();
        let set = format!("--bounding-set=-all{names}");
        let limited = ["setpriv", "--inh-caps=-all", &set, "--no-new-privs"];
        Speaker::first_line(&lan.speaker(), OWNED, &limited)
    };
    assert_eq!(start_without(None), "ready");
    for name in &shipped {
        assert_ne!(start_without(Some(name)), "ready", "{name} is not needed");
    }
}

pub(crate) fn names_the_missing_capability() {
    let lan = Lan::new();
    let none = [
        "setpriv",
        "--inh-caps=-all",
        "--bounding-set=-all",
        "--no-new-privs",
    ];
    let output = Speaker::final_output(&lan.speaker(), OWNED, &none);
    assert!(output.contains("CAP_NET_RAW"), "{output:?}");
}
