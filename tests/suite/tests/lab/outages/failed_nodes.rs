//! Tests of a Service with the default traffic policy: a failed node's pods leave it within
//! seconds and come back by themselves, and a node that still replies keeps its pods.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::{Duration, Instant};

use ferrolb_api::report::Report;
use ferrolb_lab::failed_nodes::{active_controller, marks, readiness, verdicts, wait_for_pods};
use ferrolb_lab::forwarding::expect_ready_for_pauses;
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::{netns, observe, plan, run, wait};
use kube::core::{DynamicObject, ObjectList};

use crate::harness::failure::{Failure, ensure, premise, timely};
use crate::harness::fixture::{Fixture, NAMESPACE, SYSTEM, checkout, note};
use crate::outages::failover::TIMEOUT;

/// The default of `--grace-seconds`. Kubernetes, too, marks no pod within this time.
const GRACE: Duration = Duration::from_secs(5);
/// For how long requests may fail with immediate marks. kube-proxy updates its rules at most once a second.
const MARK_BOUND: Duration = Duration::from_secs(4);
/// For how long requests may fail with a detour.
const DETOUR_BOUND: Duration = Duration::from_secs(2);
/// Longer than [`DETOUR_BOUND`], and shorter than [`GRACE`].
const BEFORE_MARKS: Duration = Duration::from_millis(3_500);
/// Several times as long as a verdict takes.
pub(crate) const OBSERVATION: Duration = Duration::from_secs(4);

/// When the controller marks the pods of a Service on a failed node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Marks {
    /// The default.
    AfterGraceTime,
    Immediate,
}

/// Runs `test` while the sample Service with the default policy exists and every node serves it.
pub(crate) fn with_cluster_service(
    fixture: &Fixture,
    marks: Marks,
    test: impl FnOnce(Probe) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let (lab, file) = (
        &fixture.lab,
        checkout("config/samples/service-cluster.yaml"),
    );
    lab.kubectl(["apply", "-f", &file])?;
    if marks == Marks::Immediate {
        fixture.kubectl("annotate service echo-cluster ferrolb.io/mark-pods=true")?;
    }
    let ip = observe::wait_for_ip(lab, NAMESPACE, "echo-cluster")?;
    observe::wait_for_answer(lab, ip)?;
    let probe = Probe::start(&lab.client_namespace(), Target::http((ip, 80)))?;
    for node in (1..=lab.nodes()).map(plan::node_name) {
        probe.expect(&format!("an answer from {node}"), TIMEOUT, |by| {
            by.node == node
        })?;
    }
    test(probe)?;
    lab.kubectl(["delete", "-f", &file])?;
    Ok(())
}

/// Ends `probe`, and checks that neither its losses nor a gap between its answers lasted for `bound`.
///
/// A failover may lose no request: about six are sent before the detour begins, and kube-proxy may give
/// them all to healthy pods. So the caller has to prove the fault by the pod's mark or its endpoints.
pub(crate) fn recovered_within(probe: Probe, bound: Duration) -> Result<(), Failure> {
    let requests = probe.finish()?;
    note(&format!(
        "{} of {} requests failed within {:.1?}",
        requests.lost, requests.sent, requests.failing
    ));
    timely(requests.failing < bound && requests.longest < bound, || {
        format!("{requests:?}")
    })
}

fn is_marked(fixture: &Fixture, node: u8) -> Result<(), Failure> {
    let pods = readiness(&fixture.lab, NAMESPACE, node)?;
    ensure(pods == ["False FerroLBNodeSilent"], || {
        format!("the pod on node {node} is not marked: {pods:?}")
    })
}

/// The requests end before any mark, so only the detour can keep them from the failed node's pod.
pub(crate) fn a_default_service_survives_a_pulled_plug(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    with_cluster_service(fixture, Marks::AfterGraceTime, |probe| {
        expect_ready_for_pauses(lab)?;
        let ip = observe::wait_for_ip(lab, NAMESPACE, "echo-cluster")?;
        let owner = observe::current_owner(lab, ip)?;
        let earlier_marks = marks(lab)?;
        lab.fail(owner, FailureMode::Link)?;
        sleep(BEFORE_MARKS);
        ensure(marks(lab)?.is_subset(&earlier_marks), || {
            "a pod was marked within the grace time".into()
        })?;
        recovered_within(probe, DETOUR_BOUND)?;
        wait_for_pods(lab, NAMESPACE, owner, false)?;
        lab.heal(owner)?;
        Ok(wait_for_pods(lab, NAMESPACE, owner, true)?)
    })
}

/// The node of the active controller fails, so the other replica has to act without the Lease.
pub(crate) fn marks_follow_a_pulled_plug(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    with_cluster_service(fixture, Marks::Immediate, |probe| {
        let node = active_controller(lab)?;
        lab.fail(node, FailureMode::Link)?;
        let start = Instant::now();
        wait::until("the mark", GRACE, || {
            is_marked(fixture, node).map_err(|failure| failure.to_string())
        })?;
        ensure(active_controller(lab)? == node, || {
            "the mark waited for the Lease".into()
        })?;
        sleep(GRACE.saturating_sub(start.elapsed()));
        recovered_within(probe, MARK_BOUND)?;
        lab.heal(node)?;
        Ok(wait_for_pods(lab, NAMESPACE, node, true)?)
    })
}

/// Runs `test` while the switch drops the frames that match any of `rules`.
fn while_dropping(
    fixture: &Fixture,
    rules: &[String],
    test: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    let nft = |text: &str| {
        let mut nft = netns::exec(&fixture.lab.lan_namespace(), ["nft", "-f", "-"]);
        run::with_input(&mut nft, text)
    };
    let rules = rules.join(" counter drop; ");
    nft(&format!(
        "table bridge cut {{ chain forward {{ type filter hook forward priority 0; {rules} counter drop; }}; }}\n"
    ))?;
    test()?;
    let table = fixture.on("lan", "nft list table bridge cut")?;
    nft("delete table bridge cut\n")?;
    premise(!table.contains("packets 0 "), || {
        format!("a rule dropped nothing: {table}")
    })
}

/// The node still reaches the API server, so its kubelet undoes the mark while the verdict holds.
pub(crate) fn the_kubelet_has_the_last_word(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let rules = [
        "iifname node-2 oifname \"node-*\"".to_owned(),
        "iifname \"node-*\" oifname node-2".to_owned(),
    ];
    let before = verdicts(lab)?;
    while_dropping(fixture, &rules, || {
        fixture.wait("a verdict", || {
            ensure(!verdicts(lab)?.is_subset(&before), String::new)
        })?;
        let marks = "--field-selector=reason=FerroLBNodeSilent";
        fixture.wait("the Event of the mark", || {
            let events = lab.kubectl(["-n", NAMESPACE, "get", "events", marks, "-oname"])?;
            ensure(!events.trim().is_empty(), String::new)
        })?;
        wait_for_pods(lab, NAMESPACE, 2, true)?;
        let since = "-ojsonpath={.items[*].metadata.resourceVersion}";
        let versions = || lab.kubectl(["-n", NAMESPACE, "get", "pods", since]);
        let restored = versions()?;
        sleep(OBSERVATION);
        ensure(versions()? == restored, || "a pod was written again".into())
    })
}

/// The nodes that any speaker reports to the controller.
fn reported_nodes(fixture: &Fixture) -> Result<BTreeSet<String>, Failure> {
    let listed = fixture
        .lab
        .kubectl(["-n", SYSTEM, "get", "speakerreports", "-ojson"])?;
    let listed: ObjectList<DynamicObject> =
        serde_json::from_str(&listed).map_err(|error| Failure::new(error.to_string()))?;
    let reports = listed.iter().map(|object| Report::read(object).0);
    Ok(reports.flat_map(|report| report.silent_nodes).collect())
}

/// The speaker is frozen and a firewall drops all IP packets, so only ARP shows that the kernel lives.
/// Without ARP as well, the same observation must find a report.
pub(crate) fn a_node_that_replies_to_arp_is_not_reported(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    lab.fail(2, FailureMode::Freeze)?;
    while_dropping(
        fixture,
        &["iifname node-2 ether type { ip, ip6 }".to_owned()],
        || {
            let start = Instant::now();
            while start.elapsed() < OBSERVATION {
                let reported = reported_nodes(fixture)?;
                ensure(reported.is_empty(), || {
                    format!("speakers report {reported:?}")
                })?;
            }
            Ok(())
        },
    )?;
    while_dropping(fixture, &["iifname node-2".to_owned()], || {
        fixture.wait("a report about node-2", || {
            let reported = reported_nodes(fixture)?;
            ensure(reported.contains("node-2"), || format!("{reported:?}"))
        })
    })?;
    lab.heal(2)?;
    Ok(wait_for_pods(lab, NAMESPACE, 2, true)?)
}

/// Both replicas start while only one node is usable, as after a first installation.
pub(crate) fn controllers_spread_again(fixture: &Fixture) -> Result<(), Failure> {
    let on_first_node = |expected: usize| {
        fixture.wait(&format!("{expected} of the controllers on node-1"), || {
            let pods = fixture.pods("controller", Some(1))?;
            ensure(pods.len() == expected, || format!("{pods:?}"))
        })
    };
    fixture.kubectl("cordon node-2 node-3")?;
    fixture.lab.restart("controller")?;
    on_first_node(2)?;
    fixture.kubectl("uncordon node-2 node-3")?;
    on_first_node(1)?;
    fixture.settle()?;
    on_first_node(1)
}
