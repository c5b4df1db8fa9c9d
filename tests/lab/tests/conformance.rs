//! Kubernetes' own load balancer specs (`test/e2e/network/loadbalancer.go` of the module that
//! `tests/control-plane` pins), unchanged, in a lab with FerroLB. Needs root.
//! `SPECS=REGEX` runs only the specs that match.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::error::Error;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::progress::{Silent, Stderr};
use ferrolb_lab::{conformance, files, interrupt, tools, wait};
use serde_json::Value;

/// Expects answers from the pods of several nodes, so it runs apart, with spread.
const NEEDS_SPREAD: &str = "switch session affinity.*Local";

/// The specs that are left out. `docs/platforms.md` has the same list.
const SKIPPED: [&str; 3] = [
    // Waits for the finalizer of the cloud providers' service controller.
    "cleanup finalizer",
    NEEDS_SPREAD,
    // Expects answers from several nodes, but passes in any case: it takes timestamps for the names of pods.
    "target all nodes",
];
/// The number of the other specs. A spec can skip itself, which Ginkgo counts as a success.
const EXPECTED: usize = 14;

/// Two labs at once would starve each other.
static ONE_LAB: std::sync::Mutex<()> = std::sync::Mutex::new(());

#[test]
fn kubernetes_load_balancer_specs_pass() {
    let focus = std::env::var("SPECS").ok();
    let mut flags = vec![
        format!("--skip={}", SKIPPED.join("|")),
        "--procs=6".to_owned(),
    ];
    flags.extend(focus.iter().map(|focus| format!("--focus={focus}")));
    let passed = run("conformance.json", flags, |_, ginkgo| Ok(ginkgo.status()?));
    if focus.is_none() {
        assert_eq!(passed, EXPECTED);
    }
}

#[test]
fn the_spec_that_needs_several_nodes_passes_with_spread() {
    let flags = vec![format!("--focus={NEEDS_SPREAD}")];
    let passed = run("conformance-spread.json", flags, |lab, ginkgo| {
        let mut specs = ginkgo.spawn()?;
        // The spec creates its Service without our annotation.
        let annotated = wait::until("the spec's Service", Duration::from_secs(300), || {
            let which = "--field-selector=spec.type=LoadBalancer";
            match lab.kubectl([
                "annotate",
                "services",
                "-A",
                which,
                "ferrolb.io/spread=true",
            ]) {
                Ok(output) if output.contains("annotated") => Ok(()),
                other => Err(format!("{other:?}")),
            }
        });
        let status = specs.wait()?;
        Ok(annotated.map(|()| status)?)
    });
    assert_eq!(passed, 1);
}

/// Lets `start` run Ginkgo in a new lab, and returns the number of specs that passed.
fn run(
    report: &str,
    mut flags: Vec<String>,
    start: impl FnOnce(&Lab, &mut Command) -> Result<ExitStatus, Box<dyn Error>>,
) -> usize {
    let _turn = ONE_LAB.lock();
    interrupt::watch().unwrap();
    let target = tools::checkout().join("target");
    let report = target.join(report);
    flags.push(format!("--json-report={}", report.display()));
    flags.extend(
        [
            "--label-filter=Feature: containsAny LoadBalancer",
            "--fail-on-empty",
            "--silence-skips",
        ]
        .map(str::to_owned),
    );

    let lab = Lab::open(&target.join("lab-conformance")).unwrap();
    lab.down(&Silent).unwrap();
    let status = conformance::up(&lab, &Stderr::new())
        .map(|()| start(&lab, &mut conformance::ginkgo(&lab, &flags)));
    if std::env::var_os("LAB_KEEP").is_none() {
        lab.down(&Silent).unwrap();
    }
    assert!(
        status.unwrap().unwrap().success(),
        "see {}",
        report.display()
    );
    let report: Value = files::read_json(&report).unwrap();
    let specs = report[0]["SpecReports"].as_array().unwrap().iter();
    specs
        .filter(|spec| spec["LeafNodeType"] == "It" && spec["State"] == "passed")
        .count()
}
