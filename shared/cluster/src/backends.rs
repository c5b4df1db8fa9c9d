//! The ports of Services and the addresses of their endpoints. Only a speaker with forwarding keeps them.
//! Pure.

use std::net::IpAddr;

use ferrolb_core::class::Classes;
use ferrolb_core::forwarding::{Protocol, SpreadBy};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::MARK_PODS;
use ferrolb_core::range::Family;
use ferrolb_core::switch;
use ferrolb_eligibility::Endpoint;
use ferrolb_runtime::kube::object_key;
use ferrolb_runtime::kube::objects::{AddressSlice, Service};
use ipnet::IpNet;
use kube::ResourceExt;

use crate::convert::{self, SERVICE_LABEL};

/// About the bytes that an object takes beside its lists and names.
const ENTRY: usize = 256;
/// About the bytes of a port with its name.
const PORT: usize = 64;

/// What clients connect to: a Service of type LoadBalancer that is ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frontend {
    pub key: ObjectKey,
    /// The external addresses.
    pub ips: Box<[IpAddr]>,
    /// The TCP and UDP ports.
    pub ports: Box<[Port]>,
    /// `loadBalancerSourceRanges`.
    pub source_ranges: Box<[SourceRange]>,
    /// What selects an endpoint.
    pub by: SpreadBy,
    /// Whether clients should avoid the endpoints on a silent node. They need not with policy `Local`, and
    /// must not if the marks would leave those endpoints in the Service.
    pub avoids_silent_nodes: bool,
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
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backend {
    /// The endpoint's first address, which kube-proxy uses.
    pub ip: IpAddr,
    /// The value of [`node`] for its node.
    pub node: Endpoint,
    /// Whether it may get new connections.
    pub is_ready: bool,
}

/// Stands for the name of a node, in eight bytes.
#[must_use]
pub fn node(name: Option<&str>) -> Endpoint {
    Endpoint::new(name, false)
}

impl Frontend {
    /// Reads a Service, if it is of type LoadBalancer and of our class.
    #[must_use]
    pub fn read(service: &Service, classes: &Classes) -> Option<Self> {
        let (view, spec) = (convert::service(service, classes)?, service.spec.as_ref()?);
        let marks = service.annotations().get(MARK_PODS).map(String::as_str);
        let ports = spec.ports.iter().flatten().filter_map(|port| {
            Port::read(port.name.as_deref(), port.protocol.as_deref(), port.port)
        });
        let ranges = spec.load_balancer_source_ranges.iter().flatten();
        let ranges = ranges.map(|text| SourceRange {
            family: if text.contains(':') {
                Family::V6
            } else {
                Family::V4
            },
            clients: text.trim().parse().ok(),
        });
        Some(Self {
            key: view.key,
            ips: view.ips.into(),
            ports: ports.collect(),
            source_ranges: ranges.collect(),
            by: match view.affinity {
                true => SpreadBy::Client,
                false => SpreadBy::Flow,
            },
            avoids_silent_nodes: !view.local
                && spec.publish_not_ready_addresses != Some(true)
                && switch::read(MARK_PODS, marks) != Ok(Some(false)),
        })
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
        ENTRY + length(&self.key) + size_of_val(&*self.ips) + PORT * self.ports.len() + ranges
    }
}

impl Backends {
    /// Reads an EndpointSlice, if it belongs to a Service.
    #[must_use]
    pub fn read(slice: &AddressSlice) -> Option<Self> {
        let (key, service) = (object_key(slice), slice.labels().get(SERVICE_LABEL)?);
        let ports = slice.ports.iter().flatten().filter_map(|port| {
            Port::read(port.name.as_deref(), port.protocol.as_deref(), port.port?)
        });
        let all = slice.endpoints.iter().flatten().filter_map(|endpoint| {
            Some(Backend {
                ip: endpoint.addresses.first()?.parse().ok()?,
                node: node(endpoint.node_name.as_deref()),
                is_ready: endpoint.conditions.ready.unwrap_or(true),
            })
        });
        Some(Self {
            service: ObjectKey::new(key.namespace.clone(), service.as_str()),
            key,
            ports: ports.collect(),
            all: all.collect(),
        })
    }

    /// The approximate memory use in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let names = length(&self.key) + self.service.name.len();
        ENTRY + names + PORT * self.ports.len() + size_of_val(&*self.all)
    }
}

impl Port {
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

fn length(key: &ObjectKey) -> usize {
    key.namespace.len() + key.name.len()
}
