//! A test of a LAN that drops the speakers' own frames: the administrator can see that.

use std::time::{Duration, Instant};

use ferrolb_lab::{netns, plan, run};
use serde_json::{Value, json};

use crate::announcing::advertisements::settled_service;
use crate::announcing::reasons::pages;
use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, SYSTEM};

const DROP: &str = "table bridge no_hellos { chain forward { \
    type filter hook forward priority 0; ether type 0x88b5 drop; }; }\n";
const PASS: &str = "delete table bridge no_hellos\n";

pub(crate) fn are_shown_while_it_lasts(fixture: &Fixture) -> Result<(), Failure> {
    let (_, owner) = settled_service(fixture)?;
    wait_until_shown(fixture, owner, false)?;
    filter(fixture, DROP)?;
    let shown = wait_until_shown(fixture, owner, true);
    filter(fixture, PASS)?;
    shown?;
    wait_until_shown(fixture, owner, false)
}

/// The kernels of the other nodes still reply, and the owner keeps its address as in a restart.
pub(crate) fn are_not_shown_for_removed_speakers(fixture: &Fixture) -> Result<(), Failure> {
    let (_, owner) = settled_service(fixture)?;
    let stays = plan::node_name(owner % fixture.lab.nodes() + 1);
    let select = |node: Option<&str>| {
        let patch = json!({"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": node}}}}});
        fixture.kubectl(&format!(
            "-n {SYSTEM} patch daemonset ferrolb-speaker -p {patch}"
        ))
    };
    let set_strategy = |strategy: &str| {
        let patch = json!({"spec": {"updateStrategy": {"type": strategy}}});
        fixture.kubectl(&format!(
            "-n {SYSTEM} patch daemonset ferrolb-speaker -p {patch}"
        ))
    };
    set_strategy("OnDelete")?;
    select(Some(&stays))?;
    fixture.wait("one speaker", || {
        ensure(fixture.pods("speaker", None)?.len() == 1, String::new)
    })?;
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(15) {
        let status = fixture
            .lab
            .kubectl_command()
            .args(["ferrolb", "status"])
            .output()?;
        let status = String::from_utf8_lossy(&status.stdout).into_owned();
        ensure(
            status.contains("1/1 ready") && !status.contains("HellosDropped"),
            || status,
        )?;
        std::thread::sleep(Duration::from_secs(2));
    }
    select(None)?;
    set_strategy("RollingUpdate").map(drop)
}

fn filter(fixture: &Fixture, rules: &str) -> Result<(), Failure> {
    let mut nft = netns::exec(&fixture.lab.lan_namespace(), ["nft", "-f", "-"]);
    run::with_input(&mut nft, rules)?;
    Ok(())
}

/// Waits until the others say this of an owner. They ask members without IPs far less often.
fn wait_until_shown(fixture: &Fixture, owner: u8, dropped: bool) -> Result<(), Failure> {
    let owner = plan::node_name(owner);
    fixture.wait(&format!("hellosDropped of {owner} to be {dropped}"), || {
        for page in pages(fixture, "state")? {
            let state: Value = serde_json::from_str(&page)?;
            let (node, members) = (&state["node"], &state["members"]);
            let is_right =
                |member: &Value| member["node"] == owner && member["hellosDropped"] == dropped;
            let shown = members.as_array().into_iter().flatten().any(is_right);
            ensure(shown || *node == owner, || format!("{node} has {members}"))?;
        }
        Ok(())
    })
}
