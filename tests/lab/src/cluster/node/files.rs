//! The files written for a node before it is powered on: the order for its init process,
//! and the configuration of kubelet, containerd and CNI.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::init::{NodeOrder, Service};
use crate::cluster::flags;
use crate::cluster::pki::Pki;
use crate::cluster::{control_plane, flannel};
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::files;
use crate::options::{Dns, Options, PodNetwork};
use crate::plan;
use crate::tools::Tools;

/// The sandbox image of pods.
pub(crate) const PAUSE_IMAGE: &str = "ferrolb.local/pause:1";

/// Writes all files and returns the path of the order.
pub(super) fn write(dirs: &Dirs, node: u8, options: &Options) -> Result<PathBuf, LabError> {
    let dir = dirs.node(node);
    let tools = Tools::standard();
    let pki = Pki::at(&dirs.file("pki"));
    files::write_json(&dir.join("kubelet.yaml"), &kubelet(&pki.ca(), options))?;
    files::write(
        &dir.join("containerd.toml"),
        containerd(&tools, &dir.join("cni")),
    )?;
    files::write_json(&dir.join("cni/10-lab.conflist"), &cni(node, options))?;
    let mut order = order_for(dirs, node, options, &tools);
    if options.pod_network == PodNetwork::Flannel {
        order.services.push(Service {
            name: flannel::PROGRAM.to_owned(),
            program: "env".into(),
            args: flannel::prepare(dirs, node)?,
            log: dirs.node_log(node, flannel::PROGRAM),
        });
    }
    let file = dir.join("order.json");
    files::write_json(&file, &order)?;
    Ok(file)
}

fn order_for(dirs: &Dirs, node: u8, options: &Options, tools: &Tools) -> NodeOrder {
    let dir = dirs.node(node);
    let kubeconfig = |user| control_plane::node_kubeconfig(dirs, node, user);
    let kubelet = flags::kubelet(
        node,
        options.node_addresses,
        &dir.join("kubelet.yaml"),
        &kubeconfig("kubelet"),
    );
    let mut programs = control_plane::programs_on(dirs, node, options);
    programs.extend([
        ("kubelet", kubelet),
        (
            "kube-proxy",
            flags::proxy(node, options, &kubeconfig("proxy")),
        ),
    ]);
    let service = |name: &str, args: Vec<String>| Service {
        name: name.to_owned(),
        program: tools.program(name),
        args,
        log: dirs.node_log(node, name),
    };
    NodeOrder {
        hostname: plan::node_name(node),
        disk: dir.clone(),
        images: dirs.file("images"),
        path: super::node_path(),
        containerd: service(
            "containerd",
            vec![format!(
                "--config={}",
                dir.join("containerd.toml").display()
            )],
        ),
        services: programs
            .into_iter()
            .map(|(name, args)| service(name, args))
            .collect(),
    }
}

/// KubeletConfiguration where it differs from the defaults. Images cannot be pulled
/// again, so a full disk must not delete them; iptables and swap belong to the host.
fn kubelet(ca: &Path, options: &Options) -> Value {
    let clocks = options.timing.clocks();
    let name_server = match options.dns {
        // Only the conformance suite starts a server there.
        Dns::None => plan::Network::Lan.v4(plan::GATEWAY),
        Dns::Coredns => plan::DNS_SERVICE.to_owned(),
    };
    json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "failCgroupV1": false,
        "cgroupDriver": "cgroupfs",
        "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
        "authentication": {
            "anonymous": {"enabled": false},
            "webhook": {"enabled": true},
            "x509": {"clientCAFile": ca},
        },
        "authorization": {"mode": "Webhook"},
        "resolvConf": "",
        "clusterDNS": [name_server],
        "clusterDomain": "cluster.local",
        "failSwapOn": false,
        "makeIPTablesUtilChains": false,
        "maxPods": 110,
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"memory.available": "100Mi"},
        // The default would be created in the host's /usr.
        "volumePluginDir": "/var/lib/kubelet/volume-plugins",
        "nodeStatusUpdateFrequency": format!("{}s", clocks.status),
        "nodeLeaseDurationSeconds": clocks.lease,
        "shutdownGracePeriod": "30s",
        "shutdownGracePeriodCriticalPods": "15s",
    })
}

/// The configuration of containerd 2. A host without CAP_SYS_RESOURCE cannot lower
/// `oom_score_adj`, and runc's error about it does not tell the cause.
fn containerd(tools: &Tools, cni: &Path) -> String {
    format!(
        "version = 3\n\
         [plugins.'io.containerd.internal.v1.opt']\n\
         path = '/var/lib/containerd/opt'\n\
         [plugins.'io.containerd.cri.v1.images'.pinned_images]\n\
         sandbox = '{PAUSE_IMAGE}'\n\
         [plugins.'io.containerd.cri.v1.runtime']\n\
         restrict_oom_score_adj = true\n\
         [plugins.'io.containerd.cri.v1.runtime'.cni]\n\
         bin_dirs = ['{}']\n\
         conf_dir = '{}'\n\
         [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]\n\
         runtime_type = 'io.containerd.runc.v2'\n\
         [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]\n\
         SystemdCgroup = false\n\
         BinaryName = '{}'\n",
        tools.cni().display(),
        cni.display(),
        tools.program("runc").display(),
    )
}

/// The CNI configuration: a bridge for the node's pods.
fn cni(node: u8, options: &Options) -> Value {
    let addresses = options.node_addresses;
    let mtu = match options.pod_network {
        PodNetwork::Routes => 1500,
        PodNetwork::Flannel => flannel::MTU,
    };
    let range = |subnet: String| json!([{"subnet": subnet}]);
    json!({
        "cniVersion": "1.0.0",
        "name": "lab",
        "plugins": [{
            "type": "bridge",
            "bridge": "cni0",
            "mtu": mtu,
            "isGateway": true,
            "hairpinMode": true,
            "ipam": {
                "type": "host-local",
                "ranges": addresses.families(range(plan::pods_v4(node)), range(plan::pods_v6(node))),
                "routes": addresses.families(json!({"dst": "0.0.0.0/0"}), json!({"dst": "::/0"})),
            },
        }],
    })
}
