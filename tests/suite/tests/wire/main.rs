//! The speaker's packet sockets and links against real kernels: namespaces joined
//! by a bridge, checked by Linux's own ARP and neighbour discovery. Needs root. The
//! same program is also the speaker process that is frozen, or runs without
//! privileges (`process.rs`).

#![allow(clippy::unwrap_used, reason = "a failed test panics, as in any test")]

mod answering;
mod discovering;
mod flooding;
mod following;
mod forwarding;
mod greeting;
mod host;
mod lan;
mod learning;
mod process;
mod seeing;
mod stacking;
mod wait;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Failed, Trial};

/// A test; it panics if it does not hold.
type Test = fn();

const TESTS: [(&str, Test); 77] = [
    (
        "answers_arping_only_for_owned_ips",
        answering::answers_arping_only_for_owned_ips,
    ),
    (
        "answers_a_duplicate_address_probe",
        answering::answers_a_duplicate_address_probe,
    ),
    (
        "does_not_answer_on_a_link_not_allowed",
        answering::does_not_answer_on_a_link_not_allowed,
    ),
    (
        "is_mute_until_the_watchdog_is_renewed",
        answering::is_mute_until_the_watchdog_is_renewed,
    ),
    (
        "drops_what_queued_up_while_it_was_frozen",
        answering::drops_what_queued_up_while_it_was_frozen,
    ),
    (
        "does_not_answer_into_a_vlan_it_is_not_in",
        answering::does_not_answer_into_a_vlan_it_is_not_in,
    ),
    (
        "answers_again_after_its_link_was_down",
        answering::answers_again_after_its_link_was_down,
    ),
    (
        "works_with_net_raw_alone",
        answering::works_with_net_raw_alone,
    ),
    (
        "works_with_the_shipped_capabilities_and_needs_each",
        answering::works_with_the_shipped_capabilities_and_needs_each,
    ),
    (
        "names_the_missing_capability",
        answering::names_the_missing_capability,
    ),
    (
        "moves_a_neighbour_entry_by_gratuitous_arp",
        seeing::moves_a_neighbour_entry_by_gratuitous_arp,
    ),
    (
        "lists_neighbours_of_both_families",
        seeing::lists_neighbours_of_both_families,
    ),
    ("reports_a_foreign_claim", seeing::reports_a_foreign_claim),
    (
        "remembers_which_ip_was_asked_for_last",
        seeing::remembers_which_ip_was_asked_for_last,
    ),
    (
        "reports_the_answer_to_a_probe",
        seeing::reports_the_answer_to_a_probe,
    ),
    (
        "reports_who_tests_an_address_that_is_tested_here",
        seeing::reports_who_tests_an_address_that_is_tested_here,
    ),
    (
        "a_flood_of_claims_is_thinned_out",
        seeing::a_flood_of_claims_is_thinned_out,
    ),
    (
        "a_linux_peer_resolves_an_owned_ipv6_address",
        discovering::a_linux_peer_resolves_an_owned_ipv6_address,
    ),
    (
        "a_linux_peer_learns_the_owners_hardware_address_from_a_helper",
        discovering::a_linux_peer_learns_the_owners_hardware_address_from_a_helper,
    ),
    (
        "confirms_an_entry_that_is_probed_by_unicast",
        discovering::confirms_an_entry_that_is_probed_by_unicast,
    ),
    (
        "answers_a_unicast_solicitation_without_source_option",
        discovering::answers_a_unicast_solicitation_without_source_option,
    ),
    (
        "defends_its_ipv6_address_and_reports_the_claimant",
        discovering::defends_its_ipv6_address_and_reports_the_claimant,
    ),
    (
        "is_mute_in_ipv6_until_the_watchdog_is_renewed",
        discovering::is_mute_in_ipv6_until_the_watchdog_is_renewed,
    ),
    (
        "joins_groups_on_links_that_come_later_and_leaves_them",
        discovering::joins_groups_on_links_that_come_later_and_leaves_them,
    ),
    (
        "reports_that_it_cannot_join_a_group_and_joins_when_it_can",
        discovering::reports_that_it_cannot_join_a_group_and_joins_when_it_can,
    ),
    (
        "joins_groups_with_net_raw_alone",
        discovering::joins_groups_with_net_raw_alone,
    ),
    (
        "moves_an_ipv6_entry_by_unsolicited_advertisement",
        learning::moves_an_ipv6_entry_by_unsolicited_advertisement,
    ),
    (
        "probes_linux_and_speakers_with_and_without_link_local_address",
        learning::probes_linux_and_speakers_with_and_without_link_local_address,
    ),
    (
        "a_solicitation_does_not_move_an_ipv6_entry",
        learning::a_solicitation_does_not_move_an_ipv6_entry,
    ),
    (
        "notices_carrier_loss_within_a_second",
        following::notices_carrier_loss_within_a_second,
    ),
    (
        "counts_a_carrier_that_came_back_at_once",
        following::counts_a_carrier_that_came_back_at_once,
    ),
    (
        "notices_a_new_nic_its_addresses_and_its_end",
        following::notices_a_new_nic_its_addresses_and_its_end,
    ),
    (
        "forgets_an_address_whose_removal_was_dropped",
        following::forgets_an_address_whose_removal_was_dropped,
    ),
    (
        "lists_links_while_pods_come_and_go",
        following::lists_links_while_pods_come_and_go,
    ),
    (
        "follows_a_bridge_that_comes_later_and_its_members",
        stacking::follows_a_bridge_that_comes_later_and_its_members,
    ),
    (
        "notices_ipvs_without_strict_arp_and_when_it_is_fixed",
        stacking::notices_ipvs_without_strict_arp_and_when_it_is_fixed,
    ),
    (
        "answers_hellos_with_the_revision_of_its_claims",
        greeting::answers_hellos_with_the_revision_of_its_claims,
    ),
    (
        "answers_hellos_while_it_is_mute_but_not_when_its_engine_stands_still",
        greeting::answers_hellos_while_it_is_mute_but_not_when_its_engine_stands_still,
    ),
    (
        "answers_only_hellos_to_itself_that_bear_a_key_it_knows",
        greeting::answers_only_hellos_to_itself_that_bear_a_key_it_knows,
    ),
    (
        "repeated_and_reflected_hellos_change_nothing",
        greeting::repeated_and_reflected_hellos_change_nothing,
    ),
    (
        "a_firewall_that_drops_plain_hellos_lets_arp_and_hellos_in_arp_pass",
        greeting::a_firewall_that_drops_plain_hellos_lets_arp_and_hellos_in_arp_pass,
    ),
    (
        "answers_hellos_after_its_link_went_down_and_changed_its_mac",
        greeting::answers_hellos_after_its_link_went_down_and_changed_its_mac,
    ),
    (
        "a_flood_from_made_up_addresses_reaches_the_engine_at_a_fixed_rate",
        flooding::a_flood_from_made_up_addresses_reaches_the_engine_at_a_fixed_rate,
    ),
    (
        "the_kernel_drops_claims_on_addresses_outside_the_pools",
        flooding::the_kernel_drops_claims_on_addresses_outside_the_pools,
    ),
    (
        "the_engine_is_told_when_frames_were_lost",
        flooding::the_engine_is_told_when_frames_were_lost,
    ),
    (
        "an_upgrade_and_a_restart_keep_the_former_nodes",
        forwarding::an_upgrade_and_a_restart_keep_the_former_nodes,
    ),
    (
        "nft_reads_what_it_prints_and_a_detour_leaves_no_table",
        forwarding::nft_reads_what_it_prints_and_a_detour_leaves_no_table,
    ),
    (
        "only_a_proxy_in_netfilter_lets_a_node_forward",
        forwarding::checks::only_a_proxy_in_netfilter_lets_a_node_forward,
    ),
    (
        "lost_rules_are_reported_and_leave_no_flow_without_an_endpoint",
        forwarding::checks::lost_rules_are_reported_and_leave_no_flow_without_an_endpoint,
    ),
    (
        "a_full_conntrack_table_is_no_loss_of_rules",
        forwarding::checks::a_full_conntrack_table_is_no_loss_of_rules,
    ),
    (
        "a_firewall_that_stops_only_one_protocol_is_found",
        forwarding::checks::a_firewall_that_stops_only_one_protocol_is_found,
    ),
    (
        "a_source_filter_stops_only_the_node_behind_it",
        forwarding::filters::a_source_filter_stops_only_the_node_behind_it,
    ),
    (
        "a_firewall_between_nodes_is_found_if_it_would_drop_passed_segments",
        forwarding::filters::a_firewall_between_nodes_is_found_if_it_would_drop_passed_segments,
    ),
    (
        "a_detour_masquerades_without_kube_proxy",
        forwarding::checks::a_detour_masquerades_without_kube_proxy,
    ),
    (
        "a_strict_reverse_path_filter_stops_passing_across_links",
        forwarding::checks::a_strict_reverse_path_filter_stops_passing_across_links,
    ),
    (
        "ping_is_answered_on_a_link_without_an_address_and_on_the_node",
        forwarding::checks::ping_is_answered_on_a_link_without_an_address_and_on_the_node,
    ),
    (
        "a_flow_without_an_endpoint_is_passed_and_counted",
        forwarding::checks::a_flow_without_an_endpoint_is_passed_and_counted,
    ),
    (
        "each_feature_works_without_the_others",
        forwarding::each_feature_works_without_the_others,
    ),
    (
        "a_detour_has_a_short_lease_that_a_running_forwarder_renews",
        forwarding::a_detour_has_a_short_lease_that_a_running_forwarder_renews,
    ),
    (
        "ping_is_answered_only_within_the_source_ranges",
        forwarding::ping_is_answered_only_within_the_source_ranges,
    ),
    (
        "tee_passes_packets_where_the_kernel_refuses_dup",
        forwarding::tee_passes_packets_where_the_kernel_refuses_dup,
    ),
    (
        "flushed_rules_are_written_again",
        forwarding::flushed_rules_are_written_again,
    ),
    (
        "a_restart_ends_substitutes_and_keeps_the_detours_of_cluster_ips",
        forwarding::flows::a_restart_ends_substitutes_and_keeps_the_detours_of_cluster_ips,
    ),
    (
        "only_the_named_connections_are_reset_and_idle_ones_survive_a_return",
        forwarding::resets::only_the_named_connections_are_reset_and_idle_ones_survive_a_return,
    ),
    (
        "a_live_pod_at_a_dead_address_gets_no_reset_although_the_speaker_lags",
        forwarding::resets::a_live_pod_at_a_dead_address_gets_no_reset_although_the_speaker_lags,
    ),
    (
        "only_a_local_detour_keeps_the_address_of_an_external_client",
        forwarding::resets::only_a_local_detour_keeps_the_address_of_an_external_client,
    ),
    (
        "a_connection_to_a_substitute_ends_without_a_speaker",
        forwarding::resets::a_connection_to_a_substitute_ends_without_a_speaker,
    ),
    (
        "no_segment_stays_on_the_owner_while_the_spread_map_changes",
        forwarding::commits::no_segment_stays_on_the_owner_while_the_spread_map_changes,
    ),
    (
        "no_segment_stays_on_the_owner_while_a_new_forwarder_replaces_the_tables",
        forwarding::commits::no_segment_stays_on_the_owner_while_a_new_forwarder_replaces_the_tables,
    ),
    (
        "resets_stop_without_a_speaker",
        forwarding::resets::resets_stop_without_a_speaker,
    ),
    (
        "the_table_of_resets_goes_with_its_last_connection",
        forwarding::resets::the_table_of_resets_goes_with_its_last_connection,
    ),
    (
        "a_connection_to_a_substitute_lives_until_the_lost_address_is_in_use",
        forwarding::resets::a_connection_to_a_substitute_lives_until_the_lost_address_is_in_use,
    ),
    (
        "a_kernel_that_cannot_reject_still_ends_a_proxys_connections_and_says_so",
        forwarding::resets::a_kernel_that_cannot_reject_still_ends_a_proxys_connections_and_says_so,
    ),
    (
        "a_client_with_affinity_keeps_its_detour_when_another_detour_changes",
        forwarding::flows::a_client_with_affinity_keeps_its_detour_when_another_detour_changes,
    ),
    ("one_refused_rule_takes_no_other_rule_with_it", forwarding::unprivileged::one_refused_rule_takes_no_other_rule_with_it),
    ("an_unanswered_syn_is_forgotten_after_a_boot_and_a_restart", forwarding::flows::an_unanswered_syn_is_forgotten_after_a_boot_and_a_restart),
    ("a_flow_that_precedes_the_rules_for_a_new_address_is_forgotten", forwarding::flows::a_flow_that_precedes_the_rules_for_a_new_address_is_forgotten),
];

/// Tests that need a kind of link that some kernels lack.
const KERNELS_CLAIMS: [(&str, &str, Test); 7] = [
    (
        "bond",
        "follows_a_bond_that_comes_later_and_its_members",
        stacking::follows_a_bond_that_comes_later_and_its_members,
    ),
    (
        "vlan",
        "follows_a_vlan_that_comes_later",
        stacking::follows_a_vlan_that_comes_later,
    ),
    (
        "vlan",
        "answers_on_a_vlan_that_was_gone_and_is_back",
        stacking::answers_on_a_vlan_that_was_gone_and_is_back,
    ),
    (
        "vlan",
        "does_not_answer_below_a_vlan_what_is_asked_in_it",
        answering::does_not_answer_below_a_vlan_what_is_asked_in_it,
    ),
    (
        "macvlan",
        "answers_on_a_macvlan_that_was_gone_and_is_back",
        stacking::answers_on_a_macvlan_that_was_gone_and_is_back,
    ),
    (
        "macvlan",
        "follows_a_macvlan_that_comes_later",
        stacking::follows_a_macvlan_that_comes_later,
    ),
    (
        "macvlan",
        "ignores_claims_that_a_link_on_top_receives",
        seeing::ignores_claims_that_a_link_on_top_receives,
    ),
];

fn main() -> ExitCode {
    if let Some(ip) = process::requested_ip() {
        return process::run(ip);
    }
    if std::env::var_os(forwarding::unprivileged::INSIDE).is_some() {
        forwarding::unprivileged::inside();
        return ExitCode::SUCCESS;
    }
    let arguments = Arguments::from_args();
    if !arguments.list {
        lan::prepare();
    }
    let everywhere = TESTS.into_iter().map(|(name, test)| trial(name, test));
    let here = KERNELS_CLAIMS.into_iter().map(|(kind, name, test)| {
        let missing = arguments.list || !lan::kernel_has(kind);
        trial(name, test).with_kind(kind).with_ignored_flag(missing)
    });
    libtest_mimic::run(&arguments, everywhere.chain(here).collect()).exit_code()
}

fn trial(name: &str, test: Test) -> Trial {
    Trial::test(name, move || {
        test();
        Ok::<(), Failed>(())
    })
}
