//! A witness on node `a`, whose Services have their pods on node `b`.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use ferrolb_api::history::{End, Fact, Lack, MAX_NAMED, Record, Sign, What};
use ferrolb_core::key::ObjectKey;
use ferrolb_eligibility::{Eligibility, Endpoint, Pods, ServiceView, SliceView};

use super::{Absence, Owner, Sight, Witness};
use crate::layer2::election::{Action, Cause};

struct World {
    witness: Witness,
    eligibility: Eligibility,
    now: i64,
    own: Option<Sign>,
    /// Since when `b` has been silent, and after how long the speaker notices that.
    failure: Option<(i64, i64)>,
    has_booted: bool,
    owner: Owner,
    record: Record,
    reports: usize,
}

fn ip(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(0x0a00_0000 + number).into()
}

fn key(number: u32) -> ObjectKey {
    ObjectKey::new("home", format!("web-{number}"))
}

impl World {
    fn with_services(count: u32) -> Self {
        let mut world = Self {
            witness: Witness::new("a".to_owned()),
            eligibility: Eligibility::default(),
            now: 0,
            own: None,
            failure: None,
            has_booted: false,
            owner: Owner::Present,
            record: Record::default(),
            reports: 0,
        };
        for number in 0..count {
            world.expose(number);
            world.place(number, &[("b", true)]);
        }
        world.run(10_000);
        world
    }

    fn expose(&mut self, number: u32) {
        self.eligibility.apply_service(ServiceView {
            key: key(number),
            uid: String::new(),
            labels: [].into(),
            ips: vec![ip(number)],
            local: false,
            affinity: false,
            spread: false,
            follows_pods: None,
            shares_with_other_pods: false,
            transport: Default::default(),
        });
        self.witness.outages.touch([ip(number)]);
    }

    /// Each pod has its node, and is ready or not.
    fn place(&mut self, number: u32, pods: &[(&str, bool)]) {
        let ready = pods.iter().filter(|(_, is_ready)| *is_ready);
        let sets = pods
            .iter()
            .map(|(node, is_ready)| Pods::of(node, None, *is_ready, false));
        self.eligibility.apply_slice(SliceView {
            key: key(number),
            service: key(number),
            ipv6: false,
            serving: ready
                .map(|(node, _)| Endpoint::new(Some(node), false))
                .collect(),
            pods: sets.fold(Pods::default(), Pods::union),
        });
        self.witness.outages.touch([ip(number)]);
    }

    fn run(&mut self, millis: i64) {
        let (end, peer) = (self.now + millis, "b".to_owned());
        while self.now < end {
            let noticed = self
                .failure
                .filter(|(since, detect_time)| self.now >= since + detect_time);
            let absence = noticed.map(|(since, _)| Absence {
                sign: Some(if self.has_booted {
                    Sign::NewBoot
                } else {
                    Sign::KernelSilent
                }),
                silent_for: Duration::from_millis((self.now - since).unsigned_abs()),
                loses_pods: !self.has_booted,
                is_over: self.has_booted,
            });
            let peers = absence
                .map(|absence| (&peer, absence))
                .into_iter()
                .collect();
            let sight = Sight {
                own: self.own,
                peers,
                is_on_duty: true,
                is_member: &|_| true,
            };
            self.witness
                .look(&sight, &self.eligibility, |_| self.owner, self.now);
            if let Some(facts) = self.witness.take_report(self.now) {
                self.reports += 1;
                facts
                    .iter()
                    .for_each(|fact| self.record.merge(fact, self.now));
            }
            self.now += 50;
        }
    }

    fn pause(&mut self, millis: i64, detect_time: i64) {
        self.failure = Some((self.now, detect_time));
        self.run(millis);
        self.failure = None;
    }

    fn facts(&mut self) -> &[Fact] {
        self.run(10_000);
        &self.record.facts
    }
}

fn node(name: &str, sign: Sign) -> What {
    What::Node {
        node: name.to_owned(),
        signs: [sign].into(),
    }
}

fn down(lack: Lack) -> What {
    What::Down {
        service: "home/web-0".to_owned(),
        ip: ip(0),
        lack,
    }
}

#[test]
fn a_quiet_hour_a_new_service_and_a_blink_give_no_report() {
    let mut world = World::with_services(2);
    world.expose(2);
    world.run(20_000);
    world.place(2, &[("a", true)]);
    world.place(0, &[]);
    world.run(500);
    world.place(0, &[("a", true)]);
    world.run(3_600_000);
    assert_eq!(world.reports, 0);
}

#[test]
fn a_pause_counts_from_the_last_sign_of_life_and_spares_a_service_with_a_replica() {
    for detect_time in [100, 5_000] {
        let mut world = World::with_services(2);
        world.place(1, &[("a", true), ("b", true)]);
        world.pause(8_000, detect_time);
        let expected = [
            node("b", Sign::KernelSilent),
            down(Lack::Node("b".to_owned())),
        ];
        assert_eq!(
            world.facts(),
            expected.map(|what| Fact::new(10_000, End::At(18_000), what))
        );
    }
}

#[test]
fn an_outage_counts_from_the_failure_although_the_owner_is_missed_first() {
    let mut world = World::with_services(1);
    world.failure = Some((world.now, 6_000));
    world.run(5_000);
    world.owner = Owner::Impossible;
    world.witness.outages.touch([ip(0)]);
    world.run(7_000);
    (world.failure, world.owner) = (None, Owner::Present);
    let times = Vec::from_iter(world.facts().iter().map(Fact::lasted));
    assert_eq!(times, [Some(12_000); 2]);
}

#[test]
fn after_a_boot_an_outage_lasts_until_the_pods_are_listed_anew_or_for_five_minutes() {
    let mut world = World::with_services(2);
    world.failure = Some((world.now, 100));
    world.run(40_000);
    world.has_booted = true;
    world.run(90_000);
    world.place(0, &[("b", false)]);
    world.run(1_000);
    world.place(0, &[("b", true)]);
    world.run(300_000);
    let times = Vec::from_iter(world.facts().iter().map(Fact::lasted));
    assert_eq!(times, [40_000, 131_000, 340_000].map(Some));
}

#[test]
fn a_pause_soon_after_a_boot_ends_with_the_nodes_return() {
    let mut world = World::with_services(1);
    world.failure = Some((world.now, 100));
    world.run(40_000);
    world.has_booted = true;
    world.place(0, &[("b", false)]);
    world.run(1_000);
    world.place(0, &[("b", true)]);
    (world.failure, world.has_booted) = (None, false);
    world.run(120_000);
    world.pause(8_000, 100);
    let times = Vec::from_iter(world.facts().iter().map(Fact::lasted));
    assert_eq!(times, [40_000, 41_000, 8_000, 8_000].map(Some));
}

#[test]
fn an_outage_lasts_until_the_address_has_an_owner_again() {
    let mut world = World::with_services(2);
    world.place(0, &[]);
    world.run(5_000);
    world.owner = Owner::Pending;
    (0..2).for_each(|number| world.place(number, &[("a", true)]));
    world.run(1_500);
    world.owner = Owner::Present;
    assert_eq!(
        world.facts(),
        [Fact::new(10_000, End::At(16_500), down(Lack::Pod))]
    );
}

#[test]
fn an_outage_ends_although_gossip_has_the_returned_owner_later_than_the_lan() {
    let mut world = World::with_services(1);
    world.pause(3_000, 100);
    world.owner = Owner::Impossible;
    world.run(500);
    world.owner = Owner::Present;
    let times = Vec::from_iter(world.facts().iter().map(Fact::lasted));
    assert_eq!(times, [Some(3_000), Some(3_500)]);
}

#[test]
fn only_failed_pods_count_for_the_alert() {
    let mut world = World::with_services(1);
    for (pods, count) in [(&[("b", false)][..], 1), (&[], 0)] {
        world.place(0, pods);
        world.run(5_000);
        assert_eq!(world.witness.outages.take_failed_count(), Some(count));
    }
    assert_eq!(
        world.facts(),
        [Fact::new(10_000, End::Open, down(Lack::ReadyPod))]
    );
    world.eligibility.delete_service(&key(0));
    world.witness.outages.touch([ip(0)]);
    assert_eq!(world.facts()[0].end, End::At(30_000));
}

#[test]
fn a_node_that_is_cut_off_blames_only_itself() {
    let mut world = World::with_services(1);
    world.failure = Some((world.now, 100));
    world.run(300);
    world.own = Some(Sign::Isolated);
    world.run(6_000);
    world.own = None;
    world.run(1_500);
    world.failure = None;
    assert_eq!(
        world.facts(),
        [Fact::new(
            10_300,
            End::At(16_300),
            node("a", Sign::Isolated)
        )]
    );
}

#[test]
fn a_witness_that_has_paused_does_not_claim_to_know_the_end() {
    let mut world = World::with_services(1);
    world.place(0, &[]);
    world.run(10_000);
    world.now += 8_000;
    world.witness.stalled(Duration::from_secs(8), world.now);
    world.place(0, &[("b", true)]);
    let expected = [
        Fact::new(10_000, End::By(31_000), down(Lack::Pod)),
        Fact::new(20_000, End::At(28_000), node("a", Sign::Stalled)),
    ];
    assert_eq!(world.facts(), expected);
}

#[test]
fn a_flapping_node_becomes_one_fact_with_a_count() {
    let mut world = World::with_services(0);
    for _ in 0..200 {
        world.pause(3_000, 100);
        world.run(20_000);
    }
    let facts = world.facts();
    let times = facts
        .iter()
        .map(|fact| fact.repeats.map_or(1, |repeats| repeats.times));
    assert_eq!((facts.len(), times.sum()), (10, 200));
    assert_eq!(
        facts.iter().map(Fact::lasted).sum::<Option<i64>>(),
        Some(600_000)
    );
}

#[test]
fn a_large_incident_has_totals_and_the_first_names() {
    let mut world = World::with_services(10_000);
    for number in 0..3_000 {
        let action = Action::TakeOver {
            ip: ip(number),
            epoch: 2,
            cause: Cause::Failover,
            from: Some("b".to_owned()),
        };
        world.witness.acted(
            &action,
            Some(Duration::from_millis(140)),
            &world.eligibility,
            world.now,
        );
    }
    world.pause(30_000, 100);
    let facts = world.facts();
    assert_eq!(facts.len(), MAX_NAMED + 3);
    assert!(
        facts
            .iter()
            .any(|fact| fact.what == What::MoreDown { count: 9_968 } && fact.lasted().is_some())
    );
    let What::Moves { to, first, .. } = &facts[0].what else {
        panic!("{facts:?}");
    };
    assert_eq!(
        (to["a"], first.len(), facts[0].lasted()),
        (3_000, MAX_NAMED, Some(140))
    );
}
