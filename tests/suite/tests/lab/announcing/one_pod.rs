//! A Service with one pod and default settings depends on one node. It has a TCP port and a UDP port.

use std::net::Ipv4Addr;
use std::time::Duration;

use ferrolb_lab::forwarding::{expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::{FailureMode, Lab};
use ferrolb_lab::one_pod::{self, Strategy};
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::sessions::{CLIENTS, Sessions};
use ferrolb_lab::{observe, plan};

use crate::harness::commands::{self, run_all};
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, note};
use crate::harness::speakers::metric;
use crate::outages::failover::LATE_LIMIT;

const PAGE: &str = "docs/failover.md";
/// Beyond the grace time, and beyond the first retransmission after it.
const PAUSE: Duration = Duration::from_secs(8);

fn start(lab: &Lab, node: u8) -> Result<Ipv4Addr, Failure> {
    one_pod::roll_out(lab, node, Strategy::Recreate)?;
    let ip = one_pod::expose(lab, "web", &[])?;
    lab.kubectl([
        "wait",
        "service/web",
        "--for=condition=ferrolb.io/Announced",
    ])?;
    expect_ready_for_pauses(lab)?;
    is_with_its_pod(lab, ip).map(|()| ip)
}

fn is_with_its_pod(lab: &Lab, ip: Ipv4Addr) -> Result<(), Failure> {
    let node = one_pod::serving_node(lab, ip)?;
    let owner = plan::node_name(observe::current_owner(lab, ip)?);
    timely(owner == node, || {
        format!("{owner} announces the pod on {node}")
    })
}

fn breaks_in_a_pause(
    lab: &Lab,
    ip: Ipv4Addr,
    node: u8,
    pause: Pause,
) -> Result<[usize; 2], Failure> {
    let sessions = Sessions::open(&lab.client_namespace(), ip)?;
    pause.of(lab, node, PAUSE)?;
    one_pod::serving_node(lab, ip)?;
    let breaks = sessions.finish();
    note(&format!(
        "{pause:?}: {breaks:?} TCP connections and UDP sessions broke"
    ));
    Ok(breaks)
}

pub(crate) fn is_followed(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = start(lab, 1)?;
    for (node, strategy) in [(2, Strategy::Recreate), (3, Strategy::RollingUpdate)] {
        one_pod::roll_out(lab, node, strategy)?;
        is_with_its_pod(lab, ip)?;
    }
    Ok(one_pod::delete(lab)?)
}

/// With the short timers of this lab, Kubernetes withdraws the endpoint, and kube-proxy then ends the UDP sessions.
pub(crate) fn outlasts_a_pause(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = start(lab, 2)?;
    let [broken, _] = breaks_in_a_pause(lab, ip, 2, Pause::Machine)?;
    timely(broken == 0, || format!("{broken} connections broke"))?;
    is_with_its_pod(lab, ip)?;
    Ok(one_pod::delete(lab)?)
}

pub(crate) fn outlasts_a_loss_of_its_link(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = start(lab, 2)?;
    for pause in [Pause::Carrier, Pause::Frames] {
        expect_ready_for_pauses(lab)?;
        let breaks = breaks_in_a_pause(lab, ip, 2, pause)?;
        ensure(breaks == [0, 0], || format!("{pause:?}: {breaks:?}"))?;
        is_with_its_pod(lab, ip)?;
    }
    Ok(one_pod::delete(lab)?)
}

/// Runs the book's commands. Its last section turns following off, which is the control for the pauses.
pub(crate) fn is_as_documented(fixture: &Fixture) -> Result<(), Failure> {
    let (lab, folder) = (&fixture.lab, commands::folder()?);
    let run = |heading| run_all(lab, folder.path(), PAGE, heading);
    let shows = |command: &str, part: &str| {
        fixture.wait(part, || {
            let text = commands::shell(
                lab,
                folder.path(),
                &format!("kubectl ferrolb {command} || true"),
            )?;
            ensure(text.contains(part), || text.clone()).map(|()| note(&text))
        })
    };
    let ip = start(lab, 2)?;
    run("Where the address is")?;
    shows("drain node-2 --dry-run", "default/web: note: OnlyPods")?;
    for pause in [Pause::Machine, Pause::Carrier] {
        let breaks = breaks_in_a_pause(lab, ip, 2, pause)?;
        ensure(breaks == [0, 0], || format!("{breaks:?}"))?;
        expect_ready_for_pauses(lab)?;
    }

    let owner = Pause::Speaker.during(lab, 2, PAUSE, || {
        std::thread::sleep(LATE_LIMIT + Duration::from_secs(1));
        observe::current_owner(lab, ip)
    })??;
    ensure(owner != 2, || {
        "the address has waited for a speaker that hangs".to_owned()
    })?;
    expect_owner(lab, ip.into(), |node| node == 2)?;

    run("Shorten the wait")?;
    lab.fail(2, FailureMode::Power)?;
    shows("explain web", "OnlyNodeFailed")?;
    fixture.wait("a report that no node announces", || {
        let unannounced = |node| {
            metric(
                lab,
                node,
                r#"ferrolb_speaker_unannounced_ips{reason="no_speaker"}"#,
            )
        };
        ensure(unannounced(1)? + unannounced(3)? > 0.0, String::new)
    })?;
    run("Give up a dead node")?;
    is_with_its_pod(lab, ip)?;
    lab.heal(2)?;
    fixture.settle()?;

    run("Stop following pods")?;
    expect_ready_for_pauses(lab)?;
    is_with_its_pod(lab, ip)?;
    let [broken, _] = breaks_in_a_pause(lab, ip, observe::current_owner(lab, ip)?, Pause::Machine)?;
    ensure(broken == CLIENTS, || {
        "the control has kept connections".to_owned()
    })?;
    Ok(one_pod::delete(lab)?)
}
