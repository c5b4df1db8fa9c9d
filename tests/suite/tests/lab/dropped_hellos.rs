//! A claim about a LAN that drops the speakers' own frames: the administrator can see that.

use ferrolb_lab::{netns, run};
use serde_json::Value;

use crate::advertisements::settled_service;
use crate::failure::{Failure, ensure};
use crate::fixture::Fixture;
use crate::reasons::pages;

const DROP: &str = "table bridge no_hellos { chain forward { \
    type filter hook forward priority 0; ether type 0x88b5 drop; }; }\n";
const PASS: &str = "delete table bridge no_hellos\n";

pub(crate) fn are_shown_while_it_lasts(fixture: &Fixture) -> Result<(), Failure> {
    settled_service(fixture)?;
    wait_until_shown(fixture, false)?;
    filter(fixture, DROP)?;
    let shown = wait_until_shown(fixture, true);
    filter(fixture, PASS)?;
    shown?;
    wait_until_shown(fixture, false)
}

fn filter(fixture: &Fixture, rules: &str) -> Result<(), Failure> {
    let mut nft = netns::exec(&fixture.lab.lan_namespace(), ["nft", "-f", "-"]);
    run::with_input(&mut nft, rules)?;
    Ok(())
}

/// Waits until each speaker says this of all live members.
fn wait_until_shown(fixture: &Fixture, dropped: bool) -> Result<(), Failure> {
    fixture.wait(&format!("/state to show hellosDropped: {dropped}"), || {
        for page in pages(fixture, "state")? {
            let state: Value = serde_json::from_str(&page)?;
            let members = state["members"].as_array().into_iter().flatten();
            let shown = members.filter(|it| it["alive"] == true && it["hellosDropped"] == dropped);
            let all = shown.count() + 1 == usize::from(fixture.lab.nodes());
            ensure(all, || {
                format!("{} has {}", state["node"], state["members"])
            })?;
        }
        Ok(())
    })
}
