//! Reads the Service of the API server's address and the API servers' own EndpointSlice, and reads and
//! builds the Service's EndpointSlice. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ferrolb_core::key::NodeName;
use ferrolb_core::names::{API_SERVICE, UNCERTIFIED_NODES};
use ferrolb_core::range::address;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::{EndpointPort, EndpointSlice};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::{Value, json};

use crate::api_address::{Endpoint, Endpoints};

/// The name of the Service's port that leads to the API server's own port, whichever that is.
const API_PORT: &str = "api";

/// The endpoints of `default/kubernetes`.
#[derive(Debug, Clone)]
pub(super) struct Advertised {
    pub(super) ips: Vec<IpAddr>,
    pub(super) port: u16,
}

impl Advertised {
    pub(super) fn read(slice: EndpointSlice) -> Option<Self> {
        let ips = slice
            .endpoints
            .iter()
            .flat_map(|endpoint| &endpoint.addresses);
        Some(Self {
            ips: ips.filter_map(|ip| address(ip).ok()).collect(),
            port: slice.ports?.first()?.port?.try_into().ok()?,
        })
    }
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Slice {
    /// None if the slice does not exist.
    pub(super) version: Option<String>,
    /// The uid of the Service, with which Kubernetes deletes the slice.
    pub(super) owner: String,
    pub(super) ports: Vec<EndpointPort>,
    pub(super) endpoints: Endpoints,
    /// The nodes whose API server has no certificate for the address.
    pub(super) uncertified: BTreeSet<NodeName>,
}

impl Slice {
    pub(super) fn read(slice: EndpointSlice) -> Self {
        let endpoints = slice.endpoints.into_iter().filter_map(|endpoint| {
            let ip = address(endpoint.addresses.first()?).ok()?;
            let is_ready =
                endpoint.conditions.and_then(|conditions| conditions.ready) != Some(false);
            Some((endpoint.node_name?, Endpoint { ip, is_ready }))
        });
        let annotations = slice.metadata.annotations.unwrap_or_default();
        let uncertified = annotations.get(UNCERTIFIED_NODES).into_iter();
        let owners = slice.metadata.owner_references.into_iter().flatten();
        Self {
            version: slice.metadata.resource_version,
            owner: owners.map(|owner| owner.uid).next().unwrap_or_default(),
            ports: slice.ports.unwrap_or_default(),
            endpoints: endpoints.collect(),
            uncertified: uncertified
                .flat_map(|nodes| nodes.split_terminator(','))
                .map(str::to_owned)
                .collect(),
        }
    }

    /// Takes owner and ports from the Service.
    pub(super) fn copy_from_service(&mut self, service: &Service, api_port: u16) {
        let ports = service.spec.iter().flat_map(|spec| &spec.ports).flatten();
        let ports = ports.map(|port| EndpointPort {
            port: Some(match (port.name.as_deref(), &port.target_port) {
                (Some(API_PORT), _) => api_port.into(),
                (_, Some(IntOrString::Int(target))) => *target,
                _ => port.port,
            }),
            name: Some(port.name.clone().unwrap_or_default()),
            protocol: port.protocol.clone(),
            app_protocol: None,
        });
        self.ports = ports.collect();
        self.owner = service.metadata.uid.clone().unwrap_or_default();
    }

    /// The TCP ports besides the API server's own.
    pub(super) fn extra_ports(&self) -> Vec<u16> {
        let extra = self.ports.iter().filter(|port| {
            port.name.as_deref() != Some(API_PORT) && port.protocol.as_deref() == Some("TCP")
        });
        extra
            .filter_map(|port| port.port?.try_into().ok())
            .collect()
    }

    /// The object to apply for the Service with `address`.
    pub(super) fn object(&self, address: IpAddr) -> Value {
        let endpoints = self.endpoints.iter().map(|(node, Endpoint { ip, is_ready })| {
            json!({"addresses": [ip], "nodeName": node, "conditions": {"ready": is_ready, "serving": is_ready}})
        });
        let uncertified = Vec::from_iter(self.uncertified.iter().map(String::as_str));
        let mut object = json!({
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                "name": API_SERVICE,
                "labels": {
                    "kubernetes.io/service-name": API_SERVICE,
                    "endpointslice.kubernetes.io/managed-by": "ferrolb.io",
                },
                "annotations": {UNCERTIFIED_NODES: uncertified.join(",")},
                "ownerReferences": [{"apiVersion": "v1", "kind": "Service", "name": API_SERVICE, "uid": self.owner}],
            },
            "addressType": if address.is_ipv4() { "IPv4" } else { "IPv6" },
            "ports": self.ports,
            "endpoints": Vec::from_iter(endpoints),
        });
        if let Some(version) = &self.version {
            object["metadata"]["resourceVersion"] = json!(version);
        }
        object
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise the controller would write the slice every second.
    #[test]
    fn a_slice_has_the_ports_of_the_service_and_is_read_back_as_it_was() {
        let ports = json!([
            {"name": "api", "port": 6443, "targetPort": 6443, "protocol": "TCP"},
            {"name": "rke2", "port": 9345, "targetPort": 9345, "protocol": "TCP"},
        ]);
        let service = json!({"metadata": {"uid": "1"}, "spec": {"ports": ports}});
        let ip = "192.0.2.1".parse().unwrap();
        for uncertified in [&[][..], &["a", "b"]] {
            let mut slice = Slice {
                version: Some("7".to_owned()),
                endpoints: [(
                    "a".to_owned(),
                    Endpoint {
                        ip,
                        is_ready: false,
                    },
                )]
                .into(),
                uncertified: uncertified.iter().map(ToString::to_string).collect(),
                ..Slice::default()
            };
            slice.copy_from_service(&serde_json::from_value(service.clone()).unwrap(), 16443);
            assert_eq!(slice.extra_ports(), [9345]);
            let object = slice.object(ip);
            assert_eq!(
                [&object["ports"][0]["port"], &object["ports"][1]["port"]],
                [16443, 9345]
            );
            assert_eq!(Slice::read(serde_json::from_value(object).unwrap()), slice);
        }
    }
}
