//! What Kubernetes' own load balancer specs need of a lab: their image, DNS for Services, and a
//! client outside the nodes' network. `tests/conformance.rs` selects the specs and judges them.

use std::path::PathBuf;
use std::process::Command;

use ferrolb_image::ImageSpec;
use serde_json::json;

use crate::cluster::{control_plane, ferrolb, lan};
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::host::{files, netns, run};
use crate::lab::{Lab, NodeAddresses, Options};
use crate::plan::{self, Network};
use crate::processes::cgroup_records;
use crate::processes::spawn::{self, SpawnOrder};
use crate::tools::{self, Need, Tools};

/// Takes the place of Kubernetes' registry of test images.
const REGISTRY: &str = "ferrolb.local/e2e";
const POOL: &str = "10.77.0.128/26";
/// The client's source address towards the pool. The specs take any source in the /16 of a node
/// for a masqueraded one.
const SOURCE: &str = "10.80.0.200";
/// The programs that the specs run in pods, and their names in the image.
const PROGRAMS: [(&str, &str); 4] = [
    ("dash", "sh"),
    ("nc.openbsd", "nc"),
    ("curl", "curl"),
    ("wget", "wget"),
];
/// Files of the image's `/etc`. Retries would prolong the checks that expect no answer.
const SETTINGS: [(&str, &str); 2] = [
    ("wgetrc", "tries = 1\n"),
    ("nsswitch.conf", "hosts: files dns\n"),
];
/// The name of the DNS server's program, process and log.
const DNS: &str = "clusterdns";

/// Builds the specs, and starts a lab with FerroLB in which they can run.
pub fn up(lab: &Lab, progress: &dyn Progress) -> Result<(), LabError> {
    tools::require(&PROGRAMS.map(|(program, _)| program))?;
    Tools::standard().ensure(Need::Conformance, progress)?;
    // One spec requests the health check port of an IPv4 Service at every address of a Node.
    let options = Options {
        node_addresses: NodeAddresses::Ipv4,
        ..Options::default()
    };
    lab.up(&options, progress)?;
    let pools = format!("pools: [{{name: lan, addresses: [{POOL}]}}]");
    let patch = json!({ "data": { "config.yaml": pools } }).to_string();
    lab.kubectl([
        "-n",
        ferrolb::NAMESPACE,
        "patch",
        "configmap/ferrolb",
        "--patch",
        &patch,
    ])?;
    let registries = format!("promoterE2eRegistry: {REGISTRY}\n");
    files::write(&registries_file(lab), registries)?;
    ferrolb::add_images(lab.dirs(), &options, &[agnhost(lab)?])?;
    route_source(lab)?;
    start_dns(lab)
}

/// Ginkgo with these flags, on the client. Without a filter among the flags it would run all
/// network specs of Kubernetes.
#[must_use]
pub fn ginkgo(lab: &Lab, flags: &[String]) -> Command {
    let kubeconfig = control_plane::kubeconfig(lab.dirs(), control_plane::ADMIN_ON_LAN);
    let mut command = netns::exec(&lab.client_namespace(), [program("ginkgo")]);
    command
        .args(flags)
        .arg(program("e2e.test"))
        .args(["--", "--provider=skeleton", "--disable-log-dump"])
        .arg("--max-nodes-to-gather-from=0")
        .arg(format!("--num-nodes={}", lab.nodes()))
        .arg("--kubeconfig")
        .arg(kubeconfig)
        .arg("--kubectl-path")
        .arg(Tools::standard().program("kubectl"))
        // The HTTP clients of the specs would obey proxy variables.
        .env_clear()
        .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
        .env("HOME", lab.dirs().root())
        .env("KUBE_TEST_REPO_LIST", registries_file(lab));
    command
}

fn program(name: &str) -> PathBuf {
    Tools::standard().conformance().join(name)
}

fn registries_file(lab: &Lab) -> PathBuf {
    lab.dirs().file("registries.yaml")
}

/// The only image of these specs, from this machine's programs.
fn agnhost(lab: &Lab) -> Result<ImageSpec, LabError> {
    let mut image = ImageSpec::of_programs(&agnhost_reference(lab)?, [program("agnhost")]);
    let mut programs = Vec::new();
    for (program, name) in PROGRAMS {
        programs.push((tools::installed_file(program)?, format!("/bin/{name}")));
    }
    image.files.extend(tools::libraries_of(&programs)?);
    image.files.extend(programs);
    for (name, text) in SETTINGS {
        files::write(&lab.dirs().file(name), text)?;
        image
            .files
            .push((lab.dirs().file(name), format!("/etc/{name}")));
    }
    Ok(image)
}

/// The tag changes with Kubernetes. The list also has an older tag, for specs about upgrades.
fn agnhost_reference(lab: &Lab) -> Result<String, LabError> {
    let mut list = run::command(program("e2e.test"), ["--list-images"]);
    let images = run::output(list.env("KUBE_TEST_REPO_LIST", registries_file(lab)))?;
    let name = format!("{REGISTRY}/agnhost:");
    let newest = images.lines().filter(|line| line.starts_with(&name)).max();
    newest
        .map(str::to_owned)
        .ok_or_else(|| LabError::UnexpectedAnswer {
            origin: run::render(&list),
            answer: images.clone(),
        })
}

fn route_source(lab: &Lab) -> Result<(), LabError> {
    let to_pool =
        format!("addr add {SOURCE}/32 dev eth0\nroute add {POOL} dev eth0 src {SOURCE}\n");
    lan::batch(&lab.client_namespace(), &to_pool)?;
    let back = format!(
        "route add {SOURCE}/32 via {}\n",
        Network::Lan.v4(plan::CLIENT)
    );
    (1..=lab.nodes()).try_for_each(|node| lan::batch(&lab.node_namespace(node), &back))
}

/// Starts the server at the address that the kubelets give to pods.
fn start_dns(lab: &Lab) -> Result<(), LabError> {
    let dirs = lab.dirs();
    let kubeconfig = control_plane::kubeconfig(dirs, control_plane::ADMIN_ON_LAN);
    let order = SpawnOrder {
        group: cgroup_records::create(dirs, DNS)?,
        netns: Some(lab.lan_namespace()),
        log: dirs.log(DNS),
        argv: vec![
            program(DNS).display().to_string(),
            format!("{}:53", Network::Lan.v4(plan::GATEWAY)),
            kubeconfig.display().to_string(),
        ],
    };
    spawn::start(dirs, DNS, &order).map(drop)
}
