//! A node shuts down without notice, and its kernel stays.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use ferrolb_lab::forwarding::{exclude, expect_detours, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::udp_flow::UdpFlow;

use super::{ALL, breaks_nothing, expose_both_policies};
use crate::cli::shell;
use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, note};

/// Kubernetes alone needs 40 s and more.
const AT_ONCE: Duration = Duration::from_secs(3);
/// A node whose kubelet runs waits two seconds for its address.
const WITHOUT_PATIENCE: Duration = Duration::from_millis(1_500);

/// No API server is left that could report anything.
pub(crate) fn of_the_only_server(fixture: &Fixture) -> Result<(), Failure> {
    let ips = announce_from(fixture, 1)?;
    is_left(fixture, &ips, 1, FailureMode::Halt)?;
    fixture.lab.heal(1)?;
    fixture.wait("the API server", || fixture.unexpose())?;
    Ok(())
}

pub(crate) fn false_alarms_and_kill_all(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = announce_from(fixture, 2)?;
    breaks_nothing(
        fixture,
        "a restart of kubelet, kube-proxy and speaker",
        &ips,
        || {
            lab.stop_services(2)?;
            std::thread::sleep(Duration::from_secs(30));
            fixture.on_nodes("! nft list tables | grep ferrolb-detour")?;
            expect_owner(lab, ips[0], |owner| owner == 2)?;
            fixture.on("node-2", "kill $(pidof ferrolb-speaker)")?;
            expect_detours(lab, 1, 2)?;
            std::thread::sleep(Duration::from_secs(7));
            lab.start_services(2)?;
            Ok(expect_ready_for_pauses(lab)?)
        },
    )?;
    fixture.unexpose()?;

    let ips = announce_from(fixture, 3)?;
    is_left(fixture, &ips, 3, FailureMode::KillAll)?;
    fixture.shows(
        "get events -A --field-selector=reason=NodeShuttingDown",
        "node/node-3",
    )?;
    shell::answers(
        fixture,
        "kubectl ferrolb explain demo/cluster || true",
        0,
        &["NodeShutDown"],
    )?;
    lab.heal(3)?;
    fixture.unexpose()
}

/// systemd stops the kubelet and the DHCP client before the containers.
pub(crate) fn with_the_network_first(fixture: &Fixture) -> Result<(), Failure> {
    let ips = announce_from(fixture, 2)?;
    fixture.lab.stop_services(2)?;
    fixture.on("node-2", "ip -4 address flush dev eth0")?;
    let start = Instant::now();
    let curl = format!(
        "curl -fsSm0.2 --fail-early -H 'Connection: close' 'http://{{{},{}}}/?[1-20]'",
        ips[0], ips[2]
    );
    fixture.wait("answers from the other nodes", || {
        fixture.on("client", &curl)
    })?;
    let took = start.elapsed();
    timely(took < WITHOUT_PATIENCE, || format!("{took:?}"))?;
    fixture.lab.fail(2, FailureMode::Power)?;
    fixture.lab.heal(2)?;
    fixture.unexpose()
}

pub(crate) fn moves_udp_sessions(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ips = announce_from(fixture, 1)?;
    let open = |ip: &IpAddr| UdpFlow::to_node(lab, (*ip, 80).into(), 3);
    let flows: Vec<_> = ips[2..].iter().map(open).collect::<Result<_, _>>()?;
    // Linux takes a flow for a session once it has been in use for two seconds.
    for flow in &flows {
        ensure(
            flow.leaves(3, Duration::from_millis(2_200)).is_none(),
            || format!("{flow:?} has left its pod"),
        )?;
    }
    lab.fail(3, FailureMode::Halt)?;
    let start = Instant::now();
    for flow in &flows {
        let left = Duration::from_secs(7).saturating_sub(start.elapsed());
        ensure(flow.leaves(3, left).is_some(), || {
            format!("{flow:?} outlives its pod")
        })?;
    }
    note(&format!("the sessions moved after {:.1?}", start.elapsed()));
    lab.heal(3)?;
    fixture.unexpose()
}

/// The addresses of both policies and both families, on one node.
pub(super) fn announce_from(fixture: &Fixture, node: u8) -> Result<Vec<IpAddr>, Failure> {
    let lab = &fixture.lab;
    let others = || ALL.into_iter().filter(|other| *other != node);
    others().try_for_each(|other| exclude(lab, other, true))?;
    let ips = expose_both_policies(fixture)?;
    for ip in &ips {
        expect_owner(lab, *ip, |owner| owner == node)?;
    }
    others().try_for_each(|other| exclude(lab, other, false))?;
    expect_ready_for_pauses(lab)?;
    Ok(ips)
}

fn is_left(fixture: &Fixture, ips: &[IpAddr], node: u8, how: FailureMode) -> Result<(), Failure> {
    let urls = ips.iter().map(|ip| match ip {
        IpAddr::V4(ip) => format!("'http://{ip}/?[1-20]' "),
        IpAddr::V6(ip) => format!("'http://[{ip}]/?[1-20]' "),
    });
    let curl = format!(
        "curl -fsSm1 --fail-early -H 'Connection: close' {}",
        String::from_iter(urls)
    );
    let others_answer = || {
        let answers = fixture.on("client", &curl)?;
        ensure(!answers.contains(&format!("node-{node}")), || answers)
    };
    fixture.lab.fail(node, how)?;
    let start = Instant::now();
    fixture.wait("answers from only the other nodes", others_answer)?;
    let took = start.elapsed();
    note(&format!("{how:?}: node-{node} was left within {took:.1?}"));
    timely(took < AT_ONCE, || format!("{took:?}"))?;
    // Beyond the grace time.
    std::thread::sleep(Duration::from_secs(6));
    others_answer()
}
