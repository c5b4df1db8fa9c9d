//! Recognises the Service of an Ingress or Gateway proxy. Pure.
//!
//! A proxy that connects to a pod accepts any pod of the same Service. Other clients, such as Prometheus,
//! mean exactly the pod that they call.

use std::fmt;

use crate::names::{PROXY, STICKY_COOKIE};
use crate::selector::Labels;
use crate::switch;

/// The names of the usual proxies and of their charts. `envoy` and `gateway` are too common.
const NAMES: [&str; 10] = [
    "caddy-ingress-controller",
    "contour",
    "haproxy-ingress",
    "ingress-nginx",
    "kong",
    "kubernetes-ingress",
    "nginx-ingress",
    "rke2-ingress-nginx",
    "rke2-traefik",
    "traefik",
];

/// The labels of Istio's gateways. Istio splits one Service into subsets, such as versions, so a gateway does
/// not accept every pod of a Service.
const ISTIO: [&str; 2] = ["istio", "gateway.istio.io/managed"];

/// Why a Service counts as a proxy, or why it does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProxySign<'a> {
    /// The annotation says yes or no.
    Annotation(bool),
    /// A label, with its value.
    Label(&'a str, &'a str),
    /// A label in the selector, with its value.
    Selector(&'a str, &'a str),
}

impl<'a> ProxySign<'a> {
    /// Reads the annotation, which counts on a Service of any type.
    #[must_use]
    pub fn annotated(annotations: &Labels) -> Option<Self> {
        let value = annotations.get(PROXY).map(String::as_str);
        switch::read(PROXY, value).ok()?.map(Self::Annotation)
    }

    /// Looks for a known proxy. This applies to a served Service without the annotation.
    #[must_use]
    pub fn labelled(labels: &'a Labels, selector: &'a Labels) -> Option<Self> {
        if ISTIO
            .iter()
            .any(|key| labels.contains_key(*key) || selector.contains_key(*key))
        {
            return None;
        }
        if let Some((key, value)) = labels.iter().find(|(key, value)| is_known(key, value)) {
            return Some(Self::Label(key, value));
        }
        let (key, value) = selector.iter().find(|(key, value)| {
            is_known(key, value) || (*key == "app" && NAMES.contains(&value.as_str()))
        })?;
        Some(Self::Selector(key, value))
    }

    #[must_use]
    pub fn is_proxy(self) -> bool {
        self != Self::Annotation(false)
    }
}

impl fmt::Display for ProxySign<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Annotation(value) => write!(out, "annotation {PROXY}={value}"),
            Self::Label(key, value) => write!(out, "label {key}={value}"),
            Self::Selector(key, value) => write!(out, "selector {key}={value}"),
        }
    }
}

fn is_known(key: &str, value: &str) -> bool {
    match key {
        "app.kubernetes.io/name" => NAMES.contains(&value),
        "app.kubernetes.io/managed-by" => value == "envoy-gateway",
        "gateway.networking.k8s.io/gateway-name" => true,
        // A chart's `nameOverride` leaves this label, `NAME-VERSION`, as it is.
        "helm.sh/chart" => NAMES
            .iter()
            .filter_map(|name| value.strip_prefix(name)?.strip_prefix('-'))
            .any(|version| version.starts_with(|first: char| first.is_ascii_digit())),
        _ => false,
    }
}

/// The annotations of an Ingress or a Service that keep a client on one pod, with any value but `false`. Traefik's
/// counts only on a Service.
pub const STICKY_ANNOTATIONS: [&str; 9] = [
    STICKY_COOKIE,
    "nginx.ingress.kubernetes.io/affinity",
    "nginx.ingress.kubernetes.io/upstream-hash-by",
    "nginx.com/sticky-cookie-services",
    "nginx.org/sticky-cookie-services",
    "haproxy.org/cookie-persistence",
    "haproxy.com/cookie-persistence",
    "haproxy-ingress.github.io/affinity",
    "ingress.kubernetes.io/affinity",
];

#[must_use]
pub fn is_sticky_annotation(name: &str, value: &str) -> bool {
    STICKY_ANNOTATIONS.contains(&name)
        && !value.is_empty()
        && switch::read(name, Some(value)) != Ok(Some(false))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(text: &str) -> Labels {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        pairs
            .map(|(key, value)| (key.into(), value.into()))
            .collect()
    }

    #[test]
    fn the_usual_proxies_are_known_and_their_look_alikes_are_not() {
        for (label, selector, is_proxy) in [
            ("app.kubernetes.io/name=traefik", "", true),
            ("helm.sh/chart=traefik-34.2.1_up34.2.0", "", true),
            ("helm.sh/chart=ingress-nginx-4.12.0-beta.0", "", true),
            ("app.kubernetes.io/managed-by=envoy-gateway", "", true),
            ("gateway.networking.k8s.io/gateway-name=web", "", true),
            ("", "app=nginx-ingress", true),
            ("", "app.kubernetes.io/name=traefik", true),
            ("", "gateway.networking.k8s.io/gateway-name=web", true),
            (
                "",
                "gateway.networking.k8s.io/gateway-name=web,istio=x",
                false,
            ),
            ("helm.sh/chart=traefik-forward-auth-0.3.10", "", false),
            ("app.kubernetes.io/name=envoy", "app=nginx", false),
            ("app.kubernetes.io/managed-by=Helm", "", false),
            ("istio=ingressgateway", "", false),
            (
                "gateway.networking.k8s.io/gateway-name=web,gateway.istio.io/managed=x",
                "",
                false,
            ),
            ("team=traefik", "team=traefik", false),
        ] {
            let found = ProxySign::labelled(&labels(label), &labels(selector)).is_some();
            assert_eq!(found, is_proxy, "{label} {selector}");
        }
    }
}
