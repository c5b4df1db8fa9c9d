//! The detours of node `a`, from objects as the API server sends them.

mod limits;
mod pods;
mod proxy_lag;
mod resets;
mod reuse;
mod terminating;

use ferrolb_cluster::backends::{Backends, Frontend};
use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::forwarding::Detour;
use serde_json::{Value, json};

use super::affected::PROXY_SYNC_TIME;
use super::*;
use crate::forwarding::proxy_lag::ProxyLag;
use crate::layer2::liveness::signs::{Signs, Speaker, Start};
use crate::layer2::liveness::silence::Silence;

const GRACE: Duration = Duration::from_secs(5);
const AROUND_B: [&str; 1] = ["192.0.2.1:80 to [10.0.1.1:8080, 10.0.3.1:8080] not [10.0.2.1:8080]"];
const NONE: [&str; 0] = [];

fn service(name: &str) -> Value {
    json!({
        "metadata": {"name": name, "namespace": "demo"},
        "spec": {"type": "LoadBalancer", "ports": [{"name": "http", "port": 80}]},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}},
    })
}

/// Each letter is a pod on that node; a capital is not ready.
fn slice(name: &str, pods: &str) -> Value {
    let endpoints = pods.bytes().map(|pod| {
        let node = pod.to_ascii_lowercase();
        json!({
            "addresses": [format!("10.0.{}.1", node - b'a' + 1)],
            "nodeName": char::from(node),
            "conditions": {"ready": pod == node},
        })
    });
    let service = name.split('-').next();
    json!({
        "metadata": {"name": name, "namespace": "demo", "labels": {"kubernetes.io/service-name": service}},
        "ports": [{"name": "http", "port": 8080}],
        "endpoints": Vec::from_iter(endpoints),
    })
}

struct Node {
    endpoint_index: EndpointIndex,
    lives: Lives,
    detours: Detours,
    lag: ProxyLag,
    members: Vec<NodeName>,
    silence: Silence,
    /// The speaker of node `b`, unless it is up exactly while its kernel replies.
    speaker_of_b: Option<Speaker>,
    generation: u64,
    shutting_down: &'static str,
    /// Whether the Nodes of absent nodes are still Ready.
    are_ready: bool,
    /// Whether a node whose kernel replies may run its kubelet.
    has_kubelet: bool,
    /// Whether an API server resumes the watches.
    has_api_server: bool,
    now: Instant,
}

impl Node {
    fn new(services: &[Value], slices: &[Value]) -> Self {
        let mut node = Self {
            endpoint_index: EndpointIndex::default(),
            lives: Lives::new(GRACE),
            detours: Detours::new("a"),
            lag: ProxyLag::default(),
            speaker_of_b: None,
            generation: 1,
            shutting_down: "",
            are_ready: false,
            has_kubelet: false,
            has_api_server: true,
            members: vec!["b".to_owned(), "c".to_owned()],
            silence: Silence::Long,
            now: Instant::now(),
        };
        let pools = ["192.0.2.0/24", "2001:db8::/64"].map(|net| net.parse().unwrap());
        node.endpoint_index.pools_changed(pools.into());
        let services = services.iter().filter_map(|object| {
            Frontend::read(
                &serde_json::from_value(object.clone()).unwrap(),
                &Installation::default(),
            )
        });
        (node.endpoint_index).services_changed(Change::Reset(services.collect()));
        node.list(slices);
        node
    }

    fn with_pods(pods: &str) -> Self {
        Self::new(&[service("web")], &[slice("web-1", pods)])
    }

    fn list(&mut self, slices: &[Value]) {
        let read =
            |object: &Value| Backends::read(&serde_json::from_value(object.clone()).unwrap());
        // A later slice replaces an earlier slice with its name.
        let named = slices
            .iter()
            .filter_map(read)
            .map(|slice| (slice.key.clone(), slice));
        let slices = std::collections::BTreeMap::from_iter(named)
            .into_values()
            .collect();
        for change in self.endpoint_index.slices_changed(Change::Reset(slices)) {
            self.detours
                .slice_changed(&change, &self.endpoint_index, self.now);
        }
    }

    /// The detours after this time, if these nodes are silent.
    fn after(&mut self, time: Duration, silent: &str) -> Vec<String> {
        self.now += time;
        let signs = |node: &str| {
            let silence = silent.contains(node).then_some(self.silence);
            let usual = silence.map_or(Speaker::Up { is_ready: true }, |_| Speaker::Down);
            self.members
                .iter()
                .any(|member| member == node)
                .then_some(Signs {
                    speaker: self.speaker_of_b.filter(|_| node == "b").unwrap_or(usual),
                    start: Start {
                        generation: self.generation,
                        boot: None,
                    },
                    silence,
                    is_given_up: !self.are_ready,
                    shuts_down: self.shutting_down.contains(node),
                    ..Signs::PRESENT
                })
        };
        let addresses = |node: &str| vec![[172, 16, 0, node.as_bytes()[0] - b'a' + 1].into()];
        let nodes = self.members.len() + 1;
        (self.lives).judge(self.members.iter(), nodes, signs, addresses, self.now);
        self.lives.follow_kubelets(|_| !self.has_kubelet);
        if self.has_api_server {
            self.endpoint_index.current_at = Some(self.now);
        }
        (self.detours).update(&self.lives, &self.endpoint_index, self.now);
        self.detours
            .avoid_terminating(&self.endpoint_index, self.lag.behind(), self.now);
        let detours = self
            .detours
            .external
            .current
            .iter()
            .flat_map(|plan| &plan.rules.services);
        let line = |detour: &Detour| {
            format!(
                "{} to {:?} not {:?}",
                detour.port.address, detour.live, detour.lost
            )
        };
        detours.map(line).collect()
    }
}

#[test]
fn a_detour_begins_and_ends_with_the_silence_and_is_sent_once() {
    let mut node = Node::with_pods("abcD");
    assert_eq!(node.after(Duration::ZERO, ""), NONE);
    assert_eq!(
        node.detours.external.take(false),
        Some(DetourPlan::default())
    );
    assert_eq!(node.detours.pods.take(false), Some(DetourPlan::default()));
    assert_eq!(node.after(Duration::ZERO, "b"), AROUND_B);
    assert_eq!(node.detours.views()[0].silent_nodes, ["b"]);
    assert!(node.detours.external.take(false).is_some());
    assert!(node.detours.take(false).resets.is_none());
    assert_eq!(node.after(REFRESH, "b"), AROUND_B);
    assert!(!node.detours.has_changes());
    assert_eq!(node.detours.external.take(false), None);
    assert_eq!(node.after(Duration::ZERO, ""), NONE);
    assert!(node.detours.has_changes() && node.detours.views().is_empty());
}

#[test]
fn a_detour_follows_the_endpoints_four_times_a_second() {
    let mut node = Node::with_pods("abc");
    node.after(Duration::ZERO, "b");
    node.list(&[slice("web-1", "ab")]);
    assert_eq!(node.after(Duration::from_millis(200), "b"), AROUND_B);
    assert_eq!(
        node.after(Duration::from_millis(50), "b"),
        ["192.0.2.1:80 to [10.0.1.1:8080] not [10.0.2.1:8080]"]
    );
}

#[test]
fn a_service_without_a_pod_on_the_silent_node_stays_with_kube_proxy() {
    let mut other = service("other");
    other["status"]["loadBalancer"]["ingress"][0]["ip"] = json!("192.0.2.2");
    let slices = [slice("other-1", "ac"), slice("web-1", "abc")];
    let mut node = Node::new(&[other, service("web")], &slices);
    assert_eq!(node.after(REFRESH, "b"), AROUND_B);
}

#[test]
fn each_port_needs_a_rule_for_each_endpoint_and_for_each_source_range_of_each_address() {
    let mut web = service("web");
    web["spec"]["ports"] = json!([{"name": "http", "port": 80}, {"name": "tls", "port": 443}]);
    web["spec"]["loadBalancerSourceRanges"] = json!(["10.1.0.0/16", "10.2.0.0/16", "fd00::/64"]);
    web["status"]["loadBalancer"]["ingress"] = json!([{"ip": "192.0.2.1"}, {"ip": "2001:db8::1"}]);
    for (pods, fits) in [(4_994, true), (4_995, false)] {
        let pods = "a".repeat(pods - 1) + "b";
        let mut node = Node::new(std::slice::from_ref(&web), &[slice("web-1", &pods)]);
        node.after(REFRESH, "b");
        assert_eq!(node.detours.external.is_complete(), fits);
    }
}

#[test]
fn a_detour_outlasts_the_marks_by_the_time_for_which_kube_proxy_can_be_blind() {
    for pods in ["abc", "aBc"] {
        let mut node = Node::with_pods(pods);
        assert_eq!(node.after(Duration::ZERO, "b"), AROUND_B);
        node.list(&[slice("web-1", "aBc")]);
        // kube-proxy needs up to 45 s to leave a dead API server, and then has to list and sync.
        assert_eq!(node.after(Duration::from_secs(55), "b"), AROUND_B);
        assert_eq!(node.after(Duration::from_secs(5), "b"), NONE);
    }
}

#[test]
fn the_late_replacement_of_a_single_pod_gets_a_detour_that_frees_its_flows() {
    let mut node = Node::with_pods("b");
    node.after(Duration::ZERO, "b");
    node.list(&[slice("web-1", "")]);
    assert_eq!(node.after(6 * PROXY_SYNC_TIME, "b"), NONE);
    node.list(&[slice("web-1", "c")]);
    assert_eq!(
        node.after(REFRESH, "b"),
        ["192.0.2.1:80 to [10.0.3.1:8080] not []"]
    );
    assert_eq!(node.after(PROXY_SYNC_TIME, "b"), NONE);
}

#[test]
fn a_detour_outlasts_gossips_memory_until_the_node_is_back() {
    let mut node = Node::with_pods("abc");
    node.after(Duration::ZERO, "b");
    node.after(GRACE, "b");
    let forgotten = node.members.remove(0);
    assert_eq!(node.after(PROXY_SYNC_TIME * 20, ""), AROUND_B);
    node.members.push(forgotten);
    assert_eq!(node.after(Duration::ZERO, ""), NONE);
}

#[test]
fn the_safeguards_of_the_marks_apply() {
    assert_eq!(
        Node::with_pods("abc").after(REFRESH, "bc"),
        NONE,
        "a majority"
    );
    assert_eq!(
        Node::with_pods("Ab").after(REFRESH, "b"),
        NONE,
        "the last pod"
    );
    assert_eq!(
        Node::with_pods("ac").after(REFRESH, "b"),
        NONE,
        "no pod there"
    );
    let mut pair = Node::with_pods("ab");
    pair.members.pop();
    assert_eq!(pair.after(REFRESH, "b").len(), 1);
}

#[test]
fn only_served_services_whose_endpoints_the_marks_would_remove_get_a_detour() {
    for (part, field, value) in [
        (
            "metadata",
            "annotations",
            json!({"ferrolb.io/mark-pods": "false"}),
        ),
        ("spec", "externalTrafficPolicy", json!("Local")),
        ("spec", "loadBalancerClass", json!("example.com/other")),
        (
            "spec",
            "ports",
            json!([{"name": "http", "port": 80, "protocol": "SCTP"}]),
        ),
        (
            "status",
            "loadBalancer",
            json!({"ingress": [{"ip": "198.51.100.1"}]}),
        ),
    ] {
        let mut web = service("web");
        web[part][field] = value;
        let mut node = Node::new(&[web], &[slice("web-1", "abc")]);
        assert_eq!(node.after(REFRESH, "b"), NONE, "{field}");
    }
}

#[test]
fn each_slice_has_its_own_family_and_its_own_number_for_a_named_port() {
    let mut web = service("web");
    web["status"]["loadBalancer"]["ingress"] = json!([{"ip": "192.0.2.1"}, {"ip": "2001:db8::1"}]);
    let mut slices = [
        slice("web-1", "ab"),
        slice("web-2", "c"),
        slice("web-3", "a"),
    ];
    slices[1]["ports"] = json!([{"name": "metrics", "port": 9}, {"name": "http", "port": 8000}]);
    slices[2]["endpoints"][0]["addresses"] = json!(["fd00::1"]);
    assert_eq!(
        Node::new(&[web], &slices).after(REFRESH, "b"),
        [
            "192.0.2.1:80 to [10.0.1.1:8080, 10.0.3.1:8000] not [10.0.2.1:8080]",
            "[2001:db8::1]:80 to [[fd00::1]:8080] not []"
        ]
    );
}

#[test]
fn source_ranges_restrict_only_their_own_family_even_if_they_cannot_be_read() {
    for (written, read) in [
        (json!([]), None),
        (json!(["fd00::/64", "?:"]), None),
        (json!([" 10.0.0.0/8 ", "fd00::/64", "?"]), Some(1)),
        (json!(["?"]), Some(0)),
    ] {
        let mut web = service("web");
        web["spec"]["loadBalancerSourceRanges"] = written.clone();
        let mut node = Node::new(&[web], &[slice("web-1", "abc")]);
        node.after(REFRESH, "b");
        let ranges = node
            .detours
            .external
            .take(true)
            .unwrap()
            .rules
            .services
            .remove(0)
            .source_ranges;
        assert_eq!(ranges.map(|ranges| ranges.len()), read, "{written}");
    }
}

#[test]
fn a_service_that_is_too_large_is_named_and_leaves_the_room_to_others() {
    let mut large = service("large");
    large["status"]["loadBalancer"]["ingress"][0]["ip"] = json!("192.0.2.2");
    let slices = [
        slice("large-1", &"ab".repeat(MAX_RULES)),
        slice("web-1", "abc"),
    ];
    let mut node = Node::new(&[large, service("web")], &slices);
    assert_eq!(node.after(REFRESH, "b"), AROUND_B);
    assert_eq!(
        node.detours.external.over_limit,
        [ObjectKey::new("demo", "large")].into()
    );
    assert!(!node.detours.external.is_complete());
    node.after(REFRESH, "");
    assert!(node.detours.external.is_complete());
}

#[test]
fn a_speaker_without_the_api_server_leaves_the_detours_of_its_predecessor() {
    let mut node = Node::with_pods("abc");
    node.endpoint_index = EndpointIndex::default();
    node.after(REFRESH, "b");
    assert_eq!(node.detours.external.take(true), None);
}
