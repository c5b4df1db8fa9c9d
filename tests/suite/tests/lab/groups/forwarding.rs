//! The tests of `make lab-forwarding`, which compiles flannel.

use ferrolb_lab::lab::Options;

use crate::announcing::{one_pod, phones, placement, sharing};
use crate::forwarding::{
    both_policies, detour, faults, flannel, flows, iptables, keep, orphans, outage, pauses,
    policy_local, reboot, released, reload, source_filter, source_ranges, spread, two_nics, vlan,
};
use crate::harness::definition::{Test, in_layout, in_own_lab, once};
use crate::hosts::layouts;

pub(super) const TESTS: &[Test] = &[
    once(
        "placement_leaves_a_stale_kube_proxy",
        placement::leaves_a_stale_kube_proxy,
    ),
    once(
        "placement_serves_a_returning_pod_ahead_of_kube_proxy",
        placement::serves_a_returning_pod_ahead_of_kube_proxy,
    ),
    once(
        "placement_passes_a_late_phone_to_the_pods_node",
        phones::do_not_depend_on_the_former_owner,
    ),
    once(
        "placement_stays_away_from_the_host_network",
        placement::stays_away_from_the_host_network,
    )
    .without_fault(),
    once(
        "placement_keeps_connections_in_a_switch_without_forwarding",
        placement::keeps_connections_in_a_switch_without_forwarding,
    ),
    once(
        "placement_of_local_services_with_other_pods",
        placement::shares_with_other_pods,
    )
    .without_fault(),
    once(
        "placement_avoids_a_published_pod_on_a_dead_node",
        placement::avoids_a_published_pod_on_a_dead_node,
    ),
    in_layout("pauses", pauses::all_kinds, pauses::nodes::<3>),
    in_layout(
        "false_alarms",
        pauses::false_alarms_move_nothing,
        pauses::nodes::<3>,
    )
    .spoils_lab(),
    in_layout(
        "reused_port_replaced_pod",
        flows::a_reused_port_reaches_a_replaced_pod,
        pauses::nodes::<3>,
    ),
    in_layout(
        "udp_sessions",
        flows::a_pause_moves_no_udp_session,
        pauses::nodes::<3>,
    ),
    in_layout(
        "udp_before_kube_proxy",
        flows::a_session_that_precedes_kube_proxy_is_served,
        pauses::nodes::<3>,
    ),
    in_layout(
        "long_absence",
        pauses::after_the_grace_time,
        pauses::nodes::<3>,
    ),
    in_layout("pauses_tee", pauses::with_tee, pauses::nodes::<3>).spoils_lab(),
    in_layout(
        "source_filter",
        source_filter::resets_and_recovers,
        pauses::nodes::<3>,
    )
    .needs_new_lab(),
    in_layout(
        "firewall_reload",
        reload::moves_the_addresses,
        pauses::nodes::<3>,
    )
    .spoils_lab(),
    in_layout(
        "reused_port_move_back",
        flows::a_reused_port_survives_a_move_back,
        pauses::nodes::<3>,
    )
    .needs_new_lab(),
    in_layout("whole_outage", outage::to_its_end, pauses::nodes::<3>).spoils_lab(),
    in_own_lab(
        "false_shutdown_and_kill_all",
        reboot::false_alarms_and_kill_all,
        pauses::nodes::<3>,
    ),
    in_own_lab("orphans_are_reset", orphans::are_reset, pauses::nodes::<3>),
    in_own_lab(
        "reboot_network_first",
        reboot::with_the_network_first,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "reboot_udp_sessions",
        reboot::moves_udp_sessions,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "one_pod_is_as_documented",
        one_pod::is_as_documented,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "sharing_in_planned_work",
        sharing::the_recipe_survives_rollouts_and_drains,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "sharing_in_failures",
        sharing::the_recipe_survives_failures,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "two_nics_cut_off",
        two_nics::a_node_without_its_cluster_is_avoided,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "two_nics_one_pod",
        two_nics::the_address_of_one_pod_waits_for_its_node,
        pauses::nodes::<3>,
    ),
    in_own_lab(
        "two_nics_failovers",
        two_nics::the_main_lan_fails_over_as_ever,
        Options::default,
    ),
    in_own_lab(
        "two_nics_replies",
        two_nics::replies_take_the_way_of_their_requests,
        Options::default,
    ),
    in_own_lab(
        "two_nics_gateway_faults",
        two_nics::only_a_faulty_gateway_is_reported,
        Options::default,
    ),
    in_own_lab(
        "previous_release_stalls",
        released::a_stall_in_a_rollout_breaks_nothing,
        pauses::nodes::<3>,
    ),
    once(
        "hanging_forwarder",
        faults::a_hanging_forwarder_is_restarted,
    ),
    once(
        "a_phone_follows_with_a_new_ipv6_address",
        phones::follow_with_a_new_ipv6_address,
    ),
    in_own_lab("pauses_of_two", pauses::two_kinds, pauses::nodes::<2>),
    in_own_lab("pauses_of_six", pauses::ten_in_a_row, pauses::nodes::<6>),
    once("detour_ends", detour::ends_by_itself),
    once("spread", spread::works).spoils_lab(),
    once("planned_moves_break_no_connection", keep::all_moves).spoils_lab(),
    in_own_lab("fails_safe", faults::all, Options::default),
    in_own_lab("detour", detour::all_kinds, Options::default),
    in_layout("iptables", both_policies, iptables),
    in_layout(
        "source_ranges_of_an_external_ip",
        source_ranges::apply_to_an_external_ip,
        iptables,
    ),
    in_layout("detour_iptables", detour::all_kinds, iptables).spoils_lab(),
    in_own_lab("bridge", policy_local, layouts::bridged),
    in_layout(
        "flannel_pods_and_dns_avoid_the_only_server",
        flannel::pods_and_dns_avoid_the_only_server,
        flannel::layout,
    )
    .spoils_lab(),
    in_own_lab(
        "vlan_serves_all_traffic",
        vlan::serves_all_traffic,
        Options::default,
    ),
    in_own_lab(
        "vlan_names_mistakes",
        vlan::names_mistakes,
        Options::default,
    ),
    in_own_lab(
        "vlan_closed_port_causes_no_loop",
        vlan::a_closed_port_causes_no_loop,
        Options::default,
    ),
    in_own_lab(
        "previous_release_with_gateways",
        vlan::keeps_addresses_on_the_way_back,
        Options::default,
    ),
    in_own_lab("previous_release", released::both_ways, Options::default),
    in_own_lab(
        "previous_release_during_a_detour",
        released::both_ways_during_a_detour,
        Options::default,
    ),
];
