//! A change of the pools can be undone, and a renumbering keeps host numbers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::range::Family::{V4, V6};
use proptest::prelude::*;

use super::server::World;
use crate::forecast::{Cluster, Forecast};
use crate::reconcile::{ClusterChange, ConfigState};
use crate::service::{FamilyPolicy, Protocol, Request, ServiceView, Terms};
use crate::tests::{ips, key};

const LAN: &str = "[{name: lan, addresses: [10.0.1.240-10.0.1.250]}]";
const SHRUNK: &str = "[{name: lan, addresses: [10.0.1.242-10.0.1.250]}]";
const NAMES: [&str; 4] = ["a", "b", "c", "d"];
const HOUR: u64 = 3600;

/// The Services' ages are in another order than their addresses, and .240 is free.
fn world() -> World {
    let mut world = World::new(LAN);
    for (name, ip) in
        NAMES
            .into_iter()
            .zip(["10.0.1.245", "10.0.1.241", "10.0.1.250", "10.0.1.243"])
    {
        world.create_as(name, |view| view.status = ips(&[ip]));
        world.rest();
    }
    world
}

fn configure(world: &mut World, pools: &str) -> [String; 4] {
    world.configure(pools);
    world.rest();
    NAMES.map(|name| world.status(name).concat())
}

fn hosts(prefix: &str, numbers: [u8; 4]) -> [String; 4] {
    numbers.map(|number| format!("{prefix}.{number}"))
}

#[test]
fn a_renumbering_keeps_the_host_numbers_or_else_the_offsets() {
    for (range, prefix, expected) in [
        ("10.0.5.240-10.0.5.250", "10.0.5", [245, 241, 250, 243]),
        ("10.0.5.0/24", "10.0.5", [245, 241, 250, 243]),
        ("10.9.0.0/16", "10.9.1", [245, 241, 250, 243]),
        ("10.0.5.10-10.0.5.20", "10.0.5", [15, 11, 20, 13]),
        // The offset of `a` is the host number of `d`.
        ("10.0.5.238-10.0.5.243", "10.0.5", [238, 241, 239, 243]),
    ] {
        let pools = format!("[{{name: lan, addresses: [{range}]}}]");
        assert_eq!(
            configure(&mut world(), &pools),
            hosts(prefix, expected),
            "{range}"
        );
    }
}

#[test]
fn another_ipv6_prefix_keeps_the_interface_identifier_and_the_ipv4_address() {
    let pools = |prefix| format!("[{{name: lan, addresses: [10.0.1.0/28, '{prefix}::/64']}}]");
    let mut world = World::new(&pools("fd00:1"));
    world.create_as("a", |view| {
        (view.families, view.policy) = (vec![V4, V6], FamilyPolicy::RequireDual);
        view.status = ips(&["10.0.1.7", "fd00:1::5:53"]);
    });
    world.rest();
    world.configure(&pools("fd00:2"));
    world.rest();
    assert_eq!(world.status("a"), ["10.0.1.7", "fd00:2::5:53"]);
}

#[test]
fn many_wrong_attempts_lose_no_address() {
    let mut world = world();
    for typo in 2..9 {
        configure(
            &mut world,
            &format!("[{{name: lan, addresses: [10.0.{typo}.1-10.0.{typo}.3]}}]"),
        );
    }
    assert_eq!(
        configure(&mut world, LAN),
        hosts("10.0.1", [245, 241, 250, 243])
    );
}

#[test]
fn a_service_returns_from_a_valid_replacement_only_in_the_first_hour() {
    for (seconds, returns) in [(HOUR - 1, true), (HOUR, false)] {
        let mut world = world();
        let replaced = configure(&mut world, SHRUNK)[1].clone();
        world.pass(seconds);
        let expected = if returns { "10.0.1.241" } else { &replaced };
        assert_eq!(configure(&mut world, LAN)[1], expected);
    }
}

#[test]
fn a_service_does_not_return_to_the_typing_error() {
    let mut world = world();
    configure(&mut world, "[{name: lan, addresses: [10.0.7.0/24]}]");
    let restored = configure(&mut world, LAN);
    let both = "[{name: lan, addresses: [10.0.1.240-10.0.1.250, 10.0.7.0/24]}]";
    assert_eq!(configure(&mut world, both), restored);
}

#[test]
fn a_remembered_address_is_assigned_last_and_forgotten_after_a_week() {
    let mut world = world();
    configure(&mut world, SHRUNK);
    world.pass(HOUR);
    configure(&mut world, LAN);
    world.restart();
    for (name, expected) in [("e", "10.0.1.240"), ("f", "10.0.1.244")] {
        world.create(name);
        world.rest();
        assert_eq!(world.status(name), [expected]);
    }
    world.pass(7 * 24 * HOUR);
    world.rest();
    assert_eq!(*world.services[&key("b")].formers, []);
    world.create("g");
    world.rest();
    assert_eq!(world.status("g"), ["10.0.1.241"]);
}

#[test]
fn a_request_wins_against_a_former_address() {
    let mut world = world();
    let replaced = configure(&mut world, SHRUNK);
    world.create_as("e", |view| {
        view.request = Request::These(ips(&["10.0.1.241"]))
    });
    world.rest();
    assert_eq!(configure(&mut world, LAN), replaced);
    assert_eq!(world.status("e"), ["10.0.1.241"]);
}

fn pool(name: &'static str, subnets: [u8; 2]) -> impl Strategy<Value = Option<String>> {
    let range = || (prop::sample::select(subnets.to_vec()), 1..6_u8, 0..8_u8);
    let rules = [
        "",
        "",
        "",
        ", serviceAllocation: {namespaces: [default]}",
        ", serviceAllocation: {maxPerNamespace: 3}",
    ];
    let parts = (
        range(),
        prop::option::weighted(0.8, range()),
        prop::sample::select(rules.to_vec()),
    );
    prop::option::weighted(
        0.8,
        parts.prop_map(move |((net, first, more), v6, rule)| {
            let v6 = v6.map_or_default(|(net, first, more)| {
                format!(", 'fd{net}0::{first}-fd{net}0::{}'", first + more)
            });
            format!(
                "{{name: {name}, addresses: [10.0.{net}.{first}-10.0.{net}.{}{v6}]{rule}}}",
                first + more
            )
        }),
    )
}

/// Up to two pools that change their sizes, subnets, families and rules.
fn pools() -> impl Strategy<Value = String> {
    (pool("lan", [1, 2]), pool("dmz", [3, 4])).prop_map(|(lan, dmz)| {
        let never_empty = "{name: other, addresses: [10.9.9.9/32], autoAssign: false}".to_owned();
        format!(
            "[{}]",
            Vec::from_iter(lan.into_iter().chain(dmz).chain([never_empty])).join(", ")
        )
    })
}

fn shape(kind: u8, port: u16, view: &mut ServiceView) {
    match kind {
        0 => (view.families, view.policy) = (vec![V4, V6], FamilyPolicy::RequireDual),
        1 => (view.families, view.policy) = (vec![V6, V4], FamilyPolicy::PreferDual),
        2 => view.pool = Some("dmz".to_owned()),
        3 | 4 => {
            view.terms = Some(Arc::new(Terms {
                key: "shared".to_owned(),
                ports: [(Protocol::Tcp, port)].into(),
                local: None,
                accepts_other_pods: false,
                namespaces: BTreeSet::new(),
                inherited: Vec::new(),
            }));
        }
        _ => {}
    }
}

fn populated(pools: &str, kinds: &[(u8, bool)], deleted: usize) -> World {
    let mut world = World::new(pools);
    let name =
        |index: usize, is_apart| format!("{}/s{index}", if is_apart { "shop" } else { "default" });
    for (index, (kind, is_apart)) in kinds.iter().enumerate() {
        world.create_as(&name(index, *is_apart), |view| {
            shape(*kind, index.try_into().unwrap(), view)
        });
        world.rest();
    }
    // A gap keeps the first free address from being the right one by chance.
    world.delete(&name(deleted, false));
    world.rest();
    world
}

fn statuses(world: &World) -> BTreeMap<ObjectKey, Vec<IpAddr>> {
    let all = world.services.iter();
    all.map(|(key, view)| (key.clone(), view.status.clone()))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, rng_seed: prop::test_runner::RngSeed::Fixed(7), ..ProptestConfig::default() })]

    #[test]
    fn the_reversal_of_any_change_restores_every_address_that_no_other_service_needed(
        before in pools(),
        after in pools(),
        kinds in prop::collection::vec((0..8_u8, any::<bool>()), 1..7),
        deleted in 0..7_usize,
        restarts in any::<[bool; 2]>(),
    ) {
        let mut world = populated(&before, &kinds, deleted);
        let original = statuses(&world);
        for (pools, restart) in [&after, &before].into_iter().zip(restarts) {
            world.configure(pools);
            if restart {
                world.restart();
            }
            world.rest();
            world.pass(HOUR / 3);
        }
        // A Service that had no address in a family may have got one meanwhile, and keeps it.
        let now = statuses(&world);
        let has_gained = |key: &ObjectKey| now[key].iter().any(|ip| original[key].iter().all(|old| old.is_ipv4() != ip.is_ipv4()));
        prop_assume!(!now.keys().any(has_gained));
        prop_assert_eq!(now, original);
    }

    #[test]
    fn the_controller_does_what_the_forecast_has_said(
        before in pools(),
        after in pools(),
        kinds in prop::collection::vec((0..8_u8, any::<bool>()), 1..7),
        deleted in 0..7_usize,
    ) {
        let mut world = populated(&before, &kinds, deleted);
        // The forecast does not know which addresses were released in the last minutes.
        world.pass(HOUR);
        let mut forecast = Forecast::new(Cluster {
            installation: Installation::default(),
            api_address: None,
            config: ConfigState::Valid(world.config.clone()),
            namespaces: Vec::new(),
            reservations: vec![ClusterChange::Nodes(Change::Reset(Vec::new())), ClusterChange::Endpoints(Change::Reset(Vec::new()))],
            services: world.services.values().cloned().collect(),
            time: HOUR.cast_signed(),
        });
        world.configure(&after);
        world.rest();
        forecast.configure(ConfigState::Valid(world.config.clone()));
        forecast.finish();
        let foreseen = forecast.services().iter().map(|(key, view)| (key.clone(), view.status.clone()));
        prop_assert_eq!(BTreeMap::from_iter(foreseen), statuses(&world));
    }
}
