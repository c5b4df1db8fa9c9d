//! Tests of the API server's address, in one lab with three servers that carry the exclude label.

use std::net::{Ipv4Addr, TcpListener};
use std::thread::sleep;
use std::time::{Duration, Instant};

use ferrolb_lab::api_address::{
    get_nodes, history, settle, turn_on, with_stalled_etcd, without_api_server,
};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::plan::API_ADDRESS;
use ferrolb_lab::{forwarding, netns, observe};

use crate::harness::failure::{Failure, ensure};
use crate::harness::fixture::{Fixture, SYSTEM, note};
use crate::harness::speakers::wait_for_full_membership;

/// Kubernetes alone needs 15 to 25 s to drop a dead API server.
const BOUND: Duration = Duration::from_secs(7);
/// How long kubectl runs after a fault.
const OBSERVATION: Duration = Duration::from_secs(12);
const UNCERTIFIED: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 231);

pub(crate) fn survives_every_failure(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    (1..=3).try_for_each(|node| forwarding::exclude(lab, node, true))?;
    check_names_a_certificate_without_the_address(fixture)?;
    rollout_and_stalled_etcd_move_nothing(fixture)?;
    leaves_a_node_whose_extra_port_is_closed(fixture)?;

    for node in 1..=3 {
        let owner = settle(lab, API_ADDRESS)?;
        fixture.settle()?;
        wait_for_full_membership(fixture)?;
        lab.fail(node, FailureMode::Link)?;
        kubectl_recovers(
            lab,
            &format!("node-{node} fails while node-{owner} is the owner"),
        )?;
        clients_on_a_node_avoid_the_failed_server(fixture, node % 3 + 1)?;
        lab.heal(node)?;
    }
    // Last, because the node's kube-proxy needs up to half a minute to reconnect afterwards.
    let owner = settle(lab, API_ADDRESS)?;
    without_api_server(lab, owner, || {
        kubectl_recovers(lab, &format!("the API server of node-{owner} dies"))
    })??;
    returns_after_a_power_cut(fixture)?;

    fixture
        .lab
        .kubectl(["-n", SYSTEM, "delete", "service", "ferrolb-api"])?;
    fixture.wait("the EndpointSlice to go with its Service", || {
        let slices = lab.kubectl(["-n", SYSTEM, "get", "endpointslices", "-oname"])?;
        ensure(slices.is_empty(), || slices)
    })?;
    Ok(())
}

fn check_names_a_certificate_without_the_address(fixture: &Fixture) -> Result<(), Failure> {
    for (address, expected) in [
        (
            UNCERTIFIED,
            "node-1, node-2, node-3: problem: CertificateLacksAddress",
        ),
        (API_ADDRESS, "ok 10.77.0.230, 3 of 3 API servers ready"),
    ] {
        turn_on(&fixture.lab, address)?;
        fixture.wait(expected, || {
            let output = fixture
                .lab
                .kubectl_command()
                .args(["ferrolb", "check"])
                .output()?;
            let text = String::from_utf8_lossy(&output.stdout);
            let words = Vec::from_iter(text.split_whitespace()).join(" ");
            ensure(words.contains(expected), || text.into_owned())
        })?;
    }
    let select = "--field-selector=type=Warning,involvedObject.kind=ConfigMap";
    let warnings = fixture
        .lab
        .kubectl(["-n", SYSTEM, "get", "events", select])?;
    ensure(warnings.is_empty(), || warnings)?;
    // An API server that has just started denies requests; until here, none has.
    Ok(fixture.logs().show_no_denial()?)
}

fn rollout_and_stalled_etcd_move_nothing(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let owner = settle(lab, API_ADDRESS)?;
    let stays = |when: &str| {
        let owners = observe::owners(lab, API_ADDRESS)?;
        ensure(owners == [owner], || {
            format!("{when}, {owners:?} answer in place of node-{owner}")
        })
    };
    lab.restart(&format!("speaker-{owner}"))?;
    wait_for_full_membership(fixture)?;
    stays("after the speaker's restart")?;
    let before = history(lab)?;
    with_stalled_etcd(lab, || {
        sleep(Duration::from_secs(30));
        stays("while etcd stands still")
    })??;
    sleep(Duration::from_secs(20));
    let after = history(lab)?;
    note(&format!(
        "etcd stands still for 30 s: {before}; afterwards {after}"
    ));
    ensure(before == after, || {
        "the endpoints or the owner changed".into()
    })
}

/// RKE2's supervisor can stop while the API server beside it goes on.
fn leaves_a_node_whose_extra_port_is_closed(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let patch = |ports: &str| {
        let spec = format!(r#"{{"spec": {{"ports": [{{"name": "api", "port": 6443}}{ports}]}}}}"#);
        lab.kubectl([
            "-n",
            SYSTEM,
            "patch",
            "service",
            "ferrolb-api",
            "--type=merge",
            "-p",
            &spec,
        ])
    };
    let owner = settle(lab, API_ADDRESS)?;
    patch(r#", {"name": "supervisor", "port": 9345}"#)?;
    let other = owner % 3 + 1;
    let listener = netns::enter(&lab.dirs().node_name(other), || {
        TcpListener::bind("0.0.0.0:9345")
    })??;
    fixture.wait("the address to move to the only node with the port", || {
        let owners = observe::owners(lab, API_ADDRESS)?;
        ensure(owners == [other], || format!("{owners:?} answer"))
    })?;
    drop(listener);
    // A port that is closed everywhere takes no server out.
    settle(lab, API_ADDRESS)?;
    Ok(patch("").map(drop)?)
}

/// Runs kubectl in a loop, and prints a dot for each success and an x for each failure.
fn kubectl_recovers(lab: &Lab, fault: &str) -> Result<(), Failure> {
    let (start, mut results, mut failing) = (Instant::now(), String::new(), Duration::ZERO);
    while start.elapsed() < OBSERVATION {
        match get_nodes(lab) {
            Ok(nodes) if nodes.contains("node/node-3") => results.push('.'),
            _ => {
                results.push('x');
                failing = start.elapsed();
            }
        }
        sleep(Duration::from_millis(250));
    }
    note(&format!(
        "{fault}: {results} kubectl failed for {failing:.1?}"
    ));
    ensure(failing < BOUND, || format!("{fault}: {results}"))
}

/// kube-proxy spreads a node's own connections over all endpoints, whatever the traffic policy.
fn clients_on_a_node_avoid_the_failed_server(fixture: &Fixture, node: u8) -> Result<(), Failure> {
    let curl = format!("curl -fsSk --noproxy '*' -m 0.9 https://{API_ADDRESS}:6443/version");
    fixture
        .on(
            &format!("node-{node}"),
            &format!("for _ in $(seq 20); do {curl}; done"),
        )
        .map(drop)
}

/// The last owner stays off, so the stored endpoints are stale.
fn returns_after_a_power_cut(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let owner = settle(lab, API_ADDRESS)?;
    (1..=3).try_for_each(|node| lab.fail(node, FailureMode::Power))?;
    let start = Instant::now();
    (1..=3)
        .filter(|node| *node != owner)
        .try_for_each(|node| lab.heal(node))?;
    fixture.wait("kubectl to work after the power cut", || {
        Ok(get_nodes(lab)?)
    })?;
    note(&format!(
        "two servers get their power back: kubectl works after {:.0?}",
        start.elapsed()
    ));
    fixture.wait("the controller to mend the endpoints", || {
        clients_on_a_node_avoid_the_failed_server(fixture, owner % 3 + 1)
    })?;
    lab.heal(owner)?;
    settle(lab, API_ADDRESS)?;
    fixture.settle()
}
