//! Tests of speakers that gossip does not show, because a firewall drops it.

use super::*;
use crate::layer2::election::rank;
use crate::layer2::wire::hello::ANYONE;

/// The second NIC of a node, on another network.
fn second_link(number: u8) -> LanLink {
    LanLink {
        index: 3,
        name: "eth1".to_owned(),
        mac: Mac([2, 0, 0, 0, 1, number]),
        subnets: vec![format!("198.51.100.{number}/24").parse().unwrap()],
    }
}

/// The nonces of the hellos to unknown hosts.
fn questions(agent: &mut Agent) -> Vec<u64> {
    let outputs = agent.take_outputs().into_iter();
    let questions = outputs.filter_map(|output| match output {
        Output::Hello { request, .. } if request.to == ANYONE => Some(request.nonce),
        _ => None,
    });
    questions.collect()
}

/// The speaker of `b` claims the IP on this link. Returns the hellos that follow its reply.
fn introduce_b(agent: &mut Agent, theirs: &LanLink, now: Instant) -> Vec<u64> {
    agent.observe(&Sighting {
        link: theirs.index,
        mac: theirs.mac,
        ..sighting(FrameKind::Gratuitous, now)
    });
    let nonce = questions(agent)[0];
    agent.hello_answered(&HelloAnswer {
        form: HelloForm::Plain,
        link: theirs.index,
        node: "b".to_owned(),
        mac: theirs.mac,
        nonce,
        revision: 0,
        at: now,
    });
    questions(agent)
}

#[test]
fn speaker_that_only_hellos_show_is_known_on_each_of_its_links() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.links_changed(vec![link(1), second_link(1)], now);
    let theirs = [link(2), second_link(2)];
    for link in &theirs {
        assert!(introduce_b(&mut agent, link, now).is_empty());
    }
    let members = agent.state().peers.members();
    for link in &theirs {
        assert_eq!(members.with_mac(link.mac), Some(&"b".to_owned()));
    }
}

#[test]
fn unlisted_link_of_peer_causes_no_hello_loop() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(member_b()));
    agent.links_changed(vec![link(1), second_link(1)], now);
    assert!(introduce_b(&mut agent, &second_link(2), now).is_empty());
}

/// A node whose speaker was removed goes on, and asks and answers for its own address.
#[test]
fn forgotten_peer_is_kept_only_if_seen_with_service_ip() {
    let now = Instant::now();
    let own = Ipv4Addr::new(192, 0, 2, 2).into();
    for (ip, is_remembered) in [(IP, true), (own, false)] {
        let (mut agent, _) = owner(now);
        agent.view_changed(seeing(Member {
            alive: false,
            ..member_b()
        }));
        agent.poll(now);
        agent.observe(&Sighting {
            ip,
            mac: link(2).mac,
            ..sighting(FrameKind::Reply, now)
        });
        agent.view_changed(Arc::default());
        let members = agent.state().peers.members();
        assert_eq!(members.get("b").is_some(), is_remembered);
    }
}

#[test]
fn arp_cache_does_not_keep_down_peer_in_table() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(Member {
        alive: false,
        ..member_b()
    }));
    let second = Duration::from_secs(1);
    run(&mut agent, now, second);
    agent.observe(&Sighting {
        mac: link(2).mac,
        ..sighting(FrameKind::Reply, now + second)
    });
    agent.view_changed(Arc::default());
    assert!(agent.state().peers.members().get("b").is_none());
}

/// The network drops hellos, and a switch answers ARP in the name of `b`, which had the IP. The
/// kernel there goes on, and asks for its neighbours.
#[test]
fn ip_leaves_speakerless_node_despite_arp_cache_and_kernel_arp() {
    let own = Ipv4Addr::new(192, 0, 2, 2).into();
    let mut now = Instant::now();
    let mut agent = alone(now);
    agent.expect_peers(BTreeSet::new());
    let mut b = member_b();
    b.state.extend(gossip_keys::claims_of([(IP, 1)]));
    for (alive, seconds) in [(true, 10), (false, 180)] {
        b.alive = alive;
        agent.view_changed(seeing(b.clone()));
        let end = now + Duration::from_secs(seconds);
        while now < end {
            now += STALL_LIMIT / 4;
            agent.poll(now);
            if order(&agent.take_outputs()).contains(&"probe") {
                for (kind, ip) in [(FrameKind::Reply, IP), (FrameKind::Request, own)] {
                    let (mac, seen) = (link(2).mac, sighting(kind, now));
                    agent.observe(&Sighting { ip, mac, ..seen });
                }
            }
        }
    }
    assert_eq!(agent.state().election.owned(), 1);
}

/// `b` and `c` were members before. `b` answers no hellos, and `c`, which had the IP, nothing.
#[test]
fn speaker_that_is_cut_off_takes_no_ip_from_a_node_that_it_has_never_heard() {
    let now = Instant::now();
    for is_outranked in [true, false] {
        let mut names = (0..).map(|number| format!("node-{number}"));
        let new = names.find(|node| (rank(IP, node) > rank(IP, "a")) == is_outranked);
        let dead = |node: &str, state| Member {
            node: node.to_owned(),
            alive: false,
            state,
            ..member_b()
        };
        let members = [
            dead("b", member_b().state),
            dead("c", gossip_keys::claims_of([(IP, 1)])),
        ];
        let mut agent = alone(now);
        agent.view_changed(Arc::new(View {
            members: members
                .map(|member| (member.node.clone(), Arc::new(member)))
                .into(),
            ..View::default()
        }));
        agent.expect_peers(BTreeSet::new());
        agent.poll(now);
        agent.observe(&Sighting {
            ip: Ipv4Addr::new(192, 0, 2, 2).into(),
            mac: link(2).mac,
            ..sighting(FrameKind::Reply, now)
        });
        agent.observe(&sighting(FrameKind::Reply, now));
        agent.speaker_met(IP, &new.unwrap(), FOREIGN_MAC.into(), now);
        run(&mut agent, now, PROBE_TIME * 2);
        assert_eq!(agent.state().election.owned(), 0);
    }
}

/// The peer hears other speakers, so it never backs off.
#[test]
fn cut_off_speaker_yields_to_persistent_lower_rank() {
    let start = Instant::now();
    let mut names = (0..).map(|number| format!("node-{number}"));
    let lower = names.find(|node| rank(IP, node) < rank(IP, "a")).unwrap();
    let (mut agent, _) = owner(start);
    for (milliseconds, owned) in [(0, 1), (50, 1), (690, 1), (710, 0)] {
        let now = start + Duration::from_millis(milliseconds);
        agent.speaker_met(IP, &lower, FOREIGN_MAC.into(), now);
        assert_eq!(agent.state().election.owned(), owned, "{milliseconds} ms");
    }
}

#[test]
fn only_cut_off_speaker_yields_to_host_with_speakers_address() {
    let now = Instant::now();
    let mut names = (0..).map(|number| format!("node-{number}"));
    let higher = names.find(|node| rank(IP, node) > rank(IP, "a")).unwrap();
    for (hears_b, owned) in [(true, 1), (false, 0)] {
        let (mut agent, _) = owner(now);
        if hears_b {
            agent.view_changed(seeing(member_b()));
        }
        agent.speaker_met(IP, &higher, FOREIGN_MAC.into(), now);
        agent.poll(now);
        assert_eq!(agent.state().election.owned(), owned);
    }
}
