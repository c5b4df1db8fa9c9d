//! Kubernetes objects to the views the decisions need. Pure.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;

use ferrolb_api::objects::{self, EndpointSlice, Node, Service};
use ferrolb_core::class::Installation;
use ferrolb_core::config::{Config, Faults};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{ALLOW_SHARED_IP_OTHER_PODS, CONFIG_KEY, FOLLOW_PODS, SPREAD};
use ferrolb_core::switch;
use ferrolb_runtime::kube::object_key;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;

use ferrolb_eligibility::{
    Endpoint, NodeView, PLUGIN_DOWN_TAINT, Pods, ServiceView, SliceView, Transport, Trouble,
};

/// Well-known label: the Service an EndpointSlice belongs to.
pub(crate) const SERVICE_LABEL: &str = "kubernetes.io/service-name";

/// What a kubelet says in the condition `Ready` from when systemd begins to shut its machine down,
/// if it has a `shutdownGracePeriod`.
const SHUTTING_DOWN: &str = "node is shutting down";

/// What the controller's ConfigMap contains.
pub type Accepted = Result<Box<Config>, Faults>;

/// A Service, if it is of type LoadBalancer and this installation serves it.
#[must_use]
pub fn service(service: &Service, installation: &Installation) -> Option<ServiceView> {
    let spec = service.spec.as_ref()?;
    let key = object_key(service);
    let ours = spec.type_.as_deref() == Some("LoadBalancer")
        && installation.serves(&key, spec.load_balancer_class.as_deref());
    let has_only = |protocol| {
        let mut ports = spec.ports.iter().flatten();
        ports.all(|port| port.protocol.as_deref().unwrap_or("TCP") == protocol)
    };
    let annotation = |name| service.annotations().get(name).map(String::as_str);
    let switch = |name| switch::read(name, annotation(name)).ok().flatten();
    ours.then(|| ServiceView {
        key,
        uid: service.uid().unwrap_or_default(),
        labels: service.labels().clone(),
        ips: ips(service),
        local: spec.external_traffic_policy.as_deref() == Some("Local"),
        affinity: spec.session_affinity.as_deref() == Some("ClientIP"),
        spread: switch(SPREAD) == Some(true),
        follows_pods: switch(FOLLOW_PODS),
        shares_with_other_pods: switch(ALLOW_SHARED_IP_OTHER_PODS) == Some(true),
        transport: if has_only("TCP") {
            Transport::Tcp
        } else if has_only("UDP") {
            Transport::Udp
        } else {
            Transport::Mixed
        },
    })
}

fn ips(service: &Service) -> Vec<IpAddr> {
    let status = service.status.as_ref();
    let ingress = status
        .and_then(|status| status.load_balancer.as_ref())
        .and_then(|balancer| balancer.ingress.as_ref());
    let mut ips: Vec<IpAddr> = ingress
        .into_iter()
        .flatten()
        .filter(|entry| entry.ip_mode.as_deref() != Some("Proxy"))
        .filter_map(|entry| entry.ip.as_ref()?.parse().ok())
        .collect();
    ips.shrink_to_fit();
    ips
}

/// An EndpointSlice, if it belongs to a Service.
#[must_use]
pub fn slice(slice: &EndpointSlice) -> Option<SliceView> {
    let name = slice.labels().get(SERVICE_LABEL)?.as_str();
    let key = object_key(slice);
    let service = ObjectKey::new(key.namespace.clone(), name);
    let has_port = slice.ports.as_ref().is_some_and(|ports| !ports.is_empty());
    let endpoints = slice.endpoints.iter().flatten().filter(|_| has_port);
    let serving = endpoints.clone().filter(|endpoint| serves(endpoint));
    let serving = serving.map(|endpoint| {
        let terminating = endpoint.conditions.ready == Some(false);
        Endpoint::new(endpoint.node_name.as_deref(), terminating)
    });
    let mut serving: Vec<Endpoint> = serving.collect();
    // Of many on one node one is enough: a ready one, if there is any.
    serving.sort_unstable();
    serving.dedup_by_key(|endpoint| endpoint.ready());
    serving.shrink_to_fit();
    Some(SliceView {
        service,
        ipv6: slice.address_type == "IPv6",
        serving,
        pods: endpoints.map(pod).fold(Pods::default(), Pods::union),
        key,
    })
}

/// An endpoint without a pod is known by its address.
fn pod(endpoint: &objects::Endpoint) -> Pods {
    let address = endpoint.addresses.first().and_then(|ip| ip.parse().ok());
    let uid = endpoint.target_ref.as_ref().map(|target| &target.uid);
    let is_terminating = endpoint.conditions.terminating == Some(true);
    Pods::of(
        uid.ok_or(address),
        address,
        serves(endpoint),
        is_terminating,
    )
}

/// An endpoint serves if it is ready, or is terminating and still serving. An absent condition means
/// ready (`EndpointConditions`).
fn serves(endpoint: &objects::Endpoint) -> bool {
    let conditions = endpoint.conditions;
    conditions.ready.unwrap_or(true) || conditions.serving == Some(true)
}

#[must_use]
pub fn node(node: &Node) -> NodeView {
    let has = |name: &str, status: &str, message: &str| {
        let mut conditions = node.status.conditions.iter().flatten();
        conditions.any(|condition| {
            let says = condition.message.as_deref().unwrap_or_default();
            condition.type_ == name && condition.status == status && says.contains(message)
        })
    };
    let taints = node.spec.taints.iter().flatten();
    let is_plugin_down = taints.clone().any(|taint| taint.key == PLUGIN_DOWN_TAINT);
    let shutting_down = has("Ready", "False", SHUTTING_DOWN);
    let troubles = [
        (
            is_plugin_down || has("NetworkUnavailable", "True", ""),
            Trouble::NetworkUnavailable,
        ),
        (
            has("Ready", "False", "") && !shutting_down,
            Trouble::NotReady,
        ),
        (has("Ready", "Unknown", ""), Trouble::KubeletSilent),
    ];
    NodeView {
        name: node.name_any(),
        labels: node.labels().clone(),
        taints: taints.map(|taint| taint.key.clone()).collect(),
        trouble: troubles
            .into_iter()
            .find_map(|(has, trouble)| has.then_some(trouble)),
        shutting_down,
        identity: identity(node),
        addresses: (node.status.addresses.iter().flatten())
            .filter_map(|address| address.address.parse().ok())
            .collect(),
    }
}

fn identity(node: &Node) -> u64 {
    let mut addresses = node.status.addresses.iter().flatten();
    let internal = addresses.find(|address| address.type_ == "InternalIP");
    let mut hasher = DefaultHasher::new();
    (
        &node.metadata.uid,
        internal.map(|internal| &internal.address),
    )
        .hash(&mut hasher);
    hasher.finish()
}

/// The configuration that the controller has accepted, or why it cannot be read.
pub fn config(map: &ConfigMap) -> Accepted {
    let data = map.data.as_ref();
    let Some(text) = data.and_then(|data| data.get(CONFIG_KEY)) else {
        return Err(Faults::whole(format!("has no key {CONFIG_KEY:?}")));
    };
    Config::from_accepted(text).map(Box::new)
}

#[cfg(test)]
mod cilium;
#[cfg(test)]
mod not_ready;
#[cfg(test)]
mod tests {
    use ferrolb_core::class::{API_CLASS, Classes};
    use serde_json::{Value, json};

    use super::{Endpoint, Installation, config, node, service, slice};

    fn parse<K: serde::de::DeserializeOwned>(value: Value) -> K {
        serde_json::from_value(value).unwrap()
    }

    fn load_balancer(class: Option<&str>) -> Value {
        json!({
            "metadata": {"name": "web", "namespace": "default"},
            "spec": {"type": "LoadBalancer", "loadBalancerClass": class, "externalTrafficPolicy": "Local"},
            "status": {"loadBalancer": {"ingress": [
                {"ip": "192.0.2.1", "ipMode": "VIP"},
                {"ip": "192.0.2.2", "ipMode": "Proxy"},
                {"hostname": "example.org"},
            ]}},
        })
    }

    #[test]
    fn only_ips_that_kube_proxy_takes_from_the_wire_are_wanted() {
        let view = service(&parse(load_balancer(None)), &Installation::default()).unwrap();
        assert_eq!(view.ips, ["192.0.2.1".parse::<std::net::IpAddr>().unwrap()]);
        assert!(view.local);
    }

    #[test]
    fn services_of_another_class_are_not_ours() {
        assert!(
            service(
                &parse(load_balancer(Some("other"))),
                &Installation::default()
            )
            .is_none()
        );
        let mine = Installation::new("lb", Classes::Only("mine".into()));
        assert!(service(&parse(load_balancer(None)), &mine).is_none());
        assert!(service(&parse(load_balancer(Some(API_CLASS))), &mine).is_none());
        assert!(service(&parse(load_balancer(Some("mine"))), &mine).is_some());
    }

    #[test]
    fn endpoints_that_terminate_but_serve_count() {
        let endpoint = |node, ready, serving| {
            json!({"addresses": ["192.0.2.9"], "nodeName": node,
                   "conditions": {"ready": ready, "serving": serving}})
        };
        let view = slice(&parse(json!({
            "metadata": {"name": "web-1", "namespace": "default",
                         "labels": {"kubernetes.io/service-name": "web"}},
            "addressType": "IPv4",
            "ports": [{"port": 80}],
            "endpoints": [endpoint("a", false, true), endpoint("b", false, true),
                          endpoint("c", false, false), endpoint("a", true, true)],
        })))
        .unwrap();
        let mut expected = [("a", false), ("b", true)]
            .map(|(node, terminating)| Endpoint::new(Some(node), terminating));
        expected.sort_unstable();
        assert_eq!(view.serving, expected);
    }

    #[test]
    fn what_is_kept_of_a_slice_is_small_however_large_it_is() {
        let size = |nodes: usize| {
            let endpoints = (0..1_000).map(|number| {
                let node = format!("{}-{}", "x".repeat(240), number % nodes);
                json!({"addresses": ["192.0.2.9"], "nodeName": node})
            });
            let view = slice(&parse(json!({
                "metadata": {"name": "web-1", "namespace": "default",
                             "labels": {"kubernetes.io/service-name": "web"}},
                "addressType": "IPv4",
                "ports": [{"port": 80}],
                "endpoints": endpoints.collect::<Vec<_>>(),
            })));
            let view = view.unwrap();
            assert_eq!(view.serving.capacity(), nodes);
            view.size()
        };
        assert!(size(3) < 1_100);
        assert!(size(1_000) < 9_100);
    }

    #[test]
    fn what_a_node_says_against_announcing_is_seen() {
        let view = node(&parse(json!({
            "metadata": {"name": "a", "labels": {"zone": "b"}},
            "spec": {"taints": [{"key": "going", "effect": "NoSchedule"}]},
            "status": {"conditions": [{"type": "NetworkUnavailable", "status": "True"}]},
        })));
        assert_eq!(view.labels["zone"], "b");
        assert!(view.taints.contains("going") && view.trouble.is_some());
        let well = node(&parse(json!({"metadata": {"name": "b"}})));
        assert!(well.taints.is_empty() && well.trouble.is_none());
        let taint = json!({"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"});
        let without_agent = json!({"metadata": {"name": "c"}, "spec": {"taints": [taint]}});
        assert_eq!(node(&parse(without_agent)).trouble, view.trouble);
    }

    #[test]
    fn a_node_that_shuts_down_is_told_from_one_that_is_not_ready_for_another_reason() {
        let shuts_down = |status, message| {
            let ready = json!({"type": "Ready", "status": status, "message": message});
            let object = json!({"metadata": {"name": "a"}, "status": {"conditions": [ready]}});
            node(&parse(object)).shutting_down
        };
        assert!(shuts_down("False", "node is shutting down"));
        let network = "container runtime network not ready";
        let both = format!("[{network}, node is shutting down]");
        assert!(shuts_down("False", &both));
        assert!(!shuts_down("False", network));
        assert!(!shuts_down("True", "kubelet is posting ready status"));
    }

    #[test]
    fn a_configuration_is_read_or_its_faults_are() {
        let read = |data| {
            config(&parse(
                json!({"metadata": {"name": "ferrolb-accepted"}, "data": data}),
            ))
        };
        let text = "pools: [{name: lan, addresses: [192.0.2.0/28]}]";
        let good = read(json!({"config.yaml": text})).unwrap();
        assert_eq!(good.pools[0].name, "lan");
        let newer = "pools: [{name: lan, addresses: [192.0.2.0/28], later: 1}]\nlater: {}";
        let newer = read(json!({"config.yaml": newer})).unwrap();
        assert_eq!(newer, good, "a controller of a newer version wrote it");
        assert!(read(json!({"config.yaml": "pools: 7"})).is_err());
        assert!(read(json!({"other": text})).is_err());
    }
}
