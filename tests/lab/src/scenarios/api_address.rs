//! The API server's address in a lab with three servers: the steps that its test and its bench share.

use std::net::Ipv4Addr;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::clients::observe;
use crate::cluster::{control_plane, ferrolb};
use crate::error::LabError;
use crate::host::{run, wait};
use crate::lab::Lab;
use crate::plan;
use crate::scenarios::bgp::kubectl;
use crate::scenarios::servers;
use crate::scenarios::servers::signal;

const TIMEOUT: Duration = Duration::from_secs(180);
/// The address that users replace in the overlay.
const SAMPLE: &str = "192.168.1.239";
const GET_SLICE: &str = "-n ferrolb-system get endpointslice/ferrolb-api --request-timeout=2s";

/// Applies the overlay with `address`, and waits until all servers are ready behind that address.
pub fn turn_on(lab: &Lab, address: Ipv4Addr) -> Result<(), LabError> {
    let objects = kubectl(lab, "kustomize deploy/overlays/api-address")?;
    let objects = objects.replace(SAMPLE, &address.to_string());
    run::with_input(lab.kubectl_command().args(["apply", "-f", "-"]), &objects)?;
    ferrolb::wait(lab.dirs())?;
    settle(lab, address).map(drop)
}

/// Waits until every API server is a ready endpoint, and returns the node that owns `address`.
pub fn settle(lab: &Lab, address: Ipv4Addr) -> Result<u8, LabError> {
    servers::wait_for_api_servers(lab)?;
    wait::until(
        "every API server to be ready behind the address",
        TIMEOUT,
        || {
            let ready = kubectl(lab, &format!("{GET_SLICE} -ojsonpath={{..ready}}"))
                .map_err(|error| error.sentence())?;
            (ready == "true true true").then_some(()).ok_or(ready)
        },
    )?;
    observe::wait_for_one_owner(lab, address, TIMEOUT)
}

/// The number of changes to the endpoints so far, and the owner with its epoch.
pub fn history(lab: &Lab) -> Result<String, LabError> {
    let generation = kubectl(
        lab,
        &format!("{GET_SLICE} -ojsonpath={{.metadata.generation}}"),
    )?;
    let owners = kubectl(
        lab,
        r"-n ferrolb-system get servicel2statuses -l metallb.io/service-name=ferrolb-api -ojsonpath={..status.node},{..annotations.ferrolb\.io/announces}",
    )?;
    Ok(format!("generation {generation}, owner {owners}"))
}

/// Runs kubectl through the address from the client, with a new connection and a limit of one second.
pub fn get_nodes(lab: &Lab) -> Result<String, LabError> {
    let kubeconfig = control_plane::kubeconfig(lab.dirs(), control_plane::ADMIN_ON_LAN);
    let program = control_plane::kubectl(lab.dirs()).get_program().to_owned();
    let server = format!("--server=https://{}:{}", plan::API_ADDRESS, plan::API_PORT);
    let mut command = lab.command_at("client", [program])?;
    command
        .env("KUBECONFIG", kubeconfig)
        .env("KUBECACHEDIR", lab.dirs().file("kube-cache"));
    run::output(command.args([&server, "--request-timeout=1s", "get", "nodes", "-oname"]))
}

/// Runs `work` while the API server of `node` is dead. The node's init would restart it, so it is paused.
pub fn without_api_server<T>(lab: &Lab, node: u8, work: impl FnOnce() -> T) -> Result<T, LabError> {
    signal(lab, node, "lab", Signal::SIGSTOP)?;
    signal(lab, node, "kube-apiserver", Signal::SIGKILL)?;
    let result = work();
    signal(lab, node, "lab", Signal::SIGCONT)?;
    Ok(result)
}

/// Runs `work` while all members of etcd stand still.
pub fn with_stalled_etcd<T>(lab: &Lab, work: impl FnOnce() -> T) -> Result<T, LabError> {
    let signal_all =
        |which| (1..=lab.nodes()).try_for_each(|node| signal(lab, node, "etcd", which));
    signal_all(Signal::SIGSTOP)?;
    let result = work();
    signal_all(Signal::SIGCONT)?;
    Ok(result)
}
