//! Drains, dead nodes and sick nodes, at three routers without BFD and without a policy.

use std::time::Duration;

use ferrolb_lab::bgp;
use ferrolb_lab::bgp::power::{self, Notice};
use ferrolb_lab::forwarding::expect_ready_for_pauses;
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::router::Router;
use serde_json::json;

use super::{ALL, CLUSTER_IP, SOON, smallest_setup, with_bgp, with_plain_routers, within};
use crate::cli::shell::answers;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, configuration, note};

/// What `peers` says of the smallest setup, and a second for the router and for polling it.
const STATED: (&str, Duration) = ("9s", Duration::from_secs(10));

pub(crate) fn loses_nothing(fixture: &Fixture) -> Result<(), Failure> {
    with_plain_routers(fixture, |routers| {
        a_node_without_a_network_withdraws(fixture, routers)?;
        the_only_route_stays(fixture, routers)?;
        a_drained_node_loses_its_power(fixture, routers)?;
        fixture.settle()
    })
}

/// A firewall reload removes kube-proxy's rules, while its health port goes on answering.
pub(crate) fn lost_rules_withdraw_routes(fixture: &Fixture) -> Result<(), Failure> {
    const RELOAD: &str = "nft delete table ip kube-proxy; nft delete table ip6 kube-proxy";
    with_plain_routers(fixture, |routers| {
        expect_ready_for_pauses(&fixture.lab)?;
        bgp::expect(routers, CLUSTER_IP, &ALL)?;
        fixture.on("node-1", RELOAD)?;
        within(SOON, || bgp::expect(routers, CLUSTER_IP, &[2, 3]))?;
        holds(fixture, routers, &[2, 3])?;

        // Without any node that serves, all routes stay.
        fixture.on("node-2", RELOAD)?;
        fixture.on("node-3", RELOAD)?;
        holds(fixture, routers, &ALL)?;
        std::thread::sleep(SOON);
        let paths = routers[0].paths(CLUSTER_IP)?;
        ensure(paths == ALL, || format!("{paths:?}"))?;

        fixture.on("node-1", "kill $(pidof kube-proxy)")?;
        bgp::expect(routers, CLUSTER_IP, &[1])?;
        fixture.on_nodes("kill $(pidof kube-proxy)")?;
        Ok(bgp::expect(routers, CLUSTER_IP, &ALL)?)
    })
}

/// The router has graceful restart, so it would keep the routes of a session that merely ends.
pub(crate) fn a_reboot_withdraws_routes(fixture: &Fixture) -> Result<(), Failure> {
    with_bgp(fixture, |router| {
        router.expect(CLUSTER_IP, &ALL)?;
        fixture.lab.fail(3, FailureMode::Halt)?;
        within(SOON / 5, || router.expect(CLUSTER_IP, &[1, 2]))?;
        within(SOON, || holds(fixture, &[router], &[1, 2]))?;
        fixture.lab.heal(3)?;
        router.expect(CLUSTER_IP, &ALL)?;
        fixture.settle()
    })
}

fn holds(fixture: &Fixture, routers: &[Router<'_>], nodes: &[u8]) -> Result<(), Failure> {
    routers.iter().try_for_each(|router| {
        fixture.wait(
            &format!("paths from {nodes:?} on {}", router.name()),
            || {
                let paths = router.paths(CLUSTER_IP)?;
                ensure(paths == nodes, || format!("{paths:?}"))
            },
        )
    })
}

fn a_node_without_a_network_withdraws(
    fixture: &Fixture,
    routers: &[Router<'_>],
) -> Result<(), Failure> {
    let set = |status: &str| {
        let patch =
            json!({"status": {"conditions": [{"type": "NetworkUnavailable", "status": status}]}});
        fixture.kubectl(&format!(
            "patch node node-1 --subresource=status -p {patch}"
        ))
    };
    bgp::expect(routers, CLUSTER_IP, &ALL)?;
    set("True")?;
    within(SOON / 2, || bgp::expect(routers, CLUSTER_IP, &[2, 3]))?;
    holds(fixture, routers, &[2, 3])?;
    set("False")?;
    Ok(bgp::expect(routers, CLUSTER_IP, &ALL)?)
}

/// The first router peers only with node-1, so no other node is a successor there.
fn the_only_route_stays(fixture: &Fixture, routers: &[Router<'_>]) -> Result<(), Failure> {
    let setup = smallest_setup(routers)?;
    let only = "name: router, nodeSelectors: [{matchLabels: {kubernetes.io/hostname: node-1}}],";
    fixture.apply(&configuration(&setup.replace("name: router,", only)))?;
    holds(fixture, &routers[..1], &[1])?;
    let (monitor, taint) = (
        routers[0].monitor(CLUSTER_IP)?,
        "taint node node-1 karpenter.sh/disrupted:PreferNoSchedule",
    );
    fixture.kubectl(taint)?;
    holds(fixture, &routers[1..], &[2, 3])?;
    routers[0].expect(CLUSTER_IP, &[1])?;
    let paths = routers[0].paths(CLUSTER_IP)?;
    let last = monitor
        .changes
        .try_iter()
        .last()
        .filter(|(_, line)| line.starts_with("Deleted"));
    ensure(paths == [1] && last.is_none(), || {
        format!("{paths:?}, {last:?}")
    })?;
    fixture.kubectl(&format!("{taint}-"))?;
    fixture.apply(&configuration(&setup))?;
    Ok(bgp::expect(routers, CLUSTER_IP, &ALL)?)
}

fn a_drained_node_loses_its_power(
    fixture: &Fixture,
    routers: &[Router<'_>],
) -> Result<(), Failure> {
    answers(fixture, "kubectl ferrolb peers", 0, &[STATED.0, "use BFD"])?;
    power::deploy(&fixture.lab)?;
    for (router, outcome) in routers.iter().zip(power::cut(routers, Notice::Drain)?) {
        note(&format!("{:?}: {outcome:?}", router.software));
        let during = &outcome.held[1];
        // The one change of the next hops can rehash a request that is under way.
        let is_lossless = during.next_hops == [1, 2] && outcome.lost <= 1;
        ensure(
            is_lossless && during.paths == ALL && outcome.gone_after <= STATED.1,
            || format!("{outcome:?}"),
        )?;
    }
    Ok(power::remove(&fixture.lab)?)
}
