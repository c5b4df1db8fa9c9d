//! A test of the book's Helm values for users who want only what MetalLB does: addresses fail over,
//! and FerroLB changes nothing on the nodes.

use std::thread::sleep;
use std::time::Duration;

use ferrolb_lab::failed_nodes::{marks, verdicts, wait_for_pods};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::{files, plan, tools};

use crate::harness::commands::{folder, shell};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, SYSTEM, note};
use crate::installation::helm::{INSTALL, UNINSTALL};
use crate::outages::failover::{LATE_LIMIT, SettledService, TIMEOUT, bounded, summary};

const PAGE: &str = "docs/install.md";
const HEADING: &str = "# Only announce addresses\n";
/// Longer than the default grace time, after which resets and marks would come.
const OBSERVATION: Duration = Duration::from_secs(8);
/// The tables of the fixture's installation outlive its removal.
const DELETE_TABLES: &str =
    "nft list tables | sed -nE '/^table ip6? ferrolb/s/^/delete /p' | nft -f -";
/// kubectl exits with 1 if the answer is no.
const MAY_MARK: &str = "kubectl auth can-i patch pods --subresource=status --all-namespaces \
    --as=system:serviceaccount:ferrolb-system:ferrolb-controller || true";

pub(crate) fn fails_over_without_tables_or_marks(fixture: &Fixture) -> Result<(), Failure> {
    let folder = folder()?;
    let run = |text: &str| shell(&fixture.lab, folder.path(), text);
    let expect_right_to_mark = |expected: &str| {
        let answer = run(MAY_MARK)?;
        ensure(answer.starts_with(expected), || {
            format!("the controller's right to mark pods is {answer:?}, not {expected:?}")
        })
    };
    // The default installation shows that these checks can find something.
    expect_right_to_mark("yes")?;
    fixture.wait("the tables of the default installation", || {
        ensure(!tables(fixture)?.is_empty(), String::new)
    })?;
    fixture.remove_ferrolb()?;
    fixture.on_nodes(DELETE_TABLES)?;

    std::fs::write(folder.path().join("values.yaml"), documented_values()?)?;
    run(&format!("{INSTALL} --values values.yaml"))?;
    expect_right_to_mark("no")?;
    has_only_net_raw(fixture)?;
    // By default, a Service with policy `Cluster` would get a detour, resets and marks.
    fixture.expose(1)?;
    only_the_address_moves(fixture)?;

    fixture.unexpose()?;
    fixture.logs().show_no_denial()?;
    run(UNINSTALL)?;
    fixture.install_ferrolb()
}

fn documented_values() -> Result<String, Failure> {
    let page = files::read(&tools::checkout().join(PAGE))?;
    page.split_once(HEADING)
        .and_then(|(_, section)| section.split_once("```yaml\n"))
        .and_then(|(_, block)| block.split_once("```"))
        .map(|(values, _)| values.to_owned())
        .ok_or_else(|| Failure::new(format!("{PAGE} has no YAML below {HEADING:?}")))
}

/// Without `NET_ADMIN`, no container can write a rule or delete a conntrack entry.
fn has_only_net_raw(fixture: &Fixture) -> Result<(), Failure> {
    let path = "{.spec.template.spec.containers[*].securityContext.capabilities.add[*]}";
    let get = format!("-n {SYSTEM} get daemonset ferrolb-speaker -ojsonpath={path}");
    let added = fixture.lab.kubectl(get.split(' '))?;
    ensure(added.trim() == "NET_RAW", || {
        format!("the speaker's pod has the capabilities {added}")
    })
}

fn only_the_address_moves(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let service = SettledService::of(fixture)?;
    let owner = plan::node_name(service.owner);
    let earlier_verdicts = verdicts(lab)?;
    let earlier_marks = marks(lab)?;

    let probe = service.probe()?;
    lab.fail(service.owner, FailureMode::Link)?;
    probe.expect("another node to answer", TIMEOUT, |pod| pod.node != owner)?;
    let silence = probe.finish()?;
    note(&summary(&silence));
    bounded(&silence, LATE_LIMIT + Duration::from_secs(1))?;

    sleep(OBSERVATION);
    let found = tables(fixture)?;
    ensure(found.is_empty(), || format!("the nodes have {found:?}"))?;
    ensure(marks(lab)?.is_subset(&earlier_marks), || {
        "a controller has marked pods".to_owned()
    })?;
    ensure(verdicts(lab)?.is_subset(&earlier_verdicts), || {
        "a controller has declared a node failed".to_owned()
    })?;

    lab.heal(service.owner)?;
    wait_for_pods(lab, NAMESPACE, service.owner, true)?;
    fixture.settle()
}

/// FerroLB's tables on all nodes. The lab's own table is of the family `inet`.
fn tables(fixture: &Fixture) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    for node in (1..=fixture.lab.nodes()).map(plan::node_name) {
        let listed = fixture.on(&node, "nft list tables ip && nft list tables ip6")?;
        let ours = listed.lines().filter(|table| table.contains("ferrolb"));
        found.extend(ours.map(|table| format!("{node}: {table}")));
    }
    Ok(found)
}
