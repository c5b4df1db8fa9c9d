//! Tests of nodes that the API server does not answer any longer.

use super::*;

#[test]
fn outdated_owner_hands_its_ip_over_and_answers_until_then() {
    let mut world = World::owning();
    world.outdated = true;
    assert_eq!(world.step(), []);
    assert!(world.owns(), "until the successor has claimed it");
    world.b_claims(Some(2));
    let to = Some("b".to_owned());
    assert_eq!(world.step(), [Action::Withdraw { ip: IP, to }]);
}

#[test]
fn ip_of_an_outdated_owner_is_taken_without_probing_and_not_given_back() {
    let mut world = World::owned_by_b();
    world.b(|b| b.outdated = true);
    let taken = world.step();
    let cause = Cause::HandOver;
    assert!(
        matches!(&taken[..], [Action::TakeOver { cause: it, .. }] if *it == cause),
        "{taken:?}"
    );
    world.b(|b| b.outdated = false);
    world.b_claims(None);
    assert_eq!(world.step(), [Action::Announce { ip: IP }]);
    assert_eq!(world.pass(Duration::from_secs(60)), []);
    assert!(world.owns());
}

#[test]
fn among_outdated_nodes_alone_nothing_moves() {
    let mut world = World::owned_by_b();
    world.b(|b| b.outdated = true);
    world.outdated = true;
    assert_eq!(world.step(), []);
    assert_eq!(world.pass(Duration::from_secs(60)), []);
}

#[test]
fn outdated_owner_keeps_its_ip_beside_an_isolated_node() {
    let mut world = World::owned_by_b();
    world.b(|b| b.outdated = true);
    world.lan.isolated = true;
    assert_eq!(world.step(), []);
    assert_eq!(world.pass(Duration::from_secs(60)), []);
}

/// Each would otherwise find the other ineligible, and take the IP back at once.
#[test]
fn outdated_node_takes_no_ip_from_an_outdated_owner_that_it_never_saw_eligible() {
    let mut world = World::new();
    world.desire(IP, nodes(["a"]));
    world.b_claims(Some(7));
    world.b(|b| b.outdated = true);
    (world.outdated, world.informed_since) = (true, None);
    assert_eq!(world.step(), []);
    assert_eq!(world.pass(Duration::from_secs(60)), []);
}
