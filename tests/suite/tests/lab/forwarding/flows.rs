//! Flows that conntrack ties to one pod: a client that reuses its port, as NFS does, and UDP sessions.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::os::fd::AsRawFd;
use std::time::Duration;

use ferrolb_lab::connections::ask;
use ferrolb_lab::forwarding::{exclude, expect_detours, expect_owner, expect_ready_for_pauses};
use ferrolb_lab::lab::FailureMode;
use ferrolb_lab::netns;
use ferrolb_lab::pauses::Pause;
use ferrolb_lab::udp_flow::UdpFlow;
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, SockaddrStorage, bind, connect, setsockopt, socket, sockopt,
};
use nix::sys::time::TimeVal;
use serde_json::{Value, json};

use super::source_filter::count_on;
use super::{ALL, expose, keep};
use crate::harness::failure::{Failure, ensure, premise};
use crate::harness::fixture::{Fixture, NAMESPACE, note};

/// The node that fails in the tests in which the owner lives.
const FAILING: u8 = 3;

pub(crate) fn a_reused_port_reaches_a_replaced_pod(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    // The owner has the conntrack entry, so the address must not follow the pod.
    (2..=FAILING).try_for_each(|node| exclude(lab, node, true))?;
    run_single_pod(fixture, FAILING)?;
    let ip = expose(fixture, "single", "single", "Cluster")?[0];
    expect_ready_for_pauses(lab)?;
    lab.fail(FAILING, FailureMode::Link)?;
    let attempt = connect_from(fixture, 700, ip);
    ensure(attempt.is_err(), || "the dead pod answers".to_owned())?;
    fixture.kubectl("delete pod single --force")?;
    run_single_pod(fixture, 2)?;
    fixture.wait("an answer on another port", || {
        fixture.on("client", &format!("curl -fsSm0.5 http://{ip}/"))
    })?;
    ask(&mut connect_from(fixture, 700, ip)?)?;
    lab.heal(FAILING)?;
    (2..=FAILING).try_for_each(|node| exclude(lab, node, false))?;
    fixture.kubectl("delete pod single")?;
    fixture.unexpose()
}

/// The first owner still has the client's earlier connection when the address returns.
pub(crate) fn a_reused_port_survives_a_move_back(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let ip = expose(fixture, "local", "echo", "Local")?[0];
    expect_ready_for_pauses(lab)?;
    let first = expect_owner(lab, ip, |_| true)?;
    let mut earlier = connect_from(fixture, 701, ip)?;
    ask(&mut earlier)?;
    lab.fail(first, FailureMode::Link)?;
    let end = ask(&mut earlier).map_err(|error| error.kind());
    ensure(end == Err(io::ErrorKind::ConnectionReset), || {
        format!("{end:?}")
    })?;
    drop(earlier);
    let mut later = connect_from(fixture, 701, ip)?;
    let second = expect_owner(lab, ip, |node| node != first)?;
    lab.heal(first)?;
    expect_ready_for_pauses(lab)?;
    let others = || ALL.into_iter().filter(|node| *node != first);
    fixture.kubectl("wait pods --all --for=condition=Ready --timeout=60s")?;
    for node in others().filter(|node| *node != second).chain([second]) {
        exclude(lab, node, true)?;
    }
    expect_owner(lab, ip, |node| node == first)?;
    keep::have_left(fixture, &[ip], second)?;
    ask(&mut later)?;
    fixture.wait("a held packet", || {
        others()
            .map(|node| count_on(fixture, node, "held"))
            .fold(Err(Failure::new("no node")), Result::or)
    })?;
    others().try_for_each(|node| exclude(lab, node, false))?;
    fixture.unexpose()
}

pub(crate) fn a_pause_moves_no_udp_session(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    exclude(lab, FAILING, true)?;
    let ips = expose(fixture, "cluster", "echo", "Cluster")?;
    expect_ready_for_pauses(lab)?;
    let open = |ip: &IpAddr| UdpFlow::to_node(lab, SocketAddr::new(*ip, 80), FAILING);
    let flows: Vec<_> = ips.iter().map(open).collect::<Result<_, _>>()?;
    let stay = |time| {
        let moved = flows
            .iter()
            .find(|flow| flow.leaves(FAILING, time).is_some());
        ensure(moved.is_none(), || format!("{moved:?} has left its pod"))
    };
    // Linux takes a flow for a session once it has been in use for two seconds.
    stay(Duration::from_millis(2_200))?;
    Pause::Carrier.during(lab, FAILING, Duration::from_secs(3), || {
        fixture.wait("the detour", || {
            fixture.on("node-1", "nft list table ip ferrolb-detour")
        })?;
        stay(Duration::from_millis(500))
    })??;
    (1..FAILING).try_for_each(|node| expect_detours(lab, node, 0))?;
    stay(Duration::from_secs(1))?;
    lab.fail(FAILING, FailureMode::Link)?;
    for flow in &flows {
        let silence = flow.leaves(FAILING, Duration::from_secs(8));
        ensure(silence.is_some(), || format!("{flow:?} outlives its pod"))?;
    }
    lab.heal(FAILING)?;
    exclude(lab, FAILING, false)?;
    fixture.unexpose()
}

/// kube-proxy deletes stale UDP entries only when endpoints change, and here only the address does.
pub(crate) fn a_session_that_precedes_kube_proxy_is_served(
    fixture: &Fixture,
) -> Result<(), Failure> {
    let lab = &fixture.lab;
    let first = expose(fixture, "early", "echo", "Cluster")?[0];
    fixture.on_nodes(&format!(
        "curl -fsSm1 --retry 9 --retry-all-errors http://{first}/"
    ))?;
    fixture.on_nodes("kill -STOP $(pidof kube-proxy)")?;
    // A Service that is created again gets its former address.
    let [one, other] = [248, 249].map(|host| IpAddr::from([10, 77, 0, host]));
    let ip = if first == one { other } else { one };
    fixture.kubectl(&format!(
        "annotate service early ferrolb.io/loadBalancerIPs={ip},fd77::fe"
    ))?;
    expect_owner(lab, ip, |_| true)?;
    fixture.on_nodes("(sleep 3; kill -CONT $(pidof kube-proxy)) >/dev/null 2>&1 &")?;
    let session = format!(
        "bash -c 'exec 3<>/dev/udp/{ip}/80; for lost in {{0..50}}; do \
        echo >&3; read -rn1 -t0.2 <&3 && break; sleep 0.2; done 2>/dev/null; echo $lost'"
    );
    let lost: u8 = fixture.on("client", &session)?.trim().parse()?;
    premise(lost > 0, || "kube-proxy was not late".to_owned())?;
    ensure(lost < 50, || "the session gets no answer".to_owned())?;
    note(&format!("{lost} datagrams were lost"));
    fixture.unexpose()
}

fn run_single_pod(fixture: &Fixture, node: u8) -> Result<(), Failure> {
    let spec = fixture.kubectl("get daemonset echo -ojsonpath={.spec.template.spec}")?;
    let mut spec: Value = serde_json::from_str(&spec)?;
    spec["nodeName"] = json!(format!("node-{node}"));
    let labels = json!({"app.kubernetes.io/name": "single"});
    fixture.apply(&json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "single", "namespace": NAMESPACE, "labels": labels},
        "spec": spec,
    }))
}

/// Sends up to three SYNs from this port of the client.
pub(super) fn connect_from(fixture: &Fixture, port: u16, ip: IpAddr) -> Result<TcpStream, Failure> {
    let open = || -> io::Result<TcpStream> {
        let flags = SockFlag::SOCK_CLOEXEC;
        let (family, any) = match ip {
            IpAddr::V4(_) => (AddressFamily::Inet, IpAddr::from([0_u8; 4])),
            IpAddr::V6(_) => (AddressFamily::Inet6, IpAddr::from([0_u8; 16])),
        };
        let socket = socket(family, SockType::Stream, flags, None)?;
        setsockopt(&socket, sockopt::SendTimeout, &TimeVal::new(4, 0))?;
        setsockopt(&socket, sockopt::ReceiveTimeout, &TimeVal::new(20, 0))?;
        bind(
            socket.as_raw_fd(),
            &SockaddrStorage::from(SocketAddr::new(any, port)),
        )?;
        let service = SockaddrStorage::from(SocketAddr::new(ip, 80));
        connect(socket.as_raw_fd(), &service)?;
        Ok(socket.into())
    };
    Ok(netns::enter(&fixture.lab.client_namespace(), open)??)
}
