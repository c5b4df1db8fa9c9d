//! Tests of links that lose their carrier and return.

use ferrolb_api::history::Sign;

use super::*;
use crate::history::Sight;

/// An owner that heard `b` and lost its link; `b` is dead since.
fn cut_off(now: Instant) -> Agent {
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(member_b()));
    agent.poll(now);
    agent.links_changed(Vec::new(), now);
    agent.poll(now);
    agent.view_changed(seeing(Member {
        alive: false,
        silent_since: Some(now),
        ..member_b()
    }));
    agent.poll(now);
    assert!(agent.state().answering.is_empty() && agent.state().election.owned() == 0);
    agent.take_outputs();
    agent
}

#[test]
fn returning_link_is_delayed_until_earlier_peers_are_heard() {
    let now = Instant::now();
    let mut agent = cut_off(now);
    agent.links_changed(vec![link(1)], now);
    for after in [0, 400, 800, 1900] {
        agent.poll(now + Duration::from_millis(after));
    }
    let outputs = agent.take_outputs();
    let asked = outputs.iter().filter_map(|output| match output {
        Output::Send(_, frame) => Some(frame.target()),
        _ => None,
    });
    assert_eq!(
        Vec::from_iter(asked),
        [link(2).subnets[0].addr(); 3],
        "only a sign of the port"
    );
    assert!(!order(&outputs).contains(&"claim"));
    let mut owner = member_b();
    owner.state.extend(gossip_keys::claims_of([(IP, 2)]));
    agent.view_changed(seeing(owner));
    agent.poll(now + Duration::from_millis(1950));
    assert_eq!(agent.state().links, [link(1)]);
    assert_eq!(agent.state().election.owned(), 0);
}

#[test]
fn late_carrier_report_still_causes_up_delay() {
    let start = Instant::now();
    let (mut agent, _) = owner(start);
    agent.view_changed(seeing(member_b()));
    agent.poll(start);
    agent.view_changed(seeing(Member {
        alive: false,
        silent_since: Some(start),
        ..member_b()
    }));
    run(&mut agent, start, STALL_LIMIT * 5);
    let now = start + STALL_LIMIT * 5;
    for links in [Vec::new(), vec![link(1)]] {
        agent.links_changed(links, now);
        agent.poll(now);
        assert!(agent.state().links.is_empty());
    }
    agent.view_changed(seeing(member_b()));
    agent.poll(now);
    assert_eq!(agent.state().links, [link(1)]);
}

#[test]
fn up_delay_outlasts_spanning_tree() {
    let now = Instant::now();
    let mut agent = cut_off(now);
    agent.links_changed(vec![link(1)], now);
    for seconds in [3, 30, 35] {
        agent.poll(now + Duration::from_secs(seconds));
        assert_eq!(agent.state().election.owned(), 0);
    }
    agent.poll(now + Duration::from_secs(36));
    agent.poll(now + Duration::from_secs(36) + PROBE_TIME);
    assert_eq!(agent.state().election.owned(), 1);
}

#[test]
fn client_request_shows_that_port_forwards() {
    let now = Instant::now();
    let mut agent = cut_off(now);
    agent.links_changed(vec![link(1)], now);
    let asked = now + Duration::from_secs(1);
    agent.observe(&Sighting {
        ip: Ipv4Addr::new(192, 0, 2, 50).into(),
        ..sighting(FrameKind::Request, asked)
    });
    agent.poll(now + Duration::from_secs(2));
    assert_eq!(agent.state().election.owned(), 0);
    let order = order(&agent.take_outputs());
    assert!(!order.contains(&"ask"), "the client is no speaker");
    agent.poll(now + Duration::from_millis(2001));
    agent.poll(now + Duration::from_millis(2001) + PROBE_TIME);
    assert_eq!(agent.state().election.owned(), 1);
}

#[test]
fn owner_that_lost_carrier_briefly_keeps_an_ip_that_a_foreign_host_claims() {
    let now = Instant::now();
    let mut agent = owner_without_hellos(now);
    agent.carrier_flapped(now);
    agent.poll(now);
    agent.poll(now);
    assert!(agent.state().answering.is_empty());
    agent.observe(&sighting(FrameKind::Reply, now));
    agent.poll(now + PROBE_TIME);
    assert_eq!(agent.state().answering.len(), 1);
}

/// The hardware addresses at which the IP was announced.
fn announced_at(agent: &mut Agent) -> BTreeSet<Mac> {
    let outputs = agent.take_outputs().into_iter();
    let frames = outputs.filter_map(|output| match output {
        Output::Send(_, frame) if frame.purpose() == Purpose::Announcement => Some(frame.sender()),
        _ => None,
    });
    frames.collect()
}

#[test]
fn link_that_is_renamed_is_the_same_link() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(member_b()));
    agent.poll(now);
    let renamed = LanLink {
        name: "lan0".to_owned(),
        ..link(1)
    };
    agent.links_changed(vec![renamed.clone()], now);
    agent.poll(now);
    assert_eq!(agent.state().links, [renamed]);
    assert_eq!(*agent.state().answering[&IP], [2]);
}

#[test]
fn link_that_was_renamed_while_it_was_down_is_used_again() {
    let now = Instant::now();
    let mut agent = cut_off(now);
    let renamed = LanLink {
        name: "lan0".to_owned(),
        ..link(1)
    };
    agent.links_changed(vec![renamed], now);
    agent.view_changed(seeing(member_b()));
    agent.poll(now);
    agent.poll(now + PROBE_TIME);
    assert_eq!(agent.state().election.owned(), 1);
}

#[test]
fn link_that_was_created_again_is_used_again_under_its_new_index() {
    let now = Instant::now();
    let mut agent = cut_off(now);
    let again = LanLink {
        index: 9,
        ..link(1)
    };
    agent.links_changed(vec![again], now);
    agent.view_changed(seeing(member_b()));
    agent.poll(now);
    agent.poll(now + PROBE_TIME);
    assert_eq!(*agent.state().answering[&IP], [9]);
}

#[test]
fn another_hardware_address_is_announced_at_once() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    let mac = Mac([2, 0, 0, 0, 0, 77]);
    let bond = LanLink { mac, ..link(1) };
    agent.links_changed(vec![bond.clone()], now + STALL_LIMIT);
    agent.poll(now + STALL_LIMIT);
    assert_eq!(announced_at(&mut agent), [mac].into());
    agent.links_changed(
        vec![LanLink {
            subnets: Vec::new(),
            ..bond
        }],
        now + STALL_LIMIT,
    );
    agent.poll(now + STALL_LIMIT);
    assert_eq!(announced_at(&mut agent), [].into());
}

#[test]
fn ip_whose_subnet_moves_to_another_nic_is_announced_there_at_once() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    let bare = LanLink {
        subnets: Vec::new(),
        ..link(1)
    };
    let with_address = LanLink {
        subnets: link(1).subnets,
        ..spare()
    };
    agent.links_changed(vec![bare, with_address], now + STALL_LIMIT);
    agent.poll(now + STALL_LIMIT);
    assert_eq!(*agent.state().answering[&IP], [3]);
    assert_eq!(announced_at(&mut agent), [spare().mac].into());
}

/// A second NIC, on another network.
fn spare() -> LanLink {
    LanLink {
        index: 3,
        name: "eth1".to_owned(),
        mac: Mac([2, 0, 0, 0, 1, 1]),
        subnets: vec!["198.51.100.1/24".parse().unwrap()],
    }
}

/// As [`cut_off`], with a second NIC that goes on working.
fn half_cut_off(now: Instant) -> Agent {
    let mut agent = cut_off(now);
    agent.links_changed(vec![spare()], now);
    agent.poll(now);
    agent.poll(now + Duration::from_millis(2001));
    agent
}

#[test]
fn node_without_a_link_on_an_ips_subnet_does_not_take_it_on_another() {
    let now = Instant::now();
    let mut agent = half_cut_off(now);
    for after in [2100, 2200, 5000, 60_000] {
        agent.poll(now + Duration::from_millis(after));
    }
    assert_eq!(agent.state().links, [spare()]);
    assert_eq!(agent.state().election.owned(), 0);
}

#[test]
fn link_that_is_back_beside_another_is_delayed_too() {
    let now = Instant::now();
    let mut agent = half_cut_off(now);
    let back = now + Duration::from_secs(5);
    agent.links_changed(vec![link(1), spare()], back);
    agent.poll(back + Duration::from_millis(1900));
    assert_eq!(agent.state().links, [spare()]);
    agent.view_changed(seeing(member_b()));
    agent.poll(back + Duration::from_millis(1950));
    assert_eq!(agent.state().links, [link(1), spare()]);
}

#[test]
fn link_over_which_no_peer_was_heard_is_used_as_soon_as_it_is_back() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.links_changed(vec![link(1), spare()], now);
    agent.view_changed(seeing(member_b()));
    agent.links_changed(vec![link(1)], now);
    agent.poll(now + STALL_LIMIT);
    agent.links_changed(vec![link(1), spare()], now + STALL_LIMIT);
    assert_eq!(agent.state().links, [link(1), spare()]);
    assert_eq!(agent.state().answering.len(), 1);
}

#[test]
fn node_that_was_alone_takes_its_ips_back_as_soon_as_its_link_is_back() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.links_changed(Vec::new(), now);
    agent.poll(now);
    agent.links_changed(vec![link(1)], now);
    agent.poll(now);
    assert_eq!(agent.state().election.owned(), 1);
}

#[test]
fn ip_whose_nic_is_gone_for_good_is_announced_on_another_one() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.links_changed(vec![link(1), spare()], now);
    agent.links_changed(vec![spare()], now);
    agent.poll(now + Duration::from_secs(35));
    assert_eq!(agent.state().election.owned(), 0, "it may come back");
    agent.poll(now + Duration::from_secs(36));
    assert_eq!(*agent.state().answering[&IP], [3]);
}

#[test]
fn while_no_node_has_a_link_on_an_ips_subnet_it_is_not_announced_on_another() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    let without_links = |node: &str, port: u16| Member {
        node: node.to_owned(),
        addr: (Ipv4Addr::LOCALHOST, port).into(),
        state: BTreeMap::new(),
        ..member_b()
    };
    let members = [without_links("a", 1), without_links("b", 2)];
    let members = members.map(|member| (member.node.clone(), Arc::new(member)));
    agent.view_changed(Arc::new(View {
        members: members.into(),
        ..View::default()
    }));
    agent.links_changed(vec![link(1), spare()], now);
    agent.links_changed(vec![spare()], now);
    agent.poll(now);
    run(&mut agent, now, Duration::from_secs(40));
    assert_eq!(agent.state().links, [spare()]);
    assert_eq!(agent.state().election.owned(), 0);
}

/// Whether the IP is announced on a link within two seconds after that has carrier, if the IP
/// was announced on [`link`] before.
fn is_soon_announced_on(back: &LanLink) -> bool {
    let start = Instant::now();
    let (mut agent, _) = owner(start);
    agent.view_changed(seeing(member_b()));
    agent.desired_changed(vec![(IP, Some(desired_on(["a"])))]);
    run(&mut agent, start, STALL_LIMIT);
    let lost = start + STALL_LIMIT;
    agent.links_changed(Vec::new(), lost);
    run(&mut agent, lost, STALL_LIMIT);
    assert!(agent.state().answering.is_empty());
    let usable = lost + STALL_LIMIT;
    agent.links_changed(vec![back.clone()], usable);
    let outputs = run(&mut agent, usable, Duration::from_secs(2));
    outputs.iter().any(|output| match output {
        Output::Send(index, frame) if frame.purpose() == Purpose::Announcement => {
            (*index, frame.sender()) == (back.index, back.mac)
        }
        _ => false,
    })
}

#[test]
fn changed_link_announces_its_ips_within_two_seconds() {
    let renamed = LanLink {
        name: "lan0".to_owned(),
        ..link(1)
    };
    let links = [
        LanLink {
            index: 9,
            ..link(1)
        },
        LanLink {
            index: 9,
            ..renamed.clone()
        },
        LanLink {
            mac: spare().mac,
            ..link(1)
        },
        renamed,
        link(1),
    ];
    for link in links {
        assert!(is_soon_announced_on(&link), "{link:?}");
    }
}

#[test]
fn only_the_loss_of_the_clusters_link_makes_a_node_with_two_nics_blame_itself() {
    let second = LanLink {
        index: 3,
        name: "eth1".to_owned(),
        mac: Mac([2, 0, 0, 0, 3, 1]),
        subnets: vec!["198.51.100.1/24".parse().unwrap()],
    };
    let own = Member {
        node: "a".to_owned(),
        addr: (link(1).subnets[0].addr(), 9618).into(),
        ..member_b()
    };
    for (left, expected) in [(link(1), None), (second.clone(), Some(Sign::LinkDown))] {
        let now = Instant::now();
        let (mut agent, _) = owner(now);
        let members =
            [own.clone(), member_b()].map(|member| (member.node.clone(), Arc::new(member)));
        agent.view_changed(Arc::new(View {
            members: members.into(),
            ..View::default()
        }));
        for links in [vec![link(1), second.clone()], vec![left]] {
            agent.links_changed(links, now);
            agent.poll(now);
        }
        assert_eq!(Sight::of("a", &agent.state(), &|_| true, now).own, expected);
    }
}
