//! Two Services on one address, each with an advertisement of its own.

use ferrolb_core::change::Change::Reset;
use ferrolb_core::key::ObjectKey;
use ferrolb_eligibility::{Endpoint, ServiceView, SliceView};

use super::World;
use crate::plan::{ServiceDetails, Update};

const CONFIG: &str = "
pools: [{name: routed, addresses: [10.90.0.0/24]}]
bgpPeers: [{name: router, myASN: 64512, peerASN: 64513, peerAddress: 10.77.0.1}]
bgpAdvertisements:
  - {name: mail, communities: ['1:25'], serviceSelectors: [{matchLabels: {app: mail}}]}
  - {name: web, communities: ['1:80'], serviceSelectors: [{matchLabels: {app: web}}]}
";

/// Whether the route has the community of `mail`, and that of `web`, if these Services have an endpoint.
fn communities(with_endpoint: &[&str]) -> [bool; 2] {
    let mut world = World::new(CONFIG, None);
    let services = ["mail", "web"].map(|name| {
        let view = ServiceView {
            key: ObjectKey::new("demo", name),
            uid: name.to_owned(),
            labels: [("app".to_owned(), name.to_owned())].into(),
            ips: vec![[10, 90, 0, 1].into()],
            local: false,
            affinity: false,
            spread: false,
            follows_pods: None,
            transport: Default::default(),
        };
        (view, ServiceDetails::default())
    });
    let slices = with_endpoint.iter().map(|name| SliceView {
        service: ObjectKey::new("demo", *name),
        key: ObjectKey::new("demo", *name),
        ipv6: false,
        serving: vec![Endpoint::new(Some("b"), false)],
        pods: Default::default(),
    });
    world.plan.apply(Update::Service(Reset(services.into())));
    world.plan.apply(Update::Slice(Reset(slices.collect())));
    let routes = world.routes_after(0);
    ["(1,25)", "(1,80)"].map(|community| routes.contains(community))
}

#[test]
fn a_shared_address_has_the_advertisements_of_the_services_that_can_be_served() {
    assert_eq!(communities(&["mail", "web"]), [true, true]);
    assert_eq!(communities(&["mail"]), [true, false]);
    assert_eq!(communities(&["web"]), [false, true]);
}
