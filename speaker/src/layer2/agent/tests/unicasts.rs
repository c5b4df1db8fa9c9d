//! Tests of the announcements to single clients.

use super::*;
use crate::layer2::arp_budget::ArpLimit;
use crate::layer2::wire::client::Client;
use crate::layer2::wire::frame::Frame;

const SECOND: Duration = Duration::from_secs(1);

fn phone(number: u8) -> Client {
    let address = Ipv4Addr::new(198, 51, 100, number);
    Client::new(Mac([2, 0, 0, 0, 1, number]), address.into()).unwrap()
}

/// The keys that an owner publishes after it has answered so many phones.
fn keys_of_owner(phones: u8) -> BTreeMap<String, String> {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    (1..=phones).for_each(|number| agent.client_asked(IP, phone(number), now));
    let keys = run(&mut agent, now, SECOND).into_iter();
    let keys = keys.flat_map(|output| match output {
        Output::Publish(keys) => keys,
        _ => Vec::new(),
    });
    keys.filter_map(|(key, value)| Some((key, value?)))
        .collect()
}

/// Node `a` before its first poll. The dead node `b` had so many phones as clients.
fn successor(settings: Settings, phones: u8, now: Instant) -> Agent {
    let mut dead = member_b();
    dead.alive = false;
    dead.state.extend(keys_of_owner(phones));
    let mut agent = alone_with(settings, now);
    agent.view_changed(Arc::new(View {
        members: [("b".to_owned(), Arc::new(dead))].into(),
        ..View::default()
    }));
    agent.expect_peers(BTreeSet::new());
    agent
}

/// The destinations of the ARP frames that say where the IP is.
fn destinations(outputs: &[Output]) -> Vec<Mac> {
    let frames = outputs.iter().filter_map(|output| match output {
        Output::Send(_, Frame::Arp(frame)) if frame.sender_ip == IP => Some(frame.eth_dst),
        _ => None,
    });
    frames.collect()
}

#[test]
fn a_new_owner_tells_the_clients_of_the_former_owner_after_each_broadcast_but_not_at_rest() {
    let now = Instant::now();
    let mut agent = successor(settings(), 1, now);
    let announcement = [Mac::BROADCAST, Mac::BROADCAST, phone(1).mac()];
    let first = run(&mut agent, now, 15 * SECOND);
    assert_eq!(destinations(&first), announcement.repeat(5));
    let at_rest = run(&mut agent, now + 15 * SECOND, 130 * SECOND);
    assert_eq!(destinations(&at_rest), [Mac::BROADCAST; 4]);
}

#[test]
fn with_an_arp_limit_every_client_has_its_turn_before_any_client_gets_a_repeat() {
    let now = Instant::now();
    let mut settings = settings();
    settings.announce.arp_limit = Some(ArpLimit(15));
    let mut agent = successor(settings, 40, now);
    let mut told = Vec::new();
    for second in 0..20 {
        let sent = destinations(&run(&mut agent, now + SECOND * second, SECOND));
        assert!(sent.len() <= 5, "{} frames in a second", sent.len());
        told.extend(sent.into_iter().filter(|mac| mac.is_unicast()));
    }
    assert_eq!(BTreeSet::from_iter(&told[..40]).len(), 40);
}

#[test]
fn a_node_that_has_lost_the_ip_tells_no_more_clients() {
    let now = Instant::now();
    let mut settings = settings();
    settings.announce.rate = 10;
    let mut agent = successor(settings, 40, now);
    let first = destinations(&run(&mut agent, now, 2 * SECOND));
    assert!(first.iter().any(|mac| mac.is_unicast()));
    agent.desired_changed(vec![(IP, None)]);
    assert_eq!(destinations(&run(&mut agent, now + 2 * SECOND, SECOND)), []);
}

#[test]
fn another_speaker_is_no_client() {
    let now = Instant::now();
    let mut agent = successor(settings(), 0, now);
    let speaker = Client::new(link(2).mac, Ipv4Addr::new(192, 0, 2, 2).into());
    agent.client_asked(IP, speaker.unwrap(), now);
    let sent = destinations(&run(&mut agent, now, SECOND));
    assert_eq!(sent, [Mac::BROADCAST; 2]);
}
