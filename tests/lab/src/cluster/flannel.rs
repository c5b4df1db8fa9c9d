//! flannel as the pod network, with VXLAN in both families. As on k3s, flanneld is a service of the
//! node, not a pod.

use serde_json::json;

use crate::cluster::control_plane;
use crate::dirs::Dirs;
use crate::error::LabError;
use crate::host::{files, run};
use crate::plan;
use crate::tools::Tools;

pub(crate) const PROGRAM: &str = "flanneld";
/// VXLAN over IPv6 adds 70 bytes to a packet.
pub(crate) const MTU: u16 = 1430;

/// Writes flanneld's configuration, and returns the arguments with which `env` starts flanneld.
pub(crate) fn prepare(dirs: &Dirs, node: u8) -> Result<Vec<String>, LabError> {
    let file = dirs.node(node).join("flannel.json");
    let networks = json!({
        "Network": plan::PODS_V4,
        "EnableIPv6": true,
        "IPv6Network": plan::PODS_V6,
        "Backend": {"Type": "vxlan"},
    });
    files::write_json(&file, &networks)?;
    let kubeconfig = control_plane::node_kubeconfig(dirs, node, "flannel");
    Ok(vec![
        format!("NODE_NAME={}", plan::node_name(node)),
        Tools::standard().program(PROGRAM).display().to_string(),
        "--kube-subnet-mgr".to_owned(),
        "--ip-masq".to_owned(),
        format!("--kubeconfig-file={}", kubeconfig.display()),
        format!("--net-config-path={}", file.display()),
    ])
}

/// Fails until every node has its routes to the pods of all other nodes.
pub(crate) fn readiness(dirs: &Dirs, nodes: u8) -> Result<(), String> {
    for node in 1..=nodes {
        let routes = run::line(&format!(
            "ip -n {} route show table all",
            dirs.node_name(node)
        ))
        .map_err(|error| error.sentence())?;
        let others = (1..=nodes).filter(|other| *other != node);
        let mut ranges = others.flat_map(|other| [plan::pods_v4(other), plan::pods_v6(other)]);
        if let Some(missing) = ranges.find(|range| !routes.contains(range)) {
            return Err(format!(
                "node-{node} has no route to {missing}; see `cargo lab logs {PROGRAM}-{node}`"
            ));
        }
    }
    Ok(())
}
