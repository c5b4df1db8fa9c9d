//! The tests of `make lab-bgp`, which compiles MetalLB.

use crate::bgp;
use crate::harness::definition::{Test, once};

pub(super) const TESTS: &[Test] = &[
    once(
        "all_routers_follow_drains_and_keep_routes_in_restarts",
        bgp::survives_disruptions,
    ),
    once("maintenance_loses_nothing", bgp::maintenance::loses_nothing),
    once(
        "lost_rules_withdraw_routes",
        bgp::maintenance::lost_rules_withdraw_routes,
    ),
    once(
        "neighbours_keep_their_traffic",
        bgp::neighbours::keep_their_traffic,
    ),
    once(
        "a_reboot_withdraws_routes",
        bgp::maintenance::a_reboot_withdraws_routes,
    ),
    once("mistakes_are_named", bgp::mistakes::are_named).without_fault(),
    once("a_bad_rollout_stops", bgp::mistakes::a_bad_rollout_stops).without_fault(),
    once(
        "the_fields_of_peers_and_advertisements_reach_the_router",
        bgp::fields::reach_the_router,
    )
    .without_fault(),
    once(
        "the_migration_and_the_samples_of_metallb_work",
        bgp::metallb::migrates_and_reads_samples,
    ),
    once(
        "vlan_gateway_takes_the_replies_of_a_routed_pool",
        bgp::gateway::takes_the_replies,
    )
    .spoils_lab(),
];
