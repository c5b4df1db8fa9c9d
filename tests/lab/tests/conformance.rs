//! Kubernetes' own load balancer specs (`test/e2e/network/loadbalancer.go` of the module that
//! `tests/control-plane` pins), unchanged, in a lab with FerroLB. Needs root.
//! `SPECS=REGEX` runs only the specs that match.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use ferrolb_lab::lab::Lab;
use ferrolb_lab::progress::{Silent, Stderr};
use ferrolb_lab::{conformance, files, interrupt, tools};
use serde_json::Value;

/// The specs that are left out. `docs/where-it-works.md` has the same list.
const SKIPPED: [&str; 3] = [
    // Waits for the finalizer of the cloud providers' service controller.
    "cleanup finalizer",
    // Expects answers from the pods of several nodes; in layer 2, one node gets all traffic.
    "switch session affinity.*Local",
    // Expects the same, but passes in any case: it takes timestamps for the names of pods.
    "target all nodes",
];
/// The number of the other specs. A spec can skip itself, which Ginkgo counts as a success.
const EXPECTED: usize = 14;

#[test]
fn kubernetes_load_balancer_specs_pass() {
    interrupt::watch().unwrap();
    let target = tools::checkout().join("target");
    let report = target.join("conformance.json");
    let focus = std::env::var("SPECS").ok();
    let mut flags = vec![
        "--label-filter=Feature: containsAny LoadBalancer".to_owned(),
        format!("--skip={}", SKIPPED.join("|")),
        format!("--json-report={}", report.display()),
    ];
    flags.extend(["--procs=6", "--fail-on-empty", "--silence-skips"].map(str::to_owned));
    flags.extend(focus.iter().map(|focus| format!("--focus={focus}")));

    let lab = Lab::open(&target.join("lab-conformance")).unwrap();
    lab.down(&Silent).unwrap();
    let status =
        conformance::up(&lab, &Stderr::new()).map(|()| conformance::ginkgo(&lab, &flags).status());
    if std::env::var_os("LAB_KEEP").is_none() {
        lab.down(&Silent).unwrap();
    }

    assert!(
        status.unwrap().unwrap().success(),
        "see {}",
        report.display()
    );
    if focus.is_none() {
        let report: Value = files::read_json(&report).unwrap();
        let specs = report[0]["SpecReports"].as_array().unwrap().iter();
        let passed = specs.filter(|it| it["LeafNodeType"] == "It" && it["State"] == "passed");
        assert_eq!(passed.count(), EXPECTED);
    }
}
