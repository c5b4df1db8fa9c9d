//! Tests of who counts as a client, and of the frame that a client gets.

use super::*;
use crate::layer2::wire::arp::Operation;
use crate::layer2::wire::frame::{Form, Sender};
use crate::layer2::wire::ndp::Message;

const PHONE: Mac = Mac([2, 0, 0, 0, 0, 7]);
const NODE: Mac = Mac([2, 0, 0, 0, 0, 1]);

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn request(target: &str, mac: Mac, source: &str) -> Frame {
    let link_local = source.parse().ok();
    Frame::probe(ip(target), Sender { mac, link_local }).sent_from(source.parse().ok())
}

#[test]
fn only_a_request_from_the_addresses_of_one_host_has_a_client() {
    for (target, source) in [("192.0.2.100", "192.0.2.7"), ("2001:db8::100", "fe80::7")] {
        let client = Client::of(&request(target, PHONE, source)).unwrap();
        assert_eq!((client.mac(), client.address()), (PHONE, ip(source)));
        for mac in [Mac::BROADCAST, Mac::ZERO, Mac([1, 0, 0x5e, 0, 0, 1])] {
            assert_eq!(Client::of(&request(target, mac, source)), None, "{mac}");
        }
        let reply = client.announcement(ip(target), NODE).unwrap();
        let announcement = Frame::announcement(ip(target), PHONE, Form::Request);
        let probe = request(target, PHONE, "");
        for frame in [reply, announcement, probe, request(target, PHONE, target)] {
            assert_eq!(Client::of(&frame), None, "{frame:?}");
        }
    }
    for source in ["224.0.0.1", "255.255.255.255", "ff02::1", "::"] {
        assert_eq!(Client::new(PHONE, ip(source)), None, "{source}");
    }
}

#[test]
fn a_client_is_told_at_its_own_addresses() {
    let told = |target, source| {
        let client = Client::new(PHONE, ip(source)).unwrap();
        let frame = client.announcement(ip(target), NODE)?;
        Frame::parse(frame.family(), &frame.emit()).ok()
    };
    let Some(Frame::Arp(arp)) = told("192.0.2.100", "192.0.2.7") else {
        panic!("no ARP frame");
    };
    assert_eq!((arp.operation, arp.eth_dst), (Operation::Reply, PHONE));
    assert_eq!((arp.sender_mac, arp.target_mac), (NODE, PHONE));
    assert_eq!(arp.sender_ip, ip("192.0.2.100"));
    assert_eq!(arp.target_ip, ip("192.0.2.7"));
    let Some(Frame::Ndp(ndp)) = told("2001:db8::100", "fe80::7") else {
        panic!("no advertisement");
    };
    assert_eq!((ndp.eth_dst, ndp.dst.into()), (PHONE, ip("fe80::7")));
    let advertisement = Message::Advertisement {
        solicited: false,
        overrides: true,
        target_mac: Some(NODE),
    };
    assert_eq!(ndp.message, advertisement);
    assert_eq!(told("192.0.2.100", "fe80::7"), None);
}
