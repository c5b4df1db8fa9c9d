//! What the plugin shows with the shipped roles, and while a node is down.

use ferrolb_lab::lab::FailureMode;

use super::shell::{answers, json, run};
use crate::harness::commands::commands;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::Fixture;

const AS: &str = "--as=someone --as-group=network";
const READING: [&str; 9] = [
    "services -A",
    "pools",
    "nodes",
    "peers",
    "check",
    "check --pre",
    "explain demo/echo --events",
    "drain node-1 --dry-run",
    "bundle",
];

pub(crate) fn roles_are_enough(fixture: &Fixture) -> Result<(), Failure> {
    let plugin = |words: &str| format!("kubectl ferrolb {AS} {words}");
    run(fixture, "kubectl ferrolb status --wait --timeout=90s")?;
    answers(
        fixture,
        &plugin("status"),
        1,
        &["services ? ?", "cannot list services: forbidden"],
    )?;
    let grants = commands("docs/security.md", "Roles for the plugin")?;
    run(fixture, &grants[0])?;
    answers(
        fixture,
        &plugin("status"),
        0,
        &["services ok", "gossip ? ?", "pods/portforward"],
    )?;
    answers(
        fixture,
        &plugin("explain 10.77.0.240"),
        0,
        &["Owner: node-", "Cause: ?"],
    )?;
    run(fixture, &grants[1])?;
    answers(fixture, &plugin("status"), 0, &["gossip ok"])?;
    for words in READING {
        let gaps = json(fixture, &plugin(words))?["gaps"].to_string();
        ensure(gaps == "[]", || format!("{words}: {gaps}"))?;
    }
    answers(
        fixture,
        &format!("from_client {AS} drill demo/echo --yes"),
        1,
        &["cannot patch services/echo: forbidden"],
    )?;
    let files = [
        "speaker.log",
        "controller.log",
        "state.json",
        "metrics.txt",
        "objects/services.json",
    ];
    answers(
        fixture,
        &plugin("bundle b.tar.gz; tar tf b.tar.gz"),
        0,
        &files,
    )?;
    fixture.kubectl("-n ferrolb-system delete clusterrolebinding/ferrolb-viewer rolebinding/ferrolb-viewer rolebinding/ferrolb-inspector")?;
    Ok(())
}

pub(crate) fn failed_node_leaves_a_footnote(fixture: &Fixture) -> Result<(), Failure> {
    run(fixture, "announced echo")?;
    let report = json(fixture, "kubectl ferrolb explain demo/echo")?;
    let name = report["addresses"][0]["owner"].as_str().unwrap_or_default();
    let node = fixture
        .lab
        .node_number(name)
        .ok_or_else(|| Failure::new(report.to_string()))?;
    fixture.lab.fail(node, FailureMode::Link)?;
    answers(
        fixture,
        "timeout 10 kubectl ferrolb explain demo/echo",
        0,
        &[format!("failover, because {name} stopped")],
    )?;
    answers(
        fixture,
        "timeout 10 kubectl ferrolb nodes",
        0,
        &[
            &format!("{name} NotReady NotReady ? ?"),
            "? cannot reach pod ferrolb-speaker",
        ],
    )?;
    fixture.lab.heal(node)?;
    fixture.settle()
}
