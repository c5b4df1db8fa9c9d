//! From objects to BIRD's file, and from BIRD's replies to the report. The suite `manifests` gives the
//! golden files to BIRD.

mod changes;
mod lan;
mod replies;
mod sharing;
mod successors;

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use ferrolb_core::bgp::{Obstacle, Password};
use ferrolb_core::change::Change::{Apply, Reset};
use ferrolb_core::config::{Config, Neighbour};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::proxy::ProxyHealth;
use ferrolb_eligibility::{Endpoint, NodeFilter, NodeView, ServiceView, SliceView, Trouble};

use crate::plan::{Exit, NodeDetails, OwnReport, Plan, Proxy, ServiceDetails, Update};
use crate::render;
use crate::replies::BirdSession;
use crate::report;
use crate::sessions::{Distance, Path, Paths, sessions};

const SMALLEST: &str = include_str!("../golden/smallest.yaml");
const NODE_IP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 77, 0, 11));
const ROUTE: &str = "route 10.90.0.1/32 unreachable;";
const LAST_RESORT: &str = "route 10.90.0.1/32 unreachable { bgp_community.add((65535,0)); \
    bgp_path.prepend(64512); bgp_path.prepend(64512); bgp_path.prepend(64512); };";

/// Node `a` of two, and a dual-stack Service whose endpoint is on `b`.
struct World {
    plan: Plan,
    paths: Paths,
    now: Instant,
}

impl World {
    fn new(config: &str, health_port: Option<u16>) -> Self {
        let filter = NodeFilter {
            drain_taints: ["drain".to_owned()].into(),
            ..NodeFilter::default()
        };
        let (mut plan, mut paths) = (
            Plan::new("a".to_owned(), filter, Duration::from_secs(5)),
            Paths::new(),
        );
        let config = Config::from_yaml(config).unwrap();
        for peer in &config.bgp.peers {
            let neighbour = match peer.neighbour {
                Neighbour::Address(ip) => ip,
                Neighbour::Interface(_) => "fe80::1".parse().unwrap(),
            };
            paths.insert(
                peer.name.clone(),
                Ok(Path {
                    neighbour,
                    source: Some(NODE_IP),
                    distance: if neighbour.is_loopback() {
                        Distance::SameHost
                    } else if peer.ebgp_multi_hop {
                        Distance::Routed
                    } else {
                        Distance::OnLink
                    },
                }),
            );
            plan.cluster.passwords.insert(
                peer.name.clone(),
                peer.password.clone().map_or(Password::Unset, Password::Set),
            );
        }
        plan.proxy = Proxy::Working;
        plan.apply(Update::Config(Apply(Ok(Box::new(config)))));
        let mut world = Self {
            plan,
            paths,
            now: Instant::now(),
        };
        let details = ServiceDetails {
            health_port,
            ..ServiceDetails::default()
        };
        world.service(&["10.90.0.1", "fd90::1"], details);
        world.node("a", "");
        world.node("b", "");
        world.endpoint("b", false);
        world
    }

    /// `mark` is both a label and a taint of the Node.
    fn node(&mut self, name: &str, mark: &str) {
        let node = NodeView {
            name: name.to_owned(),
            labels: [(mark.to_owned(), String::new())].into(),
            taints: [mark.to_owned()].into(),
            trouble: None,
            shutting_down: false,
            identity: 0,
            addresses: Vec::new(),
        };
        self.apply_node(node);
    }

    fn trouble(&mut self, name: &str, trouble: Option<Trouble>) {
        let node = self.plan.cluster.eligibility.nodes()[name].clone();
        self.apply_node(NodeView { trouble, ..node });
    }

    fn apply_node(&mut self, node: NodeView) {
        let host = if node.name == "a" { 11 } else { 12 };
        let addresses = [format!("10.77.0.{host}"), format!("fd77::{host}")];
        let details = NodeDetails {
            addresses: addresses.map(|ip| ip.parse().unwrap()).into(),
            ..NodeDetails::default()
        };
        self.plan.apply(Update::Node(Apply((node, details))));
    }

    fn service(&mut self, ips: &[&str], details: ServiceDetails) {
        let service = ServiceView {
            key: ObjectKey::new("demo", "web"),
            uid: "uid".to_owned(),
            labels: [].into(),
            ips: ips.iter().map(|ip| ip.parse().unwrap()).collect(),
            local: details.health_port.is_some(),
            affinity: false,
            spread: false,
            follows_pods: None,
            shares_with_other_pods: false,
            transport: Default::default(),
        };
        self.plan.apply(Update::Service(Apply((service, details))));
    }

    /// The obstacle of each address, if BIRD shows these sessions.
    fn obstacles(&mut self, seen: &[BirdSession]) -> Vec<Option<Obstacle>> {
        self.file();
        let sessions = sessions(&self.plan.cluster, &self.paths);
        let groups = report::state(&self.plan, &sessions, seen, None).groups;
        groups
            .into_iter()
            .map(|group| group.outcome.obstacle)
            .collect()
    }

    fn endpoint(&mut self, node: &str, terminating: bool) {
        let slices = [false, true].map(|ipv6| SliceView {
            service: ObjectKey::new("demo", "web"),
            key: ObjectKey::new("demo", ipv6.to_string()),
            ipv6,
            serving: vec![Endpoint::new(Some(node), terminating)],
            pods: Default::default(),
        });
        self.plan.apply(Update::Slice(Reset(slices.into())));
    }

    fn file(&mut self) -> String {
        self.plan.update(self.now);
        render::file(&self.plan, &sessions(&self.plan.cluster, &self.paths), 9622)
    }

    fn routes_after(&mut self, seconds: u64) -> String {
        self.now += Duration::from_secs(seconds);
        self.file()
            .lines()
            .map(str::trim)
            .filter(|line| line.starts_with("route "))
            .collect()
    }
}

#[test]
fn files_match_the_golden_files() {
    for name in ["smallest", "every-field"] {
        let path = |ending| format!("{}/golden/{name}.{ending}", env!("CARGO_MANIFEST_DIR"));
        let file = World::new(&std::fs::read_to_string(path("yaml")).unwrap(), None).file();
        if std::env::var_os("FERROLB_WRITE_DOCS").is_some() {
            std::fs::write(path("conf"), &file).unwrap();
        }
        assert_eq!(
            file,
            std::fs::read_to_string(path("conf")).unwrap(),
            "write it with FERROLB_WRITE_DOCS=1"
        );
    }
}

#[test]
fn a_text_that_would_end_its_string_leaves_the_peer_out() {
    for field in ["password: x, vrf", "password", "peerAddress: '', interface"] {
        for text in [r#""a\"; include""#, r#""a\ninclude""#] {
            let address = if field.contains("interface") {
                ""
            } else {
                "peerAddress: 10.77.0.1,"
            };
            let file = World::new(
                &SMALLEST.replace(
                    "peerAddress: 10.77.0.1",
                    &format!("{address} {field}: {text}"),
                ),
                None,
            )
            .file();
            assert!(
                !file.contains("include") && !file.contains("protocol bgp"),
                "{file}"
            );
        }
    }
}

#[test]
fn a_peer_with_an_unknown_password_gets_no_session() {
    let mut world = World::new(SMALLEST, None);
    world.plan.apply(Update::Passwords(Reset(Vec::new())));
    assert_eq!(
        world.routes_after(0),
        ROUTE,
        "a deleted Secret changes nothing"
    );
    world.plan.apply(Update::Passwords(Apply([].into())));
    assert!(!world.file().contains("protocol bgp"));
}

#[test]
fn policy_local_needs_an_endpoint_and_the_health_check() {
    let mut world = World::new(SMALLEST, Some(30_000));
    assert_eq!(world.routes_after(0), "");
    world.endpoint("a", false);
    assert_eq!(world.routes_after(0), "");
    let checks = world.plan.pending_checks();
    assert!(checks.contains(&(NODE_IP, 30_000).into()), "{checks:?}");
    world.plan.passed(&checks);
    assert_eq!(world.routes_after(0), ROUTE);
    world.node("b", "another-label");
    assert_eq!(
        world.routes_after(0),
        ROUTE,
        "a route needs no second check"
    );
    world.endpoint("a", true);
    assert_eq!(world.routes_after(0), LAST_RESORT);
}

#[test]
fn a_service_without_endpoints_gets_no_route() {
    let mut world = World::new(SMALLEST, None);
    world.plan.apply(Update::Slice(Reset(Vec::new())));
    assert_eq!(world.routes_after(0), "");
}

#[test]
fn a_node_that_no_advertisement_selects_says_so() {
    let mut world = World::new(
        &SMALLEST.replace(
            "name: all",
            "name: all, nodeSelectors: [{matchLabels: {edge: ''}}]",
        ),
        None,
    );
    assert_eq!(world.obstacles(&[]), [Some(Obstacle::NotSelected)]);
    world.node("a", "edge");
    assert_eq!(world.routes_after(0), ROUTE);
}

#[test]
fn the_first_route_waits_for_kube_proxy() {
    for (health, routes) in [
        (ProxyHealth::Healthy, [ROUTE, ROUTE]),
        (ProxyHealth::Unhealthy, ["", ""]),
        (ProxyHealth::Absent, ["", ROUTE]),
    ] {
        let mut world = World::new(SMALLEST, None);
        world.plan.proxy = Proxy::Unchecked;
        world.plan.proxy.checked(health, world.now);
        assert_eq!([9, 1].map(|seconds| world.routes_after(seconds)), routes);
    }
}

#[test]
fn lasting_trouble_makes_routes_a_last_resort() {
    let mut world = World::new(SMALLEST, None);
    world.file();
    world.plan.proxy.checked(ProxyHealth::Absent, world.now);
    assert_eq!(
        [0, 60].map(|seconds| world.routes_after(seconds)),
        [ROUTE, LAST_RESORT]
    );
}

#[test]
fn only_a_deleted_pod_leaves_its_routes() {
    let mut world = World::new(SMALLEST, None);
    assert_eq!(world.plan.stop(true), Exit::Restart);
    assert_eq!(world.routes_after(0), ROUTE);
    assert_eq!(world.plan.stop(false), Exit::Drain);
    assert_eq!(
        [0, 5].map(|seconds| world.routes_after(seconds)),
        [LAST_RESORT, ""]
    );
}

#[test]
fn a_failed_node_withdraws_at_once() {
    let mut world = World::new(SMALLEST, None);
    for (is_failed, routes) in [(false, ROUTE), (true, ""), (false, ROUTE)] {
        world.plan.apply(Update::Report(Apply(OwnReport {
            is_failed,
            ..OwnReport::default()
        })));
        assert_eq!(world.routes_after(0), routes);
    }
}

#[test]
fn a_hold_time_of_zero_is_the_default() {
    let zero = SMALLEST.replace("peerASN", "holdTime: 0s, keepaliveTime: 0s, peerASN");
    assert_eq!(
        World::new(&zero, None).file(),
        World::new(SMALLEST, None).file()
    );
}

#[test]
fn a_daemon_on_the_node_gets_the_nodes_address_as_next_hop() {
    let file = World::new(&SMALLEST.replace("10.77.0.1", "127.0.0.1"), None).file();
    assert!(
        file.contains("multihop") && file.contains("next hop address 10.77.0.11"),
        "{file}"
    );
}
