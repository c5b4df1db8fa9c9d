//! A pool in the nodes' subnet. The lab's client has the first address of the pool.

use ferrolb_lab::router::Router;

use super::{ALL, expose, smallest_setup, with_bgp};
use crate::announcing::announced::announced;
use crate::cli::shell::answers;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration};

const TAKEN: &str = "10.77.0.200";
const FREE: &str = "10.77.0.201";
const CLIENT_MAC: &str = "02:fe:00:77:00:c8";

pub(crate) fn keep_their_traffic(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        let monitor = router.monitor(TAKEN)?;
        for layer_2 in ["[near, lan", "[lan"] {
            let setup = smallest_setup(&[router])?.replace("[routed]", "[routed, near]");
            let pool =
                format!("- {{name: near, addresses: [{TAKEN}-{FREE}], autoAssign: false}}\n");
            fixture.apply(&configuration(&(pool + &setup.replace("[lan", layer_2))))?;
            a_requested_address_is_reported(fixture)?;
        }
        another_address_is_assigned(fixture, router)?;
        the_routed_pool_gets_a_warning(fixture)?;
        let changes: Vec<_> = monitor.changes.try_iter().collect();
        ensure(changes.is_empty(), || format!("{changes:?}"))?;
        fixture.kubectl("delete service near").map(drop)
    })
}

fn a_requested_address_is_reported(fixture: &Fixture) -> Result<(), Failure> {
    expose(fixture, "near", "ferrolb.io/loadBalancerIPs", TAKEN)?;
    fixture.wait("the conflict", || {
        let text = announced(fixture, "near")?;
        ensure(
            text.contains("AddressConflict") && text.contains(CLIENT_MAC),
            || text,
        )
    })?;
    fixture.kubectl("delete service near").map(drop)
}

fn another_address_is_assigned(fixture: &Fixture, router: Router<'_>) -> Result<(), Failure> {
    expose(fixture, "near", "ferrolb.io/address-pool", "near")?;
    router.expect(FREE, &ALL)?;
    fixture.wait("an answer through the router", || {
        fixture
            .on("remote", &format!("curl -sSf -m 2 http://{FREE}/"))
            .map(drop)
    })
}

fn the_routed_pool_gets_a_warning(fixture: &Fixture) -> Result<(), Failure> {
    let events = "-n ferrolb-system get events --field-selector=reason=RoutedPoolInSubnet";
    fixture.shows(events, "10.77.0.0/24")?;
    let parts = [
        "pool near: warning: RoutedPoolInSubnet",
        "Add an L2Advertisement",
        "another prefix",
    ];
    answers(fixture, "kubectl ferrolb check", 0, &parts)?;
    answers(fixture, "kubectl ferrolb explain demo/near", 0, &parts)
}
