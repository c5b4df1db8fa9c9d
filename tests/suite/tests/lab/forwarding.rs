//! Tests of forwarding between nodes, and the Services and connections that they share.

pub(crate) mod detour;
pub(crate) mod documented;
pub(crate) mod faults;
pub(crate) mod flannel;
pub(crate) mod flows;
pub(crate) mod keep;
pub(crate) mod orphans;
pub(crate) mod outage;
pub(crate) mod pauses;
pub(crate) mod pods;
pub(crate) mod reboot;
pub(crate) mod released;
pub(crate) mod reload;
mod site;
pub(crate) mod source_filter;
pub(crate) mod source_ranges;
pub(crate) mod spread;
pub(crate) mod terminating;
pub(crate) mod two_nics;
pub(crate) mod vlan;

use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::process::{Child, Stdio};

use ferrolb_lab::connections::Connections;
use ferrolb_lab::lab::{Options, ProxyMode};
use ferrolb_lab::{forwarding, netns, observe};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;

use crate::harness::failure::{Failure, ensure, timely};
use crate::harness::fixture::{Fixture, NAMESPACE, note, service};

const ALL: [u8; 3] = [1, 2, 3];
const SPEAKERS: &str = "-n ferrolb-system daemonset/ferrolb-speaker";

pub(crate) fn iptables() -> Options {
    Options {
        proxy_mode: ProxyMode::Iptables,
        ..Options::default()
    }
}

pub(crate) fn both_policies(fixture: &Fixture) -> Result<(), Failure> {
    forwarding::expect_active(&fixture.lab)?;
    let ips = expose_both_policies(fixture)?;
    keep::label_and_taint(fixture, &ips)?;
    spread::turn_on_drain_and_join(fixture, &ips)?;
    fixture.unexpose()
}

/// For nodes on a bridge, where `br_netfilter` keeps kube-proxy from reaching the pods of other nodes.
pub(crate) fn policy_local(fixture: &Fixture) -> Result<(), Failure> {
    forwarding::expect_active(&fixture.lab)?;
    spread::turn_on_drain_and_join(fixture, &expose(fixture, "local", "echo", "Local")?)?;
    fixture.unexpose()
}

/// Creates a dual-stack Service, and returns its addresses.
pub(crate) fn expose(
    fixture: &Fixture,
    name: &str,
    pods: &str,
    policy: &str,
) -> Result<Vec<IpAddr>, Failure> {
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
    timely(broken.iter().all(|count| *count == 0), || line)
}

/// Applies the speakers' part of a kustomization, so that only a deleted pod is replaced.
fn apply_without_rollout(fixture: &Fixture, manifests: &str) -> Result<(), Failure> {
    let objects = fixture.lab.kubectl(["kustomize", manifests])?;
    let on_delete = objects.replace("    type: RollingUpdate\n", "    type: OnDelete\n");
    let mut apply = fixture.lab.kubectl_command();
    apply.args(["apply", "-lapp.kubernetes.io/component=speaker", "-f-"]);
    ferrolb_lab::run::with_input(&mut apply, &on_delete)?;
    Ok(())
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
