//! The ports of Services and the addresses of their endpoints. Only a speaker with forwarding keeps them.
//! Pure.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, SocketAddr};

use ferrolb_api::objects::{AddressSlice, Service};
use ferrolb_core::class::Installation;
use ferrolb_core::forwarding::{Protocol, ServicePort, SpreadBy};
use ferrolb_core::ingress::{ProxySign, is_sticky_annotation};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::MARK_PODS;
use ferrolb_core::range::Family;
use ferrolb_core::switch;
use ferrolb_runtime::kube::object_key;
use ipnet::IpNet;
use k8s_openapi::api::core::v1::ServiceSpec;
use kube::ResourceExt;

use crate::convert::{self, SERVICE_LABEL};

/// About the bytes that an object takes beside its lists and names.
const ENTRY: usize = 850;
/// About the bytes of a port with its name.
const PORT: usize = 64;
/// About the bytes of an endpoint, with its entry in the speaker's index of addresses.
const ENDPOINT: usize = 80;

/// kube-proxy ignores a Service with this label.
const OTHER_PROXY: &str = "service.kubernetes.io/service-proxy-name";
/// kube-proxy ignores a slice with this label.
const HEADLESS: &str = "service.kubernetes.io/headless";
const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";

/// What clients connect to: a Service that can have endpoints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frontend {
    pub key: ObjectKey,
    /// The external addresses, if the Service is ours.
    pub ips: Box<[IpAddr]>,
    pub policy: TrafficPolicy,
    /// The ClusterIPs, if kube-proxy sends their clients to the endpoints on all nodes. An installation that serves only
    /// its own class leaves those of other Services alone, unless they ask for marks.
    pub cluster_ips: Box<[IpAddr]>,
    /// The TCP and UDP ports.
    pub ports: Box<[Port]>,
    /// `loadBalancerSourceRanges`.
    pub source_ranges: Box<[SourceRange]>,
    /// Whether the Service has `externalIPs`, to which kube-proxy applies no source ranges in iptables mode.
    pub has_external_ips: bool,
    /// What selects an endpoint.
    pub by: SpreadBy,
    /// Whether the Service itself says that each client stays on one endpoint. A route can say so too.
    pub is_sticky: bool,
    /// The annotation `ferrolb.io/mark-pods`.
    pub mark_pods: Option<bool>,
    /// Whether the Service's pods are a proxy; none if nothing says yes or no.
    pub is_proxy: Option<bool>,
    has_selector: bool,
}

/// `externalTrafficPolicy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrafficPolicy {
    Cluster,
    Local,
    /// `Local`, and the Service may share its address with Services of other pods.
    LocalShared,
}

/// An entry of `loadBalancerSourceRanges`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceRange {
    family: Family,
    /// None if we cannot parse the entry. Such an entry admits no client here, although kube-proxy may
    /// parse it.
    clients: Option<IpNet>,
}

/// A port of a Service, or the port on its endpoints that has the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Port {
    /// May be empty if it is the only port.
    pub name: Box<str>,
    pub protocol: Protocol,
    pub number: u16,
}

/// An EndpointSlice of any Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backends {
    pub key: ObjectKey,
    pub service: ObjectKey,
    /// The TCP and UDP ports.
    pub ports: Box<[Port]>,
    /// All endpoints, ready or not.
    pub all: Box<[Backend]>,
    pub is_headless: bool,
    /// Whether the slice has the label of Kubernetes' EndpointSlice controller.
    is_managed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backend {
    /// The endpoint's first address, which kube-proxy uses.
    pub ip: IpAddr,
    pub node: NodeId,
    /// Whether it may get new connections.
    pub is_ready: bool,
    /// Whether its pod passes the readiness probe, even if that pod is being deleted.
    pub is_serving: bool,
    /// Whether its pod is being deleted. With `publishNotReadyAddresses`, such an endpoint stays ready.
    pub is_terminating: bool,
    /// Whether its pod has a DNS name of its own, like a member of a StatefulSet.
    pub is_named: bool,
}

/// A hash of a node's name, because a slice may have a thousand endpoints with node names of any length.
/// The hash is valid only within one process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeId(u64);

impl NodeId {
    /// All endpoints without `nodeName` share one id.
    #[must_use]
    pub fn new(name: Option<&str>) -> Self {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        Self(hasher.finish())
    }
}

impl SourceRange {
    fn read(text: &str) -> Self {
        Self {
            family: if text.contains(':') {
                Family::V6
            } else {
                Family::V4
            },
            clients: text.trim().parse().ok(),
        }
    }
}

impl Frontend {
    /// Reads a Service, unless it is only a name in DNS.
    #[must_use]
    pub fn read(service: &Service, installation: &Installation) -> Option<Self> {
        let spec = service.spec.as_ref()?;
        if spec.type_.as_deref() == Some("ExternalName") {
            return None;
        }
        let served = convert::service(service, installation);
        let switch = |name| switch::read(name, service.annotations().get(name).map(String::as_str));
        let mut annotations = service.annotations().iter();
        let has_affinity = spec.session_affinity.as_deref() == Some("ClientIP");
        let proxy_sign = ProxySign::annotated(service.annotations()).or_else(|| {
            served.as_ref()?;
            ProxySign::labelled(service.labels(), spec.selector.as_ref()?)
        });
        let ports = spec.ports.iter().flatten().filter_map(|port| {
            Port::read(port.name.as_deref(), port.protocol.as_deref(), port.port)
        });
        let ranges = spec.load_balancer_source_ranges.iter().flatten();
        let concerns_us = installation.classes.includes_unset()
            || served.is_some()
            || switch(MARK_PODS) == Ok(Some(true));
        Some(Self {
            key: object_key(service),
            policy: match served.as_ref().filter(|view| view.local) {
                Some(view) if view.shares_with_other_pods => TrafficPolicy::LocalShared,
                Some(_) => TrafficPolicy::Local,
                None => TrafficPolicy::Cluster,
            },
            ips: served.map(|view| view.ips.into()).unwrap_or_default(),
            cluster_ips: if concerns_us {
                cluster_ips(service, spec)
            } else {
                Box::default()
            },
            ports: ports.collect(),
            source_ranges: ranges.map(|text| SourceRange::read(text)).collect(),
            has_external_ips: spec
                .external_ips
                .as_ref()
                .is_some_and(|ips| !ips.is_empty()),
            by: if has_affinity {
                SpreadBy::Client
            } else {
                SpreadBy::Flow
            },
            is_sticky: has_affinity
                || annotations.any(|(name, value)| is_sticky_annotation(name, value)),
            mark_pods: switch(MARK_PODS).ok().flatten(),
            is_proxy: proxy_sign.map(ProxySign::is_proxy),
            has_selector: spec.selector.is_some(),
        })
    }

    #[must_use]
    pub fn is_local(&self) -> bool {
        self.policy != TrafficPolicy::Cluster
    }

    /// Whether clients should avoid the endpoints on a silent node. `publishNotReadyAddresses` has no say in that,
    /// because it is about readiness.
    #[must_use]
    pub fn avoids_silent_nodes(&self) -> bool {
        self.mark_pods != Some(false)
    }

    /// Whether Kubernetes keeps this slice of the Service equal to the selected pods. Any other slice can
    /// name any address on any node.
    #[must_use]
    pub const fn selects(&self, slice: &Backends) -> bool {
        self.has_selector && slice.is_managed
    }

    /// The only clients that may connect to `ip`. As in kube-proxy, a family without a range is open.
    #[must_use]
    pub fn clients_of(&self, ip: IpAddr) -> Option<Vec<IpNet>> {
        let ranges = self.source_ranges.iter();
        let mut ranges = ranges
            .filter(|range| range.family == Family::of(ip))
            .peekable();
        ranges.peek()?;
        Some(ranges.filter_map(|range| range.clients).collect())
    }

    /// The approximate memory use in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let ranges = size_of_val(&*self.source_ranges);
        let ips = size_of_val(&*self.ips) + size_of_val(&*self.cluster_ips);
        ENTRY + length(&self.key) + ips + PORT * self.ports.len() + ranges
    }
}

impl Backends {
    /// Reads an EndpointSlice, if it belongs to a Service.
    #[must_use]
    pub fn read(slice: &AddressSlice) -> Option<Self> {
        let key = object_key(slice);
        let service = slice.labels().get(SERVICE_LABEL)?;
        let ports = slice.ports.iter().flatten().filter_map(|port| {
            Port::read(port.name.as_deref(), port.protocol.as_deref(), port.port?)
        });
        let all = slice.endpoints.iter().flatten().filter_map(|endpoint| {
            Some(Backend {
                ip: endpoint.addresses.first()?.parse().ok()?,
                node: NodeId::new(endpoint.node_name.as_deref()),
                is_ready: endpoint.conditions.ready.unwrap_or(true),
                is_serving: endpoint.conditions.serving.unwrap_or(true),
                is_terminating: endpoint.conditions.terminating == Some(true),
                is_named: endpoint.hostname.is_some(),
            })
        });
        Some(Self {
            service: ObjectKey::new(key.namespace.clone(), service.as_str()),
            key,
            ports: ports.collect(),
            all: all.collect(),
            is_headless: slice.labels().contains_key(HEADLESS),
            is_managed: slice
                .labels()
                .get(MANAGED_BY)
                .is_some_and(|manager| manager == SLICE_CONTROLLER),
        })
    }

    /// The approximate memory use in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let names = length(&self.key) + self.service.name.len();
        ENTRY + names + PORT * self.ports.len() + ENDPOINT * self.all.len()
    }
}

impl Port {
    #[must_use]
    pub const fn on(&self, ip: IpAddr) -> ServicePort {
        ServicePort {
            address: SocketAddr::new(ip, self.number),
            protocol: self.protocol,
        }
    }

    fn read(name: Option<&str>, protocol: Option<&str>, number: i32) -> Option<Self> {
        Some(Self {
            name: name.unwrap_or_default().into(),
            protocol: match protocol {
                None | Some("TCP") => Protocol::Tcp,
                Some("UDP") => Protocol::Udp,
                Some(_) => return None,
            },
            number: number.try_into().ok()?,
        })
    }
}

fn cluster_ips(service: &Service, spec: &ServiceSpec) -> Box<[IpAddr]> {
    if spec.internal_traffic_policy.as_deref() == Some("Local")
        || service.labels().contains_key(OTHER_PROXY)
    {
        return Box::default();
    }
    let ips = spec.cluster_ips.iter().flatten();
    ips.filter_map(|ip| ip.parse().ok()).collect()
}

fn length(key: &ObjectKey) -> usize {
    key.namespace.len() + key.name.len()
}

#[cfg(test)]
mod tests {
    use ferrolb_core::class::{Classes, Installation};
    use serde_json::{from_value, json};

    use super::Frontend;

    #[test]
    fn a_trial_with_its_own_class_redirects_no_cluster_ip_of_another_service() {
        for (class, marks, is_default, cluster_ips) in [
            (None, None, false, 0),
            (Some("other"), None, false, 0),
            (Some("trial"), None, false, 1),
            (None, Some("true"), false, 1),
            (Some("other"), None, true, 1),
        ] {
            let service = json!({
                "metadata": {"name": "web", "annotations": marks.map(|marks| json!({"ferrolb.io/mark-pods": marks}))},
                "spec": {"type": "LoadBalancer", "loadBalancerClass": class, "clusterIPs": ["10.96.0.9"]},
                "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
            });
            let installation = Installation::new("lb", Classes::new("trial", is_default));
            let read = Frontend::read(&from_value(service).unwrap(), &installation).unwrap();
            assert_eq!(
                read.cluster_ips.len(),
                cluster_ips,
                "{class:?} {marks:?} {is_default}"
            );
        }
    }
}
