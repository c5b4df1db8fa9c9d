//! A node: creating it, switching it on and off. The configuration of its programs is in
//! `files`, its init process in `init`, its end in order in `logind`, its end without notice in
//! `services`, its NICs in `nics`.

mod files;
pub(crate) mod images;
pub mod init;
mod logind;
mod nics;
pub(crate) mod services;

use std::process::Command;
use std::time::Duration;

pub(crate) use files::PAUSE_IMAGE;
pub use nics::SPARE_NICS;
pub(crate) use nics::{plug, ports, unplug};

use crate::cluster::lan;
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::{netns, wait};
use crate::options::{NodeAddresses, Options, PodNetwork, Uplink};
use crate::plan::{self, Network};
use crate::processes::spawn::{self, SpawnOrder};
use crate::processes::{cgroup_records, exits, procs};
use crate::tools::Tools;

/// Switches a node on: network, cgroup and init process. Its kubelet registers the Node.
pub(crate) fn power_on(dirs: &Dirs, node: u8, options: &Options) -> Result<(), LabError> {
    boot(dirs, node, options, Duration::ZERO)
}

/// Like [`power_on`], with `delay` between the network and the first program.
pub(crate) fn boot(
    dirs: &Dirs,
    node: u8,
    options: &Options,
    delay: Duration,
) -> Result<(), LabError> {
    set_up_network(dirs, node, options)?;
    std::thread::sleep(delay);
    let order = files::write(dirs, node, options)?;
    let group = cgroup_records::create(dirs, &plan::node_name(node))?;
    let mut argv: Vec<String> = [
        "unshare",
        "--mount",
        "--uts",
        "--ipc",
        "--pid",
        "--fork",
        "--mount-proc",
        "--cgroup",
        "--kill-child=SIGKILL",
    ]
    .map(str::to_owned)
    .to_vec();
    argv.extend([
        dirs.lab_binary().display().to_string(),
        "node-init".to_owned(),
        order.display().to_string(),
    ]);
    let netns = Some(dirs.node_name(node));
    let spawn_order = SpawnOrder {
        group: group.clone(),
        netns,
        log: dirs.node_log(node, "init"),
        argv,
    };
    let outer = spawn::start(dirs, &plan::node_name(node), &spawn_order)?;
    // The group in which `unshare` creates the cgroup namespace becomes the node's root.
    wait_for_init(dirs, node, outer)?;
    group.park(outer.pid)
}

/// Switches a node off like a power cut: first the links, then every process, and finally
/// the network namespace, whose kernel would keep answering and forwarding. The disk
/// remains.
pub(crate) fn power_off(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    for port in ports(dirs, node)? {
        if lan::has_port(dirs, &port) {
            lan::unplug(dirs, &port)?;
        }
    }
    let group = cgroup_records::read(dirs, &plan::node_name(node))?;
    group.kill()?;
    group.reset()?;
    netns::delete(&dirs.node_name(node))
}

/// Shuts a node down in order: its kubelet stops the pods, then everything else ends, and the
/// network last.
pub(crate) fn shut_down(dirs: &Dirs, node: u8) -> Result<(), LabError> {
    let init = init_pid(dirs, node)?;
    wait::until("the node's logind", Duration::from_secs(10), || {
        logind::shut_down(init).map_err(|error| error.sentence())
    })?;
    let limit = Duration::from_secs(60);
    wait::until("the node to shut down", limit, || {
        if is_on(dirs, node) {
            Err("it is still on".to_owned())
        } else {
            Ok(())
        }
    })?;
    power_off(dirs, node)
}

/// Whether the node's init process is running.
pub(crate) fn is_on(dirs: &Dirs, node: u8) -> bool {
    procs::alive(dirs, &plan::node_name(node)).is_some()
}

/// The pid, in the root namespace, of the node's own PID 1.
fn init_pid(dirs: &Dirs, node: u8) -> Result<i32, LabError> {
    let name = plan::node_name(node);
    let Some(outer) = procs::alive(dirs, &name) else {
        return Err(LabError::PoweredOff { node: name });
    };
    wait_for_init(dirs, node, outer)
}

fn wait_for_init(dirs: &Dirs, node: u8, outer: procs::Proc) -> Result<i32, LabError> {
    let guard = || exits::check(dirs, &plan::node_name(node));
    wait::guarded(
        "the node's init process",
        Duration::from_secs(10),
        guard,
        || {
            outer
                .children()
                .first()
                .copied()
                .ok_or_else(|| "not started yet".to_owned())
        },
    )
}

/// A command that runs on the node, in all of its namespaces.
pub(crate) fn exec<S: AsRef<std::ffi::OsStr>>(
    dirs: &Dirs,
    node: u8,
    argv: impl IntoIterator<Item = S>,
) -> Result<Command, LabError> {
    let mut command = Command::new("nsenter");
    command
        .envs(netns::NO_PROXY)
        .arg("--target")
        .arg(init_pid(dirs, node)?.to_string());
    command.args([
        "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--", "env",
    ]);
    command.arg(format!("PATH={}", node_path())).args(argv);
    Ok(command)
}

/// Gives a node `times` the default share of scarce CPUs.
pub(crate) fn weigh(dirs: &Dirs, node: u8, times: u32) -> Result<(), LabError> {
    cgroup_records::read(dirs, &plan::node_name(node))?.weigh(times)
}

/// PATH on a node: the lab's tools first.
fn node_path() -> String {
    format!(
        "{}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        Tools::standard().bin().display()
    )
}

/// Creates the node's namespace, NICs, routes to the other nodes' pods, and the rule that
/// masquerades pods when they leave the pod network. The default route to the bridge is
/// needed to reach Service addresses: the route is looked up before kube-proxy's rules
/// apply. flannel writes its own routes and rule for the pods.
fn set_up_network(dirs: &Dirs, node: u8, options: &Options) -> Result<(), LabError> {
    let netns = dirs.node_name(node);
    netns::create(&netns)?;
    nics::plug_all(dirs, node)?;
    netns::enter(&netns, set_sysctls)??;
    let uplink = match options.uplink {
        Uplink::Nic => "eth0",
        Uplink::Bridge => {
            lan::batch(&netns, &bridge(node))?;
            "vmbr0"
        }
    };
    lan::batch(&netns, &routes())?;
    if options.pod_network == PodNetwork::Routes {
        lan::batch(&netns, &pod_routes(node, options.nodes))?;
        let mut nft = netns::exec(&netns, ["nft", "-f", "-"]);
        crate::host::run::with_input(&mut nft, &masquerade(node, uplink))?;
    }
    if options.node_addresses == NodeAddresses::Ipv6Only {
        crate::host::run::line(&format!("ip -n {netns} -4 address flush dev {uplink}"))?;
    }
    Ok(())
}

/// The `ip` commands that move a node's addresses to a bridge.
fn bridge(node: u8) -> String {
    let (lan, host) = (Network::Lan, plan::node_host(node));
    format!(
        "address flush dev eth0\nlink add vmbr0 address {} type bridge\nlink set eth0 master vmbr0\n\
         link set vmbr0 up\naddress add {}/24 dev vmbr0\naddress add {}/64 dev vmbr0 nodad\n",
        lan.mac(host),
        lan.v4(host),
        lan.v6(host),
    )
}

fn set_sysctls() -> Result<(), LabError> {
    // Debian 12's default. Before Linux 6.8, a namespace has no value of its own.
    let optmem = std::path::Path::new("/proc/sys/net/core/optmem_max");
    if optmem.exists() {
        crate::host::files::write_existing(optmem, "20480")?;
    }
    for file in ["ipv4/ip_forward", "ipv6/conf/all/forwarding"] {
        crate::host::files::write_existing(&std::path::Path::new("/proc/sys/net").join(file), "1")?;
    }
    Ok(())
}

fn routes() -> String {
    let (v4, v6) = (
        Network::Lan.v4(plan::GATEWAY),
        Network::Lan.v6(plan::GATEWAY),
    );
    let mut lines = format!("route add default via {v4}\nroute add default via {v6}\n");
    for (router, behind) in plan::ROUTERS {
        let (v4, v6) = (Network::Lan.v4(router), Network::Lan.v6(router));
        lines +=
            &format!("route add 10.{behind}.0.0/24 via {v4}\nroute add fd{behind}::/64 via {v6}\n");
    }
    lines
}

fn pod_routes(node: u8, nodes: u8) -> String {
    let mut lines = String::new();
    for other in (1..=nodes).filter(|other| *other != node) {
        let host = plan::node_host(other);
        lines += &format!(
            "route add {} via {}\n",
            plan::pods_v4(other),
            Network::Lan.v4(host)
        );
        lines += &format!(
            "route add {} via {}\n",
            plan::pods_v6(other),
            Network::Lan.v6(host)
        );
    }
    lines
}

fn masquerade(node: u8, uplink: &str) -> String {
    format!(
        "table inet ferrolb_lab {{ chain leaving {{ type nat hook postrouting priority srcnat; \
         oif {uplink} ip saddr {} ip daddr != {} masquerade; \
         oif {uplink} ip6 saddr {} ip6 daddr != {} masquerade; }}; }}\n",
        plan::pods_v4(node),
        plan::PODS_V4,
        plan::pods_v6(node),
        plan::PODS_V6,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_has_routes_to_every_other_node_and_none_to_itself() {
        let lines = pod_routes(2, 3);
        assert!(
            lines.contains("10.78.1.0/24 via 10.77.0.11")
                && lines.contains("10.78.3.0/24 via 10.77.0.13")
        );
        assert!(!lines.contains("10.78.2.0/24"));
        assert_eq!(lines.lines().count(), 2 * 2);
    }
}
