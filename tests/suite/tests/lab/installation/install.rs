//! A test of the book's page on installing: its commands lead to a Service that answers, and
//! remove everything. `make install-check` follows the whole page from an empty machine.

use std::path::Path;

use ferrolb_lab::lab::Lab;
use ferrolb_lab::observe;

use crate::harness::commands::{commands, folder, shell};
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, note};

const PAGE: &str = "docs/install.md";
/// Addresses are the reader's own, and the lab reaches no registry with nginx.
const REPLACED: [(&str, &str); 3] = [
    ("192.168.1.", "10.77.0."),
    (
        "--image=nginx",
        concat!(
            "--image=ferrolb.local/ferrolb-echo:",
            env!("CARGO_PKG_VERSION")
        ),
    ),
    ("--port 80", "--port 80 --target-port 8080"),
];

/// Runs a section's commands with the lab's addresses and image, and shows what they print.
pub(super) fn follow(lab: &Lab, folder: &Path, page: &str, heading: &str) -> Result<(), Failure> {
    for block in commands(page, heading)? {
        let replace = |text: String, (from, to): &(&str, &str)| text.replace(from, to);
        let block = REPLACED.iter().fold(block, replace);
        note(block.lines().next().unwrap_or_default());
        note(&shell(lab, folder, &block)?);
    }
    Ok(())
}

pub(crate) fn the_page_leads_to_a_service_that_answers(fixture: &Fixture) -> Result<(), Failure> {
    fixture.remove_ferrolb()?;
    let (lab, folder) = (&fixture.lab, folder()?);
    let follow = |heading| follow(lab, folder.path(), PAGE, heading);
    follow("With kubectl")?;
    follow("3. A pool of addresses")?;
    follow("4. The first Service")?;
    let ip = observe::wait_for_ip(lab, "default", "web")?;
    observe::wait_for_answer(lab, ip)?;
    fixture.logs().show_no_denial()?;
    fixture.on_nodes("nft list tables | grep -w ferrolb")?;
    follow("Remove it")?;
    let removed = "! nft list tables | grep -w ferrolb | grep -v ferrolb-reset";
    fixture.on_nodes(removed)?;
    for block in commands(PAGE, "Delete the nodes' tables")? {
        fixture.on_nodes(&block)?;
    }
    follow("Clear the Services' status")?;
    let left = lab.kubectl([
        "get",
        "service",
        "web",
        "-ojsonpath={.metadata.annotations}{.status}",
    ])?;
    ensure(left == r#"{"loadBalancer":{}}"#, || left)?;
    lab.kubectl(["delete", "service/web", "deployment/web"])?;
    fixture.install_ferrolb()
}
