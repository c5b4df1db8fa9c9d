//! Tests of the node's status, its routes and its warnings.

mod absence;
mod floating;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Parser;
use ferrolb_core::forwarding::{Feature, ProxyRules, Reply, Scope, SpreadBy, Update};
use ferrolb_core::mac::Mac;

use super::health::{Health, Status};
use super::passing::JOIN_DELAY;
use super::routes::Routes;
use super::warnings::{Subject, Warnings};
use crate::args::Args;
use crate::gossip::{Member, View};
use crate::layer2::agent::Agent;
use crate::layer2::forwarder_key::{self, Forwarder};
use crate::layer2::gossip_keys::{self, KeyChange};
use crate::layer2::links::LanLink;
use crate::layer2::liveness::lives::Lives;
use crate::layer2::liveness::targets::Role;
use crate::layer2::policy::{DesiredIp, NodeEligibility};

const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 100));
const PEER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));
const SECOND: Duration = Duration::from_secs(1);

fn link(host: u8) -> LanLink {
    LanLink {
        index: 2,
        name: "eth0".to_owned(),
        mac: Mac([2, 0, 0, 0, 0, host]),
        subnets: vec![format!("192.0.2.{host}/24").parse().unwrap()],
    }
}

fn applied<const N: usize>(missing: [(Feature, String); N]) -> Reply {
    Reply::Applied {
        missing: missing.into(),
        kube_proxy: ProxyRules::Unseen,
        answers_probes: true,
        packets: [].into(),
        reached: [].into(),
        gateway_problem: None,
        substituted: None,
    }
}

fn peer(node: &str, alive: bool, link: LanLink, keys: [KeyChange; 2]) -> Member {
    let keys = keys.into_iter().chain([gossip_keys::links(&[link])]);
    Member {
        node: node.to_owned(),
        generation: 1,
        addr: (PEER, 9618).into(),
        alive,
        deaf: false,
        silent_since: None,
        state: keys
            .filter_map(|(key, value)| Some((key, value?)))
            .collect(),
    }
}

/// Node `a`, with one Service on a free address and one on the address of its peer `b`.
struct Node {
    agent: Agent,
    routes: Routes,
    start: Instant,
    peer_link: LanLink,
    peer_gossip: IpAddr,
}

impl Node {
    fn new() -> Self {
        let start = Instant::now();
        let args = Args::parse_from(["", "--node-name=a", "--gossip-address=192.0.2.1"]);
        let mut agent = Agent::new(args.agent(1, None, false), start);
        let desired = Some(Arc::new(DesiredIp {
            nodes: ["a", "b"]
                .map(|name| (name.to_owned(), NodeEligibility::default()))
                .into(),
            no_common_node: false,
            without_endpoint: [].into(),
            spread: Some(SpreadBy::Flow),
        }));
        agent.desired_changed(vec![(IP, desired.clone()), (PEER, desired)]);
        agent.links_changed(vec![link(1)], start);
        agent.expect_peers(BTreeSet::new());
        Self {
            agent,
            routes: Routes::new("a".to_owned(), 5 * SECOND),
            start,
            peer_link: link(2),
            peer_gossip: PEER,
        }
    }

    /// The update when the peer has this key, so long after the start.
    fn sees(&mut self, key: Option<Forwarder>, after: Duration) -> Update {
        let keys = forwarder_key::keys(key, false);
        self.agent.view_changed(Arc::new(View {
            members: [(
                "b".to_owned(),
                Arc::new(Member {
                    addr: (self.peer_gossip, 9618).into(),
                    ..peer("b", true, self.peer_link.clone(), keys)
                }),
            )]
            .into(),
            ..View::default()
        }));
        self.agent.poll(self.start);
        self.routes.touch(&self.agent.take_touched());
        self.routes
            .update_members(SECOND, &self.agent.state(), self.start + after);
        self.routes.update(
            Scope::Changes,
            SECOND,
            &[IP].into(),
            &self.agent.state(),
            self.start + after,
        )
    }
}

#[test]
fn a_peer_gets_a_share_after_the_join_delay_and_keeps_it_in_a_restart() {
    use Forwarder::{Ready, Starting};
    let mut node = Node::new();
    let steps = [
        (None, 1),
        (Some(Starting), 1),
        (Some(Ready), 1),
        (Some(Ready), 2),
        (Some(Starting), 2),
        (None, 1),
    ];
    for (step, (key, serving)) in (0..).zip(steps) {
        let update = node.sees(key, JOIN_DELAY * step);
        assert_eq!(update.lan.peers.contains_key("b"), serving == 2);
        assert_eq!(node.routes.serving(IP).unwrap().len(), serving, "{step}");
        let state = node.agent.state();
        let shortfall = node
            .routes
            .shortfall(IP, &state, node.start + JOIN_DELAY * step);
        assert_eq!(shortfall.is_some(), serving == 1);
        assert_eq!(
            state.monitor.table.session("b").unwrap().target.role == Role::Watched,
            key.is_some()
        );
    }
}

#[test]
fn connections_wait_for_a_live_peer_that_has_lost_its_link_to_the_lan() {
    let mut node = Node::new();
    assert_eq!(
        node.sees(Some(Forwarder::Ready), Duration::ZERO).hold,
        Duration::ZERO
    );
    node.peer_link.subnets.clear();
    let holds = [1, 3, 7].map(|second| {
        node.sees(Some(Forwarder::Ready), second * SECOND)
            .hold
            .as_secs()
    });
    assert_eq!(holds, [5, 3, 0]);
}

#[test]
fn a_restarted_speaker_uses_its_peers_at_once_and_then_sends_only_changes() {
    let mut node = Node::new();
    let routes = node.sees(Some(Forwarder::Starting), Duration::ZERO).routes;
    assert_eq!(
        routes[&IP].clone().unwrap().spread.unwrap().nodes,
        ["a", "b"]
    );
    assert_eq!(routes[&PEER], None);
    assert!(node.sees(Some(Forwarder::Ready), SECOND).routes.is_empty());
}

#[test]
fn a_silent_forwarder_takes_part_until_shortly_before_its_lease_ends() {
    let start = Instant::now();
    let mut health = Health::new(300 * SECOND, start);
    health.replied(applied([]), start);
    let keys = [1, 200, 250].map(|seconds| health.status(start + seconds * SECOND).key());
    assert_eq!(
        keys,
        [Some(Forwarder::Ready), Some(Forwarder::Starting), None]
    );
}

#[test]
fn a_node_that_cannot_pass_packets_gets_none_and_keeps_its_other_features() {
    let now = Instant::now();
    let mut health = Health::new(SECOND, now);
    let missing = [(Feature::Forward, "no dup".to_owned())];
    health.replied(applied(missing), now);
    assert_eq!(health.status(now), Status::Failed("no dup"));
    assert_eq!(
        health.features(now),
        [Feature::Reset, Feature::Ping, Feature::Detour]
    );
    assert_eq!(health.features(now + 5 * SECOND), []);
    assert!(!health.can_detour(now), "the proxy may use eBPF");
}

#[test]
fn only_a_lasting_problem_is_reported_and_then_every_half_hour() {
    let (start, mut warnings) = (Instant::now(), Warnings::default());
    let reported = (0..2_000).filter(|second| {
        let problem = (*second != 5).then(|| (Subject::Node, String::new()));
        !warnings
            .update(Vec::from_iter(problem), start + *second * SECOND)
            .is_empty()
    });
    assert_eq!(reported.collect::<Vec<u32>>(), [14, 1_814]);
}
