//! The controller against a real etcd and kube-apiserver, with the rights it is
//! shipped with: it has a token of its service account, so a missing right fails a
//! test. One test runs at a time; each starts from a clean cluster. Set
//! FERROLB_LOG to `debug` to see the controllers' logs.

mod accepted;
mod accounts;
mod api_address;
mod assignment;
mod authors;
mod burst;
#[path = "../allocation/table.rs"]
mod cases;
mod cluster;
mod configuration;
mod contract;
mod controller;
mod crds;
mod failed_nodes;
mod history;
mod leadership;
mod metallb;
mod pools;
mod ports;
mod readers;
mod released;
mod reporting;
mod resources;
mod rights;
mod speakers;
mod table;
mod wait;
mod watching;

use std::error::Error;
use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Failed, Trial};
use tokio::runtime::Runtime;
use tracing_subscriber::EnvFilter;

use cluster::Cluster;

/// The result of a test; an error describes what was not as expected.
type Outcome = Result<(), Failed>;

/// The suite `allocation` checks all cases of the table. A sample shows that an API server changes no result.
const CASE_STEP: usize = 5;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let log = EnvFilter::try_from_env("FERROLB_LOG").unwrap_or_default();
    tracing_subscriber::fmt()
        .with_env_filter(log)
        .with_writer(std::io::stderr)
        .init();
    let mut arguments = Arguments::from_args();
    arguments.test_threads = Some(1);
    let bench = if arguments.list {
        None
    } else {
        Some(Arc::new(Bench::start()?))
    };
    let mut trials = trials(bench.clone());
    trials.extend(failed_node_trials(bench.clone()));
    trials.extend(metallb_trials(bench.clone()));
    trials.extend(release_trials(bench.clone()));
    trials.extend(api_address_trials(bench.clone()));
    trials.extend(
        cases::load()?
            .into_iter()
            .step_by(CASE_STEP)
            .map(|case| table_case(&bench, case)),
    );
    let conclusion = libtest_mimic::run(&arguments, trials);
    // A check of the run as a whole: only all tests together use every right.
    if let Some(bench) = bench.filter(|_| arguments.filter.is_none() && !conclusion.has_failed()) {
        let used = bench.cluster.blocking_lock().every_right_was_used();
        used.map_err(|failed| failed.message().unwrap_or_default().to_owned())?;
    }
    Ok(conclusion.exit_code())
}

struct Bench {
    runtime: Runtime,
    cluster: tokio::sync::Mutex<Cluster>,
}

impl Bench {
    fn start() -> Result<Self, Box<dyn Error>> {
        let runtime = Runtime::new()?;
        let cluster = tokio::sync::Mutex::new(runtime.block_on(Cluster::start())?);
        Ok(Self { runtime, cluster })
    }
}

/// Makes a test of each async function, named after it.
macro_rules! trials {
    ($bench:expr, $($module:ident :: $test:ident),* $(,)?) => {
        vec![$({
            let bench: Option<Arc<Bench>> = $bench.clone();
            Trial::test(stringify!($test), move || {
                let bench = bench.ok_or("there is no cluster")?;
                bench.runtime.block_on(async {
                    let mut cluster = bench.cluster.lock().await;
                    cluster.clean().await?;
                    $module::$test(&mut cluster).await?;
                    cluster.audit.check()
                })
            })
        }),*]
    };
}

/// A trial of one case of the table. The Makefile selects these trials by their prefix.
fn table_case(bench: &Option<Arc<Bench>>, (file, case): (String, cases::Case)) -> Trial {
    let bench = bench.clone();
    Trial::test(format!("case::{file}: {}", case.test), move || {
        let bench = bench.ok_or("there is no cluster")?;
        bench.runtime.block_on(async {
            let mut cluster = bench.cluster.lock().await;
            cluster.clean().await?;
            table::run(&mut cluster, &case).await?;
            cluster.audit.check()
        })
    })
}

fn trials(bench: Option<Arc<Bench>>) -> Vec<Trial> {
    trials![
        bench,
        assignment::assigns_an_address_with_mode_vip_and_reports_it,
        assignment::frees_an_address_on_deletion_and_on_a_change_of_type,
        assignment::honours_a_requested_address,
        assignment::refuses_with_a_reason_for_each_pool,
        assignment::writes_dual_stack_in_the_order_of_the_families,
        assignment::leaves_services_of_another_class_alone,
        assignment::replaces_an_address_that_no_pool_contains,
        assignment::keeps_every_address_across_a_restart,
        accepted::the_accepted_configuration_is_stored_and_restored_when_deleted_or_edited,
        accepted::a_controller_restarted_under_a_fault_uses_the_accepted_configuration,
        accepted::a_deleted_config_map_releases_no_address_even_across_a_restart,
        burst::one_write_gives_each_service_of_a_burst_address_and_condition_together,
        burst::a_restart_with_three_hundred_services_moves_and_writes_nothing,
        configuration::the_tests_run_with_no_more_rights_than_are_shipped,
        configuration::an_invalid_configuration_changes_nothing_and_every_fault_is_listed,
        configuration::waits_without_a_configuration_and_reports_it,
        configuration::a_file_saved_on_windows_is_read,
        configuration::a_shrunk_pool_moves_only_what_it_no_longer_contains,
        configuration::addresses_that_the_cluster_uses_are_withheld_and_reported,
        configuration::another_load_balancer_that_runs_is_named_at_the_start,
        configuration::starts_before_the_api_server_does,
        configuration::the_gossip_key_is_made_once_and_never_overwritten,
        configuration::a_deleted_gossip_key_is_replaced_and_stays_beside_the_new_one,
        resources::resources_installed_later_are_read,
        resources::only_missing_crds_are_created,
        resources::a_fault_in_a_resource_is_an_event_at_that_resource,
        resources::long_lists_are_accepted,
        resources::the_api_server_accepts_every_sample,
        leadership::only_one_of_two_writes_and_a_stop_hands_over_at_once,
        leadership::fifty_services_survive_a_controller_killed_again_and_again,
        leadership::a_burst_of_five_hundred_survives_the_active_controller_killed_in_its_middle,
        leadership::slow_writes_leave_one_leader_that_assigns,
        leadership::stops_choosing_while_the_api_server_is_unreachable,
        leadership::waits_for_the_api_server_without_using_the_processor,
        pools::a_pools_status_follows_a_burst_with_few_writes,
        pools::a_pool_that_fills_up_has_a_warning_at_its_object_or_the_config_map,
        pools::the_state_page_shows_holders_and_waiting_services,
        speakers::a_service_names_the_node_that_announces_it,
        speakers::a_node_that_is_not_ready_makes_its_announcements_uncertain,
        speakers::an_address_that_another_host_uses_is_replaced_unless_it_is_requested,
        speakers::objects_left_behind_by_a_dead_speaker_are_deleted,
        reporting::the_statuses_of_a_speaker_show_what_it_announces,
        authors::a_speaker_reports_only_about_its_own_node,
        authors::an_event_of_a_speaker_names_its_node,
        ports::no_service_takes_the_port_of_speakers_with_the_addresses_of_nodes,
        readers::the_state_page_is_for_those_whom_kubernetes_allows,
        authors::a_status_that_somebody_deletes_is_back_within_seconds,
        reporting::a_repeated_event_is_counted_in_one_object,
        watching::a_speaker_finds_the_sticky_routes_of_each_kind,
        watching::a_speaker_reads_all_it_needs_with_the_rights_it_is_shipped_with,
    ]
}

/// The tests of the released formats.
fn release_trials(bench: Option<Arc<Bench>>) -> Vec<Trial> {
    trials![
        bench,
        released::released_routes_still_answer,
        released::objects_of_format_1_open_unchanged,
        contract::services_of_format_2_keep_their_addresses,
        contract::reports_are_read_back_under_either_crd,
        history::the_history_outlives_its_controller_its_deletion_and_its_damage,
    ]
}

/// The tests about the API server's address.
fn api_address_trials(bench: Option<Arc<Bench>>) -> Vec<Trial> {
    trials![
        bench,
        api_address::the_api_address_needs_no_pool_and_releases_no_other_address,
        api_address::the_api_address_in_a_pool_is_assigned_only_on_request,
        api_address::the_standby_takes_a_failed_api_server_out,
        api_address::each_installation_serves_only_its_own_api_service,
        api_address::no_refusal_names_the_pool_of_the_api_address,
    ]
}

/// The tests about what MetalLB's users bring.
fn metallb_trials(bench: Option<Arc<Bench>>) -> Vec<Trial> {
    trials![
        bench,
        crds::our_crds_accept_what_metallbs_accept,
        crds::a_misspelt_field_is_refused_and_a_stored_one_opens,
        metallb::a_pending_service_names_the_ignored_pool,
        metallb::the_old_config_map_is_read_where_it_is,
        metallb::an_address_without_a_configuration_is_reported_and_kept,
        reporting::only_an_announced_service_has_a_status_and_a_series,
        metallb::helm_uninstall_of_metallb_releases_nothing,
        metallb::helm_uninstall_leaves_crds_that_were_taken_out_of_the_release,
    ]
}

/// The tests about a failed node's pods.
fn failed_node_trials(bench: Option<Arc<Bench>>) -> Vec<Trial> {
    use failed_nodes::{delays, endpoints, evidence, pauses, replicas, spared};
    trials![
        bench,
        failed_nodes::a_failed_nodes_pods_are_marked_once_and_without_the_lease,
        failed_nodes::no_pod_is_marked_on_one_report_or_while_the_node_replies,
        failed_nodes::without_the_right_to_mark_pods_all_else_works,
        failed_nodes::the_controller_may_change_nothing_of_a_pod_but_the_mark,
        failed_nodes::a_refusal_that_healthy_nodes_give_too_acquits_no_node,
        endpoints::endpoints_follow_the_marks_only_as_kubernetes_would_and_only_with_the_right,
        endpoints::the_controller_may_only_set_endpoints_not_ready,
        pauses::marks_wait_for_the_grace_time_and_spare_a_daemon_sets_old_pod,
        pauses::a_node_that_returns_without_a_kubelet_loses_the_pods_of_all_services,
        evidence::a_spared_pod_is_marked_once_another_endpoint_is_ready,
        spared::the_load_of_spared_pods_does_not_grow_with_their_namespaces,
        evidence::the_report_of_a_node_that_is_not_ready_does_not_count,
        delays::no_namespace_waits_for_another,
        delays::a_delayed_write_marks_no_node_that_is_back,
        replicas::the_controller_deletes_a_standby_on_its_node_and_may_delete_no_speaker,
    ]
}
