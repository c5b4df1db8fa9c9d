//! The tests of `make lab-hosts`: the kernels, NICs and switches of real machines.

use crate::announcing::fitness;
use crate::control_plane::{api_address, restore, servers};
use crate::forwarding::pauses;
use crate::harness::definition::{Test, in_layout, in_own_lab, once, unless_stalled};
use crate::hosts::{arp_inspection, kernels, layouts, nics, own_address};
use crate::installation::helm;

pub(super) const TESTS: &[Test] = &[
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
        "thirty_phones_follow_and_no_port_is_shut",
        arp_inspection::phones_follow_and_no_port_is_shut,
    ),
    once(
        "a_release_works_in_another_namespace_with_proxy_variables",
        helm::a_release_works_in_another_namespace_with_proxy_variables,
    )
    .without_fault(),
    in_layout(
        "dhcp_a_lost_lease_moves_the_addresses",
        own_address::a_lost_lease_moves_the_addresses,
        pauses::nodes::<3>,
    ),
    in_layout(
        "dhcp_a_node_with_a_new_address_rejoins",
        own_address::a_node_with_a_new_address_rejoins,
        pauses::nodes::<3>,
    )
    .spoils_lab(),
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
