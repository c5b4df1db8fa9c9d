//! The commits of docs/migrate.md, forth and back. Neither Flux nor Argo CD runs: Helm applies the releases, and a
//! script prunes as Flux does. Where a commit changes both releases, the new speakers come first.

use ferrolb_lab::probe::{Probe, Target};
use ferrolb_lab::progress::Silent;
use ferrolb_lab::{files, metallb, observe, tools};

use super::migration::{ADDRESSES, DOCUMENT, metallb_takes_an_edited_pool, pools, services};
use crate::harness::commands::{below, commands, folder, shell};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, NAMESPACE, note};
use crate::outages::failover::summary;

const HEADING: &str = "With Flux or Argo CD";
/// The section's blocks of YAML, in order.
const BLOCKS: [&str; 5] = [
    "annotations",
    "no-crds",
    "no-controller",
    "no-speakers",
    "speakers",
];
const STATES: &str = include_str!("gitops.sh");

pub(crate) fn every_service_keeps_its_address(fixture: &Fixture) -> Result<(), Failure> {
    let (lab, folder) = (&fixture.lab, folder()?);
    let file = |name| folder.path().join(name);
    fixture.remove_ferrolb()?;
    metallb::add_images(lab, &Silent)?;
    files::link(&metallb::source()?.join("charts/metallb"), &file("chart"))?;
    files::write_json(&file("pools.json"), &metallb::configuration(&pools()))?;
    files::write(&file("keep-crds.sh"), commands(DOCUMENT, HEADING)?.concat())?;
    files::write(
        &file("with-bgp.sh"),
        commands(DOCUMENT, "With BGP")?.concat(),
    )?;
    let restore = commands(DOCUMENT, "Restore MetalLB's CRDs")?.concat();
    files::write(
        &file("restore-crds.sh"),
        restore.replace("metallb/metallb", "./chart"),
    )?;
    let page = files::read(&tools::checkout().join(DOCUMENT))?;
    for (name, block) in BLOCKS.into_iter().zip(below(HEADING, "yaml", &page)) {
        files::write(&file(name), block)?;
    }
    let run = |command: &str| shell(lab, folder.path(), &format!("{STATES}\n{command}"));
    run("start")?;
    fixture.apply(&services())?;
    let before = fixture.wait("MetalLB to assign every address", || {
        let now = run(ADDRESSES)?;
        ensure(!now.contains("= "), || now.clone()).map(|()| now)
    })?;
    let ip = observe::wait_for_ip(lab, NAMESPACE, "echo")?;
    observe::wait_for_answer(lab, ip)?;
    for commit in [
        "commit_1", "commit_2", "commit_3", "commit_4", "back_1", "back_2",
    ] {
        let probe = Probe::start(&lab.client_namespace(), Target::udp((ip, 82)))?;
        run(commit)?;
        // A cached MAC address would work without any speaker.
        fixture.on("client", "ip neighbour flush all")?;
        for address in [ip, [10, 77, 0, 100].into(), [10, 77, 0, 249].into()] {
            observe::wait_for_answer(lab, address)?;
        }
        note(&format!("{commit}: {}", summary(&probe.finish()?)));
        let after = run(ADDRESSES)?;
        ensure(after == before, || {
            format!("{commit}: {before} became {after}")
        })?;
    }
    run("with_validation")?;
    metallb_takes_an_edited_pool(fixture)?;
    run("finish")?;
    fixture.install_ferrolb()
}
