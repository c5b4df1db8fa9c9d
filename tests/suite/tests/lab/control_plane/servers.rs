//! Tests of clusters whose nodes run the control plane too.

use std::thread::sleep;
use std::time::Duration;

use ferrolb_lab::failed_nodes::{readiness, verdicts, wait_for_endpoints};
use ferrolb_lab::forwarding::{expect_pod_detours, expect_ready_for_pauses};
use ferrolb_lab::lab::{ControlPlane, FailureMode, Options, Timing};
use ferrolb_lab::observe;
use ferrolb_lab::servers::{active_manager, move_etcd_leader, wait_for_api_servers};

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, service};
use crate::harness::speakers::wait_for_full_membership;
use crate::outages::failed_nodes::{Marks, OBSERVATION, recovered_within, with_cluster_service};

/// A write that etcd has lost fails after 7 s, and a new controller manager needs at least 13 s.
const BOUND: Duration = Duration::from_secs(7);

pub(crate) fn three_servers() -> Options {
    Options {
        control_plane: ControlPlane::ThreeNodes,
        timing: Timing::Default,
        ..Options::default()
    }
}

pub(crate) fn one_server() -> Options {
    Options {
        control_plane: ControlPlane::OneNode,
        ..three_servers()
    }
}

/// The failed node ran an API server, the leader of etcd and the active controller manager.
pub(crate) fn marks_withdraw_the_endpoints_of_the_leading_server(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let (lab, slices) = (&fixture.lab, format!("-n {NAMESPACE}"));
    let node = active_manager(lab)?;
    wait_for_full_membership(fixture)?;
    wait_for_api_servers(lab)?;
    move_etcd_leader(lab, node)?;
    with_cluster_service(fixture, Marks::Immediate, |probe| {
        lab.fail(node, FailureMode::Link)?;
        sleep(BOUND);
        wait_for_endpoints(lab, &slices, node, false)?;
        ensure(active_manager(lab)? == node, || {
            "the endpoints waited for a new controller manager".into()
        })?;
        let generations = || {
            fixture.kubectl("get endpointslices -l kubernetes.io/service-name=echo-cluster -ojsonpath={..generation}")
        };
        let withdrawn = generations()?;

        fixture.apply(&service("new", "echo", "Cluster"))?;
        observe::wait_for_ip(lab, NAMESPACE, "new")?;
        recovered_within(probe, BOUND)?;

        // Only the next controller manager can make this slice.
        fixture.shows("get endpointslices -oname", "/new-")?;
        sleep(OBSERVATION);
        ensure(generations()? == withdrawn, || {
            "the new controller manager changed the endpoints".into()
        })?;
        fixture.kubectl("delete service new")?;
        lab.heal(node)?;
        Ok(wait_for_endpoints(lab, &slices, node, true)?)
    })
}

/// The speakers' reports can reach the API server only when its node is back.
pub(crate) fn late_reports_mark_no_pod_of_the_only_server(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = observe::wait_for_ip(lab, NAMESPACE, "echo")?;
    expect_ready_for_pauses(lab)?;
    lab.fail(1, FailureMode::Link)?;
    // The detour shows that the speakers have something to report.
    expect_pod_detours(lab, 2, true)?;
    sleep(OBSERVATION);
    observe::wait_for_answer(lab, ip)?;
    lab.heal(1)?;
    wait_for_full_membership(fixture)?;
    sleep(OBSERVATION);
    let (verdicts, pods) = (verdicts(lab)?, readiness(lab, NAMESPACE, 1)?);
    ensure(verdicts.is_empty() && pods == ["True"], || {
        format!("{verdicts:?}, {pods:?}")
    })
}
