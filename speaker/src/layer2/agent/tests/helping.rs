//! Tests what a speaker does for an owner whose speaker is being restarted.

use super::*;
use crate::layer2::election::Action;

/// Node `a`, which answers for `b`: the speaker there is being restarted, as `c` reports.
fn helper(now: Instant) -> Agent {
    let mut b = member_b();
    b.state.extend(gossip_keys::claims_of([(IP, 1)]));
    let (key, value) = gossip_keys::restarting_other("b", Some(0));
    let c = Member {
        node: "c".to_owned(),
        state: value.map(|value| (key, value)).into_iter().collect(),
        ..member_b()
    };
    let members = [b, c].map(|member| (member.node.clone(), Arc::new(member)));
    let settings = Settings {
        restart_limit: Duration::from_secs(60),
        ..settings()
    };
    let mut agent = alone_with(settings, now);
    agent.view_changed(Arc::new(View {
        members: members.into(),
        ..View::default()
    }));
    agent.expect_peers(BTreeSet::new());
    agent.poll(now);
    let outputs = agent.take_outputs();
    assert!(order(&outputs).contains(&"answer on behalf"));
    agent
}

/// What follows when a host with this hardware address announces the IP.
fn after_claim_of(mac: Mac) -> Vec<Output> {
    let now = Instant::now();
    let mut agent = helper(now);
    agent.observe(&Sighting {
        mac,
        ..sighting(FrameKind::Gratuitous, now)
    });
    agent.poll(now);
    agent.take_outputs()
}

/// The hardware addresses in each announcement: of its sender, and of the host that has the IP.
fn announced(outputs: &[Output]) -> Vec<(Mac, Mac)> {
    let announcements = outputs.iter().filter_map(|output| match output {
        Output::Send(2, frame) if frame.purpose() == Purpose::Announcement => {
            Some((frame.eth_src(), frame.sender()))
        }
        _ => None,
    });
    announcements.collect()
}

#[test]
fn foreign_hosts_claim_is_answered_with_the_owners_address_and_reported() {
    let outputs = after_claim_of(FOREIGN_MAC);
    assert_eq!(announced(&outputs), [(link(1).mac, link(2).mac); 2]);
    let (ip, mac) = (IP, FOREIGN_MAC);
    let conflict = Output::Note(Note::Action {
        action: Action::Conflict { ip, mac },
        silence: None,
    });
    assert!(outputs.contains(&conflict));
}

#[test]
fn what_another_helper_announces_with_the_owners_address_is_no_claim() {
    let outputs = after_claim_of(link(2).mac);
    assert!(announced(&outputs).is_empty());
    let is_action = |output: &Output| matches!(output, Output::Note(Note::Action { .. }));
    assert!(!outputs.iter().any(is_action), "{outputs:?}");
}

#[test]
fn only_a_client_that_retransmits_twice_shows_that_the_answers_are_lost() {
    let client =
        crate::layer2::wire::client::Client::new(FOREIGN_MAC, [192, 0, 2, 9].into()).unwrap();
    for (gap, requests, are_lost) in [
        (1_000, 3, true),
        (1_000, 2, false),
        (250, 20, false),
        (5_000, 9, false),
    ] {
        let now = Instant::now();
        let mut agent = helper(now);
        (0..requests).for_each(|count| {
            agent.client_asked(IP, client, now + Duration::from_millis(gap * count))
        });
        let report = Output::Publish(vec![gossip_keys::unhelped("b", true)]);
        assert_eq!(
            agent.take_outputs().contains(&report),
            are_lost,
            "{requests} requests, {gap} ms apart"
        );
    }
}
