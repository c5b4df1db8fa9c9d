//! Tests of endpoints that move under the policy `Local`, so that another node becomes the only
//! candidate or the only one not in reserve. Also tests of IPs without endpoints.

use super::*;

const PATIENCE: Duration = Duration::from_secs(15);
const MOMENT: Duration = Duration::from_millis(1);

/// Both nodes have an endpoint for the IP from now on, or none has.
fn serve(world: &mut World, served: bool) -> Vec<Action> {
    let candidates = if served {
        nodes(["a", "b"])
    } else {
        Arc::default()
    };
    world.desire(IP, candidates);
    world.unserved = (!served).then_some(IP).into_iter().collect();
    world.step()
}

#[test]
fn ip_without_endpoints_is_withdrawn_unless_they_return_soon() {
    let mut world = World::owning();
    for _ in 0..2 {
        assert_eq!(serve(&mut world, false), []);
        assert_eq!(world.pass(PATIENCE - MOMENT), []);
        assert_eq!(serve(&mut world, true), []);
    }
    assert_eq!(world.pass(PATIENCE), []);
    assert_eq!(serve(&mut world, false), []);
    assert_eq!(world.pass(PATIENCE - MOMENT), []);
    assert!(world.owns());
    assert_eq!(world.pass(MOMENT), [Action::Withdraw { ip: IP, to: None }]);
}

#[test]
fn ip_without_endpoints_stays_while_the_api_server_is_down_and_for_a_while_after_that() {
    let mut world = World::owning();
    serve(&mut world, false);
    world.informed_since = None;
    for _ in 0..20 {
        assert_eq!(world.pass(PATIENCE), []);
    }
    world.now += PATIENCE / 2;
    world.informed_since = Some(world.now);
    assert_eq!(world.pass(PATIENCE - MOMENT), []);
    assert!(world.owns());
    assert_eq!(world.pass(MOMENT), [Action::Withdraw { ip: IP, to: None }]);
}

#[test]
fn node_that_leaves_does_not_wait_for_endpoints() {
    let mut world = World::owning();
    serve(&mut world, false);
    world.draining = true;
    assert_eq!(world.step(), [Action::Withdraw { ip: IP, to: None }]);
}

#[test]
fn node_with_the_new_endpoint_takes_the_ip_at_once_without_probing() {
    let mut world = World::owned_by_b();
    world.desire(IP, nodes(["a"]));
    let expected = Action::TakeOver {
        ip: IP,
        epoch: 8,
        cause: Cause::HandOver,
        from: Some("b".to_owned()),
    };
    assert_eq!(world.step(), [expected]);
    assert!(world.owns());
}

#[test]
fn owner_without_endpoint_answers_until_successor_claims() {
    let mut world = World::owning();
    world.desire(IP, nodes(["b"]));
    assert_eq!(world.step(), []);
    assert!(world.owns());
    world.b_claims(Some(2));
    world.step();
    assert!(!world.owns());
}

#[test]
fn owner_in_reserve_yields_at_once_also_while_its_speaker_is_restarted() {
    for restarting in [None, Some("b".to_owned())] {
        let mut world = World::owned_by_b();
        world
            .candidates()
            .insert("b".to_owned(), Preference::Reserve);
        let restarting = restarting.into_iter().collect();
        world.members.set_restarting(restarting);
        assert_eq!(world.step().len(), 1);
        assert!(world.owns());
    }
}

#[test]
fn owner_in_reserve_keeps_the_ip_while_no_other_node_can_take_it() {
    let mut world = World::owning();
    world
        .candidates()
        .insert("a".to_owned(), Preference::Reserve);
    world.members.set_restarting(["b".to_owned()].into());
    assert_eq!(world.step(), []);
    assert!(world.owns());
    world.members.set_restarting(BTreeSet::new());
    assert_eq!(world.step(), []);
    assert!(world.owns(), "the other node has not claimed it yet");
    world.b_claims(Some(2));
    world.step();
    assert!(!world.owns());
}
