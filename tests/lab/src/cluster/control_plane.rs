//! The control plane of a lab: etcd, kube-apiserver, kube-controller-manager and
//! kube-scheduler in their own network namespace on the LAN, and the relay through which
//! the root namespace reaches them. Nodes can run the four programs instead, as k3s servers do.

use std::time::Duration;

use crate::cluster::credentials::{self, User};
use crate::cluster::flags::{self, ApiFlags, ETCD_CLIENT_PORT, ETCD_PEER_PORT, EtcdFlags};
use crate::cluster::lan;
use crate::cluster::pki::Pki;
use crate::cluster::relay::{self, Order};
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::cgroup::Group;
use crate::host::{files, netns, run, wait};
use crate::options::{ControlPlane, Options};
use crate::plan::{self, Network};
use crate::processes::spawn::{self, SpawnOrder};
use crate::processes::{cgroup_records, exits, procs};
use crate::tools::Tools;

/// Name of the control plane's namespace, cgroup and port.
pub(crate) const API: &str = "api";
/// How long the API server may take to start on a loaded machine.
const DEADLINE: Duration = Duration::from_secs(120);
/// Users other than the administrator and the nodes: name of the kubeconfig, user name.
const COMPONENTS: [(&str, &str); 3] = [
    ("controller-manager", "system:kube-controller-manager"),
    ("scheduler", "system:kube-scheduler"),
    ("proxy", "system:kube-proxy"),
];

/// The name of the administrator's kubeconfig for programs on the LAN, which cannot reach the relay.
pub(crate) const ADMIN_ON_LAN: &str = "admin-on-lan";

/// Writes certificates, tokens and kubeconfigs, except the administrator's kubeconfig: its
/// server address is known only when the relay listens.
pub(crate) fn prepare(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    let hosts = options.control_plane.hosts();
    let url = |host: u8| {
        format!(
            "https://{}",
            options.node_addresses.socket(host, plan::API_PORT)
        )
    };
    let addresses = hosts
        .iter()
        .flat_map(|&host| [Network::Lan.v4(host), Network::Lan.v6(host)]);
    let addresses: Vec<String> = addresses.chain([plan::API_ADDRESS.to_string()]).collect();
    let mut names = vec![
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "localhost",
        "127.0.0.1",
        plan::API_SERVICE,
        plan::API_SERVICE_V6,
    ];
    names.extend(addresses.iter().map(String::as_str));
    let pki = Pki::create(&dirs.file("pki"), &names)?;
    let mut users = vec![User::admin()?];
    files::write(&dirs.file("admin.token"), &users[0].token)?;
    let on_lan = kubeconfig(dirs, ADMIN_ON_LAN);
    credentials::write_kubeconfig(&on_lan, &url(hosts[0]), &pki.ca(), &users[0])?;
    // A server uses its own API server, and the workers take turns.
    for (node, &host) in (1..=options.nodes).zip(hosts.iter().cycle()) {
        let kubelet = format!("system:node:{}", plan::node_name(node));
        let components = COMPONENTS.map(|(file, name)| (file, name, None));
        for (file, name, group) in components.into_iter().chain([
            ("kubelet", &*kubelet, Some("system:nodes")),
            ("flannel", "flannel", Some("system:masters")),
        ]) {
            let (file, user) = (node_kubeconfig(dirs, node, file), User::fresh(name, group)?);
            credentials::write_kubeconfig(&file, &url(host), &pki.ca(), &user)?;
            users.push(user);
        }
    }
    credentials::write_tokens(&dirs.file("tokens.csv"), &users)
}

pub(crate) fn kubeconfig(dirs: &Dirs, user: &str) -> std::path::PathBuf {
    dirs.file(&format!("{user}.kubeconfig"))
}

/// The kubeconfig with which a program reaches the API server of a node.
pub(crate) fn node_kubeconfig(dirs: &Dirs, node: u8, user: &str) -> std::path::PathBuf {
    dirs.node(node).join(format!("{user}.kubeconfig"))
}

/// Creates the namespace and starts the relay; also etcd and the API server, unless nodes run them.
pub(crate) fn start(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    let netns = dirs.name(API);
    netns::create(&netns)?;
    lan::plug(
        dirs,
        &lan::Nic {
            netns: &netns,
            name: "eth0",
            port: API,
            network: Network::Lan,
            host: plan::API,
        },
    )?;
    let group = cgroup_records::create(dirs, API)?;
    if options.control_plane == ControlPlane::Apart {
        start_etcd(dirs)?;
        start_api(dirs)?;
    }
    start_relay(dirs, &group, options)
}

/// Starts etcd, with the data of an earlier one if there are any.
pub(crate) fn start_etcd(dirs: &Dirs) -> Result<(), LabError> {
    let flags = EtcdFlags {
        data: dirs.file("etcd"),
        client: ETCD_CLIENT_PORT,
        peer: ETCD_PEER_PORT,
    };
    let group = cgroup_records::read(dirs, API)?;
    spawn_program(dirs, &group, "etcd", flags.args())
}

/// Starts the API server, which takes some seconds to be ready.
pub(crate) fn start_api(dirs: &Dirs) -> Result<(), LabError> {
    let args = api_args(dirs, plan::API, &files::read_json(&dirs.file("lab.json"))?);
    spawn_program(
        dirs,
        &cgroup_records::read(dirs, API)?,
        "kube-apiserver",
        args,
    )
}

/// The arguments of the API server on the machine `host`.
fn api_args(dirs: &Dirs, host: u8, options: &Options) -> Vec<String> {
    let addresses = options.node_addresses;
    let flags = ApiFlags {
        addresses,
        etcd: ETCD_CLIENT_PORT,
        advertise: addresses.primary(Network::Lan.v4(host), Network::Lan.v6(host)),
        bind: "0.0.0.0".to_owned(),
        port: plan::API_PORT,
        pki: Pki::at(&dirs.file("pki")),
        tokens: dirs.file("tokens.csv"),
        nodes: true,
        audit: None,
    };
    flags.args()
}

/// kube-controller-manager and kube-scheduler, with the arguments for the API server of `node`.
fn controllers(dirs: &Dirs, node: u8, options: &Options) -> [(&'static str, Vec<String>); 2] {
    let manager = flags::controller_manager(
        &node_kubeconfig(dirs, node, "controller-manager"),
        &Pki::at(&dirs.file("pki")),
        &dirs.file("volume-plugins"),
        options,
    );
    let scheduler = flags::scheduler(&node_kubeconfig(dirs, node, "scheduler"), options);
    [
        ("kube-controller-manager", manager),
        ("kube-scheduler", scheduler),
    ]
}

/// Starts the [`controllers`], unless nodes run them. They need the API server.
pub(crate) fn start_controllers(dirs: &Dirs, options: &Options) -> Result<(), LabError> {
    if options.control_plane == ControlPlane::Apart {
        let group = cgroup_records::read(dirs, API)?;
        for (program, args) in controllers(dirs, 1, options) {
            spawn_program(dirs, &group, program, args)?;
        }
    }
    Ok(())
}

/// The programs of the control plane on a node, with their arguments; none on a worker.
pub(crate) fn programs_on(
    dirs: &Dirs,
    node: u8,
    options: &Options,
) -> Vec<(&'static str, Vec<String>)> {
    if node > options.control_plane.servers() {
        return Vec::new();
    }
    let etcd = flags::etcd_member(node, &dirs.node(node).join("etcd"), options);
    let api = api_args(dirs, plan::node_host(node), options);
    let mut programs = vec![("etcd", etcd), ("kube-apiserver", api)];
    programs.extend(controllers(dirs, node, options));
    programs
}

/// Whether the nodes of this lab run its control plane.
pub(crate) fn is_on_nodes(dirs: &Dirs) -> bool {
    let options = files::read_json::<Options>(&dirs.file("lab.json"));
    options.is_ok_and(|options| options.control_plane != ControlPlane::Apart)
}

/// Whether the process of the API server is running. A node restarts its own API server.
pub(crate) fn api_runs(dirs: &Dirs) -> bool {
    is_on_nodes(dirs) || procs::alive(dirs, "kube-apiserver").is_some()
}

/// Waits until the API server reports ready.
pub(crate) fn wait_ready(dirs: &Dirs) -> Result<(), LabError> {
    let guard = || exits::check(dirs, "kube-apiserver");
    wait::guarded("kube-apiserver to be ready", DEADLINE, guard, || {
        readiness(dirs)
    })
}

/// Asks the API server once whether it is ready.
pub(crate) fn readiness(dirs: &Dirs) -> Result<(), String> {
    let answer = run::output(kubectl(dirs).args(["get", "--raw", "/readyz"]));
    answer.map(drop).map_err(|error| error.sentence())
}

/// kubectl as administrator, to be run in the root namespace.
pub(crate) fn kubectl(dirs: &Dirs) -> std::process::Command {
    let mut command = std::process::Command::new(Tools::standard().program("kubectl"));
    let mut path = Tools::standard().plugins().into_os_string();
    path.push(":");
    path.push(std::env::var_os("PATH").unwrap_or_default());
    command
        .env("PATH", path)
        .env("KUBECONFIG", kubeconfig(dirs, "admin"))
        .env("KUBECACHEDIR", dirs.file("kube-cache"));
    command
}

fn start_relay(dirs: &Dirs, group: &Group, options: &Options) -> Result<(), LabError> {
    let hosts = options.control_plane.hosts().into_iter();
    let port_file = dirs.file("relay.port");
    let order = Order {
        netns: dirs.name(API),
        targets: hosts
            .map(|host| options.node_addresses.socket(host, plan::API_PORT))
            .collect(),
        port_file: port_file.clone(),
    };
    let order = serde_json::to_string(&order).map_err(|source| LabError::Parse {
        what: "the order for the relay".to_owned(),
        source,
    })?;
    let argv = vec![
        dirs.lab_binary().display().to_string(),
        "relay".to_owned(),
        order,
    ];
    let order = SpawnOrder {
        group: group.clone(),
        netns: None,
        log: dirs.log("relay"),
        argv,
    };
    spawn::start(dirs, "relay", &order)?;
    let port = wait::until("the relay to listen", Duration::from_secs(10), || {
        relay::port(&port_file).ok_or_else(|| "it has not written its port yet".to_owned())
    })?;
    let admin = User {
        name: "admin".to_owned(),
        group: None,
        token: files::read(&dirs.file("admin.token"))?,
    };
    let server = format!("https://127.0.0.1:{port}");
    credentials::write_kubeconfig(
        &kubeconfig(dirs, "admin"),
        &server,
        &Pki::at(&dirs.file("pki")).ca(),
        &admin,
    )
}

fn spawn_program(
    dirs: &Dirs,
    group: &Group,
    program: &str,
    args: Vec<String>,
) -> Result<(), LabError> {
    let mut argv = vec![Tools::standard().program(program).display().to_string()];
    argv.extend(args);
    let order = SpawnOrder {
        group: group.clone(),
        netns: Some(dirs.name(API)),
        log: dirs.log(program),
        argv,
    };
    spawn::start(dirs, program, &order)?;
    Ok(())
}
