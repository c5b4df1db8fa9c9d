//! Tests of strangers who send more than anybody needs: what the kernel drops, what
//! the engine gets to hear, and that it is told when something was lost.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use ferrolb_core::mac::Mac;
use ferrolb_speaker::layer2::io::responder::WireEvent;
use ferrolb_speaker::layer2::wire::arp::ArpFrame;
use ferrolb_speaker::layer2::wire::frame::{Form, Frame};

use crate::host::Host;
use crate::lan::{Lan, put_all, who_has};
use crate::process::Speaker;
use crate::wait::until;

const OWNED: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 100);

fn made_up(number: u32) -> Mac {
    let [a, b, c, d] = number.to_be_bytes();
    Mac([2, 9, a, b, c, d])
}

/// Every second frame claims a watched IP, the others ask for an owned one.
pub(crate) fn a_flood_from_made_up_addresses_reaches_the_engine_at_a_fixed_rate() {
    let lan = Lan::new();
    let mut host = Host::new(&lan.speaker(), &["eth0"]);
    host.own(OWNED, &["eth0"]);
    let watched = |number: u32| Ipv4Addr::from_bits(0xc633_6400 + number % 250);
    for number in 0..250 {
        host.watch_for(watched(number));
    }
    let frame = |number: u32| match number % 2 {
        0 => ArpFrame::gratuitous_reply(watched(number), made_up(number)),
        _ => ArpFrame::probe(OWNED, made_up(number)),
    };
    let start = Instant::now();
    put_all(&lan.peer(), (0..50_000).map(|number| frame(number).emit()));
    // Requests beyond the kernel's queue are lost, so one attempt may fail.
    until("the owned IP is answered", || {
        (who_has(&lan.peer(), "192.0.2.100") == [host.link("eth0").mac]).then_some(())
    });
    let mut seen = 0;
    until("the flood is over", || {
        let events = std::iter::from_fn(|| host.event());
        let news = events.filter(|event| matches!(event, WireEvent::Seen(_)));
        let news = news.count();
        seen += news;
        std::thread::sleep(Duration::from_millis(30));
        (news == 0).then_some(())
    });
    let allowed = 257 + start.elapsed().as_millis();
    assert!(seen > 0 && seen as u128 <= allowed, "{seen} of {allowed}");
    assert!(host.counters.claims_thinned.get() > 0);
}

/// What is reported when another host claims these IPs.
fn reported(host: &mut Host, other: &Host, ips: &[IpAddr]) -> BTreeSet<IpAddr> {
    while host.event().is_some() {}
    let eth0 = other.link("eth0");
    for ip in ips {
        for form in Form::of(*ip) {
            let frame = Frame::announcement(*ip, eth0.mac, *form);
            other.wire.send(eth0.index, &frame).unwrap();
        }
    }
    std::thread::sleep(Duration::from_millis(30)); // Longer than a claim is kept.
    let events = std::iter::from_fn(|| host.event());
    let seen = events.filter_map(|event| match event {
        WireEvent::Seen(seen) => Some(seen.ip),
        _ => None,
    });
    seen.collect()
}

pub(crate) fn the_kernel_drops_claims_on_addresses_outside_the_pools() {
    let lan = Lan::new();
    let mut host = Host::new(&lan.speaker(), &["eth0"]);
    let other = Host::new(&lan.peer(), &["eth0"]);
    for (pool, inside, outside, peer) in [
        ("192.0.2.96/29", "192.0.2.100", "192.0.2.104", "192.0.2.20"),
        (
            "2001:db8::100/125",
            "2001:db8::107",
            "2001:db8::108",
            "2001:db8::20",
        ),
    ] {
        let [inside, outside, peer] = [inside, outside, peer].map(|ip| ip.parse().unwrap());
        for ip in [inside, outside, peer] {
            host.watch_for(ip);
        }
        for (networks, expected) in [
            (vec![], BTreeSet::from([inside, outside])),
            (vec![pool.parse().unwrap()], BTreeSet::from([inside])),
        ] {
            host.wire.set_networks(networks);
            until(&format!("claims on {expected:?} are reported"), || {
                (reported(&mut host, &other, &[outside, inside]) == expected).then_some(())
            });
        }
        // An answer to a question of ours passes: the peer's kernel has this address.
        host.send_until(
            &Frame::probe(peer, host.sender()),
            |event| matches!(event, WireEvent::Seen(seen) if seen.ip == peer),
        );
    }
}

/// The kernel's queue holds less than comes while the process is frozen.
pub(crate) fn the_engine_is_told_when_frames_were_lost() {
    let lan = Lan::new();
    let mut speaker = Speaker::start(&lan.speaker(), OWNED, &[]);
    assert_eq!(speaker.losses(), 0);
    speaker.freeze();
    let request = ArpFrame::probe(OWNED, made_up(1)).emit();
    put_all(&lan.peer(), std::iter::repeat_n(request, 50_000));
    speaker.thaw();
    until("the loss is known", || {
        put_all(&lan.peer(), [request]);
        (speaker.losses() > 0).then_some(())
    });
}
