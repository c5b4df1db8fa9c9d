//! Tests of hosts that are not speakers: the probes that they get, and the limits of their
//! influence.

use super::*;
use crate::layer2::election::Action;
use crate::layer2::wire::frame::Frame;
use ferrolb_core::announcement::ForeignHost;

/// For how long a new IP is tested.
const TEST: Duration = Duration::from_millis(300);

/// Node `a`, which has begun to test whether the IP is free, and ignores these hosts.
fn testing(ignored: impl IntoIterator<Item = Mac>, now: Instant) -> Agent {
    let settings = Settings {
        initial_probe: TEST,
        ignored_hosts: ignored.into_iter().collect(),
        ..settings()
    };
    let mut agent = alone_with(settings, now);
    agent.expect_peers(BTreeSet::new());
    agent.poll(now);
    agent
}

/// The sender of each request for an address.
fn askers(outputs: &[Output]) -> Vec<Ipv4Addr> {
    let requests = outputs.iter().filter_map(|output| match output {
        Output::Send(_, frame @ Frame::Arp(arp)) if frame.purpose() == Purpose::Probe => {
            Some(arp.sender_ip)
        }
        _ => None,
    });
    requests.collect()
}

#[test]
fn foreign_hosts_probe_for_an_owned_ip_is_a_conflict_and_moves_nothing() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.observe(&sighting(FrameKind::DadProbe, now));
    let outputs = agent.take_outputs();
    let asked_and_reported = matches!(
        outputs[..],
        [Output::Hello { .. }, Output::Note(Note::Action { .. })]
    );
    assert!(asked_and_reported, "{outputs:?}");
    assert_eq!(agent.state().answering.len(), 1);
}

#[test]
fn foreign_hosts_claim_on_an_owned_ip_is_answered_by_announcing_it() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.observe(&sighting(FrameKind::Gratuitous, now));
    agent.poll(now + STALL_LIMIT / 2);
    let outputs = agent.take_outputs();
    let announced = outputs.iter().any(|output| {
        matches!(output, Output::Send(2, frame @ Frame::Arp(_)) if frame.purpose() == Purpose::Announcement)
    });
    assert!(announced);
}

#[test]
fn new_address_that_a_foreign_host_tests_too_is_left_to_it_for_ten_seconds() {
    for kind in [FrameKind::ArpProbe, FrameKind::DadProbe] {
        let now = Instant::now();
        let mut agent = testing([], now);
        agent.observe(&sighting(kind, now));
        let later = Duration::from_secs(10);
        run(&mut agent, now, later);
        assert_eq!(agent.state().election.owned(), 0);
        run(&mut agent, now + later, TEST * 2);
        assert_eq!(
            agent.state().election.owned(),
            1,
            "that host did not take it"
        );
    }
}

#[test]
fn host_that_tests_a_new_address_is_told_apart_from_one_that_uses_it() {
    let (ip, mac) = (IP, FOREIGN_MAC);
    for (kind, action) in [
        (FrameKind::ArpProbe, Action::Tested { ip, mac }),
        (FrameKind::DadProbe, Action::Tested { ip, mac }),
        (FrameKind::Reply, Action::Conflict { ip, mac }),
    ] {
        let now = Instant::now();
        let mut agent = testing([], now);
        agent.observe(&sighting(kind, now));
        let tests = matches!(action, Action::Tested { .. });
        let host = ForeignHost { mac, tests };
        assert_eq!(agent.state().election.foreign_host(ip), Some(host));
        let silence = None;
        let note = Output::Note(Note::Action { action, silence });
        assert!(agent.take_outputs().contains(&note), "{kind:?}");
    }
}

#[test]
fn peers_probe_for_new_ip_is_no_conflict() {
    let now = Instant::now();
    let mut agent = testing([], now);
    agent.desired_changed(vec![(IP, Some(desired_on(["a"])))]);
    agent.view_changed(seeing(member_b()));
    agent.observe(&Sighting {
        mac: link(2).mac,
        ..sighting(FrameKind::ArpProbe, now)
    });
    run(&mut agent, now, TEST);
    assert_eq!(agent.state().election.owned(), 1);
}

#[test]
fn ignored_host_that_answers_for_everything_keeps_no_address_from_being_announced() {
    for (ignored, owned) in [(None, 0), (Some(FOREIGN_MAC), 1)] {
        let now = Instant::now();
        let mut agent = testing(ignored, now);
        agent.observe(&sighting(FrameKind::Reply, now));
        run(&mut agent, now, TEST * 2);
        assert_eq!(agent.state().election.owned(), owned);
    }
}

#[test]
fn one_request_finds_proxy_arp_router() {
    let now = Instant::now();
    let mut agent = testing([], now);
    let more = (101..150).map(|last| (Ipv4Addr::new(192, 0, 2, last).into(), Some(desired())));
    agent.desired_changed(more.collect());
    let tests = askers(&run(&mut agent, now, TEST));
    assert!(tests.iter().all(Ipv4Addr::is_unspecified));
    let announced = now + TEST;
    let questions = askers(&run(&mut agent, announced, Duration::from_secs(2)));
    assert_eq!(questions, [Ipv4Addr::new(192, 0, 2, 1)], "as a client asks");
    let answered = announced + Duration::from_secs(2);
    agent.observe(&sighting(FrameKind::Reply, answered));
    let conflict = Output::Note(Note::Action {
        action: Action::Conflict {
            ip: IP,
            mac: FOREIGN_MAC,
        },
        silence: None,
    });
    assert!(agent.take_outputs().contains(&conflict));
    assert_eq!(agent.state().election.owned(), 50);
}

#[test]
fn probes_for_announced_ip_carry_sender_address() {
    let now = Instant::now();
    let mut agent = owner_without_hellos(now);
    agent.carrier_flapped(now);
    agent.poll(now);
    agent.poll(now);
    let askers = askers(&agent.take_outputs());
    let own = Ipv4Addr::new(192, 0, 2, 1);
    assert!(!askers.is_empty() && askers.iter().all(|asker| *asker == own));
}

#[test]
fn clients_probe_during_verification_is_no_conflict() {
    let now = Instant::now();
    let mut agent = owner_without_hellos(now);
    agent.carrier_flapped(now);
    agent.poll(now);
    agent.poll(now);
    assert!(agent.state().answering.is_empty());
    agent.take_outputs();
    agent.observe(&sighting(FrameKind::ArpProbe, now));
    let outputs = agent.take_outputs();
    let notes = outputs
        .iter()
        .filter(|output| matches!(output, Output::Note(_)));
    assert_eq!(notes.count(), 0, "{outputs:?}");
}

/// The foreign host answers the probes for these addresses at once.
fn owns_the_ip_beside(answers_for: impl Fn(IpAddr) -> bool, router: Option<IpAddr>) -> bool {
    let start = Instant::now();
    let mut agent = testing([], start);
    agent.routers_changed(router.map(|ip| (2, ip)).into_iter().collect());
    for now in (0..100).map(|step| start + STALL_LIMIT / 4 * step) {
        agent.poll(now);
        for output in agent.take_outputs() {
            if let Output::Send(_, frame) = output
                && frame.purpose() == Purpose::Probe
                && answers_for(frame.target())
            {
                agent.observe(&Sighting {
                    ip: frame.target(),
                    ..sighting(FrameKind::Reply, now)
                });
            }
        }
    }
    agent.state().election.owned() == 1
}

#[test]
fn only_a_host_that_answers_for_the_whole_subnet_is_disregarded() {
    let is_near = |ip: IpAddr| {
        "192.0.2.96/27"
            .parse::<ipnet::IpNet>()
            .unwrap()
            .contains(&ip)
    };
    let is_elsewhere = |ip: IpAddr| !link(1).subnets[0].contains(&ip);
    assert!(owns_the_ip_beside(|_| true, None));
    assert!(
        !owns_the_ip_beside(|_| true, Some(IP)),
        "the router's own address"
    );
    assert!(
        !owns_the_ip_beside(is_near, None),
        "a host with many addresses"
    );
    assert!(
        !owns_the_ip_beside(|ip| ip == IP || is_elsewhere(ip), None),
        "ordinary proxy ARP"
    );
}
