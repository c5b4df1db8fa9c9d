//! Addresses that another host on the LAN uses.

use ferrolb_core::ineligible::{Ineligible, Unannounced};
use ferrolb_core::range::Family::{V4, V6};

use super::server::{World, report};
use crate::reconcile::Notice;
use crate::service::{FamilyPolicy, Request};
use crate::tests::ip;

const TWO: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.2]}]";
const MAC: &str = "02:00:00:00:00:99";

fn world(pools: &str) -> World {
    let mut world = World::new(pools);
    world.install_speakers();
    world
}

/// A speaker reports another host at the address of a Service.
fn conflict(world: &mut World, name: &str, ip: &str) {
    let mut reported = report("n1", name, &[]);
    reported.conflicts = [(ip.parse().unwrap(), MAC.parse().unwrap())].into();
    world.announce(reported);
}

fn texts(world: &mut World) -> Vec<String> {
    world.notices().iter().map(ToString::to_string).collect()
}

#[test]
fn an_address_that_is_not_requested_is_released_and_replaced() {
    let mut world = world(TWO);
    world.create("web");
    world.rest();
    world.notices();
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.2"]);
    let expected = [
        "Released 10.0.0.1: another host (02:00:00:00:00:99) uses it on the LAN",
        "Assigned 10.0.0.2 from pool lan",
    ];
    assert_eq!(texts(&mut world), expected);
    let page = world.controller.state(None);
    let kept = &page.quarantined[0];
    assert_eq!(kept.ip.to_string(), "10.0.0.1");
    assert_eq!((&*kept.foreign_mac, kept.seconds_left), (MAC, 600));
}

#[test]
fn a_conflict_counts_only_if_a_node_that_is_ready_reports_it() {
    let mut world = world(TWO);
    world.create("web");
    world.rest();
    world.set_ready("n1", false);
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.1"]);
    world.set_ready("n1", true);
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.2"]);
}

#[test]
fn an_address_that_clients_know_stays_whoever_claims_it() {
    let mut world = world(TWO);
    world.create("web");
    world.announce(report("n2", "web", &[("10.0.0.1", 1)]));
    world.rest();
    // All nodes lost their power; a host answers for everything when they return.
    world.remove_report("n2-web");
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    for _ in 0..2 {
        world.pass(3600);
        world.rest();
        assert_eq!(world.status("web"), ["10.0.0.1"]);
        let message = "10.0.0.1 is no longer announced: another host (02:00:00:00:00:99) \
                       uses it, seen by n1. \
                       Remove the address from that host, or request another one; \
                       if it is a router with proxy ARP, turn that off or set --ignore-macs";
        let expected = ("False", "AddressConflict", message);
        assert_eq!(world.announced("web"), Some(expected));
        world.restart();
        world.rest();
    }
    assert!(texts(&mut world).iter().any(|text| text.contains(MAC)));
}

#[test]
fn an_address_that_clients_know_stays_although_its_pods_were_gone_for_a_while() {
    let mut world = world(TWO);
    world.create("web");
    world.announce(report("n2", "web", &[("10.0.0.1", 1)]));
    world.rest();
    world.remove_report("n2-web");
    let mut without_pods = report("n1", "web", &[]);
    let why = Unannounced::new(&[("n1".to_owned(), Ineligible::NoEndpoint)].into());
    without_pods.unannounced.insert(ip("10.0.0.1"), why);
    world.announce(without_pods);
    world.pass(10);
    world.rest();
    let (_, reason, message) = world.announced("web").unwrap();
    assert_eq!(reason, "NoEndpoint");
    assert!(
        message.starts_with("10.0.0.1 is no longer announced: no endpoint"),
        "{message}"
    );
    world.restart();
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    assert_eq!(world.announced("web").unwrap().1, "AddressConflict");
    assert_eq!(world.status("web"), ["10.0.0.1"]);
}

#[test]
fn of_two_addresses_only_the_one_that_was_never_announced_is_replaced() {
    let mut world = world("[{name: lan, addresses: [10.0.0.1-10.0.0.2, 'fd77::1-fd77::2']}]");
    world.create_as("web", |view| {
        view.families = vec![V4, V6];
        view.policy = FamilyPolicy::RequireDual;
    });
    world.rest();
    world.announce(report("n2", "web", &[("10.0.0.1", 1)]));
    world.pass(10);
    world.rest();
    assert_eq!(world.announced("web").unwrap().0, "False");
    world.remove_report("n2-web");
    let mut reported = report("n1", "web", &[]);
    let both = ["10.0.0.1", "fd77::1"].map(|text| (ip(text), MAC.parse().unwrap()));
    reported.conflicts = both.into();
    world.announce(reported);
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.1", "fd77::2"]);
}

#[test]
fn a_quarantine_ends_after_ten_minutes_and_not_before() {
    let mut world = world("[{name: lan, addresses: [10.0.0.1-10.0.0.3]}]");
    world.create("web");
    world.rest();
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    world.pass(599);
    world.create("next");
    world.rest();
    assert_eq!(world.status("next"), ["10.0.0.3"]);
    world.remove_report("n1-web");
    world.pass(1);
    world.create("last");
    world.rest();
    assert_eq!(world.status("last"), ["10.0.0.1"]);
    assert!(world.controller.state(None).quarantined.is_empty());
}

#[test]
fn hosts_that_claim_all_addresses_leave_no_service_without_one() {
    let mut world = world(TWO);
    world.create("web");
    world.rest();
    for ip in ["10.0.0.1", "10.0.0.2"] {
        conflict(&mut world, "web", ip);
        world.rest();
    }
    assert_eq!(world.status("web"), ["10.0.0.2"]);
    world.create("next");
    world.rest();
    assert_eq!(world.status("next"), ["10.0.0.1"]);
    // Speakers also probe the next address before they announce that address.
    conflict(&mut world, "next", "10.0.0.1");
    world.rest();
    assert_eq!(world.status("next"), ["10.0.0.1"]);
    assert_eq!(world.announced("next").unwrap().1, "AddressConflict");
}

#[test]
fn a_requested_address_stays_and_the_conflict_is_reported_once() {
    let mut world = world(TWO);
    world.create_as("web", |view| {
        view.request = Request::These(vec!["10.0.0.1".parse().unwrap()]);
    });
    world.rest();
    world.notices();
    for _ in 0..2 {
        conflict(&mut world, "web", "10.0.0.1");
        world.rest();
    }
    assert_eq!(world.status("web"), ["10.0.0.1"]);
    let expected = (
        "False",
        "AddressConflict",
        "10.0.0.1 is not announced: another host (02:00:00:00:00:99) uses it, seen by n1. \
         Remove the address from that host, or request another one; \
         if it is a router with proxy ARP, turn that off or set --ignore-macs",
    );
    assert_eq!(world.announced("web"), Some(expected));
    assert!(matches!(&world.notices()[..], [Notice::Conflict { .. }]));
    assert!(world.controller.state(None).quarantined.is_empty());
    // Who stops asking is moved.
    world.change("web", |view| view.request = Request::Any);
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.2"]);
}

#[test]
fn a_host_that_only_tests_an_address_is_not_said_to_use_it() {
    let mut world = world("[{name: lan, addresses: [10.0.0.1-10.0.0.3]}]");
    world.create("web");
    world.create_as("fixed", |view| {
        view.request = Request::These(vec![ip("10.0.0.2")]);
    });
    world.rest();
    world.notices();
    for (name, text) in [("web", "10.0.0.1"), ("fixed", "10.0.0.2")] {
        let mut reported = report("n1", name, &[]);
        let host = format!("{MAC}?").parse().unwrap();
        reported.conflicts = [(ip(text), host)].into();
        world.announce(reported);
        world.rest();
    }
    assert_eq!(world.status("web"), ["10.0.0.3"]);
    let message = world.announced("fixed").unwrap().2.to_owned();
    let about = texts(&mut world).into_iter();
    let about = about.filter(|text| text.contains(MAC)).chain([message]);
    let about: Vec<String> = about.collect();
    let does = format!("another host ({MAC}) is probing it");
    assert_eq!(about.len(), 3);
    assert!(about.iter().all(|text| text.contains(&does)), "{about:?}");
}

#[test]
fn an_address_in_quarantine_can_be_requested_and_then_stays() {
    let mut world = world(TWO);
    world.create("web");
    world.rest();
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    world.remove_report("n1-web");
    world.create_as("fixed", |view| {
        view.request = Request::These(vec!["10.0.0.1".parse().unwrap()]);
    });
    world.rest();
    assert_eq!(world.status("fixed"), ["10.0.0.1"]);
    world.pass(600);
    world.rest();
    assert_eq!(world.status("fixed"), ["10.0.0.1"]);
}

#[test]
fn an_address_that_another_node_announces_stays() {
    let mut world = world(TWO);
    world.create("web");
    world.rest();
    world.announce(report("n2", "web", &[("10.0.0.1", 4)]));
    conflict(&mut world, "web", "10.0.0.1");
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.1"]);
    assert_eq!(world.announced("web").unwrap().0, "True");
}

#[test]
fn a_service_that_shares_the_address_is_moved_too() {
    let mut world = world(TWO);
    for (name, port) in [("a", 80), ("b", 81)] {
        world.create_as(name, |view| {
            view.terms = super::sharing::terms(1, port, &[])
        });
    }
    world.rest();
    assert_eq!(world.status("b"), ["10.0.0.1"]);
    conflict(&mut world, "a", "10.0.0.1");
    world.rest();
    assert_eq!(world.status("a"), ["10.0.0.2"]);
    assert_eq!(world.status("b"), ["10.0.0.2"]);
}

#[test]
fn a_released_address_is_not_reassigned_before_its_status_is_cleared() {
    let mut world = world(TWO);
    world.create("web");
    world.create_as("fixed", |view| {
        view.request = Request::These(vec!["10.0.0.1".parse().unwrap()]);
    });
    world.rest();
    conflict(&mut world, "web", "10.0.0.1");
    let writes: Vec<_> = world.writes.iter().map(|write| &*write.key.name).collect();
    assert_eq!(writes, ["web"]);
    world.rest();
    assert_eq!(world.status("web"), ["10.0.0.2"]);
    assert_eq!(world.status("fixed"), ["10.0.0.1"]);
}

/// Another host answers for the addresses up to this number; returns how often the Service moved.
fn moves_beside(world: &mut World, name: &str, last: u8) -> usize {
    world.create(name);
    world.rest();
    let moves = (0..100).take_while(|_| {
        let before = world.status(name);
        if ip(&before[0]) <= ip(&format!("10.0.0.{last}")) {
            conflict(world, name, &before[0]);
        }
        world.rest();
        world.status(name) != before
    });
    moves.count()
}

#[test]
fn a_service_finds_a_free_address_beside_another_cluster() {
    for taken in [5, 40, 58] {
        let mut world = world("[{name: lan, addresses: [10.0.0.1-10.0.0.60]}]");
        assert_eq!(moves_beside(&mut world, "web", taken), 4);
        assert_eq!(world.status("web"), ["10.0.0.60"]);
        assert_eq!(moves_beside(&mut world, "next", taken), 0);
        assert_eq!(world.status("next"), ["10.0.0.59"]);
    }
}

#[test]
fn a_router_with_proxy_arp_is_named_once_and_the_service_stops_moving() {
    let mut world = world("[{name: lan, addresses: [10.0.0.1-10.0.0.200]}]");
    assert_eq!(moves_beside(&mut world, "web", 200), 12);
    let last = world.status("web");
    world.pass(3600);
    world.rest();
    assert_eq!(world.status("web"), last);
    assert_eq!(world.announced("web").unwrap().1, "AddressConflict");
    let [notice] = &world.pool_notices[..] else {
        panic!("{:?}", world.pool_notices)
    };
    assert_eq!(notice.reason, "ProxyARP");
    assert!(notice.note.contains(MAC) && notice.note.contains("another cluster"));
}
