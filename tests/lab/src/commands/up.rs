//! Starts a lab, step by step, with one progress line per step. The work of a step is in
//! the module it calls.

use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

use crate::cluster::{control_plane, coredns, ferrolb, flannel, lan, node};
use crate::commands::{down, env_file, logs};
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, interrupt, netns, run, wait};
use crate::options::{Dns, Options, PodNetwork, ProxyMode};
use crate::plan;
use crate::processes::{exits, procs};
use crate::tools::{self, Need, Tools};

/// How long a node may take to become Ready on a loaded machine.
const DEADLINE: Duration = Duration::from_secs(120);
/// Programs that every lab needs.
const REQUIRED: [&str; 9] = [
    "ip",
    "nft",
    "nsenter",
    "unshare",
    "setpriv",
    "mount",
    "curl",
    "arping",
    "conntrack",
];
/// Directories that every node replaces by its own: a checkout or lab below them would
/// be invisible on the nodes.
const HIDDEN: [&str; 4] = ["/run", "/var/run", "/var/lib", "/var/log"];

/// The options with which the lab was started.
pub(crate) fn options(dirs: &Dirs) -> Result<Options, LabError> {
    let file = dirs.file("lab.json");
    if !file.exists() {
        return Err(LabError::NotUp);
    }
    files::read_json(&file)
}

/// Whether `up` completed and its processes are still running.
pub(crate) fn is_complete(dirs: &Dirs) -> bool {
    dirs.file("env").exists()
        && procs::alive(dirs, "relay").is_some()
        && (procs::alive(dirs, "etcd").is_some() || control_plane::is_on_nodes(dirs))
}

/// Starts the lab; on an interrupt, removes it again.
pub(crate) fn run(dirs: &Dirs, options: &Options, progress: &dyn Progress) -> Result<(), LabError> {
    check(dirs, options)?;
    let _lock = tools::lock(&dirs.lock())?;
    let result = bring_up(dirs, options, progress);
    match &result {
        Err(LabError::Interrupted) => {
            progress.step("interrupted: removing the lab");
            down::remove_all(dirs)?;
        }
        Err(_) if dirs.file("lab.json").exists() => {
            progress.step("the lab is left in place for inspection; `cargo lab down` removes it");
        }
        _ => {}
    }
    result
}

/// Checks all preconditions before anything is created.
fn check(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    tools::require_root()?;
    tools::require(&REQUIRED)?;
    if options.proxy_mode == ProxyMode::Iptables || options.pod_network == PodNetwork::Flannel {
        tools::require(&["iptables"])?;
    }
    let min = options.control_plane.servers().max(1);
    if !(min..=plan::MAX_NODES).contains(&options.nodes) {
        return Err(LabError::NodeCount {
            min,
            max: plan::MAX_NODES,
        });
    }
    for path in [dirs.root().to_path_buf(), tools::checkout()] {
        if let Some(hidden) = HIDDEN.into_iter().find(|hidden| path.starts_with(hidden)) {
            return Err(LabError::HiddenDirectory { path, hidden });
        }
    }
    Ok(())
}

fn bring_up(dirs: &Dirs, requested: &Options, progress: &dyn Progress) -> Result<(), LabError> {
    let cluster = Options {
        bare: true,
        ..requested.clone()
    };
    if is_complete(dirs) {
        let current = options(dirs)?;
        if (Options {
            bare: true,
            ..current.clone()
        }) != cluster
        {
            return Err(LabError::OtherOptions);
        }
        progress.step("the lab is already up");
        if !current.bare || requested.bare {
            return Ok(());
        }
        if is_prebuilt() {
            ferrolb::import(dirs, requested)?;
        } else {
            ferrolb::load_images(dirs, requested, progress)?;
        }
    } else {
        prepare_host(dirs, progress)?;
        if !is_prebuilt() {
            build(requested.bare, progress)?;
        }
        ensure_add_ons(requested, progress)?;
        down::remove_all(dirs)?;
        start(dirs, &cluster, progress)?;
    }
    if !requested.bare {
        ferrolb::install(dirs, progress)?;
        progress.step("waiting for FerroLB to be ready");
        let no_restart = || logs::check_no_restart(dirs, requested.nodes);
        ferrolb::wait_guarded(dirs, ferrolb::ROLLOUT, no_restart)?;
        files::write_json(&dirs.file("lab.json"), requested)?;
    }
    interrupt::check()?;
    progress.step(&format!(
        "the lab is up; for its variables run `. {}`",
        dirs.file("env").display()
    ));
    Ok(())
}

fn is_prebuilt() -> bool {
    std::env::var_os("LAB_PREBUILT").is_some()
}

/// Checks the machine with the script that make runs before it compiles anything.
fn prepare_host(dirs: &Dirs, progress: &dyn Progress) -> Result<(), LabError> {
    let script = tools::checkout().join("tests/lab/host.sh");
    let changes = run::output(&mut run::command(script, [dirs.root()]))?;
    changes.lines().for_each(|change| progress.step(change));
    Ok(())
}

/// Builds the programs and images of a lab, in `target/lab-tools`. Kubernetes and FerroLB
/// are built side by side: towards its end, neither build keeps every core busy.
pub fn build(bare: bool, progress: &dyn Progress) -> Result<(), LabError> {
    let mut programs = Ok(Vec::new());
    let tools = std::thread::scope(|scope| {
        scope.spawn(|| programs = ferrolb::build_programs(bare, progress));
        Tools::standard().ensure(Need::Cluster, progress)
    });
    tools?;
    ferrolb::make_images(bare, &programs?)
}

/// Builds or downloads the programs that only some labs run.
fn ensure_add_ons(options: &Options, progress: &dyn Progress) -> Result<(), LabError> {
    if options.pod_network == PodNetwork::Flannel {
        Tools::standard().ensure(Need::Flannel, progress)?;
    }
    if options.dns == Dns::Coredns {
        Tools::standard().ensure(Need::CoreDns, progress)?;
    }
    Ok(())
}

fn start(dirs: &Dirs, options: &Options, progress: &dyn Progress) -> Result<(), LabError> {
    files::write_json(&dirs.file("lab.json"), options)?;
    files::copy(&tools::lab_binary(progress)?, &dirs.lab_binary())?;
    ferrolb::copy_images(dirs)?;
    progress.step("creating the LAN, the control plane and the clients");
    if !netns::directory_is_mounted()? {
        files::write(&dirs.file(down::MOUNTED_NETNS), "")?;
    }
    lan::create(dirs)?;
    control_plane::prepare(dirs, options)?;
    control_plane::start(dirs, options)?;
    lan::machine(dirs, "client", plan::CLIENT)?;
    lan::phone(dirs)?;
    interrupt::check()?;
    progress.step(&format!("switching on {}", count_of_nodes(options.nodes)));
    for number in 1..=options.nodes {
        node::power_on(dirs, number, options)?;
    }
    wait_for(dirs, "kube-apiserver to be ready", || {
        control_plane::readiness(dirs)
    })?;
    control_plane::start_controllers(dirs, options)?;
    progress.step("waiting for the nodes to be Ready");
    wait_for_nodes(dirs, options)?;
    if options.pod_network == PodNetwork::Flannel {
        wait_for(dirs, "flannel's routes", || {
            flannel::readiness(dirs, options.nodes)
        })?;
    }
    if options.dns == Dns::Coredns {
        progress.step("starting CoreDNS");
        coredns::install(dirs, options)?;
    }
    env_file::write(dirs, options.nodes)
}

/// Waits for a step of the start, during which no process may exit.
fn wait_for<T>(
    dirs: &Dirs,
    what: &str,
    check: impl FnMut() -> Result<T, String>,
) -> Result<T, LabError> {
    wait::guarded(what, DEADLINE, || exits::check_all(dirs), check)
}

fn count_of_nodes(nodes: u8) -> String {
    if nodes == 1 {
        "1 node".to_owned()
    } else {
        format!("{nodes} nodes")
    }
}

/// Waits until every node is registered and Ready and kube-proxy has written its first
/// rules, which happens later. Sets the nodes' pod ranges.
fn wait_for_nodes(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    for number in 1..=options.nodes {
        set_pod_ranges(dirs, number, options)?;
    }
    wait_for(dirs, "every node to be Ready", || {
        let path = "-ojsonpath={range .items[*]}{.status.conditions[?(@.type==\"Ready\")].status}{\"\\n\"}{end}";
        let shown = run::output(control_plane::kubectl(dirs).args(["get", "nodes", path]))
            .map_err(|error| error.sentence())?;
        let ready = shown.lines().filter(|line| *line == "True").count();
        if ready == usize::from(options.nodes) {
            Ok(())
        } else {
            Err(format!("{ready} of {} are Ready", options.nodes))
        }
    })?;
    (1..=options.nodes).try_for_each(|number| wait_for_kube_proxy(dirs, number, options))
}

/// Sets the pod ranges of a node. No controller assigns them, so that a node's number,
/// address and ranges match.
fn set_pod_ranges(dirs: &Dirs, number: u8, options: &Options) -> Result<(), LabError> {
    let ranges = options
        .node_addresses
        .families(plan::pods_v4(number), plan::pods_v6(number));
    let patch = serde_json::json!({"spec": {"podCIDR": ranges[0], "podCIDRs": ranges}}).to_string();
    let name = plan::node_name(number);
    wait_for(dirs, &format!("{name} to register"), || {
        run::output(control_plane::kubectl(dirs).args([
            "patch",
            "node",
            &name,
            "--type=merge",
            "-p",
            &patch,
        ]))
        .map_err(|error| error.sentence())
    })?;
    Ok(())
}

fn wait_for_kube_proxy(dirs: &Dirs, number: u8, options: &Options) -> Result<(), LabError> {
    let what = format!("kube-proxy's rules on {}", plan::node_name(number));
    let ip = options
        .node_addresses
        .primary(plan::API_SERVICE, plan::API_SERVICE_V6);
    wait_for(dirs, &what, || {
        let ip = ip.parse::<IpAddr>().map_err(|error| error.to_string())?;
        let api = SocketAddr::new(ip, 443);
        let connect = || TcpStream::connect_timeout(&api, Duration::from_secs(1));
        let connected =
            netns::enter(&dirs.node_name(number), connect).map_err(|error| error.sentence())?;
        connected.map_err(|error| format!("{api}: {error}"))
    })?;
    Ok(())
}
