//! The tests of `make lab-cli`, which needs Chromium.

use ferrolb_lab::lab::Options;

use crate::harness::definition::{Test, in_own_lab, once, unless_stalled};
use crate::{bgp, cli};

pub(super) const TESTS: &[Test] = &[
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
    in_own_lab(
        "a_change_of_the_pools_is_foreseen_and_undone",
        cli::plan::foresees_a_change_that_is_then_undone,
        Options::default,
    ),
    in_own_lab(
        "the_history_agrees_with_a_client",
        cli::history::agrees_with_a_client,
        cli::history::layout,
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
        "drill_warns_of_a_pinned_client",
        cli::moves::drill_warns_of_a_pinned_client,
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
