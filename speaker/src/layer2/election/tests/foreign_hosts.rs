//! Tests of hosts that are not speakers.

use super::*;

#[test]
fn ip_that_a_foreign_host_answers_for_is_not_announced() {
    let mut world = World::new();
    world.members.remove("b");
    world.step();
    assert_eq!(
        world.claim_seen(FOREIGN_MAC),
        [Action::Conflict {
            ip: IP,
            mac: FOREIGN_MAC
        }]
    );
    assert_eq!(world.pass(Duration::from_secs(1)), []);
    assert!(!world.owns());
}

#[test]
fn host_that_answers_for_everything_stops_no_failover() {
    for reachability in [Reachability::Unknown, Reachability::Failed] {
        let mut world = World::owned_by_b();
        world.b(|b| b.alive = false);
        world.see_b(reachability);
        world.step();
        world.claim_seen(FOREIGN_MAC);
        world.pass(Timing::default().probe_time);
        assert!(world.owns(), "{reachability:?}");
        world.now += Timing::default().conflict_retry_delay;
        let defended = world.claim_seen(FOREIGN_MAC);
        assert!(defended.contains(&Action::Announce { ip: IP }));
    }
}

#[test]
fn owner_that_verifies_loses_no_ip_to_a_foreign_host() {
    let mut world = World::owning();
    world.election.verify(world.now);
    let (ip, mac) = (IP, FOREIGN_MAC);
    assert_eq!(world.claim_seen(mac), [Action::Conflict { ip, mac }]);
    let later = world.pass(Timing::default().probe_time);
    assert_eq!(later, [Action::Announce { ip }]);
    assert!(world.owns());
}

#[test]
fn returning_owner_retakes_ip_despite_foreign_claim() {
    let mut world = World::owning();
    world.desire(IP, nodes(["a"]));
    let links = std::mem::take(&mut world.links);
    world.step();
    assert!(!world.owns());
    world.links = links;
    world.step();
    world.claim_seen(FOREIGN_MAC);
    world.pass(Timing::default().initial_probe);
    assert!(world.owns());
}

#[test]
fn forged_mac_of_dead_owner_does_not_stop_failover() {
    let mut world = World::owned_by_b();
    world.member("c", |c| c.alive = false);
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Failed);
    let c = "c".to_owned();
    world.lan.reachability.insert(c, Reachability::Reachable);
    assert!(matches!(world.step()[..], [Action::Probe { ip: IP, .. }]));
    world.claim_seen(MAC_OF_B);
    world.pass(Timing::default().probe_time);
    assert!(world.owns());
}

#[test]
fn forged_mac_of_dead_owner_does_not_displace_successor() {
    let mut world = World::new();
    world.election = Election::new("c".to_owned(), Timing::default());
    world.desire(IP, nodes(["b", "c"]));
    assert!(rank(IP, "b") > rank(IP, "c"), "b would not yield");
    world.b_claims(Some(7));
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Failed);
    world.step();
    for _ in 0..9 {
        world.claim_seen(MAC_OF_B);
        assert!(world.owns());
        world.now += Timing::default().probe_time / 2;
    }
}

#[test]
fn forged_mac_of_live_peer_is_reported() {
    let mut world = World::new();
    world.desire(IP, nodes(["a"]));
    world.step();
    for _ in 0..8 {
        assert_eq!(world.claim_seen(MAC_OF_B), [], "gossip may be late");
        world.pass(Timing::default().retry_delay);
    }
    let (ip, mac) = (IP, MAC_OF_B);
    assert_eq!(world.claim_seen(mac), [Action::Conflict { ip, mac }]);
    world.step();
    assert_eq!(world.election.foreign_host(IP), Some(mac.into()));
    assert!(!world.owns());
}

#[test]
fn forged_mac_of_live_peer_blocks_ip_for_seconds_only() {
    let mut world = World::owning();
    world.desire(IP, nodes(["a"]));
    world.step();
    world.election.verify(world.now);
    world.claim_seen(MAC_OF_B);
    assert!(!world.owns(), "b may have taken it over");
    for _ in 0..10 {
        world.pass(Timing::default().retry_delay);
        world.claim_seen(MAC_OF_B);
    }
    assert!(world.owns());
}

#[test]
fn foreign_hosts_claim_on_an_owned_ip_is_answered_at_a_limited_rate() {
    let mut world = World::owning();
    let conflict = Action::Conflict {
        ip: IP,
        mac: FOREIGN_MAC,
    };
    assert_eq!(
        world.claim_seen(FOREIGN_MAC),
        [conflict.clone(), Action::Announce { ip: IP }]
    );
    assert_eq!(
        world.claim_seen(FOREIGN_MAC),
        std::slice::from_ref(&conflict)
    );
    world.now += Timing::default().conflict_retry_delay;
    assert_eq!(
        world.claim_seen(FOREIGN_MAC),
        [conflict, Action::Announce { ip: IP }]
    );
    assert!(world.owns());
}

#[test]
fn foreign_host_is_named_until_the_ip_is_taken() {
    let mut world = World::new();
    world.members.remove("b");
    world.step();
    world.claim_seen(FOREIGN_MAC);
    assert_eq!(world.election.foreign_host(IP), Some(FOREIGN_MAC.into()));
    world.pass(Timing::default().conflict_retry_delay);
    world.pass(Timing::default().initial_probe);
    assert!(world.owns());
    assert_eq!(world.election.foreign_host(IP), None);
}

#[test]
fn only_the_first_successor_probes_an_ip_that_a_foreign_host_uses() {
    let mut world = World::new();
    world.b(|b| {
        b.conflicts.insert(IP);
    });
    let first = rank(IP, "a") > rank(IP, "b");
    let probes = |actions: Vec<Action>| {
        actions
            .iter()
            .any(|action| matches!(action, Action::Probe { .. }))
    };
    let mut probed = probes(world.step());
    probed |= probes(world.pass(Timing::default().rank_backoff * 3));
    assert_eq!(probed, first);
}

#[test]
fn host_that_turns_out_to_be_a_speaker_is_no_longer_reported_as_foreign() {
    let mut world = World::new();
    world.members.remove("b");
    world.step();
    world.claim_seen(MAC_OF_B);
    assert_eq!(world.election.foreign_host(IP), Some(MAC_OF_B.into()));
    world.b(|b| b.macs = BTreeSet::from([MAC_OF_B]));
    world.step();
    assert_eq!(world.election.foreign_host(IP), None);
    let soon = world.pass(Timing::default().retry_delay);
    assert!(matches!(soon[..], [Action::Probe { .. }]), "{soon:?}");
}

#[test]
fn ip_of_unheard_speaker_is_probed_rarely() {
    let mut world = World::new();
    world.b(|b| b.alive = false);
    world.see_b(Reachability::Reachable);
    assert!(matches!(world.step()[..], [Action::Probe { .. }]));
    world.claim_seen(MAC_OF_B);
    assert_eq!(world.pass(Duration::from_secs(29)), []);
    let later = world.pass(Duration::from_secs(1));
    assert!(matches!(later[..], [Action::Probe { .. }]), "{later:?}");
}
