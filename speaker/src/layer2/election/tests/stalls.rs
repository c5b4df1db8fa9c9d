//! Tests of an owner that verifies its claims after a stall.

use super::*;

#[test]
fn after_a_stall_the_owner_is_mute_until_it_has_probed() {
    let mut world = World::owning();
    let probed = world.election.verify(world.now);
    assert!(matches!(probed[..], [Action::Probe { .. }]));
    assert!(!world.owns());
    assert_eq!(
        world.pass(Timing::default().probe_time),
        [Action::Announce { ip: IP }]
    );
    assert!(world.owns());
}

#[test]
fn after_a_stall_an_ip_that_another_host_answers_for_is_withdrawn() {
    let mut world = World::owning();
    world.election.verify(world.now);
    let to = Some("b".to_owned());
    assert_eq!(
        world.claim_seen(MAC_OF_B),
        [Action::Withdraw { ip: IP, to }]
    );
    assert_eq!(world.election.owned(), 0);
}
