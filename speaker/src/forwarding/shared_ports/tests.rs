//! Node `a` chooses a node for a Service with a TCP port and a UDP port.

use ferrolb_cluster::backends::{Backends, Frontend};
use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use serde_json::json;

use super::*;

struct Scene {
    index: EndpointIndex,
    ports: SharedPorts,
    now: Instant,
}

impl Scene {
    fn new() -> Self {
        let service = json!({
            "metadata": {"name": "mail", "namespace": "demo", "annotations": {"ferrolb.io/allow-shared-ip-other-pods": "true"}},
            "spec": {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": ports()},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
        });
        let service = Frontend::read(
            &serde_json::from_value(service).unwrap(),
            &Installation::default(),
        );
        let mut index = EndpointIndex::default();
        index.pools_changed(vec!["192.0.2.0/24".parse().unwrap()]);
        index.services_changed(Change::Reset(Vec::from_iter(service)));
        Self {
            index,
            ports: SharedPorts::default(),
            now: Instant::now(),
        }
    }

    /// The nodes of both ports after a further second. A capital is a terminating pod.
    fn with(&mut self, pods: &str, absent: &str) -> String {
        let endpoint = |node: char| {
            json!({
                "addresses": ["10.0.0.1"], "nodeName": node.to_ascii_lowercase(),
                "conditions": {"ready": node.is_lowercase(), "serving": true, "terminating": node.is_uppercase()},
            })
        };
        let slice = json!({
            "metadata": {"name": "mail-1", "namespace": "demo", "labels": {"kubernetes.io/service-name": "mail"}},
            "addressType": "IPv4", "ports": ports(), "endpoints": Vec::from_iter(pods.chars().map(endpoint)),
        });
        let slice = Backends::read(&serde_json::from_value(slice).unwrap());
        self.index
            .slices_changed(Change::Reset(Vec::from_iter(slice)));
        self.now += PROXY_LAG;
        let names = ["a", "b", "c"].map(String::from);
        let reach = |node: &str| {
            if absent.contains(node) {
                Reach::Absent
            } else {
                Reach::Present
            }
        };
        let nodes = |_| Vec::from_iter(names.iter().map(|node| (node, reach(node))));
        self.ports.plan("a", &self.index, nodes, self.now);
        self.ports
            .chosen
            .values()
            .map(|(_, node)| node.as_str())
            .collect()
    }
}

fn ports() -> serde_json::Value {
    json!([{"name": "tcp", "port": 25, "protocol": "TCP"}, {"name": "udp", "port": 53, "protocol": "UDP"}])
}

#[test]
fn tcp_comes_home_once_kube_proxy_knows_the_pod_and_sessions_stay() {
    let mut scene = Scene::new();
    assert_eq!(
        ["b", "ab", "ab", "aB"].map(|pods| scene.with(pods, "")),
        ["bb", "bb", "ab", "aa"]
    );
}

#[test]
fn only_this_nodes_pod_counts_as_new_and_only_until_kube_proxy_has_caught_up() {
    let mut scene = Scene::new();
    let is_new = [("b", 0), ("ab", 0), ("ab", 8), ("ab", 0)].map(|(pods, seconds)| {
        scene.now += Duration::from_secs(seconds);
        scene.with(pods, "");
        !scene.ports.with_new_pod.is_empty()
    });
    assert_eq!(is_new, [false, true, true, false]);
}

#[test]
fn a_port_avoids_an_absent_node_unless_that_node_has_the_only_pod() {
    let mut scene = Scene::new();
    assert_eq!(
        [("b", "b"), ("bc", "b"), ("", "")].map(|(pods, absent)| scene.with(pods, absent)),
        ["bb", "cc", ""]
    );
}

/// Another node may choose the new pod, and search for its earlier connections here.
#[test]
fn the_forwarder_learns_of_a_new_pod_that_this_node_does_not_choose() {
    let mut scene = Scene::new();
    let hashes = ["a", "a", "a", "ab"].map(|pods| {
        assert_eq!(scene.with(pods, ""), "aa");
        scene.ports.candidates.clone()
    });
    assert!(hashes[1] == hashes[2] && hashes[2] != hashes[3]);
}
