//! The fields of Kubernetes objects that eligibility needs. A speaker keeps one view per object in
//! memory. Views of tenants' objects have a size, which counts against the memory budget.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;

use ferrolb_core::key::{NodeName, ObjectKey};
use ferrolb_core::selector::Labels;

use super::Pods;

/// How often the name of an object is in memory at most. Maps share its text, but may have it
/// from different versions of the object.
const COPIES: usize = 4;

/// About the bytes that an object takes in them beside its texts. A slice also counts for its address's state in the
/// election and in the reports.
const SERVICE: usize = 500;
const SLICE: usize = 850;

/// About the bytes that a label takes beside its texts.
const LABEL: usize = 64;

/// A Service of type LoadBalancer that is ours.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ServiceView {
    pub key: ObjectKey,
    /// `metadata.uid`, by which Events name it.
    pub uid: String,
    /// `metadata.labels`, by which advertisements select Services.
    pub labels: Labels,
    /// `status.loadBalancer.ingress[].ip`, without the entries with `ipMode: Proxy`.
    pub ips: Vec<IpAddr>,
    /// `spec.externalTrafficPolicy` is `Local`.
    pub local: bool,
    /// `spec.sessionAffinity` is `ClientIP`.
    pub affinity: bool,
    /// The annotation `ferrolb.io/spread` is true.
    pub spread: bool,
    /// The annotation `ferrolb.io/follow-pods`.
    pub follows_pods: Option<bool>,
    /// The annotation `ferrolb.io/allow-shared-ip-other-pods` is true.
    pub shares_with_other_pods: bool,
    pub transport: Transport,
}

/// The protocols of a Service's ports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Transport {
    #[default]
    Tcp,
    Udp,
    /// Both, or SCTP.
    Mixed,
}

impl ServiceView {
    /// Whether this is the Service of Cilium's Gateway or Ingress. Cilium's proxy serves it on every node, and its
    /// slice has at most a placeholder.
    #[must_use]
    pub fn is_served_by_cilium(&self) -> bool {
        self.labels.contains_key("io.cilium.gateway/owning-gateway")
            || self
                .labels
                .get("cilium.io/ingress")
                .is_some_and(|value| value == "true")
    }

    /// The approximate memory use in bytes, without the state for the Service's IPs.
    #[must_use]
    pub fn size(&self) -> usize {
        let labels = self.labels.iter();
        let labels = labels.map(|(name, value)| LABEL + name.len() + value.len());
        SERVICE + COPIES * length(&self.key) + labels.sum::<usize>()
    }
}

/// An EndpointSlice of a Service. The slices of one Service are adjacent in the sort order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SliceView {
    /// The Service it belongs to (label `kubernetes.io/service-name`).
    pub service: ObjectKey,
    pub key: ObjectKey,
    /// `addressType` is `IPv6`.
    pub ipv6: bool,
    /// The endpoints that are ready, or terminating and still serving.
    pub serving: Vec<Endpoint>,
    pub pods: Pods,
}

impl SliceView {
    /// The approximate memory use in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let names = COPIES * length(&self.key) + length(&self.service);
        SLICE + names + size_of::<Endpoint>() * self.serving.len()
    }
}

fn length(key: &ObjectKey) -> usize {
    key.namespace.len() + key.name.len()
}

/// An endpoint that serves. A slice may have a thousand, on nodes with names of any length
/// that need not exist, so this is a hash of the node's name; its last bit is 1 if the
/// endpoint is terminating.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint(u64);

impl Endpoint {
    /// An endpoint outside the cluster has no `node`. A `terminating` endpoint is no longer ready, but
    /// still serves.
    #[must_use]
    pub fn new(node: Option<&str>, terminating: bool) -> Self {
        let mut hasher = DefaultHasher::new();
        node.hash(&mut hasher);
        Self((hasher.finish() & !1) | u64::from(terminating))
    }

    /// Whether it is no longer ready.
    #[must_use]
    pub const fn is_terminating(self) -> bool {
        self.0 & 1 == 1
    }

    /// The same if it were ready: equal for all endpoints on one node.
    #[must_use]
    pub const fn ready(self) -> Self {
        Self(self.0 & !1)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct NodeView {
    pub name: NodeName,
    /// `metadata.labels`, by which advertisements select nodes.
    pub labels: Labels,
    /// The keys of `spec.taints`.
    pub taints: BTreeSet<String>,
    /// What its conditions say against it.
    pub trouble: Option<Trouble>,
    /// The kubelet reports that the machine is about to shut down.
    pub shutting_down: bool,
    /// A hash of the uid and the first address, which tells a Node from a former Node with its name.
    pub identity: u64,
    /// `status.addresses`, which its pods on the host network have too.
    pub addresses: Vec<IpAddr>,
}

/// Why a node may be unable to forward traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Trouble {
    /// The condition `Ready` is `Unknown`. A node forwards without its kubelet, so it keeps its IPs.
    KubeletSilent,
    /// The condition `Ready` is `False`, as it is without a network plugin.
    NotReady,
    /// The condition `NetworkUnavailable` is `True`, or the network plugin has tainted the node.
    NetworkUnavailable,
    /// kube-proxy does not work.
    ProxyUnhealthy,
    /// The forwarder does not reply. Its rules still serve the addresses that the node has.
    ForwarderSilent,
}
