//! Tests of forwarding between nodes, and the Services and connections that they share.

pub(crate) mod detour;
mod documented;
pub(crate) mod faults;
mod flannel;
mod flows;
pub(crate) mod keep;
mod outage;
pub(crate) mod pauses;
pub(crate) mod pods;
pub(crate) mod released;
mod reload;
mod site;
mod source_filter;
pub(crate) mod spread;

use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::process::{Child, Stdio};

use ferrolb_lab::connections::Connections;
use ferrolb_lab::lab::{Options, ProxyMode};
use ferrolb_lab::{forwarding, netns, observe};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;

use crate::definition::{Test, in_layout, in_own_lab, once};
use crate::failure::{Failure, ensure};
use crate::fixture::{Fixture, NAMESPACE, note, service};
use crate::{layouts, servers};

const ALL: [u8; 3] = [1, 2, 3];
const SPEAKERS: &str = "-n ferrolb-system daemonset/ferrolb-speaker";

/// `make lab-forwarding`.
pub(crate) const TESTS: &[Test] = &[
    in_layout("pauses", pauses::all_kinds, pauses::nodes::<3>),
    in_layout(
        "reused_port_replaced_pod",
        flows::a_reused_port_reaches_a_replaced_pod,
        pauses::nodes::<3>,
    ),
    in_layout(
        "udp_sessions",
        flows::a_pause_moves_no_udp_session,
        pauses::nodes::<3>,
    ),
    in_layout(
        "long_absence",
        pauses::after_the_grace_time,
        pauses::nodes::<3>,
    ),
    in_layout("pauses_tee", pauses::with_tee, pauses::nodes::<3>).spoils_lab(),
    in_layout(
        "source_filter",
        source_filter::resets_and_recovers,
        pauses::nodes::<3>,
    )
    .needs_new_lab(),
    in_layout(
        "firewall_reload",
        reload::moves_the_addresses,
        pauses::nodes::<3>,
    )
    .spoils_lab(),
    in_layout(
        "reused_port_move_back",
        flows::a_reused_port_survives_a_move_back,
        pauses::nodes::<3>,
    )
    .needs_new_lab(),
    in_layout("whole_outage", outage::to_its_end, pauses::nodes::<3>).spoils_lab(),
    in_own_lab("pauses_of_two", pauses::two_kinds, pauses::nodes::<2>),
    in_own_lab("pauses_of_six", pauses::ten_in_a_row, pauses::nodes::<6>),
    once("detour_ends", detour::ends_by_itself),
    once("spread", spread::works),
    once("planned_moves_break_no_connection", keep::all_moves).spoils_lab(),
    in_own_lab("fails_safe", faults::all, Options::default),
    in_own_lab("detour", detour::all_kinds, Options::default),
    in_layout("iptables", both_policies, iptables),
    in_layout("detour_iptables", detour::all_kinds, iptables).spoils_lab(),
    in_own_lab("bridge", policy_local, layouts::bridged),
    in_layout("flannel_pauses", pauses::two_kinds, flannel::layout),
    in_layout(
        "flannel_pods_and_dns_avoid_the_only_server",
        flannel::pods_and_dns_avoid_the_only_server,
        flannel::layout,
    )
    .spoils_lab(),
    in_own_lab(
        "without_passing",
        detour::without_passing,
        servers::one_server,
    ),
    in_own_lab("previous_release", released::both_ways, Options::default),
];

fn iptables() -> Options {
    Options {
        proxy_mode: ProxyMode::Iptables,
        ..Options::default()
    }
}

fn both_policies(fixture: &Fixture) -> Result<(), Failure> {
    forwarding::expect_active(&fixture.lab)?;
    let ips = expose_both_policies(fixture)?;
    keep::label_and_taint(fixture, &ips)?;
    spread::turn_on_drain_and_join(fixture, &ips)?;
    fixture.unexpose()
}

/// For nodes on a bridge, where `br_netfilter` keeps kube-proxy from reaching the pods of other nodes.
fn policy_local(fixture: &Fixture) -> Result<(), Failure> {
    forwarding::expect_active(&fixture.lab)?;
    spread::turn_on_drain_and_join(fixture, &expose(fixture, "local", "echo", "Local")?)?;
    fixture.unexpose()
}

/// Creates a dual-stack Service, and returns its addresses.
fn expose(fixture: &Fixture, name: &str, pods: &str, policy: &str) -> Result<Vec<IpAddr>, Failure> {
    let mut object = service(name, pods, policy);
    object["metadata"]["labels"] = json!({"exposed": "yes"});
    object["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
    object["spec"]["ports"] = json!([
        {"name": "http", "port": 80, "targetPort": 8080},
        {"name": "udp", "port": 80, "targetPort": 8082, "protocol": "UDP"},
    ]);
    fixture.apply(&object)?;
    fixture.kubectl(&format!(
        "wait service/{name} --for=condition=ferrolb.io/Announced --timeout=60s"
    ))?;
    Ok(observe::external_ips(&fixture.lab, NAMESPACE, name)?)
}

/// The two addresses of the Service `local`, then the two of `cluster`.
fn expose_both_policies(fixture: &Fixture) -> Result<Vec<IpAddr>, Failure> {
    Ok([
        expose(fixture, "local", "echo", "Local")?,
        expose(fixture, "cluster", "echo", "Cluster")?,
    ]
    .concat())
}

fn open(fixture: &Fixture, ip: IpAddr, count: usize) -> Result<Connections, Failure> {
    Ok(Connections::open(
        &fixture.lab.client_namespace(),
        SocketAddr::new(ip, 80),
        count,
    )?)
}

/// Checks that 60 connections to these addresses survive an event.
fn breaks_nothing(
    fixture: &Fixture,
    what: &str,
    ips: &[IpAddr],
    event: impl FnOnce() -> Result<(), Failure>,
) -> Result<(), Failure> {
    let all: Vec<_> = ips
        .iter()
        .map(|ip| open(fixture, *ip, 60 / ips.len()))
        .collect::<Result<_, _>>()?;
    event()?;
    let broken: Vec<usize> = all
        .into_iter()
        .map(|connections| connections.finish().broken)
        .collect();
    let line = format!("{what}: broken {broken:?} of {ips:?}");
    note(&line);
    ensure(broken.iter().all(|count| *count == 0), || line)
}

/// Replaces all pods, then kills every forwarder and waits until its successor has written the tables.
fn restart_everything(fixture: &Fixture) -> Result<(), Failure> {
    let lab = &fixture.lab;
    fixture.kubectl(&format!("rollout restart {SPEAKERS}"))?;
    forwarding::expect_active(lab)?;
    let table = |node| {
        fixture.on(
            &format!("node-{node}"),
            "nft -a list table ip ferrolb | sed -n 1p",
        )
    };
    for node in ALL {
        let before = table(node)?;
        for pid in ferrolb_lab::bgp::pids(lab, node, "ferrolb-forwarder") {
            kill(Pid::from_raw(pid), Signal::SIGKILL)?;
        }
        fixture.wait("a new table", || {
            ensure(table(node)? != before, || before.clone())
        })?;
    }
    Ok(())
}

/// A test cannot unload a module. The kernel also refuses our rules while another process owns their
/// table, which lasts until the caller waits for that process.
fn own_table(fixture: &Fixture, node: u8, table: &str) -> Result<Child, Failure> {
    let mut nft = netns::exec(&fixture.lab.node_namespace(node), ["nft", "-i"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()?;
    if let Some(input) = &mut nft.stdin {
        let table = format!("table ip {table}");
        writeln!(
            input,
            "add {table}; delete {table}; add {table} {{ flags owner; }}"
        )?;
    }
    Ok(nft)
}

/// Restarts the speakers' pods on kernels that refuse these trials of the forwarder.
fn refuse_trials(fixture: &Fixture, trials: &[&str]) -> Result<Vec<Child>, Failure> {
    let mut owners = Vec::new();
    for trial in trials {
        for node in ALL {
            owners.push(own_table(fixture, node, &format!("ferrolb-trial-{trial}"))?);
        }
    }
    fixture.kubectl(&format!("rollout restart {SPEAKERS}"))?;
    fixture.settle()?;
    Ok(owners)
}

fn ping(fixture: &Fixture, ip: IpAddr) -> Result<(), Failure> {
    let shown = fixture.on("client", &format!("ping -nc2 -i0.1 -W2 {ip}"))?;
    ensure(
        shown.contains(&format!("from {ip}")) && shown.contains("2 received, 0%"),
        || shown,
    )
}
