//! The list of all tests, by the make target that checks them.

use ferrolb_lab::lab::Options;

use crate::definition::{Test, in_own_lab, once, unless_stalled};
use crate::forwarding::detour;
use crate::{
    advertisements, announced, api_address, arp_inspection, bgp, chaos, cli, controller,
    dropped_hellos, failed_nodes, failover, fitness, foreign_hosts, forwarding, helm,
    idle_connections, install, kernels, layouts, many, migration, nics, priority, reasons,
    requests, restarts, restore, servers, service, stale_view, without_ipv6,
};

/// Each group with the prefix of its test names, by which the Makefile selects the group.
pub(crate) const GROUPS: [(&str, &[Test]); 7] = [
    ("short", SHORT),
    ("long", LONG),
    ("hosts", HOSTS),
    ("bgp", BGP),
    ("forwarding", forwarding::TESTS),
    ("cli", CLI),
    ("migration", MIGRATION),
];

/// `make lab`, a step of `make test`.
const SHORT: &[Test] = &[
    once(
        "a_plain_service_gets_an_ip_and_answers",
        service::gets_an_ip_and_answers,
    )
    .without_fault(),
    once(
        "only_the_owner_answers_arping_and_no_interface_has_the_ip",
        service::only_the_owner_answers,
    )
    .without_fault(),
    once(
        "survives_a_link_that_goes_down",
        failover::survives_a_port_down_on_the_bridge,
    ),
    once(
        "a_default_service_survives_a_pulled_plug",
        failed_nodes::a_default_service_survives_a_pulled_plug,
    ),
    once(
        "immediate_marks_follow_a_pulled_plug",
        failed_nodes::marks_follow_a_pulled_plug,
    ),
    once("survives_a_frozen_node", failover::survives_a_frozen_node),
    unless_stalled(
        "forwarding_keeps_connections_in_a_move",
        forwarding::keep::one_move,
    )
    .without_fault(),
    once(
        "a_pause_breaks_no_connection_and_marks_no_pod",
        forwarding::pauses::one_pause,
    ),
    unless_stalled(
        "a_killed_speaker_breaks_no_connection",
        restarts::a_killed_speaker_breaks_no_connection,
    ),
    unless_stalled(
        "two_rollouts_of_all_speakers_break_no_connection",
        restarts::two_rollouts_break_no_connection,
    ),
    once(
        "fails_over_while_the_api_server_is_down",
        failover::works_without_the_api_server,
    ),
    once(
        "the_documented_installation_leads_to_a_service_that_answers",
        install::the_page_leads_to_a_service_that_answers,
    )
    .without_fault(),
    unless_stalled(
        "no_address_moves_while_a_hundred_services_are_created",
        many::none_moves_between_healthy_nodes,
    ),
    once(
        "a_router_spreads_an_address_and_drops_a_failed_node",
        bgp::spreads_and_fails_over,
    ),
    once(
        "a_stopped_speaker_hands_over_gracefully",
        failover::hands_over_gracefully,
    )
    .spoils_lab(),
    in_own_lab(
        "marks_withdraw_the_endpoints_of_the_leading_server",
        servers::marks_withdraw_the_endpoints_of_the_leading_server,
        servers::three_servers,
    ),
    in_own_lab(
        "a_detour_avoids_the_only_server",
        detour::of_the_only_server,
        servers::one_server,
    ),
    in_own_lab(
        "a_proxy_and_other_pods_avoid_a_failed_server",
        forwarding::pods::avoid_a_failed_server,
        servers::three_servers,
    ),
];

/// `make lab-long`.
const LONG: &[Test] = &[
    once(
        "immediate_marks_follow_power_loss",
        failed_nodes::marks_follow_power_loss,
    ),
    once(
        "a_rejected_probe_acquits_no_node",
        failed_nodes::a_rejected_probe_acquits_no_node,
    ),
    once(
        "controllers_on_one_node_spread_again",
        failed_nodes::controllers_spread_again,
    )
    .without_fault(),
    once(
        "a_mark_that_the_kubelet_undoes_is_not_repeated",
        failed_nodes::the_kubelet_has_the_last_word,
    ),
    once(
        "a_frozen_node_behind_a_firewall_is_not_reported_as_silent",
        failed_nodes::a_node_that_replies_to_arp_is_not_reported,
    ),
    once(
        "a_service_without_ready_endpoints_is_not_announced_and_says_why",
        service::without_endpoints_it_is_not_announced,
    )
    .without_fault(),
    once(
        "an_ip_outside_all_pools_is_not_announced",
        advertisements::ignores_ips_outside_all_pools,
    )
    .without_fault(),
    once(
        "a_service_serves_on_the_address_of_a_node",
        requests::a_service_serves_on_the_address_of_a_node,
    )
    .without_fault(),
    once(
        "a_replaced_service_keeps_its_address",
        requests::a_replaced_service_keeps_its_address,
    )
    .without_fault(),
    once(
        "a_class_is_served_beside_services_without_one",
        requests::a_class_is_served_beside_services_without_one,
    )
    .without_fault(),
    once(
        "an_address_in_use_on_the_lan_is_replaced",
        foreign_hosts::an_address_in_use_is_replaced,
    ),
    once(
        "an_address_in_use_that_was_requested_is_reported",
        foreign_hosts::an_address_in_use_that_was_requested_is_reported,
    ),
    once(
        "a_node_selector_moves_the_ip_to_the_selected_node",
        advertisements::moves_to_the_selected_node,
    )
    .without_fault(),
    once(
        "a_preferred_node_gets_the_ip",
        advertisements::moves_to_the_preferred_node,
    )
    .without_fault(),
    once(
        "a_drain_taint_moves_the_ip_without_loss",
        advertisements::moves_without_loss_when_drained,
    )
    .without_fault(),
    once(
        "a_deleted_node_hands_over_its_ip",
        advertisements::moves_when_the_node_is_deleted,
    ),
    once(
        "statuses_and_events_name_the_owner",
        advertisements::statuses_and_events_name_the_owner,
    ),
    once(
        "an_interface_pattern_limits_announcements",
        advertisements::announces_only_on_the_selected_interfaces,
    ),
    once(
        "idle_connections_do_not_disturb_a_speaker",
        idle_connections::do_not_disturb_a_speaker,
    ),
    once(
        "a_service_survives_a_failure_right_after_its_creation",
        failover::survives_right_after_its_creation,
    ),
    once(
        "survives_a_node_that_loses_power",
        failover::survives_power_loss,
    ),
    once(
        "survives_a_partitioned_node_with_carrier",
        failover::survives_a_partition,
    ),
    once(
        "where_the_processor_is_scarce_engine_and_responder_come_first",
        priority::engine_and_responder_come_first,
    )
    .without_fault(),
    unless_stalled(
        "a_speaker_that_is_killed_again_and_again_breaks_no_connection",
        restarts::repeated_kills_break_no_connection,
    ),
    unless_stalled(
        "a_rollout_beside_a_dead_node_replaces_all_other_speakers_and_breaks_no_connection",
        restarts::a_rollout_beside_a_dead_node_breaks_no_connection,
    ),
    unless_stalled(
        "killed_speakers_answer_again_while_the_api_server_is_down",
        restarts::all_answer_again_without_the_api_server,
    ),
    unless_stalled(
        "an_ip_follows_its_pod_once_while_the_owners_api_server_hangs",
        stale_view::an_ip_follows_its_pod_once,
    ),
    once(
        "controller_and_speakers_work_on_a_kernel_without_ipv6",
        without_ipv6::controller_and_speakers_work,
    )
    .without_fault(),
    once(
        "a_service_names_its_owner_before_and_after_a_move",
        announced::a_service_names_its_owner_before_and_after_a_move,
    )
    .without_fault(),
    once(
        "excluded_nodes_are_named_as_the_reason",
        reasons::excluded_nodes_are_named,
    )
    .without_fault(),
    once(
        "announced_is_unknown_when_the_only_node_has_failed",
        announced::announced_is_unknown_when_the_only_node_has_failed,
    ),
    once(
        "state_shows_the_members_whose_hellos_are_dropped",
        dropped_hellos::are_shown_while_it_lasts,
    ),
    once(
        "a_node_that_shuts_down_hands_over_first",
        chaos::a_node_that_shuts_down_hands_over_first,
    ),
    once(
        "seeded_faults_break_no_promise",
        chaos::seeded_faults_break_no_promise,
    ),
    once(
        "fifty_services_keep_their_addresses_while_the_controller_is_killed",
        controller::fifty_services_keep_their_addresses,
    ),
    once(
        "a_helm_release_is_upgraded_under_traffic_and_leaves_nothing",
        helm::a_release_is_upgraded_under_traffic_and_leaves_nothing,
    )
    .without_fault(),
    unless_stalled(
        "of_a_thousand_services_each_has_one_owner_also_when_a_node_fails",
        many::each_has_one_owner,
    ),
];

/// `make lab-hosts`: the kernels, NICs and switches of real machines.
const HOSTS: &[Test] = &[
    in_own_lab(
        "api_address",
        api_address::survives_every_failure,
        servers::three_servers,
    ),
    in_own_lab(
        "late_reports_mark_no_pod_of_the_only_server",
        servers::late_reports_mark_no_pod_of_the_only_server,
        servers::one_server,
    ),
    once(
        "a_pool_of_many_prefixes_silences_no_node",
        kernels::a_pool_of_many_prefixes_silences_no_node,
    )
    .without_fault(),
    once(
        "a_link_without_sockets_gets_no_ip_and_says_so",
        kernels::a_link_without_sockets_gets_no_ip_and_says_so,
    ),
    once(
        "engine_and_responder_never_wait_for_the_network_lock",
        kernels::engine_and_responder_never_wait_for_the_network_lock,
    ),
    once(
        "curl_works_as_soon_as_a_service_is_announced",
        fitness::curl_works_as_soon_as_a_service_is_announced,
    )
    .without_fault(),
    once(
        "nodes_without_network_plugin_or_proxy_get_no_new_ip",
        fitness::nodes_without_network_plugin_or_proxy_get_no_new_ip,
    ),
    once(
        "ciliums_taint",
        fitness::nodes_with_ciliums_taint_get_no_new_ip,
    ),
    unless_stalled(
        "a_restart_of_the_network_plugin_moves_nothing",
        fitness::a_restart_of_the_network_plugin_moves_nothing,
    ),
    once(
        "interfaces_without_an_address_work_or_name_the_setting",
        nics::interfaces_without_an_address_work_or_name_the_setting,
    ),
    once(
        "one_of_two_nics_answers_on_a_lan_apart_from_the_node_addresses",
        nics::one_of_two_nics_answers_on_a_lan_apart_from_the_node_addresses,
    ),
    once(
        "only_the_arp_limit_keeps_all_ports_open",
        arp_inspection::only_the_arp_limit_keeps_all_ports_open,
    ),
    once(
        "a_release_works_in_another_namespace_with_proxy_variables",
        helm::a_release_works_in_another_namespace_with_proxy_variables,
    )
    .without_fault(),
    once(
        "both_programs_follow_a_restored_etcd",
        restore::both_programs_follow_a_restored_etcd,
    )
    .spoils_lab(),
    in_own_lab(
        "two_nodes_without_ipv4_fail_over",
        layouts::two_nodes_without_ipv4_fail_over,
        layouts::ipv6_only,
    ),
    in_own_lab(
        "bridged_nodes_with_iptables_and_mixed_addresses_fail_over",
        layouts::bridged_nodes_with_iptables_and_mixed_addresses_fail_over,
        layouts::bridged,
    ),
];

/// `make migration`, which compiles MetalLB.
const MIGRATION: &[Test] = &[once(
    "the_documented_migration_from_metallb_keeps_every_address",
    migration::every_service_keeps_its_address,
)];

/// `make lab-bgp`, which compiles MetalLB.
const BGP: &[Test] = &[
    once(
        "all_routers_follow_drains_and_keep_routes_in_restarts",
        bgp::survives_disruptions,
    ),
    once("maintenance_loses_nothing", bgp::maintenance::loses_nothing),
    once(
        "neighbours_keep_their_traffic",
        bgp::neighbours::keep_their_traffic,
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
];

/// `make lab-cli`, which needs Chromium.
const CLI: &[Test] = &[
    in_own_lab(
        "fifteen_questions_are_answered",
        cli::questions::are_answered,
        Options::default,
    ),
    in_own_lab(
        "verdicts_agree_with_curl",
        cli::verdicts::agree_with_curl,
        Options::default,
    ),
    once(
        "the_dashboard_works_in_chromium",
        cli::dashboard::works_in_chromium,
    ),
    once("no_page_hangs_in_chromium", cli::visitor::no_page_hangs),
    once(
        "the_shipped_roles_are_enough",
        cli::rights::roles_are_enough,
    ),
    unless_stalled(
        "drain_forecasts_the_new_owners",
        cli::moves::drain_forecasts_the_new_owners,
    ),
    unless_stalled(
        "drill_moves_one_address_and_cleans_up",
        cli::moves::drill_moves_one_address,
    ),
    once(
        "a_failed_node_leaves_a_footnote",
        cli::rights::failed_node_leaves_a_footnote,
    ),
    once(
        "bgp_sessions_and_routes_are_shown",
        bgp::plugin_shows_sessions_and_routes,
    )
    .without_fault(),
];
