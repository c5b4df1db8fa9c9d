//! The tests of `make lab`, a step of `make test`.

use crate::addresses::{many, service};
use crate::announcing::{one_pod, phones};
use crate::control_plane::servers;
use crate::harness::definition::{Test, in_own_lab, once, unless_stalled};
use crate::installation::install;
use crate::outages::{failed_nodes, failover, restarts};
use crate::{bgp, forwarding};

pub(super) const TESTS: &[Test] = &[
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
    unless_stalled("one_pod_is_followed_by_its_address", one_pod::is_followed).without_fault(),
    once(
        "a_phone_follows_a_planned_move",
        phones::follow_a_planned_move,
    )
    .without_fault(),
    once(
        "a_phone_follows_a_death_after_a_rollout",
        phones::follow_a_death_after_a_rollout,
    ),
    once(
        "a_pinned_client_is_passed_on_by_the_former_owner",
        phones::are_passed_on_by_the_former_owner,
    )
    .without_fault(),
    once(
        "vlan_pool_works_from_another_network",
        forwarding::vlan::works_as_documented,
    ),
    once("one_pod_outlasts_a_long_pause", one_pod::outlasts_a_pause),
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
        "a_terminating_pod_is_avoided_and_its_address_leads_to_no_other_pod",
        forwarding::terminating::is_avoided,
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
    ),
    // Kubernetes' programs back off for long after an outage of the API server, so no test follows in this lab.
    once(
        "fails_over_while_the_api_server_is_down",
        failover::works_without_the_api_server,
    )
    .spoils_lab(),
    in_own_lab(
        "marks_withdraw_the_endpoints_of_the_leading_server",
        servers::marks_withdraw_the_endpoints_of_the_leading_server,
        servers::three_servers,
    ),
    in_own_lab(
        "a_detour_avoids_the_only_server",
        forwarding::detour::of_the_only_server,
        servers::one_server,
    ),
    in_own_lab(
        "the_only_server_is_left_when_it_reboots",
        forwarding::reboot::of_the_only_server,
        servers::one_server,
    ),
    in_own_lab(
        "a_proxy_and_other_pods_avoid_a_failed_server",
        forwarding::pods::avoid_a_failed_server,
        servers::three_servers,
    ),
];
