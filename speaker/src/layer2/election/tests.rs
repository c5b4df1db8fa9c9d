//! Tests of the decisions of one node, one situation each.

mod endpoints;
mod foreign_hosts;
mod outdated;
mod probing;
mod spread;
mod stalls;
mod work;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{
    Action, Candidates, Cause, Election, ElectionInput, Epoch, FLAP_LIMIT, LanState, MemberState,
    Members, Preference, Reachability, Timing, Touched, rank,
};
use ferrolb_core::mac::Mac;

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const FOREIGN_MAC: Mac = Mac([2, 0, 0, 0, 0, 99]);
const MAC_OF_B: Mac = Mac([2, 0, 0, 0, 0, 2]);

fn nodes<const N: usize>(names: [&str; N]) -> Arc<Candidates> {
    Arc::new(
        names
            .map(|name| (name.to_owned(), Preference::NEUTRAL))
            .into(),
    )
}

/// Node `a`, and node `b` as it sees it.
struct World {
    election: Election,
    members: Members,
    candidates: BTreeMap<IpAddr, Arc<Candidates>>,
    links: BTreeMap<IpAddr, Arc<[u32]>>,
    unserved: BTreeSet<IpAddr>,
    /// None while the API server does not answer.
    informed_since: Option<Instant>,
    lan: LanState,
    draining: bool,
    outdated: bool,
    now: Instant,
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            election: Election::new("a".to_owned(), Timing::default()),
            members: Members::default(),
            candidates: BTreeMap::new(),
            links: BTreeMap::new(),
            unserved: BTreeSet::new(),
            informed_since: Some(Instant::now()),
            lan: LanState::default(),
            draining: false,
            outdated: false,
            now: Instant::now(),
        };
        world.desire(IP, nodes(["a", "b"]));
        world.b(|b| {
            b.alive = true;
            b.macs = BTreeSet::from([MAC_OF_B]);
        });
        world
    }

    fn desire(&mut self, ip: IpAddr, candidates: Arc<Candidates>) {
        self.candidates.insert(ip, candidates);
        self.links.insert(ip, [2].into());
    }

    fn candidates(&mut self) -> &mut Candidates {
        Arc::make_mut(self.candidates.get_mut(&IP).unwrap())
    }

    /// Node `a` owns the IP with epoch 1.
    fn owning() -> Self {
        let mut world = Self::new();
        world.desire(IP, nodes(["a"]));
        world.step();
        world.pass(Timing::default().initial_probe);
        assert!(world.owns());
        world.desire(IP, nodes(["a", "b"]));
        world.step();
        world
    }

    /// Node `b` owns the IP with epoch 7.
    fn owned_by_b() -> Self {
        let mut world = Self::new();
        world.b_claims(Some(7));
        assert_eq!(world.step(), []);
        world
    }

    fn b(&mut self, change: impl FnOnce(&mut MemberState)) {
        self.member("b", change);
    }

    fn member(&mut self, node: &str, change: impl FnOnce(&mut MemberState)) {
        let mut state = self.members.get(node).cloned().unwrap_or_default();
        change(&mut state);
        self.members.set(&node.to_owned(), state);
    }

    fn b_claims(&mut self, epoch: Option<Epoch>) {
        self.members.claim(IP, &"b".to_owned(), epoch);
    }

    /// Everything may have changed.
    fn step(&mut self) -> Vec<Action> {
        let nodes = true;
        self.step_for(Touched {
            nodes,
            ..Touched::default()
        })
    }

    fn step_for(&mut self, touched: Touched) -> Vec<Action> {
        let preferring = self.candidates.iter();
        let preferring = preferring.filter(|(_, nodes)| {
            nodes
                .values()
                .any(|preference| *preference > Preference::NEUTRAL)
        });
        let input = ElectionInput {
            members: &self.members,
            candidates: &self.candidates,
            links: &self.links,
            preferring: &preferring.map(|(ip, _)| *ip).collect(),
            unserved: &self.unserved,
            informed_since: self.informed_since.unwrap_or(self.now),
            listed_at: self.informed_since.map(|_| self.now),
            lan: &self.lan,
            draining: self.draining,
            outdated: self.outdated,
        };
        self.election.step(&input, touched, self.now)
    }

    fn pass(&mut self, time: Duration) -> Vec<Action> {
        self.now += time;
        self.step_for(Touched::default())
    }

    fn claim_seen(&mut self, mac: Mac) -> Vec<Action> {
        let (members, lan) = (&self.members, &self.lan);
        self.election
            .claim_seen(IP, mac.into(), members, lan, self.now)
    }

    /// Sets what our probes show about `b`.
    fn see_b(&mut self, reachability: Reachability) {
        self.lan.reachability.insert("b".to_owned(), reachability);
    }

    fn owns(&self) -> bool {
        self.election.answers(IP)
    }
}

#[test]
fn suspects_ip_is_taken_only_after_probing() {
    let mut world = World::owned_by_b();
    world.b(|b| b.alive = false);
    let probed = world.step();
    assert!(matches!(probed[..], [Action::Probe { ip: IP, .. }]));
    assert!(!world.owns());
    let taken = world.pass(Timing::default().probe_time);
    let expected = Action::TakeOver {
        ip: IP,
        epoch: 8,
        cause: Cause::Failover,
        from: Some("b".to_owned()),
    };
    assert_eq!(taken, [expected]);
    assert!(world.owns());
}

#[test]
fn suspect_that_answers_on_the_lan_keeps_its_ip() {
    let mut world = World::owned_by_b();
    world.b(|b| b.alive = false);
    world.step();
    assert_eq!(world.claim_seen(MAC_OF_B), []);
    assert_eq!(world.pass(Timing::default().probe_time), []);
    assert!(!world.owns());
    let later = world.pass(Timing::default().retry_delay);
    assert!(
        matches!(later[..], [Action::Probe { .. }]),
        "probes again: {later:?}"
    );
}

#[test]
fn ips_of_down_owner_are_taken_without_probes() {
    for ips in [1u32, 100, 1_000] {
        let mut world = World::new();
        world.desire(IP, nodes(["a", "b"]));
        let ips: Vec<IpAddr> = (0..ips)
            .map(|number| Ipv4Addr::from_bits(0x0a00_0000 + number).into())
            .collect();
        for ip in &ips {
            world.desire(*ip, nodes(["a", "b"]));
            world.members.claim(*ip, &"b".to_owned(), Some(7));
        }
        world.step();
        world.b(|b| b.alive = false);
        world.see_b(Reachability::Probing);
        let early = world.step();
        assert!(!early.iter().any(is_takeover), "before the answer is due");
        world.see_b(Reachability::Failed);
        let taken = world.step();
        assert_eq!(
            taken.iter().filter(|action| is_takeover(action)).count(),
            ips.len()
        );
        assert!(
            !taken
                .iter()
                .any(|action| matches!(action, Action::Probe { .. }))
        );
    }
}

fn is_takeover(action: &Action) -> bool {
    matches!(action, Action::TakeOver { .. })
}

#[test]
fn higher_claim_makes_the_owner_withdraw() {
    let mut world = World::owning();
    world.b_claims(Some(2));
    let to = Some("b".to_owned());
    assert_eq!(world.step(), [Action::Withdraw { ip: IP, to }]);
    assert!(!world.owns());
}

#[test]
fn owner_announces_when_lower_claim_appears_and_disappears() {
    let mut world = World::owning();
    world.b_claims(Some(0));
    assert_eq!(world.step(), [Action::Announce { ip: IP }]);
    assert_eq!(world.step(), []);
    world.b_claims(None);
    assert_eq!(world.step(), [Action::Announce { ip: IP }]);
    assert!(world.owns());
}

#[test]
fn owner_announces_again_when_peer_returns() {
    let mut world = World::owning();
    world.b(|b| b.alive = false);
    assert_eq!(world.step(), []);
    world.b(|b| b.alive = true);
    assert_eq!(world.step(), [Action::Announce { ip: IP }]);
    assert_eq!(world.step(), []);
}

#[test]
fn next_owner_exceeds_any_claimed_epoch() {
    for claimed in [Epoch::MAX / 2 - 1, Epoch::MAX / 2, Epoch::MAX] {
        let mut world = World::new();
        world.b_claims(Some(claimed));
        world.step();
        world.b(|b| b.alive = false);
        world.step();
        world.pass(Timing::default().probe_time);
        assert_ne!(world.election.epoch(IP), Some(claimed));
        world.b(|b| b.alive = true);
        world.step();
        assert!(world.owns(), "{claimed}");
    }
}

#[test]
fn draining_owner_answers_until_its_successor_has_claimed() {
    let mut world = World::owning();
    world.draining = true;
    assert_eq!(world.step(), []);
    assert!(world.owns());
    world.b_claims(Some(2));
    world.step();
    assert!(!world.owns());
}

#[test]
fn successor_of_a_draining_owner_does_not_probe() {
    let mut world = World::owned_by_b();
    world.b(|b| b.draining = true);
    let taken = world.step();
    assert!(
        matches!(
            taken[..],
            [Action::TakeOver {
                epoch: 8,
                cause: Cause::HandOver,
                ..
            }]
        ),
        "{taken:?}"
    );
}

#[test]
fn successor_does_not_wait_for_starting_peer() {
    let mut world = World::new();
    world.election = Election::new("c".to_owned(), Timing::default());
    world.desire(IP, nodes(["b", "c"]));
    assert!(rank(IP, "b") > rank(IP, "c"), "b would come first");
    world.b(|b| b.starting = true);
    assert!(matches!(world.step()[..], [Action::Probe { .. }]));
}

#[test]
fn node_without_a_speaker_keeps_its_ips_and_takes_none() {
    let mut world = World::owned_by_b();
    world.members.set_restarting(["b".to_owned()].into());
    assert_eq!(world.step(), []);
    assert_eq!(world.pass(Duration::from_secs(60)), []);

    let mut world = World::new();
    world.election = Election::new("c".to_owned(), Timing::default());
    world.desire(IP, nodes(["b", "c"]));
    world.members.set_restarting(["b".to_owned()].into());
    assert!(matches!(world.step()[..], [Action::Probe { .. }]));
}

#[test]
fn node_that_no_longer_comes_first_stops_probing() {
    let mut world = World::new();
    world.election = Election::new("c".to_owned(), Timing::default());
    world.desire(IP, nodes(["b", "c"]));
    world.b(|b| b.starting = true);
    world.step();
    world.b(|b| b.starting = false);
    world.step();
    assert_eq!(world.pass(Timing::default().initial_probe), []);
    let later = world.pass(Timing::default().rank_backoff);
    assert!(matches!(later[..], [Action::Probe { .. }]), "{later:?}");
}

#[test]
fn ip_without_an_eligible_node_is_withdrawn() {
    let mut world = World::owning();
    world.desire(IP, Arc::default());
    assert_eq!(world.step(), [Action::Withdraw { ip: IP, to: None }]);
}

#[test]
fn deleted_ip_is_withdrawn() {
    let mut world = World::owning();
    world.candidates.clear();
    world.links.clear();
    assert_eq!(world.step(), [Action::Withdraw { ip: IP, to: None }]);
    assert_eq!(world.pass(Duration::ZERO), []);
    assert_eq!(world.election.next_timeout(), None);
}

#[test]
fn losing_carrier_ends_ownership_at_once() {
    let mut world = World::owning();
    world.links.clear();
    assert_eq!(world.step(), [Action::Withdraw { ip: IP, to: None }]);
}

#[test]
fn second_successor_acts_when_the_first_does_not() {
    let mut world = World::owned_by_b();
    world
        .candidates()
        .insert("c".to_owned(), Preference::NEUTRAL);
    world.member("c", |c| c.alive = true);
    world.b(|b| b.alive = false);
    let first = rank(IP, "a") > super::rank(IP, "c");
    let begun = world.step();
    assert_eq!(matches!(begun[..], [Action::Probe { .. }]), first);
    world.pass(Timing::default().rank_backoff);
    world.pass(Timing::default().probe_time);
    assert!(world.owns());
}
