//! The components that `kill` and `restart` act on: the controller, a node's speaker, the
//! API server, etcd.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::cluster::{control_plane, ferrolb};
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::{run, wait};
use crate::plan;
use crate::processes::{cgroup_records, procs};
use crate::tools::Product;

/// A component that can be killed and restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Component {
    /// Every replica of the controller.
    Controller,
    /// The speaker on a node.
    Speaker(u8),
    /// kube-apiserver.
    Api,
    /// etcd, whose data remain.
    Etcd,
}

impl fmt::Display for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Controller => f.write_str("controller"),
            Self::Speaker(node) => write!(f, "speaker-{node}"),
            Self::Api => f.write_str("api"),
            Self::Etcd => f.write_str("etcd"),
        }
    }
}

impl FromStr for Component {
    type Err = LabError;

    fn from_str(name: &str) -> Result<Self, LabError> {
        let speaker = || {
            name.strip_prefix("speaker-")?
                .parse()
                .ok()
                .map(Self::Speaker)
        };
        match name {
            "controller" => Ok(Self::Controller),
            "api" => Ok(Self::Api),
            "etcd" => Ok(Self::Etcd),
            _ => speaker().ok_or_else(|| LabError::UnknownComponent {
                name: name.to_owned(),
            }),
        }
    }
}

/// The pids, in the root namespace, of a component's processes; an error if there are none.
pub(crate) fn pids(dirs: &Dirs, nodes: u8, component: Component) -> Result<Vec<i32>, LabError> {
    let pids: Vec<i32> = match component {
        Component::Controller => (1..=nodes)
            .flat_map(|node| pids_on(dirs, node, Product::Controller.name()))
            .collect(),
        Component::Speaker(node) => pids_on(dirs, node, Product::Speaker.name()),
        Component::Api | Component::Etcd if control_plane::is_on_nodes(dirs) => {
            return Err(LabError::ControlPlaneOnNodes);
        }
        Component::Api => pid_of(dirs, "kube-apiserver"),
        Component::Etcd => pid_of(dirs, "etcd"),
    };
    if pids.is_empty() {
        return Err(LabError::ComponentStopped {
            component: component.to_string(),
        });
    }
    Ok(pids)
}

/// Sends a signal to every process of a component.
pub(crate) fn signal(
    dirs: &Dirs,
    nodes: u8,
    component: Component,
    signal: Signal,
) -> Result<(), LabError> {
    for pid in pids(dirs, nodes, component)? {
        // A process that has exited in the meantime needs no signal.
        let _gone = kill(Pid::from_raw(pid), signal);
    }
    Ok(())
}

/// Sends a signal to a node's processes of these programs. At least one process must get it.
pub(crate) fn signal_on(
    dirs: &Dirs,
    node: u8,
    programs: &[&str],
    signal: Signal,
) -> Result<(), LabError> {
    let pids = programs
        .iter()
        .flat_map(|program| pids_on(dirs, node, program));
    let signalled = pids.filter(|pid| kill(Pid::from_raw(*pid), signal).is_ok());
    if signalled.count() == 0 {
        return Err(LabError::NoEffect {
            fault: format!("{signal} for {}", programs.join(" or ")),
            node: plan::node_name(node),
        });
    }
    Ok(())
}

/// Restarts a component and waits until it is ready.
pub(crate) fn restart(dirs: &Dirs, component: Component) -> Result<(), LabError> {
    match component {
        Component::Controller => {
            let workload = "deployment/ferrolb-controller";
            run::output(control_plane::kubectl(dirs).args([
                "-n",
                ferrolb::NAMESPACE,
                "rollout",
                "restart",
                workload,
            ]))?;
            ferrolb::rolled_out(dirs, workload)
        }
        Component::Speaker(node) => restart_speaker(dirs, node),
        Component::Api => restart_program(dirs, "kube-apiserver", control_plane::start_api),
        Component::Etcd => restart_program(dirs, "etcd", control_plane::start_etcd),
    }
}

fn restart_speaker(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    let on_node = format!("--field-selector=spec.nodeName={}", plan::node_name(node));
    let speakers = "--selector=app.kubernetes.io/name=ferrolb,app.kubernetes.io/component=speaker";
    run::output(control_plane::kubectl(dirs).args([
        "-n",
        ferrolb::NAMESPACE,
        "delete",
        "pods",
        speakers,
        &on_node,
    ]))?;
    ferrolb::rolled_out(dirs, ferrolb::SPEAKERS)
}

/// Restarts a program of the control plane, and waits until the API server is ready.
fn restart_program(
    dirs: &Dirs,
    program: &str,
    start: fn(&Dirs) -> Result<(), LabError>,
) -> Result<(), LabError> {
    stop_program(dirs, program)?;
    start(dirs)?;
    control_plane::wait_ready(dirs)
}

/// Stops the API server and etcd, copies a folder of the state directory over another, and starts both.
pub(crate) fn copy_etcd(dirs: &Dirs, from: &str, to: &str) -> Result<(), LabError> {
    stop_program(dirs, "kube-apiserver")?;
    stop_program(dirs, "etcd")?;
    run::output(run::words("rm -rf").arg(dirs.file(to)))?;
    run::output(run::words("cp -a").args([dirs.file(from), dirs.file(to)]))?;
    control_plane::start_etcd(dirs)?;
    restart(dirs, Component::Api)
}

fn stop_program(dirs: &Dirs, program: &str) -> Result<(), LabError> {
    if control_plane::is_on_nodes(dirs) {
        return Err(LabError::ControlPlaneOnNodes);
    }
    if let Some(proc) = procs::alive(dirs, program) {
        proc.signal(Signal::SIGKILL);
        let what = format!("{program} to exit");
        wait::until(&what, Duration::from_secs(10), || {
            if proc.is_alive() {
                Err("it is still running".to_owned())
            } else {
                Ok(())
            }
        })?;
    }
    Ok(())
}

/// The pid of a program of the control plane, if it is running.
fn pid_of(dirs: &Dirs, program: &str) -> Vec<i32> {
    let proc = procs::alive(dirs, program);
    proc.iter().map(|proc| proc.pid).collect()
}

/// The pids, in the root namespace, of a program's processes on a node.
pub(crate) fn pids_on(dirs: &Dirs, node: u8, program: &str) -> Vec<i32> {
    let Ok(group) = cgroup_records::read(dirs, &plan::node_name(node)) else {
        return Vec::new();
    };
    group
        .pids()
        .into_iter()
        .filter(|pid| procs::runs(*pid, program))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_name_of_each_component() {
        assert_eq!(
            "speaker-12".parse::<Component>().unwrap(),
            Component::Speaker(12)
        );
        assert_eq!("api".parse::<Component>().unwrap(), Component::Api);
        assert_eq!("etcd".parse::<Component>().unwrap(), Component::Etcd);
        assert!(
            "speaker"
                .parse::<Component>()
                .unwrap_err()
                .to_string()
                .contains("speaker-1")
        );
    }
}
