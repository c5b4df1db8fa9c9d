//! The same edits in any order give the same addresses, while the watch lags, answers are lost and
//! the controller dies.

use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::change::Change;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::server::World;
use super::sharing::terms;
use crate::service::{ConditionStatus, Request, ServiceView};
use crate::tests::{key, service};

/// The number of charts that request their address. One more chart requests none.
const PINNED: u8 = 4;

/// What happens between two edits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Show,
    Write { answered: bool },
    Retry,
    Restart,
}

/// Services that share an address, and what their upgrade changes.
#[derive(Debug, Clone)]
struct Chart {
    services: u16,
    renames_key: bool,
    becomes_local: bool,
    rotates_ports: bool,
}

fn chart() -> impl Strategy<Value = Chart> {
    let parts = (1u16..=3, any::<[bool; 2]>(), prop::bool::weighted(0.25));
    parts.prop_map(
        |(services, [renames_key, becomes_local], rotates_ports)| Chart {
            services,
            renames_key,
            becomes_local,
            rotates_ports,
        },
    )
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        8 => Just(Step::Show),
        8 => prop::bool::weighted(0.8).prop_map(|answered| Step::Write { answered }),
        2 => Just(Step::Retry),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec(step, 0..10)
}

fn shuffled(count: u8) -> impl Strategy<Value = Vec<u8>> {
    Just(Vec::from_iter(0..count)).prop_shuffle()
}

fn address(number: u8) -> IpAddr {
    [10, 0, 0, number + 1].into()
}

fn pool(size: u8) -> String {
    format!("[{{name: lan, addresses: [10.0.0.1-10.0.0.{size}]}}]")
}

fn request(number: u8) -> Request {
    Request::These(vec![address(number)])
}

/// Takes a step, and checks that no Service has gained an address and port of another Service.
fn take(world: &mut World, step: Step) {
    let before = world.services.clone();
    match step {
        Step::Show => world.show(),
        Step::Write { answered } => world.write(answered),
        Step::Retry => world.retry(),
        Step::Restart => world.restart(),
    }
    for view in world.services.values() {
        if view.status != before[&view.key].status {
            check_ports(world, view);
        }
    }
}

fn check_ports(world: &World, view: &ServiceView) {
    for other in world
        .services
        .values()
        .filter(|other| other.key != view.key)
    {
        let both = view.terms.as_ref().zip(other.terms.as_ref());
        let ports_differ = both.is_some_and(|(ours, theirs)| ours.ports.is_disjoint(&theirs.ports));
        let shares = view.status.iter().any(|ip| other.status.contains(ip));
        assert!(ports_differ || !shares, "{} and {}", view.key, other.key);
    }
}

fn finish(world: &mut World) {
    while !world.is_at_rest() {
        for step in [Step::Show, Step::Write { answered: true }, Step::Retry] {
            take(world, step);
        }
    }
}

/// Each chart has the address of its number. Without a spare address, the oldest Service waits for one.
fn installed(charts: &[Chart], has_spare: bool) -> World {
    let mut world = World::new(&pool(PINNED + 1 + u8::from(has_spare)));
    for (chart, number) in charts.iter().zip(0..) {
        for member in 0..chart.services {
            world.create_as(&format!("s{number}-{member}"), |view| {
                view.terms = terms(number, 80 + member, &[]);
                if number < PINNED {
                    view.request = request(number);
                }
            });
        }
    }
    world.rest();
    if !has_spare {
        world.create_as("waiting", |view| view.created = -1);
        world.rest();
    }
    world
}

fn upgrade(view: &mut ServiceView, chart: &Chart, member: u16, target: Option<u8>) {
    let port = 80 + (member + u16::from(chart.rotates_ports)) % chart.services;
    let terms = Arc::make_mut(view.terms.as_mut().unwrap());
    terms.ports = terms
        .ports
        .iter()
        .map(|(protocol, _)| (*protocol, port))
        .collect();
    terms.local = chart.becomes_local.then_some(1);
    if chart.renames_key {
        terms.key.push_str("-new");
    }
    view.request = target.map_or(Request::Any, request);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn requests_that_wait_for_a_pool_are_met_in_any_order(
        order in shuffled(8),
        size in PINNED..10,
        between in prop::collection::vec(steps(), 9),
    ) {
        let mut world = World::new("[]");
        for (number, steps) in order.into_iter().zip(&between) {
            let wish = if number < PINNED { request(number) } else { Request::Any };
            world.create_as(&format!("s{number}"), |view| view.request = wish);
            steps.iter().for_each(|step| take(&mut world, *step));
        }
        // The controller has seen every Service, but its writes may be in flight.
        (0..64).for_each(|_| world.show());
        world.configure(&pool(size));
        between[8].iter().for_each(|step| take(&mut world, *step));
        finish(&mut world);
        let shown = world.shown();
        prop_assert_eq!(shown.len(), usize::from(size.min(8)));
        for number in 0..PINNED {
            prop_assert_eq!(&shown[&address(number)], &key(&format!("s{number}")));
        }
    }

    #[test]
    fn an_upgrade_ends_as_its_manifests_say_in_any_order(
        charts in prop::collection::vec(chart(), 5),
        targets in shuffled(PINNED),
        order in shuffled(15),
        between in prop::collection::vec(steps(), 18),
        has_spare in any::<bool>(),
    ) {
        let mut world = installed(&charts, has_spare);
        let edits = order.iter().map(|edit| (usize::from(edit / 3), u16::from(edit % 3)));
        let edits = Vec::from_iter(edits.filter(|(chart, member)| *member < charts[*chart].services));
        // No status shows the address of a Service that waits for a port, so a new leader cannot know it.
        let may_restart = !(has_spare && charts[usize::from(PINNED)].rotates_ports);
        for (turn, steps) in between.into_iter().enumerate() {
            if let Some(&(chart, member)) = edits.get(turn) {
                let target = targets.get(chart).copied();
                world.change(&format!("s{chart}-{member}"), |view| upgrade(view, &charts[chart], member, target));
            }
            for step in steps.into_iter().filter(|step| may_restart || *step != Step::Restart) {
                take(&mut world, step);
            }
            world.pass(1);
        }
        for seconds in [0, 600] {
            world.pass(seconds);
            finish(&mut world);
            for (chart, member) in &edits {
                let view = &world.services[&key(&format!("s{chart}-{member}"))];
                let expected = address(targets.get(*chart).copied().unwrap_or(PINNED));
                prop_assert_eq!(&view.status, &[expected], "{}", view.key);
                prop_assert_eq!(view.allocated.as_ref().unwrap().status, ConditionStatus::True);
            }
        }
    }
}

#[test]
fn a_waiting_request_comes_before_a_service_that_arrives_with_the_release() {
    let mut world = World::new(&pool(1));
    world.create("old");
    world.create_as("pinned", |view| view.request = request(0));
    world.rest();
    world.services.remove(&key("old"));
    world.services.insert(key("new"), service("new"));
    for change in [Change::Delete(key("old")), Change::Apply(service("new"))] {
        world.controller.services_changed(change);
    }
    world.show();
    finish(&mut world);
    assert_eq!(world.status("pinned"), ["10.0.0.1"]);
}

#[test]
fn the_next_leader_finishes_a_swap_after_any_write() {
    for writes in 0..10 {
        let mut world = World::new(&pool(3));
        let names = ["a", "b", "c"];
        names.iter().for_each(|name| world.create(name));
        world.create_as("waiting", |view| view.created = -1);
        world.rest();
        for (name, target) in names.into_iter().zip([1, 2, 0]) {
            world.change(name, |view| view.request = request(target));
        }
        world.restart();
        for _ in 0..writes {
            take(&mut world, Step::Write { answered: true });
            assert!(world.shown().len() >= 2, "only one Service makes way");
        }
        world.restart();
        finish(&mut world);
        let shown = names.map(|name| world.status(name).concat());
        assert_eq!(shown, ["10.0.0.2", "10.0.0.3", "10.0.0.1"]);
    }
}

#[test]
fn at_most_256_services_take_part_in_one_swap() {
    let nth = |number: u32| IpAddr::V4((0x0a00_0000 + number * 256 + 1).into());
    for (count, expected) in [(256, nth(1)), (257, nth(0))] {
        let mut world = World::new("[{name: lan, addresses: [10.0.0.0/15]}]");
        for number in 0..count {
            let own = Request::These(vec![nth(number)]);
            world.create_as(&format!("s{number}"), |view| view.request = own);
        }
        world.rest();
        for number in 0..count {
            let next = Request::These(vec![nth((number + 1) % count)]);
            world.change(&format!("s{number}"), |view| view.request = next);
        }
        world.rest();
        assert_eq!(world.services[&key("s0")].status, [expected], "{count}");
    }
}
