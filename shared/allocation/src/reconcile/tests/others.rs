//! Services that other providers serve, or should.

use super::server::World;
use crate::reconcile::Notice;
use crate::service::ServiceView;
use crate::tests::{ips, key};

const LAN: &str = "[{name: lan, addresses: [10.0.0.1-10.0.0.9]}]";
const SHOP: &str =
    "[{name: shop, addresses: [10.0.0.1-10.0.0.9], serviceAllocation: {namespaces: [shop]}}]";

/// A Service with the class of another provider.
fn world_with_other_class() -> World {
    let mut world = World::new(LAN);
    world.create_as("web", |view| {
        view.class = Some("example.com/other".to_owned());
    });
    world.rest();
    world
}

/// Another provider writes a host name, which is no address of ours.
fn write_host_name(view: &mut ServiceView) {
    view.ingress_is_canonical = false;
    view.status_writer = Some("other-ipam".to_owned());
}

#[test]
fn a_service_that_nobody_serves_is_reported_once_after_a_minute() {
    let mut world = world_with_other_class();
    world.pass(59);
    assert_eq!(world.notices(), []);
    world.pass(1);
    let expected = Notice::OtherClass {
        requested: Some("example.com/other".to_owned()),
        served: None,
    };
    assert_eq!(world.notices(), [expected]);
    world.pass(3600);
    assert_eq!(world.notices(), []);
}

#[test]
fn a_service_with_a_host_name_is_served() {
    let mut world = world_with_other_class();
    world.change("web", write_host_name);
    world.rest();
    world.pass(3600);
    assert_eq!(world.notices(), []);
}

#[test]
fn what_another_provider_wrote_stays_until_a_pool_is_for_the_service() {
    for status in [&["192.0.2.7"][..], &[]] {
        let mut world = World::new(SHOP);
        world.install_speakers();
        world.create("web");
        world.rest();
        world.change("web", |view| {
            write_host_name(view);
            view.status = ips(status);
        });
        world.rest();
        world.pass(60);
        world.rest();
        let view = &world.services[&key("web")];
        assert_eq!(view.status, ips(status));
        assert!(!view.ingress_is_canonical, "the host name is gone");
        let message = &view.allocated.as_ref().unwrap().message;
        assert!(message.ends_with("leaving the status to other-ipam, which wrote it"));
        assert_eq!(world.announced("web"), None);
        world.configure(LAN);
        world.rest();
        assert_eq!(world.status("web"), ["10.0.0.1"]);
    }
}
