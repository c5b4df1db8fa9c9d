//! Compares `drain` and `drill` with what a client sees on the LAN.

use std::net::Ipv4Addr;
use std::time::Duration;

use ferrolb_lab::forwarding::{expect_owner, expect_ready_for_pauses};
use ferrolb_lab::plan::Network;
use ferrolb_lab::{observe, plan};

use super::shell::{answers, json, outcome, run};
use crate::forwarding::expose;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, note};

const EXCLUDE: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// Sends SIGINT as soon as the drill has set its label.
const INTERRUPT: &str = r#"
coproc { exec ip netns exec "$LAB_CLIENT" kubectl ferrolb --server=https://10.77.0.10:6443 drill demo/exposed-0 --yes 2>&1; }
drill=$COPROC_PID
read -r line <&"${COPROC[0]}"
echo "$line"
kill -INT "$drill"
wait "$drill""#;

fn owner(fixture: &Fixture, ip: Ipv4Addr) -> Result<String, Failure> {
    Ok(plan::node_name(observe::wait_for_one_owner(
        &fixture.lab,
        ip,
        Duration::from_secs(30),
    )?))
}

pub(crate) fn drain_forecasts_the_new_owners(fixture: &Fixture) -> Result<(), Failure> {
    fixture.expose(8)?;
    run(fixture, "expose_on_node_2")?;
    answers(
        fixture,
        "kubectl ferrolb pools",
        0,
        &["10.77.0.240-10.77.0.250 10 0 1 L2"],
    )?;
    answers(
        fixture,
        "kubectl ferrolb drain node-2 --dry-run",
        4,
        &["demo/web L2 <none>", "NoSuccessor"],
    )?;
    answers(
        fixture,
        "from_client drill demo/web --yes",
        1,
        &["no other node can announce"],
    )?;
    let forecast = json(fixture, "kubectl ferrolb drain node-1 --dry-run")?;
    let moves = forecast["moves"].as_array().cloned().unwrap_or_default();
    ensure(!moves.is_empty(), || forecast.to_string())?;
    fixture.kubectl(&format!("label node node-1 {EXCLUDE}="))?;
    answers(
        fixture,
        "kubectl ferrolb nodes",
        0,
        &["node-1 Excluded Ready 0 3 eth0"],
    )?;
    for expected in moves {
        let found = owner(
            fixture,
            expected["address"].as_str().unwrap_or_default().parse()?,
        )?;
        timely(expected["to"][0] == found, || {
            format!("{found} took {expected}")
        })?;
    }
    fixture.kubectl(&format!("label node node-1 {EXCLUDE}-"))?;
    run(fixture, "clean_up")?;
    fixture.unexpose()
}

pub(crate) fn drill_moves_one_address(fixture: &Fixture) -> Result<(), Failure> {
    let ips = fixture.expose(4)?;
    observe::wait_for_answer(&fixture.lab, ips[0])?;
    let owners = || {
        ips.iter()
            .map(|ip| owner(fixture, *ip))
            .collect::<Result<Vec<_>, _>>()
    };
    let labels = || fixture.kubectl("get service exposed-0 -ojsonpath={.metadata.labels}");
    let (before, labels_before) = (owners()?, labels()?);
    let report = json(fixture, "from_client drill demo/exposed-0 --yes")?;
    let (moved, after) = (&report["moves"][0], owners()?);
    note(&moved.to_string());
    let is_right =
        moved["from"] == before[0] && moved["to"] == after[0] && before[1..] == after[1..];
    timely(is_right && moved["outage"].is_number(), || {
        format!("{before:?} became {after:?}: {report}")
    })?;
    ensure(labels()? == labels_before, || {
        "the drill left its label".to_owned()
    })?;
    answers(
        fixture,
        "kubectl ferrolb explain demo/exposed-0 --events",
        0,
        &[
            format!("Cause: handed over by {}", before[0]),
            "IPAllocated".to_owned(),
        ],
    )?;

    let (code, output) = outcome(fixture, INTERRUPT)?;
    ensure(code == 130 && output.contains("Moving"), || {
        format!("exit code {code}: {output}")
    })?;
    ensure(labels()? == labels_before, || {
        "the interrupted drill left its label".to_owned()
    })?;
    fixture.unexpose()
}

/// The former owner serves the pinned client with either policy, so no connection fails.
pub(crate) fn drill_warns_of_a_pinned_client(fixture: &Fixture) -> Result<(), Failure> {
    expect_ready_for_pauses(&fixture.lab)?;
    for policy in ["Cluster", "Local"] {
        let name = policy.to_lowercase();
        let ip = expose(fixture, &name, "echo", policy)?[0];
        let drill = || -> Result<String, Failure> {
            fixture.wait("an answer", || {
                fixture.on("client", &format!("curl -fsSm1 http://{ip}/"))
            })?;
            Ok(json(fixture, &format!("from_client drill demo/{name} --yes"))?.to_string())
        };
        let following = drill()?;
        ensure(!following.contains("Follow"), || following)?;
        let mac = Network::Lan.mac(plan::node_host(expect_owner(&fixture.lab, ip, |_| true)?));
        fixture.on(
            "client",
            &format!("ip neighbour replace {ip} lladdr {mac} nud permanent dev eth0"),
        )?;
        let pinned = drill();
        fixture.on("client", &format!("ip neighbour delete {ip} dev eth0"))?;
        let pinned = pinned?;
        note(&pinned);
        ensure(pinned.contains("NotFollowed"), || pinned)?;
    }
    fixture.unexpose()
}
