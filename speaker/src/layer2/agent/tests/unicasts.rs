//! Tests of the announcements to single clients.

use super::*;
use crate::layer2::arp_budget::{ArpLimit, UnicastArp};
use crate::layer2::election::{Action, Cause};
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
    settings.announce.unicast_arp = UnicastArp::AnnounceRate;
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
fn an_ip_that_had_no_owner_waits_for_room_although_it_has_clients() {
    for (kernel_frames, is_announced_at_once) in [(0, true), (10, false)] {
        let now = Instant::now();
        let mut former = member_b();
        let keys = keys_of_owner(1).into_iter();
        former
            .state
            .extend(keys.filter(|(key, _)| *key == gossip_keys::clients_of(IP)));
        let mut agent = alone(now);
        agent.desired_changed(vec![(IP, Some(desired_on(["a"])))]);
        agent.view_changed(seeing(former));
        agent.expect_peers(BTreeSet::new());
        (0..kernel_frames).for_each(|_| agent.kernel_sent_arp(now));
        let first = destinations(&run(&mut agent, now, SECOND / 2));
        assert!(agent.state().answering.contains_key(&IP));
        assert_eq!(first.contains(&Mac::BROADCAST), is_announced_at_once);
        let later = destinations(&run(&mut agent, now + SECOND / 2, SECOND));
        assert!([first, later].concat().contains(&phone(1).mac()));
    }
}

#[test]
fn a_planned_move_waits_for_room_although_the_former_owner_cannot_forward() {
    for (kernel_frames, is_announced_at_once) in [(0, true), (10, false)] {
        let now = Instant::now();
        let mut former = member_b();
        former.state.extend(gossip_keys::claims_of([(IP, 1)]));
        let mut agent = alone(now);
        agent.view_changed(seeing(former));
        agent.expect_peers(BTreeSet::new());
        agent.poll(now);
        agent.desired_changed(vec![(IP, Some(desired_on(["a"])))]);
        (0..kernel_frames).for_each(|_| agent.kernel_sent_arp(now));
        let outputs = run(&mut agent, now, SECOND / 2);
        assert!(outputs.iter().any(|output| matches!(
            output,
            Output::Note(Note::Action {
                action: Action::TakeOver {
                    cause: Cause::HandOver,
                    ..
                },
                ..
            })
        )));
        let first = destinations(&outputs);
        assert_eq!(first.contains(&Mac::BROADCAST), is_announced_at_once);
        let later = destinations(&run(&mut agent, now + SECOND / 2, SECOND));
        assert!([first, later].concat().contains(&Mac::BROADCAST));
    }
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

const STEP: Duration = Duration::from_millis(10);

/// The destinations of the ARP frames of one poll.
fn arp_step(agent: &mut Agent, at: Instant) -> Vec<Mac> {
    agent.poll(at);
    let outputs = agent.take_outputs().into_iter();
    Vec::from_iter(outputs.filter_map(|output| match output {
        Output::Send(_, Frame::Arp(frame)) => Some(frame.eth_dst),
        _ => None,
    }))
}

/// The destinations of the port's ARP frames in each step of twelve seconds. If the phones are `active`, the kernel
/// resolves each phone that follows.
fn arp_frames(agent: &mut Agent, are_active: bool, now: Instant) -> Vec<Vec<Mac>> {
    let mut resolved = BTreeSet::new();
    let step = |number| {
        let at = now + STEP * number;
        let mut sent = arp_step(agent, at);
        for mac in sent.clone() {
            if are_active && mac.is_unicast() && resolved.insert(mac) {
                agent.kernel_sent_arp(at);
                sent.push(Mac::BROADCAST);
            }
        }
        sent
    };
    (0..1_200).map(step).collect()
}

fn peak(steps: &[Vec<Mac>]) -> usize {
    let seconds = steps.windows(100);
    seconds.map(|second| second.concat().len()).max().unwrap()
}

#[test]
fn thirty_phones_follow_within_five_seconds_and_the_latest_at_once() {
    let now = Instant::now();
    let steps = arp_frames(&mut successor(settings(), 30, now), false, now);
    let takeover = steps.iter().position(|sent| sent.len() > 1).unwrap();
    let told = |number| {
        let mut after = steps[takeover..].iter();
        STEP * after
            .position(|sent| sent.contains(&phone(number).mac()))
            .unwrap() as u32
    };
    assert_eq!(told(30), Duration::ZERO);
    assert!((1..=30).all(|number| told(number) < SECOND * 9 / 2));
}

#[test]
fn unicast_gets_what_broadcasts_and_the_kernel_leave_of_twelve_frames_a_second() {
    let now = Instant::now();
    for (ips, are_active) in (1..=7).flat_map(|ips| [(ips, false), (ips, true)]) {
        let [control, with_phones] = [0, 200].map(|phones| {
            let mut agent = successor(settings(), phones, now);
            let desired = agent.candidates.desired().get(&IP).cloned();
            let more =
                (1..ips).map(|last| (IpAddr::from([192, 0, 2, 200 + last]), desired.clone()));
            agent.desired_changed(more.collect());
            arp_frames(&mut agent, are_active, now)
        });
        let told = with_phones
            .concat()
            .into_iter()
            .filter(|mac| mac.is_unicast());
        assert!(told.count() >= 20, "{ips} IPs");
        // The kernel's requests for the first phones come before the speaker can count them.
        let most = if are_active { 15 } else { 12 };
        let [control, with_phones] = [peak(&control), peak(&with_phones)];
        assert!(
            with_phones <= control.max(most),
            "{ips} IPs: {with_phones} frames, {control} without phones"
        );
    }
}

/// The clients' entries have expired meanwhile, so each IP soon costs a reply and a request of the kernel.
#[test]
fn ips_that_return_together_leave_room_for_their_waiting_clients() {
    for count in 1..=4 {
        let now = Instant::now();
        let ips = Vec::from_iter((0..count).map(|last| IpAddr::from([192, 0, 2, 200 + last])));
        let list = &keys_of_owner(3)[&gossip_keys::clients_of(IP)];
        let mut former = member_b();
        let list_of = |ip: &IpAddr| (gossip_keys::clients_of(*ip), list.clone());
        former.state.extend(ips.iter().map(list_of));
        let mut agent = alone(now);
        let desired = ips.iter().map(|ip| (*ip, Some(desired_on(["a"]))));
        agent.desired_changed(desired.chain([(IP, None)]).collect());
        agent.view_changed(seeing(former));
        agent.expect_peers(BTreeSet::new());
        let mut answered_steps = 0;
        let step = |number| {
            let at = now + STEP * number;
            let mut sent = arp_step(&mut agent, at);
            answered_steps += usize::from(!agent.state().answering.is_empty());
            for _ in (0..2 * count).filter(|_| answered_steps == 20) {
                agent.kernel_sent_arp(at);
                sent.push(Mac::BROADCAST);
            }
            sent
        };
        let steps = Vec::from_iter((0..500).map(step));
        let told = steps.concat().into_iter().filter(|mac| mac.is_unicast());
        assert!(told.count() >= 3 * ips.len(), "{count} IPs");
        assert!(peak(&steps) <= 15, "{count} IPs: {} frames", peak(&steps));
    }
}

#[test]
fn the_repeats_to_phones_leave_most_of_the_port_to_the_next_event() {
    let now = Instant::now();
    let steps = arp_frames(&mut successor(settings(), 30, now), false, now);
    let after_first_round = &steps[steps.len() * 3 / 4..];
    assert!((1..=6).contains(&peak(after_first_round)));
}

#[test]
fn without_the_cap_all_phones_are_told_at_once() {
    let now = Instant::now();
    let mut settings = settings();
    settings.announce.unicast_arp = UnicastArp::AnnounceRate;
    assert!(peak(&arp_frames(&mut successor(settings, 200, now), false, now)) > 200);
}

/// A failure makes the successor announce its own addresses again, whose clients have nothing to learn.
#[test]
fn the_clients_of_a_moved_address_come_before_more_recent_clients_of_other_addresses() {
    let (now, own) = (Instant::now(), IpAddr::from([192, 0, 2, 201]));
    let mut unicasts = crate::layer2::agent::unicasts::Unicasts::new(now);
    (1..=3).for_each(|number| unicasts.clients.asked(IP, phone(number), now));
    (4..=9).for_each(|number| unicasts.clients.asked(own, phone(number), now));
    let answering = [IP, own].map(|ip| (ip, [2].into())).into();
    let peers = crate::layer2::peers::Peers::default();
    unicasts.set_moved(IP, true);
    let mut round = || {
        unicasts.announced(own, &peers);
        unicasts.announced(IP, &peers);
        let next = || unicasts.next(ferrolb_core::range::Family::V4, &answering, |_, _| true);
        Vec::from_iter(std::iter::from_fn(next).map(|(ip, _)| ip))
    };
    assert_eq!(round()[..3], [IP; 3]);
    assert_eq!(round()[..3], [own; 3], "repeats go by recency");
}
