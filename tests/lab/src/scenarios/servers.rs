//! Finds and moves the leaders of a control plane that runs on the nodes, and restarts its servers.

use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::cluster::flags::ETCD_CLIENT_PORT;
use crate::commands::components;
use crate::error::LabError;
use crate::host::{netns, run, wait};
use crate::lab::Lab;
use crate::plan;

/// A new controller manager takes over after 15 to 25 s.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The node that the controller manager's Lease names.
pub fn active_manager(lab: &Lab) -> Result<u8, LabError> {
    let get = "-n kube-system get lease/kube-controller-manager -ojsonpath={.spec.holderIdentity}";
    wait::until("an active controller manager", TIMEOUT, || {
        let holder = lab
            .kubectl(get.split(' '))
            .map_err(|error| error.sentence())?;
        let node = holder
            .split_once('_')
            .and_then(|(node, _)| lab.node_number(node));
        node.ok_or(holder)
    })
}

/// Makes the member on `node` the leader of etcd.
pub fn move_etcd_leader(lab: &Lab, node: u8) -> Result<(), LabError> {
    let servers = lab.options()?.control_plane.servers();
    wait::until(
        &format!("{} to lead etcd", plan::node_name(node)),
        TIMEOUT,
        || {
            let status = etcd(lab, node, "status", &json!({}))?;
            let member = &status["header"]["member_id"];
            if member.is_string() && *member == status["leader"] {
                return Ok(());
            }
            // Every member but the leader answers with an error.
            for server in 1..=servers {
                etcd(
                    lab,
                    server,
                    "transfer-leadership",
                    &json!({"targetID": member}),
                )?;
            }
            Err(status.to_string())
        },
    )
}

/// Waits until the Service `kubernetes` leads to every API server.
pub fn wait_for_api_servers(lab: &Lab) -> Result<(), LabError> {
    let expected = lab.options()?.control_plane.hosts().len();
    let get = "-n default get endpointslice/kubernetes -ojsonpath={..addresses[0]}";
    wait::until("every API server to be an endpoint", TIMEOUT, || {
        let addresses = lab
            .kubectl(get.split(' '))
            .map_err(|error| error.sentence())?;
        (addresses.split_whitespace().count() == expected)
            .then_some(())
            .ok_or(addresses)
    })
}

/// Runs `work` while a server lacks all programs that k3s has in its one process. The pods go on. The
/// node's init is paused meanwhile, and then starts the programs again.
pub fn while_stopped<T>(lab: &Lab, node: u8, work: impl FnOnce() -> T) -> Result<T, LabError> {
    signal(lab, node, "lab", Signal::SIGSTOP)?;
    for program in [
        "etcd",
        "kube-apiserver",
        "kube-controller-manager",
        "kube-scheduler",
        "kubelet",
        "kube-proxy",
    ] {
        signal(lab, node, program, Signal::SIGKILL)?;
    }
    let result = work();
    signal(lab, node, "lab", Signal::SIGCONT)?;
    Ok(result)
}

pub(crate) fn signal(lab: &Lab, node: u8, program: &str, signal: Signal) -> Result<(), LabError> {
    components::signal_on(lab.dirs(), node, &[program], signal)
}

/// Calls the maintenance API of a node's member.
fn etcd(lab: &Lab, node: u8, call: &str, request: &Value) -> Result<Value, String> {
    let url = format!("http://127.0.0.1:{ETCD_CLIENT_PORT}/v3/maintenance/{call}");
    let curl = [
        "curl",
        "--silent",
        "--noproxy",
        "*",
        "--max-time",
        "5",
        "--data",
        &request.to_string(),
        &url,
    ];
    let answer = run::output(&mut netns::exec(&lab.node_namespace(node), curl));
    let answer = answer.map_err(|error| error.sentence())?;
    serde_json::from_str(&answer).map_err(|error| format!("{error}: {answer}"))
}
