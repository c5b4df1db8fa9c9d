//! A LAN of many speakers without kubelets: a real control plane and a real
//! controller, and each speaker a plain process in a namespace of its own on the
//! LAN, known to the API server by a Node and a pod that no kubelet runs. To the
//! speakers this makes no difference.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrolb_lab::child::ChildGuard;
use ferrolb_lab::lab::{Lab, Options};
use ferrolb_lab::plan::{self, Network};
use ferrolb_lab::progress::{Silent, Stderr};
use ferrolb_lab::{files, interrupt, netns, run, tools, wait};
use serde_json::{Value, json};

use crate::client::apply;
use crate::executables::{Executables, imitate_kube_proxy};
use crate::lab_lock::{self, LabLock};
use crate::manifests;
use crate::say;
use crate::scrape::Metrics;
use crate::workload::Workload;

/// The metrics port of the members.
const METRICS_PORT: u16 = 9617;
/// How long they may take to agree.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The LAN with its controller; taken down when dropped.
pub(crate) struct Rig {
    pub(crate) workload: Workload,
    pub(crate) lab: Lab,
    executables: Executables,
    pub(crate) kubeconfig: PathBuf,
    _controller: ChildGuard,
    _lock: LabLock,
}

/// Running speakers; they end, and their objects are deleted, when dropped.
pub(crate) struct Members<'a> {
    rig: &'a Rig,
    programs: Vec<ChildGuard>,
    forwarders: Vec<ChildGuard>,
    services: usize,
}

impl Rig {
    /// Brings it up with room for `members` speakers. The programs are this checkout's, unless a `folder` has others.
    pub(crate) fn up(members: u8, folder: Option<&Path>) -> Result<Self> {
        interrupt::watch()?;
        let executables = Executables::find(folder)?;
        let (lab, lock) = lab_lock::acquire()?;
        lab.down(&Silent)?;
        let rig = bring_up(&lab, members, &executables.controller)
            .and_then(|(kubeconfig, controller)| Ok((kubeconfig, controller, Workload::of(&lab)?)));
        match rig {
            Ok((kubeconfig, controller, workload)) => Ok(Self {
                workload,
                lab,
                executables,
                kubeconfig,
                _controller: controller,
                _lock: lock,
            }),
            Err(error) => {
                lab.down(&Silent)?;
                Err(error)
            }
        }
    }

    /// Starts `count` speakers, creates the Services, and waits until each has an
    /// owner. Once: IPs that are there before the last speaker do not move to it.
    pub(crate) fn members(&self, count: u8, services: usize) -> Result<Members<'_>> {
        let mut members = Members {
            rig: self,
            programs: Vec::new(),
            forwarders: Vec::new(),
            services: 0,
        };
        apply(&self.lab, &manifests::nodes(count))?;
        apply(&self.lab, &manifests::pods(count))?;
        let mut command = self.lab.kubectl_command();
        command.args(["apply", "--server-side", "--subresource=status", "-f", "-"]);
        run::with_input(&mut command, &manifests::statuses(count).to_string())?;
        for member in 1..=count {
            members.forwarders.push(self.start_forwarder(member)?);
            members.programs.push(self.start(member)?);
        }
        members.wait_until_agreed()?;
        self.workload.create(services)?;
        members.services = services;
        members.wait_until_agreed()?;
        Ok(members)
    }

    fn socket(&self, member: u8) -> PathBuf {
        self.lab
            .dirs()
            .file(&format!("{}.socket", manifests::name(member)))
    }

    fn start_forwarder(&self, member: u8) -> Result<ChildGuard> {
        let (dirs, name) = (self.lab.dirs(), manifests::name(member));
        let mut command = netns::exec(&dirs.name(&name), [&self.executables.forwarder]);
        command.env("FERROLB_FORWARDER_SOCKET", self.socket(member));
        Ok(ChildGuard::start(
            &command,
            &dirs.log(&format!("forwarder-{member}")),
        )?)
    }

    fn start(&self, member: u8) -> Result<ChildGuard> {
        let name = manifests::name(member);
        let mut command = netns::exec(&self.lab.dirs().name(&name), [&self.executables.speaker]);
        let kept = self.lab.dirs().file(&name);
        files::create_dir(&kept)?;
        command
            .env("KUBECONFIG", &self.kubeconfig)
            .env("FERROLB_STATE_DIRECTORY", kept)
            .env("FERROLB_FORWARDER_SOCKET", self.socket(member))
            .env("FERROLB_NODE_NAME", &name)
            .env("FERROLB_GOSSIP_ADDRESS", address(member)?.to_string());
        let log = self.lab.dirs().log(&name);
        Ok(ChildGuard::start(&command, &log)?)
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        if let Err(error) = self.lab.down(&Silent) {
            say::note(&error.sentence());
        }
    }
}

impl Members<'_> {
    /// Waits until each speaker sees all others, and each IP has one owner.
    pub(crate) fn wait_until_agreed(&self) -> Result<()> {
        wait::until("the speakers to agree", TIMEOUT, || {
            // Reading the metrics of many speakers is a load of its own.
            std::thread::sleep(Duration::from_millis(20) * self.programs.len() as u32);
            let all = self.metrics().map_err(|error| format!("{error:#}"))?;
            let sum = |name| all.iter().map(|one| one.sum(name, "")).sum::<f64>();
            let found = [
                sum("ferrolb_speaker_gossip_members"),
                sum("ferrolb_speaker_owned_ips"),
            ];
            let found = found.map(|count| count as usize);
            (found == [all.len() * all.len(), self.services])
                .then_some(())
                .ok_or(format!("members and IPs: {found:?}"))
        })?;
        Ok(())
    }

    /// The IPs that all speakers together have taken over so far.
    pub(crate) fn takeovers(&self) -> Result<f64> {
        let all = self.metrics()?.into_iter();
        Ok(all
            .map(|one| one.sum("ferrolb_speaker_takeovers_total", ""))
            .sum())
    }

    /// The processes of each member's pod: its speaker and its forwarder.
    pub(crate) fn pods(&self) -> Vec<Vec<u32>> {
        let pairs = self.programs.iter().zip(&self.forwarders);
        pairs
            .map(|(speaker, forwarder)| vec![speaker.pid(), forwarder.pid()])
            .collect()
    }

    pub(crate) fn metrics(&self) -> Result<Vec<Metrics>> {
        let count = u8::try_from(self.programs.len())?;
        let namespace = self.rig.lab.lan_namespace();
        (1..=count)
            .map(|member| {
                let listener = SocketAddr::new(IpAddr::V4(address(member)?), METRICS_PORT);
                Metrics::fetch(&namespace, listener)
            })
            .collect()
    }
}

/// A member's address. These addresses follow the addresses of the lab's own nodes.
fn address(member: u8) -> Result<Ipv4Addr> {
    Ok(Network::Lan.v4(plan::node_host(member + 1)).parse()?)
}

/// The lab with one node (a cluster has at least one), the members' machines,
/// and the controller.
fn bring_up(lab: &Lab, members: u8, controller: &Path) -> Result<(PathBuf, ChildGuard)> {
    let options = Options {
        nodes: 1,
        bare: true,
        ..Options::default()
    };
    lab.up(&options, &Stderr::new())?;
    for member in 1..=members {
        add_member(lab, member, members)?;
    }
    // Without these, speakers would write no reports and the controller would read none.
    for folder in ["config/crd", "config/reports"] {
        let crds = tools::checkout().join(folder).display().to_string();
        lab.kubectl(["apply", "--server-side", "--kustomize", &crds])?;
    }
    lab.kubectl(["wait", "--for=condition=Established", "crds", "--all"])?;
    apply(lab, &manifests::namespace())?;
    wait::until("a service account", TIMEOUT, || {
        let get = ["-n", manifests::SYSTEM, "get", "serviceaccount", "default"];
        lab.kubectl(get).map_err(|error| error.sentence())
    })?;
    apply(lab, &manifests::configuration())?;
    let inside = inside(lab)?;
    let mut command = netns::exec(&lab.api_namespace(), [controller]);
    command.env("KUBECONFIG", &inside);
    let kept = ChildGuard::start(&command, &lab.dirs().log("controller"))?;
    Ok((inside, kept))
}

/// A member's machine. Its neighbours are permanent,
/// because all namespaces share the kernel's limit of 1,024 others.
fn add_member(lab: &Lab, member: u8, members: u8) -> Result<()> {
    let machine = lab.add_machine(&manifests::name(member), plan::node_host(member + 1))?;
    let hosts = [plan::API]
        .into_iter()
        .chain((2..=members + 1).map(plan::node_host));
    let neighbours = hosts.map(|host| {
        let (ip, mac) = (Network::Lan.v4(host), Network::Lan.mac(host));
        format!("neighbour replace {ip} lladdr {mac} dev eth0\n")
    });
    run::with_input(
        &mut netns::exec(&machine, ["ip", "-batch", "-"]),
        &String::from_iter(neighbours),
    )?;
    imitate_kube_proxy(&machine, manifests::MANY, &address(member)?.to_string())
}

/// The administrator's kubeconfig for use on the LAN.
fn inside(lab: &Lab) -> Result<PathBuf> {
    let mut config: Value = files::read_json(&lab.dirs().file("admin.kubeconfig"))?;
    let server = format!("https://{}:{}", Network::Lan.v4(plan::API), plan::API_PORT);
    let clusters = config["clusters"]
        .as_array_mut()
        .context("the kubeconfig has no clusters")?;
    for cluster in clusters {
        cluster["cluster"]["server"] = json!(server);
    }
    let path = lab.dirs().file("inside.kubeconfig");
    files::write_json(&path, &config)?;
    Ok(path)
}
