//! `check` with an address for the API server.

use serde_json::{Value, json};

use crate::mock::{Mock, service};

/// On loopback, so that a name leads to it on every machine.
const ADDRESS: &str = "127.0.0.1";

fn slices(ready: &[bool], uncertified: &str) -> Value {
    let endpoints = ready
        .iter()
        .map(|ready| json!({"nodeName": "a", "conditions": {"ready": ready}}));
    let metadata = json!({"annotations": {"ferrolb.io/uncertified-nodes": uncertified}});
    json!({"items": [{"metadata": metadata, "endpoints": Vec::from_iter(endpoints)}]})
}

fn kubeconfig(host: &str) -> Value {
    let text = format!("clusters: [{{cluster: {{server: 'https://{host}:6443'}}}}]");
    json!({"metadata": {"name": "x", "namespace": "y"}, "data": {"kubeconfig": text}})
}

#[test]
fn check_finds_each_obstacle_to_the_address() {
    let container = json!({"env": [{"name": "KUBERNETES_SERVICE_HOST", "value": ADDRESS}]});
    let cilium = json!({"metadata": {"name": "cilium"}, "spec": {"template": {"spec": {"containers": [container]}}}});
    let depends = "ConfigMap y/x: problem: StartDependsOnAddress";
    for (key, object, exit, part) in [
        (
            "cluster-info",
            kubeconfig("192.0.2.7"),
            0,
            "127.0.0.1, 1 of 1 API servers ready",
        ),
        ("cluster-info", kubeconfig(ADDRESS), 4, depends),
        ("kube-proxy", kubeconfig("localhost"), 4, depends),
        (
            "v1/daemonsets",
            json!({"items": [cilium]}),
            4,
            "cilium: problem: StartDependsOnAddress",
        ),
        (
            "endpointslices",
            slices(&[true], "a,b"),
            4,
            "a, b: problem: CertificateLacksAddress",
        ),
        (
            "endpointslices",
            slices(&[true, false], ""),
            0,
            "APIServerNotReady",
        ),
        ("endpointslices", slices(&[], ""), 4, "NoAPIServer"),
    ] {
        let mock = Mock::start();
        let mut api = service("lb", ADDRESS, "True", "");
        api["metadata"]["annotations"] = json!({"ferrolb.io/loadBalancerIPs": ADDRESS});
        mock.object("lb/services/ferrolb-api", api);
        mock.object("endpointslices", slices(&[true], ""));
        mock.object(key, object);
        mock.expect("check", exit, &[part]);
    }
}

#[test]
fn status_judges_only_the_api_service_of_its_own_installation() {
    for (namespace, exit, part) in [
        ("lb", 4, "1 with a problem"),
        ("other", 0, "1 of another class"),
    ] {
        let mock = Mock::start();
        let mut api = service(namespace, ADDRESS, "False", "");
        api["metadata"]["name"] = json!("ferrolb-api");
        api["spec"]["loadBalancerClass"] = json!("ferrolb.io/api-server");
        mock.list("services", &[api]);
        mock.expect("status", exit, &[part]);
    }
}
