//! Tests of a speaker that stops.

use super::*;

#[test]
fn leaving_node_waits_for_its_successor_and_then_deletes_its_claims() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.view_changed(seeing(member_b()));
    agent.leave(Leaving::ForGood, now);
    agent.poll(now);
    assert!(!agent.has_left(now + Duration::from_secs(5)));
    assert!(agent.has_left(now + Duration::from_millis(5001)));
    let retired = agent.retire().unwrap();
    assert!(
        retired
            .iter()
            .all(|(key, value)| gossip_keys::is_claims(key) && value.is_none())
    );
    assert_eq!(retired.len(), 1);
}

#[test]
fn unsettled_speaker_exits_without_draining() {
    let now = Instant::now();
    let mut agent = alone(now);
    agent.take_outputs();
    agent.leave(Leaving::ToRestart, now);
    assert!(agent.has_left(now) && agent.retire().is_none());
    assert_eq!(agent.take_outputs(), []);
}

#[test]
fn leaving_node_without_ips_has_left_at_once() {
    let now = Instant::now();
    let (mut agent, _) = owner(now);
    agent.leave(Leaving::ForGood, now);
    agent.poll(now);
    assert!(agent.has_left(now) && agent.retire() == Some(Vec::new()));
}
