//! Stops the services of a node while its kernel and its network stay.

use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::Signal;

use super::init::{ALL, STOPPED};
use super::init_pid;
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::{files, wait};
use crate::plan;
use crate::processes::cgroup_records;
use crate::processes::procs::{self, Proc};

/// The services that every node has, besides its container runtime.
const AGENTS: [&str; 2] = ["kubelet", "kube-proxy"];
/// What else k3s has in its one process.
const OTHERS: [&str; 5] = [
    "kube-apiserver",
    "etcd",
    "kube-controller-manager",
    "kube-scheduler",
    "flanneld",
];
const RUNTIME: [&str; 2] = ["containerd", "containerd-shim-runc-v2"];
const DEADLINE: Duration = Duration::from_secs(20);

/// Kills Kubernetes' programs, and sends SIGTERM to all containers. containerd stays, because it
/// writes their logs.
pub(crate) fn halt(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    let programs = [&AGENTS[..], &OTHERS].concat();
    end(dirs, node, &programs, Signal::SIGTERM)
}

/// Sends SIGTERM to all containers. The kubelet keeps its port, but restarts and reports nothing.
pub(crate) fn stop_containers(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    send(&running(dirs, node, &["kubelet"])?, Signal::SIGSTOP);
    send(&processes(dirs, node, is_in_pod)?, Signal::SIGTERM);
    Ok(())
}

/// Kills all services and all containers.
pub(crate) fn kill_all(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    let programs = [&AGENTS[..], &OTHERS, &RUNTIME].concat();
    end(dirs, node, &programs, Signal::SIGKILL)
}

/// Whether the node has had [`halt`] or [`kill_all`] since its boot.
pub(crate) fn is_halted(dirs: &Dirs, node: u8) -> bool {
    marker(dirs, node, ALL).is_ok_and(|file| file.exists())
}

/// Kills kubelet and kube-proxy, and keeps them stopped.
pub(crate) fn stop(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    for service in AGENTS {
        files::write(&marker(dirs, node, service)?, "")?;
    }
    let services = running(dirs, node, &AGENTS)?;
    send(&services, Signal::SIGKILL);
    wait_for_exit(&services)
}

/// Undoes [`stop`], and waits until the processes exist.
pub(crate) fn start(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    for service in AGENTS {
        let file = marker(dirs, node, service)?;
        if !file.exists() {
            continue;
        }
        files::remove(&file)?;
        wait::until(&format!("{service} to start"), DEADLINE, || {
            let mut found = running(dirs, node, &[service]).map_err(|error| error.sentence())?;
            found.pop().ok_or_else(|| "it has no process".to_owned())
        })?;
    }
    Ok(())
}

fn end(dirs: &Dirs, node: u8, programs: &[&str], for_containers: Signal) -> Result<(), LabError> {
    files::write(&marker(dirs, node, ALL)?, "")?;
    let services = running(dirs, node, programs)?;
    let containers = processes(dirs, node, is_in_pod)?;
    send(&services, Signal::SIGKILL);
    send(&containers, for_containers);
    wait_for_exit(&services)
}

fn marker(dirs: &Dirs, node: u8, service: &str) -> Result<PathBuf, LabError> {
    let init = init_pid(dirs, node)?;
    Ok(format!("/proc/{init}/root{STOPPED}/{service}").into())
}

fn running(dirs: &Dirs, node: u8, programs: &[&str]) -> Result<Vec<Proc>, LabError> {
    processes(dirs, node, |pid| {
        programs.iter().any(|program| procs::runs(pid, program))
    })
}

fn processes(dirs: &Dirs, node: u8, wanted: impl Fn(i32) -> bool) -> Result<Vec<Proc>, LabError> {
    let pids = cgroup_records::read(dirs, &plan::node_name(node))?.pids();
    let pids = pids.into_iter().filter(|pid| wanted(*pid));
    Ok(pids.filter_map(Proc::of).collect())
}

/// The lab itself may run in a pod, so only the groups below the node's own count.
fn is_in_pod(pid: i32) -> bool {
    let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
    let mut below = groups.lines().filter_map(|line| line.rsplit_once("-node-"));
    below.any(|(_, path)| path.contains("/kubepods/"))
}

fn send(processes: &[Proc], signal: Signal) {
    for process in processes {
        process.signal(signal);
    }
}

fn wait_for_exit(services: &[Proc]) -> Result<(), LabError> {
    wait::until("the node's services to exit", DEADLINE, || {
        let alive = services.iter().find(|service| service.is_alive());
        alive.map_or(Ok(()), |left| Err(format!("process {} runs", left.pid)))
    })
}
