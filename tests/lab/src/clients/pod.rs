//! A running pod, for tests that send packets as that pod.

use std::net::IpAddr;
use std::path::PathBuf;

use crate::error::LabError;
use crate::lab::Lab;
use crate::plan;
use crate::processes::cgroup_records;

#[derive(Debug)]
pub struct Pod {
    pub name: String,
    /// IPv4 comes first.
    pub ips: Vec<IpAddr>,
    /// The file of the pod's network namespace. [`netns`](crate::host::netns) accepts the file in place of a name.
    pub network: String,
    /// The container's file system.
    pub root: PathBuf,
}

impl Pod {
    /// The pod with this label on a node.
    pub fn find(lab: &Lab, namespace: &str, label: &str, node: u8) -> Result<Self, LabError> {
        let node = plan::node_name(node);
        let on_node = format!("--field-selector=spec.nodeName={node}");
        let path = "-ojsonpath={.items[0].metadata.name} {.items[0].status.podIPs[*].ip}";
        let shown = lab.kubectl(["-n", namespace, "get", "pods", "-l", label, &on_node, path])?;
        let mut words = shown.split_whitespace();
        let name = words.next().unwrap_or_default().to_owned();
        let variable = format!("HOSTNAME={name}\0");
        let is_in_pod = |pid: &i32| {
            std::fs::read_to_string(format!("/proc/{pid}/environ"))
                .is_ok_and(|all| all.contains(&variable))
        };
        let pids = cgroup_records::read(lab.dirs(), &node)?.pids();
        let Some(pid) = pids.into_iter().find(is_in_pod) else {
            return Err(LabError::ComponentStopped { component: name });
        };
        Ok(Self {
            name,
            ips: words.filter_map(|ip| ip.parse().ok()).collect(),
            network: format!("/proc/{pid}/ns/net"),
            root: format!("/proc/{pid}/root").into(),
        })
    }
}
