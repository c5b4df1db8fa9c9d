//! The options of a lab. Values only.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::plan::{self, Network};

/// The options with which a lab is started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// Number of nodes, at least 1.
    pub nodes: u8,
    /// Only the cluster, without FerroLB.
    pub bare: bool,
    pub proxy_mode: ProxyMode,
    /// When Kubernetes marks a dead node NotReady.
    pub timing: Timing,
    /// The address families in the status of each Node.
    #[serde(default)]
    pub node_addresses: NodeAddresses,
    /// The interface that has a node's addresses.
    #[serde(default)]
    pub uplink: Uplink,
    /// Where the control plane runs.
    #[serde(default)]
    pub control_plane: ControlPlane,
    #[serde(default)]
    pub pod_network: PodNetwork,
    #[serde(default)]
    pub dns: Dns,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            nodes: 3,
            bare: false,
            proxy_mode: ProxyMode::Nftables,
            timing: Timing::Fast,
            node_addresses: NodeAddresses::default(),
            uplink: Uplink::default(),
            control_plane: ControlPlane::default(),
            pod_network: PodNetwork::default(),
            dns: Dns::default(),
        }
    }
}

/// Where etcd, the API server, the controller manager and the scheduler run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum ControlPlane {
    /// On the machine `api`, which is no node.
    #[default]
    Apart,
    /// On node 1.
    OneNode,
    /// On each of the nodes 1 to 3, with elected leaders.
    ThreeNodes,
}

impl ControlPlane {
    /// The number of nodes that run the control plane, counted from node 1.
    #[must_use]
    pub const fn servers(self) -> u8 {
        match self {
            Self::Apart => 0,
            Self::OneNode => 1,
            Self::ThreeNodes => 3,
        }
    }

    /// The last part of each API server's address.
    pub(crate) fn hosts(self) -> Vec<u8> {
        match self {
            Self::Apart => vec![plan::API],
            Self::OneNode | Self::ThreeNodes => (1..=self.servers()).map(plan::node_host).collect(),
        }
    }
}

/// How packets travel between the pods of different nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum PodNetwork {
    /// Static routes over the LAN.
    #[default]
    Routes,
    /// flannel with VXLAN.
    Flannel,
}

/// The cluster's DNS server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Dns {
    /// Pods cannot resolve names.
    #[default]
    None,
    /// CoreDNS, with a pod on each node.
    Coredns,
}

/// The kubelet's `--node-ip`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeAddresses {
    /// IPv4 first, then IPv6.
    #[default]
    DualStack,
    /// IPv4 only, although NICs, pods and Services have both families.
    Ipv4,
    /// IPv6 first on the even nodes, IPv4 first on the odd nodes.
    Mixed,
    /// Nodes, pods and Services have no IPv4 at all.
    Ipv6Only,
}

impl NodeAddresses {
    /// The values for the families that the cluster has.
    pub(crate) fn families<T>(self, v4: T, v6: T) -> Vec<T> {
        match self {
            Self::Ipv6Only => vec![v6],
            _ => vec![v4, v6],
        }
    }

    /// A machine's address in the cluster's primary family, with a port.
    pub(crate) fn socket(self, host: u8, port: u16) -> String {
        let (v4, v6) = (Network::Lan.v4(host), Network::Lan.v6(host));
        self.primary(format!("{v4}:{port}"), format!("[{v6}]:{port}"))
    }

    /// The value for the cluster's primary family.
    pub(crate) fn primary<T>(self, v4: T, v6: T) -> T {
        self.families(v4, v6).remove(0)
    }
}

/// The interface that has a node's addresses on the LAN.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Uplink {
    /// `eth0`.
    #[default]
    Nic,
    /// `vmbr0`, with `eth0` as its port.
    Bridge,
}

/// kube-proxy's `--proxy-mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum ProxyMode {
    /// The current default recommendation.
    Nftables,
    /// The mode of most existing clusters.
    Iptables,
}

impl ProxyMode {
    #[must_use]
    pub fn flag(self) -> &'static str {
        match self {
            Self::Nftables => "nftables",
            Self::Iptables => "iptables",
        }
    }
}

/// Intervals of Kubernetes' own node monitoring; FerroLB does not depend on them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Timing {
    /// Upstream's intervals and request rates: a dead node is NotReady after about 50 s.
    Default,
    /// Like `default`, with the timers that k3s gives etcd: an election takes 5 to 10 s.
    K3s,
    /// A dead node is NotReady after about 6 s, which keeps tests short.
    Fast,
}

/// The values of a [`Timing`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clocks {
    /// kube-controller-manager `--node-monitor-grace-period`, in seconds.
    pub grace: u32,
    /// kube-controller-manager `--node-monitor-period`, in seconds.
    pub monitor: u32,
    /// kubelet `nodeLeaseDurationSeconds`.
    pub lease: u32,
    /// kubelet `nodeStatusUpdateFrequency`, in seconds.
    pub status: u32,
}

impl Timing {
    #[must_use]
    pub fn clocks(self) -> Clocks {
        match self {
            Self::Default | Self::K3s => Clocks {
                grace: 50,
                monitor: 5,
                lease: 40,
                status: 10,
            },
            Self::Fast => Clocks {
                grace: 6,
                monitor: 1,
                lease: 4,
                status: 2,
            },
        }
    }
}
