//! The Services whose clients a route keeps on one pod: by an Ingress, or by the resources of Traefik or of the
//! Gateway API. Pure.

use ferrolb_core::ingress::is_sticky_annotation;
use ferrolb_core::key::ObjectKey;
use ferrolb_runtime::kube::object_key;
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::Value;

/// About the bytes that a route takes beside its names, and that each of its Services takes.
const ENTRY: usize = 400;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteKind {
    Ingress,
    IngressRoute,
    TraefikService,
    HttpRoute,
    GrpcRoute,
    BackendTrafficPolicy,
}

/// A route that makes at least one Service sticky.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StickyRoute {
    pub key: ObjectKey,
    pub services: Box<[ObjectKey]>,
}

impl RouteKind {
    pub const ALL: [Self; 6] = [
        Self::Ingress,
        Self::IngressRoute,
        Self::TraefikService,
        Self::HttpRoute,
        Self::GrpcRoute,
        Self::BackendTrafficPolicy,
    ];

    /// Group, version, kind and plural.
    const fn names(self) -> [&'static str; 4] {
        const GATEWAY_API: &str = "gateway.networking.k8s.io";
        match self {
            Self::Ingress => ["networking.k8s.io", "v1", "Ingress", "ingresses"],
            Self::IngressRoute => ["traefik.io", "v1alpha1", "IngressRoute", "ingressroutes"],
            Self::TraefikService => [
                "traefik.io",
                "v1alpha1",
                "TraefikService",
                "traefikservices",
            ],
            Self::HttpRoute => [GATEWAY_API, "v1", "HTTPRoute", "httproutes"],
            Self::GrpcRoute => [GATEWAY_API, "v1", "GRPCRoute", "grpcroutes"],
            Self::BackendTrafficPolicy => [
                "gateway.networking.x-k8s.io",
                "v1alpha1",
                "XBackendTrafficPolicy",
                "xbackendtrafficpolicies",
            ],
        }
    }

    #[must_use]
    pub const fn plural(self) -> &'static str {
        self.names()[3]
    }

    #[must_use]
    pub fn resource(self) -> ApiResource {
        let [group, version, kind, plural] = self.names();
        ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural)
    }

    /// Reads an object of this kind; none unless it makes a Service sticky.
    #[must_use]
    pub fn read(self, object: &DynamicObject) -> Option<StickyRoute> {
        let (key, spec) = (object_key(object), &object.data["spec"]);
        let mut annotations = object.annotations().iter();
        let references = match self {
            Self::Ingress if annotations.any(|(name, value)| is_sticky_annotation(name, value)) => {
                let paths = items(&spec["rules"]).flat_map(|rule| items(&rule["http"]["paths"]));
                let backends = paths
                    .map(|path| &path["backend"])
                    .chain([&spec["defaultBackend"]]);
                backends.map(|backend| &backend["service"]).collect()
            }
            Self::Ingress => Vec::new(),
            Self::IngressRoute | Self::TraefikService => sticky_in_traefik(spec),
            Self::HttpRoute | Self::GrpcRoute => {
                let rules = items(&spec["rules"]).filter(|rule| is_persistent(rule));
                rules.flat_map(|rule| items(&rule["backendRefs"])).collect()
            }
            Self::BackendTrafficPolicy => items(&spec["targetRefs"])
                .filter(|_| is_persistent(spec))
                .collect(),
        };
        let services = references.into_iter().filter_map(|reference| {
            let namespace = reference["namespace"].as_str().unwrap_or(&key.namespace);
            let is_service = reference["kind"]
                .as_str()
                .is_none_or(|kind| kind == "Service");
            is_service.then_some(ObjectKey::new(namespace, reference["name"].as_str()?))
        });
        let services: Box<[ObjectKey]> = services.collect();
        (!services.is_empty()).then_some(StickyRoute { key, services })
    }
}

impl StickyRoute {
    /// The approximate memory use in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let keys = self.services.iter().chain([&self.key]);
        keys.map(|key| ENTRY + key.namespace.len() + key.name.len())
            .sum()
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn is_persistent(rule: &Value) -> bool {
    rule["sessionPersistence"].is_object()
}

/// Traefik refers to a Service in the same form in routes, weighted lists, mirrors and failovers. A cookie at a
/// weighted list itself chooses only the Service, and not the pod.
fn sticky_in_traefik(value: &Value) -> Vec<&Value> {
    let is_sticky = value["sticky"]["cookie"].is_object() || value["strategy"] == "hrw";
    let fields = value
        .as_object()
        .into_iter()
        .flat_map(|object| object.values());
    let below = items(value).chain(fields).flat_map(sticky_in_traefik);
    is_sticky
        .then_some(value)
        .into_iter()
        .chain(below)
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::RouteKind;

    fn sticky(kind: RouteKind, annotations: &Value, spec: &Value) -> Vec<String> {
        let metadata = json!({"name": "route", "namespace": "web", "annotations": annotations});
        let route = kind.read(&from_value(json!({"metadata": metadata, "spec": spec})).unwrap());
        let services = route.into_iter().flat_map(|route| route.services);
        services.map(|service| service.to_string()).collect()
    }

    #[test]
    fn an_annotation_makes_all_services_of_an_ingress_sticky() {
        let to = |name| json!({"service": {"name": name, "port": {"number": 80}}});
        let spec = json!({"defaultBackend": to("error"), "rules": [{"http": {"paths": [{"backend": to("cart")}]}}, {}]});
        for (name, value, is_sticky) in [
            ("nginx.ingress.kubernetes.io/affinity", "cookie", true),
            ("nginx.ingress.kubernetes.io/affinity", "", false),
            (
                "nginx.ingress.kubernetes.io/upstream-hash-by",
                "$remote_addr",
                true,
            ),
            (
                "nginx.ingress.kubernetes.io/affinity-mode",
                "persistent",
                false,
            ),
            ("haproxy.org/cookie-persistence", "session", true),
            ("haproxy-ingress.github.io/affinity", "cookie", true),
            ("example.com/affinity", "cookie", false),
        ] {
            let expected: &[&str] = if is_sticky {
                &["web/cart", "web/error"]
            } else {
                &[]
            };
            assert_eq!(
                sticky(RouteKind::Ingress, &json!({name: value}), &spec),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn only_the_services_with_a_cookie_or_a_persistent_rule_are_sticky() {
        let cookie = json!({"cookie": {}});
        let traefik = json!([
            {"name": "cart", "sticky": cookie}, {"name": "shop"},
            {"name": "split", "kind": "TraefikService", "sticky": cookie},
            {"name": "login", "namespace": "auth", "strategy": "hrw"},
        ]);
        let references =
            json!([{"name": "cart", "kind": "Service"}, {"name": "login", "namespace": "auth"}]);
        let rules = json!({"rules": [
            {"backendRefs": references, "sessionPersistence": {"type": "Cookie"}},
            {"backendRefs": [{"name": "shop"}]},
        ]});
        for (kind, spec) in [
            (
                RouteKind::IngressRoute,
                json!({"routes": [{"services": traefik}]}),
            ),
            (
                RouteKind::TraefikService,
                json!({"weighted": {"services": traefik, "sticky": cookie}}),
            ),
            (RouteKind::HttpRoute, rules.clone()),
            (RouteKind::GrpcRoute, rules),
            (
                RouteKind::BackendTrafficPolicy,
                json!({"targetRefs": references, "sessionPersistence": {}}),
            ),
        ] {
            assert_eq!(
                sticky(kind, &json!({}), &spec),
                ["web/cart", "auth/login"],
                "{kind:?}"
            );
            assert_eq!(
                sticky(kind, &json!({}), &json!({"targetRefs": references})),
                [""; 0]
            );
        }
    }
}
