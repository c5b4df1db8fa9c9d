//! What users and tools see beside the addresses: Events for conditions, and the pool's annotation.

use ferrolb_core::class::API_CLASS;

use super::server::{World, report};
use crate::reconcile::Notice;
use crate::service::{Request, hash};
use crate::tests::key;

const ONE: &str = "[{name: lan, addresses: [10.0.0.1/32]}]";

fn with_web() -> World {
    let mut world = World::new(ONE);
    world.create("web");
    world.rest();
    world.notices();
    world
}

fn after(world: &mut World, seconds: u64) -> Vec<Notice> {
    world.pass(seconds);
    world.rest();
    world.notices()
}

#[test]
fn an_unannounced_service_has_an_event_for_as_long_as_that_lasts() {
    let mut world = with_web();
    world.install_speakers();
    let first = after(&mut world, 10);
    assert!(matches!(&first[..], [Notice::NotAnnounced(text)] if text.contains("no speaker")));
    assert_eq!(after(&mut world, 1799), []);
    assert_eq!(after(&mut world, 1), first);
    world.announce(report("n1", "web", &[("10.0.0.1", 1)]));
    world.rest();
    assert_eq!(after(&mut world, 3600), []);
}

#[test]
fn a_refusal_is_repeated_before_its_event_expires() {
    let mut world = with_web();
    world.create("pending");
    let first = after(&mut world, 0)[0].to_string();
    assert_eq!(after(&mut world, 1800), [Notice::StillRefused(first)]);
}

#[test]
fn a_misspelt_annotation_and_its_correction_are_events() {
    let mut world = with_web();
    world.change("web", |view| {
        view.unknown_annotations = vec!["metallb.io/pool".to_owned()]
    });
    assert!(
        matches!(&after(&mut world, 0)[..], [Notice::Caveat(text)] if text.contains("metallb.io/pool"))
    );
    world.change("web", |view| view.unknown_annotations.clear());
    assert!(matches!(&after(&mut world, 0)[..], [Notice::Assigned(_)]));
}

#[test]
fn source_ranges_that_an_external_ip_bypasses_have_a_warning() {
    let mut world = with_web();
    world.change("web", |view| {
        view.external_ips = view.status.clone();
        view.restricted = view.families.clone();
    });
    let notices = after(&mut world, 0);
    assert!(
        matches!(&notices[..], [Notice::Caveat(text)] if text.contains("loadBalancerSourceRanges")),
        "{notices:?}"
    );
}

#[test]
fn conditions_of_another_class_are_removed_once() {
    let mut world = with_web();
    let condition = world.services[&key("web")].allocated.clone();
    world.change("web", |view| {
        view.class = Some("example.com/other".to_owned())
    });
    world.restart();
    assert_eq!(after(&mut world, 0), [Notice::Abandoned]);
    assert!(!world.services[&key("web")].has_condition());
    assert_eq!(world.status("web"), ["10.0.0.1"]);
    world.change("web", |view| view.allocated = condition);
    world.rest();
    assert!(world.services[&key("web")].has_condition());
}

#[test]
fn the_services_of_another_installation_keep_their_status() {
    let web = with_web().services[&key("web")].clone();
    for (name, class) in [
        ("first/ferrolb-api", API_CLASS),
        ("web", "example.com/first"),
    ] {
        let mut world = World::new("[{name: second, addresses: [10.0.1.1/32]}]");
        world.create_as(name, |view| {
            view.class = Some(class.to_owned());
            view.request = Request::These(web.status.clone());
            view.status = web.status.clone();
            view.allocated = web.allocated.clone();
        });
        world.restart();
        assert_eq!(after(&mut world, 120), [], "{name}");
        assert_eq!(world.written, 0, "{name}");
    }
}

#[test]
fn the_annotation_follows_the_pool_without_fighting_another_writer() {
    let mut world = with_web();
    let annotation = |world: &mut World| {
        world.rest();
        world.services[&key("web")].pool_annotation
    };
    assert_eq!(annotation(&mut world), Some(hash("lan")));
    world.change("web", |view| view.pool_annotation = None);
    assert_eq!(annotation(&mut world), None);
    world.restart();
    assert_eq!(annotation(&mut world), Some(hash("lan")));
    world.configure(&ONE.replace("lan", "renamed"));
    assert_eq!(annotation(&mut world), Some(hash("renamed")));
    world.configure("[]");
    assert_eq!(annotation(&mut world), None);
}
