//! The fields of a Service that the plugin reads. A list may have ten thousand Services, so the
//! other fields are skipped while parsing.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ferrolb_core::class::Installation;
use ferrolb_core::ingress::ProxySign;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{ANNOTATION_PREFIXES, LOAD_BALANCER_IPS};
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Service {
    pub(crate) metadata: Metadata,
    pub(crate) spec: Spec,
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) uid: String,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) deletion_timestamp: Option<String>,
    pub(crate) finalizers: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Spec {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) load_balancer_class: Option<String>,
    #[serde(rename = "loadBalancerIP")]
    pub(crate) load_balancer_ip: Option<String>,
    #[serde(rename = "externalIPs")]
    pub(crate) external_ips: Vec<String>,
    pub(crate) load_balancer_source_ranges: Vec<String>,
    pub(crate) external_traffic_policy: String,
    pub(crate) ip_families: Vec<String>,
    pub(crate) ports: Vec<Port>,
    pub(crate) selector: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Port {
    pub(crate) port: u16,
    pub(crate) protocol: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    load_balancer: LoadBalancer,
    conditions: Vec<Condition>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct LoadBalancer {
    ingress: Vec<Ingress>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Ingress {
    ip: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Condition {
    #[serde(rename = "type")]
    kind: String,
    pub(crate) status: String,
    pub(crate) reason: String,
    pub(crate) message: String,
}

impl Service {
    /// `NAMESPACE/NAME`.
    pub(crate) fn key(&self) -> String {
        format!("{}/{}", self.metadata.namespace, self.metadata.name)
    }

    pub(crate) fn ips(&self) -> impl Iterator<Item = IpAddr> {
        self.status
            .load_balancer
            .ingress
            .iter()
            .filter_map(|ingress| ingress.ip.parse().ok())
    }

    pub(crate) fn condition(&self, kind: &str) -> Option<&Condition> {
        self.status
            .conditions
            .iter()
            .find(|condition| condition.kind == kind)
    }

    /// An annotation with FerroLB's prefix or one of MetalLB's.
    pub(crate) fn annotation(&self, name: &str) -> Option<&str> {
        let values = ANNOTATION_PREFIXES
            .iter()
            .filter_map(|prefix| self.metadata.annotations.get(&format!("{prefix}{name}")));
        values
            .map(|value| value.trim())
            .find(|value| !value.is_empty())
    }

    /// The addresses that the Service requests, as the user wrote them.
    pub(crate) fn requested_ips(&self) -> Option<&str> {
        self.annotation(LOAD_BALANCER_IPS)
            .or(self.spec.load_balancer_ip.as_deref())
    }

    pub(crate) fn is_served_by(&self, installation: &Installation) -> bool {
        let key = ObjectKey::new(&*self.metadata.namespace, &*self.metadata.name);
        installation.serves(&key, self.spec.load_balancer_class.as_deref())
    }

    /// Whether the speakers take the Service's pods for a proxy. `served` is none if it is unknown.
    pub(crate) fn proxy_sign(&self, served: Option<&Installation>) -> Option<ProxySign<'_>> {
        let is_served = self.spec.kind == "LoadBalancer"
            && served.is_none_or(|installation| self.is_served_by(installation));
        let labelled = ProxySign::labelled(&self.metadata.labels, &self.spec.selector);
        ProxySign::annotated(&self.metadata.annotations)
            .or(labelled.filter(|_| is_served))
            .filter(|_| !self.spec.selector.is_empty())
    }

    pub(crate) fn is_local(&self) -> bool {
        self.spec.external_traffic_policy == "Local"
    }

    pub(crate) fn ports(&self) -> impl Iterator<Item = String> {
        self.spec
            .ports
            .iter()
            .map(|port| format!("{}/{}", port.port, port.protocol))
    }

    pub(crate) fn tcp_port(&self) -> Option<u16> {
        Some(
            self.spec
                .ports
                .iter()
                .find(|port| port.protocol == "TCP")?
                .port,
        )
    }
}
