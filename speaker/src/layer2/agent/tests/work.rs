//! Tests of the work that one change causes, with few and with many IPs.

use super::*;
use crate::layer2::election::Action;

/// What one change causes until the agent is at rest again.
#[derive(Debug, Default, PartialEq, Eq)]
struct Work {
    decisions: u64,
    keys: usize,
    frames: usize,
    table_entries: usize,
}

fn ip(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(0x0a00_0000 + number).into()
}

/// Node `a`, which owns every second one of so many IPs, beside `b`, which owns the others.
fn half_of(ips: u32, now: Instant) -> Agent {
    let mut agent = alone(now);
    agent.view_changed(seeing(b_owning(0..ips)));
    let all = (0..ips).map(|number| (ip(number), Some(desired())));
    agent.desired_changed(all.collect());
    agent.expect_peers(BTreeSet::new());
    work(&mut agent, now);
    agent
}

/// `b` owns the IPs with odd numbers.
fn b_owning(ips: impl Iterator<Item = u32>) -> Member {
    let mut b = member_b();
    let odd = ips.filter(|number| number % 2 == 1);
    let claims = odd.map(|number| (ip(number), 1));
    b.state.extend(gossip_keys::claims_of(claims));
    b
}

/// Polls until nothing more follows.
fn work(agent: &mut Agent, now: Instant) -> Work {
    let before = agent.state().election.decisions();
    let mut work = Work::default();
    for _ in 0..4 {
        agent.poll(now);
        for output in agent.take_outputs() {
            match output {
                Output::Publish(keys) => work.keys += keys.len(),
                Output::Send(..) => work.frames += 1,
                Output::Answer(changes) => work.table_entries += changes.len(),
                _ => {}
            }
        }
    }
    work.decisions = agent.state().election.decisions() - before;
    work
}

/// The work that a change causes with 100, 1,000 and 10,000 IPs.
fn works(change: impl Fn(&mut Agent, u32, Instant)) -> [Work; 3] {
    [100, 1_000, 10_000].map(|ips| {
        let start = Instant::now();
        let mut agent = half_of(ips, start);
        // Announcements of the beginning are over, and no refresh is due.
        agent.take_outputs();
        let now = start + STALL_LIMIT / 2;
        work(&mut agent, now);
        change(&mut agent, ips, now);
        work(&mut agent, now)
    })
}

#[test]
fn work_for_one_ip_does_not_grow_with_the_number_of_ips() {
    let new_service = works(|agent, ips, _| {
        agent.desired_changed(vec![(ip(ips), Some(desired()))]);
    });
    let claim = works(|agent, ips, _| {
        agent.view_changed(seeing(b_owning((0..ips).chain([ips + 65]))));
    });
    let deleted = works(|agent, _, _| agent.desired_changed(vec![(ip(0), None)]));
    for works in [new_service, claim, deleted] {
        let [few, _, _] = &works;
        assert!(few.decisions <= 5 && few.keys <= 5, "{works:?}");
        assert!(
            works.iter().all(|work| work.decisions == few.decisions),
            "{works:?}"
        );
        assert!(works.iter().all(|work| work.keys == few.keys), "{works:?}");
        assert!(works.iter().all(|work| work.frames <= 2), "{works:?}");
        assert!(
            works.iter().all(|work| work.table_entries <= 2),
            "{works:?}"
        );
    }
}

#[test]
fn joining_peer_without_claims_steps_no_ips() {
    let works = works(|agent, ips, _| {
        let c = Member {
            node: "c".to_owned(),
            state: BTreeMap::new(),
            ..member_b()
        };
        let members = [b_owning(0..ips), c].map(|member| (member.node.clone(), Arc::new(member)));
        agent.view_changed(Arc::new(View {
            members: members.into(),
            ..View::default()
        }));
    });
    // One IP may still be without an owner.
    assert!(works.iter().all(|work| work.decisions <= 3), "{works:?}");
}

#[test]
fn changed_node_addresses_step_only_those_ips() {
    let works = works(|agent, ips, _| {
        let mut on_lan = link(2);
        on_lan.subnets = vec!["192.0.2.22/24".parse().unwrap()];
        let elsewhere = BTreeSet::from(["10.0.0.0/32".parse().unwrap()]);
        let mut b = b_owning(0..ips);
        for (key, value) in [
            gossip_keys::links(&[on_lan]),
            gossip_keys::addresses(&elsewhere),
        ] {
            b.state.extend(value.map(|value| (key, value)));
        }
        agent.view_changed(seeing(b));
    });
    let of_one = works[0].decisions;
    assert!((1..=5).contains(&of_one), "{works:?}");
    assert!(
        works.iter().all(|work| work.decisions == of_one),
        "{works:?}"
    );
}

#[test]
fn frame_from_a_foreign_host_concerns_its_ip_only() {
    let works = works(|agent, _, now| {
        let ip = ip(0);
        agent.observe(&Sighting {
            ip,
            ..sighting(FrameKind::Gratuitous, now)
        });
    });
    assert!(
        works
            .iter()
            .all(|work| work.decisions == 0 && work.keys == 0),
        "{works:?}"
    );
}

#[test]
fn failover_of_all_ips_needs_bounded_probes() {
    for ips in [100, 1_000, 10_000] {
        let start = Instant::now();
        let mut agent = half_of(ips, start);
        agent.take_outputs();
        let (mut questions, mut taken, mut now) = (0, 0, start);
        while taken < ips / 2 {
            now += Duration::from_millis(5);
            assert!(
                now < start + Duration::from_secs(2),
                "{taken} of {ips} taken"
            );
            let dead = Member {
                alive: false,
                silent_since: Some(start),
                ..b_owning(0..ips)
            };
            agent.view_changed(seeing(dead));
            agent.poll(now);
            for output in agent.take_outputs() {
                match output {
                    Output::Hello { .. } => questions += 1,
                    Output::Send(_, frame) if frame.purpose() != Purpose::Announcement => {
                        questions += 1;
                    }
                    Output::Note(Note::Action { action, .. }) => {
                        taken += u32::from(matches!(action, Action::TakeOver { .. }));
                    }
                    _ => {}
                }
            }
        }
        assert!(questions <= 40, "{questions} questions for {ips} IPs");
    }
}
